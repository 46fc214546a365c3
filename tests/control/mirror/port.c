/* SPDX-License-Identifier: BSD-2-Clause */
/* The application's side of a port, and what it may expect of an export. */
#include "base/error.h"
#include "tests/control/port.h"
#include "sites.h"

#define CONNECT_NS (40 * NS_S)
#define REQUEST_NS (120 * NS_S)
#define SILENCE_NS (20 * NS_S)
#define SETTLE_NS  (30 * NS_S) /* after a fault */

static const uint64_t blocks[SLOTS] = {COLD_BLOCK, 0, 70, 300};

struct command *port_start_export(const struct site *s, const char *name, const char *options)
{
	struct command *c = site_start(s, format("export %s %s", name, options));

	c->is_daemon = true;
	c->port = malloc(sizeof(*c->port));
	*c->port = (struct port){c, name};
	return c;
}

static bool is_export(const struct command *c, const struct site *s, const char *name)
{
	return c->port && site_of(c->process) == s && (!name || !strcmp(c->port->name, name));
}

unsigned port_count_exports(const struct site *s, const char *name)
{
	unsigned n = 0;

	FOR_COMMANDS (c)
		n += is_running(c) && !c->was_stopped && is_export(c, s, name);
	return n;
}

void port_stop_exports(const struct site *s, const char *name)
{
	FOR_COMMANDS (c)
		if (is_export(c, s, name) && !c->was_stopped)
			command_stop(c, SIGTERM);
}

/* Another export may take over from one that a fault has silenced, or that started with it. */
static bool is_excused(const struct port *p)
{
	FOR_COMMANDS (c)
		if (c != p->export && is_export(c, site_of(p->export->process), p->name) &&
		    c->span.end >= p->export->span.begin &&
		    ((sim.disturbed_until && sim.disturbed_until + SETTLE_NS > p->served_since) ||
		     c->span.begin + NS_S > p->served_since))
			return true;
	return p->export->was_stopped || !p->served_since || strchr(p->name, '@');
}

/* False = the export has gone. */
static bool await_export(struct port *p)
{
	uint64_t begin = world.now, calm = world.now;

	p->user = task_current();
	port_wake(p);
	while (p->is_busy || p->is_queued || p->is_wanted != p->is_open) {
		if (!is_running(p->export) || (!p->accepts && !p->is_busy))
			return false;
		calm = sim.has_faults ? world.now : calm;
		if (world.now > calm + (is_excused(p) ? CONNECT_NS : REQUEST_NS)) {
			if (!is_excused(p) && !sim.restored_at) /* it may wait for a rebuild */
				violation("client-hangs", "xbd %s", p->export->line);
			command_stop(p->export, SIGKILL);
		}
		task_wait(world.now + 20 * NS_MS + (world.now - begin) / 4);
	}
	return true;
}

struct port *port_connect(struct site *s, const char *name)
{
	for (uint64_t begin = world.now;
	     world.now < begin + CONNECT_NS && port_count_exports(s, name) &&
	     !(s->should_stop && self == s->application);
	     task_wait(world.now + 2 * NS_MS + (world.now - begin) / 8))
		FOR_COMMANDS (c) {
			if (!is_running(c) || !is_export(c, s, name) || !c->port->accepts)
				continue;
			c->port->is_wanted = true;
			c->port->served_since = 0;
			if (await_export(c->port))
				return c->port;
			c->port->is_wanted = false;
		}
	return NULL;
}

void port_disconnect(struct port *p)
{
	if (!p)
		return;
	p->is_wanted = p->is_queued = false;
	await_export(p);
}

bool port_has_slot(const struct port *p, enum slot slot)
{
	return blocks[slot] * XBD_BLOCK_SIZE < p->channel.size;
}

/* Commands that are killed or stalled, and the link, do not count. */
static bool was_disturbed(const struct port *p, uint64_t begin)
{
	const uint64_t paused_at = p->export->process->paused_at;

	if (has(FAULT_loss) || sim.restored_at || is_excused(p))
		return true;
	return sim.disturbed_until + SETTLE_NS > begin &&
	       (paused_at || has(FAULT_crash) || has(FAULT_hang) || has(FAULT_partition) ||
		has(FAULT_full));
}

/* A connected client keeps its site primary, so the other site must have served none meanwhile. */
static void check_exclusive(const struct port *p, uint64_t begin)
{
	struct site *s = site_of(p->export->process);

	if (strpbrk(p->name, "@-")) /* a snapshot or a clone */
		return;
	if (!sites.is_split && other_site(s)->served_at > p->served_since &&
	    other_site(s)->served_at < begin)
		violation("two-primaries", "both sites serve clients, such as of %s", p->name);
	s->served_at = max_u64(s->served_at, begin);
}

static bool may_fail(const struct port *p, int err)
{
	const struct site *s = site_of(p->export->process);

	if (is_excused(p) || (err == -ENOSPC && has(FAULT_full)))
		return true;
	/* After a forced promotion, the former primary fails its clients. */
	if (err == -EMEDIUMTYPE && sites.is_split &&
	    (s->closed_at > p->served_since || s->record.role == XBD_ROLE_DIVERGED ||
	     other_site(s)->record.generation > s->record.generation))
		return true;
	/* A change of role cannot see the clients of an export that is unresponsive for long. */
	return s->closed_at > p->served_since + SILENCE_NS && was_disturbed(p, p->served_since);
}

static void check_not_diverged(const struct port *p, uint64_t begin)
{
	const uint64_t known_at =
		site_of(p->export->process)->divergence[p->name[1] - '0'].known_at;

	if (known_at && known_at < begin && !sites.is_removed)
		violation("diverged-writes", "xbd %s has acknowledged a write", p->export->line);
}

static bool transfer(struct port *p, enum blk_op op, enum slot slot)
{
	const uint64_t begin = world.now;
	int err;

	p->iov = (struct iovec){p->data, sizeof(p->data)};
	p->request = (struct blk_request){op, 0, blocks[slot] * XBD_BLOCK_SIZE, sizeof(p->data),
					  &p->iov};
	p->is_queued = true;
	err = await_export(p) ? p->request.result : -ECONNRESET;
	trace("client of process %d: %s %s slot %u, value %lu: result %d", p->export->process->pid,
	      op == BLK_READ ? "read" : "write", p->name, slot, p->data[0], err);
	if (err && !may_fail(p, err))
		violation("client-error", "xbd %s: %s", p->export->line, xbd_strerror(err));
	if (err && strstr(command_errors(p->export), "[EXPORT_FENCED]"))
		command_stop(p->export, SIGTERM); /* as status advises */
	if (err)
		return false;
	if (world.now - begin > NS_S && !was_disturbed(p, begin))
		violation("long-pause", "xbd %s: %lu ms", p->export->line,
			  (unsigned long)((world.now - begin) / NS_MS));
	p->served_since = p->served_since ?: world.now;
	check_exclusive(p, begin);
	if (op == BLK_WRITE)
		check_not_diverged(p, begin);
	return true;
}

bool port_read(struct port *p, uint64_t values[SLOTS])
{
	for (unsigned slot = 0; slot < SLOTS && port_has_slot(p, slot); slot++) {
		if (!transfer(p, BLK_READ, slot))
			return false;
		if (memcmp(p->data, p->data + 1, sizeof(p->data) - sizeof(*p->data)))
			violation("wrong-data", "xbd %s: slot %u is garbled", p->export->line,
				  slot);
		values[slot] = p->data[0];
	}
	return true;
}

bool port_write(struct port *p, enum slot slot, uint64_t value)
{
	for (unsigned i = 0; i < WORDS; i++)
		p->data[i] = value;
	return transfer(p, BLK_WRITE, slot);
}
