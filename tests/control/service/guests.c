/* SPDX-License-Identifier: BSD-2-Clause */
/* The clients of a seed. Each is a process that connects, reads and writes, and checks all. */
#include "base/json_text.h"
#include "service.h"

#define PARKING_NS (4900 * NS_MS) /* a restart waits 5 s for a request */
#define BLOCKED_NS (8 * NS_S)
#define NOTICE_NS  (3 * NS_S)  /* until a host has noticed that a client has left */
#define SETTLE_NS  (15 * NS_S) /* until an idle owner has noticed that a fault has ended */
#define FINISH_NS  (120 * NS_S)

static const uint64_t offsets[BLOCKS] = {0, 900u << 10, 128u << 20};

struct attempt {
	struct attempt *next;
	const struct guest *guest;
	struct model_write *write;
};

static PER_SEED struct guest *guests;
static PER_SEED struct attempt *attempts;
static PER_SEED uint64_t last_value;

#define FOR_GUESTS(g) for (struct guest *g = guests; g; g = g->next)

static const char *find_snapshot_name(const struct guest *g)
{
	const char *at = strchr(g->name, '@');

	return at ? at + 1 : NULL;
}

static struct model_volume *find_named_volume(const struct guest *g)
{
	return operator_find_volume(format("%.*s", (int)strcspn(g->name, "@"), g->name));
}

static bool may_have_been_renamed(uint64_t since)
{
	return operator_may_have(DO_create, NULL, since) ||
	       operator_may_have(DO_clone, NULL, since) ||
	       operator_may_have(DO_delete, NULL, since) ||
	       operator_may_have(DO_rename, NULL, since);
}

/* A client of the name's former volume, or of the volume's former name, keeps new ones out. */
static bool is_name_held(const struct guest *g)
{
	FOR_GUESTS(other)
	if (other->host == g->host &&
	    !strcmp(other->name, g->name) != (other->volume == g->volume) &&
	    (other->link.fd || other->connection.end + NOTICE_NS > g->connection.begin))
		return true;
	return false;
}

static bool may_be_refused(const struct guest *g)
{
	uint64_t begin = g->connection.begin;

	if (find_snapshot_name(g)) {
		bool exists = false;

		FOR_ALL_SNAPSHOTS (s)
			exists |= s->volume == g->volume && model_must_keep(s) &&
				  s->span.end < begin && !strcmp(s->name, find_snapshot_name(g));
		if (!exists)
			return true;
	}
	return !g->volume || g->is_remote || g->is_excused || sim.disturbed_until > begin ||
	       operator_revoked_at(g->volume) > begin || is_name_held(g) ||
	       operator_may_have(DO_rollback, g->volume, begin) ||
	       operator_may_have(DO_create, g->volume, begin) ||
	       operator_may_have(DO_clone, g->volume, begin) ||
	       operator_may_have(DO_delete, g->volume, begin);
}

static bool connect_guest(struct guest *g)
{
	struct model_volume *before = g->volume;
	enum link_result result;
	unsigned size_mib;

	g->connection = (struct span){g->waits_since = world.now, NEVER};
	g->volume = find_named_volume(g);
	g->is_excused = false;
	g->served_at = 0;
	size_mib = g->volume && !find_snapshot_name(g) && !g->is_remote ? g->volume->size_mib : 0;
	if (g->is_remote && g->volume && !g->subsystem) {
		g->subsystem = link_discover(g->host, &g->volume->uuid, chance(50));
		g->named_at = world.now;
	}
	if (g->is_remote && (!g->volume || !g->subsystem))
		result = LINK_ABSENT;
	else if (g->is_remote)
		result = link_connect_nvme(&g->link, g->host, g->subsystem);
	else
		result = link_connect_nbd(&g->link, g->name);
	g->connection.end = world.now;
	g->waits_since = 0;
	trace("guest connects to %s: result %d %s", g->name, result, g->link.refusal ?: "");
	if (may_have_been_renamed(g->connection.begin) || (before && before != g->volume))
		return false;
	if (result > LINK_ABSENT && !may_be_refused(g))
		violation("client-refused", "%s: %s", g->name, g->link.refusal);
	if (!result && g->link.size < (uint64_t)size_mib << 20 &&
	    sim.disturbed_until < g->connection.begin)
		violation("wrong-size", "%s has %lu bytes, not %u MiB", g->name, g->link.size,
			  size_mib);
	return !result;
}

static bool is_rival(const struct attempt *a, const struct guest *g)
{
	return a->guest->volume == g->volume && a->guest->host != g->host;
}

/* Connections that are open at the same time count as one writer, until that is fenced (H1). */
static uint64_t find_first_risk(const struct guest *g)
{
	uint64_t since = g->began_at;

	for (const struct attempt *a = attempts; a; a = a->next)
		if (a->guest->volume == g->volume && a->guest->host == g->host &&
		    a->write->span.begin < since && a->guest->trusted_until >= g->began_at)
			since = a->write->span.begin;
	return since;
}

static bool may_be_fenced(const struct guest *g)
{
	const uint64_t since = find_first_risk(g);

	for (const struct attempt *a = attempts; a; a = a->next)
		if (is_rival(a, g) && a->write->span.end >= since)
			return true;
	return operator_may_have(DO_rollback, g->volume, g->began_at);
}

static const char *find_machine(const struct guest *g)
{
	return strstr(g->subsystem, ":m") ?: "";
}

/* A host that is cut off from the metadata does not learn of a new machine. */
static void check_remote_writer(const struct guest *g, const struct model_write *w)
{
	uint64_t revoked_at = operator_last_revocation(g->volume);

	if (operator_revoked_at(g->volume) < w->span.begin ||
	    (g->named_at < revoked_at && revoked_at < w->span.begin))
		violation("revoked-writer", "the remote client writes to %s", g->name);
	for (const struct attempt *a = attempts; a && g->wrote_at; a = a->next)
		if (a->guest->is_remote && a->guest->volume == g->volume &&
		    strcmp(find_machine(a->guest), find_machine(g)) &&
		    a->write->span.begin > g->wrote_at && a->write->span.end < w->span.begin &&
		    sim.disturbed_until < a->guest->began_at)
			violation("old-writer",
				  "process %d writes to %s after its successor %d has",
				  g->process->pid, g->name, a->guest->process->pid);
}

/* A multipath client has no record: it retries on another path, and is the same writer there. */
static void check_not_old(const struct guest *g, const struct model_write *w)
{
	for (const struct attempt *a = attempts; a && g->wrote_at && !g->is_remote; a = a->next)
		if (is_rival(a, g) && a->write->span.begin > g->wrote_at &&
		    a->write->span.end < w->span.begin)
			violation("old-writer", "process %d writes to %s after process %d has",
				  g->process->pid, g->name, a->guest->process->pid);
	if (g->is_remote)
		check_remote_writer(g, w);
}

static bool may_lose_snapshot(const struct guest *g)
{
	FOR_ALL_SNAPSHOTS (s)
		if (s->volume == g->volume && s->may_be_deleted &&
		    !strcmp(s->name, find_snapshot_name(g)))
			return true;
	return false;
}

static bool was_slow_at_stop(const struct guest *g, unsigned unit, uint64_t begin)
{
	uint64_t stopped_at = systemd_stopped_at(unit);
	bool has_stopped =
		(stopped_at && stopped_at + FINISH_NS > begin) || sim.disturbed_until > begin;

	return has_stopped && (world.now - begin >= PARKING_NS || g->slow_until > stopped_at);
}

static void check_failure(const struct guest *g, enum link_result result, uint64_t begin)
{
	bool was_slow = was_slow_at_stop(g, g->host, begin) ||
			(systemd_stopped_at(EXPORT_UNIT(g->host)) &&
			 was_slow_at_stop(g, EXPORT_UNIT(g->host), begin));
	bool may_end = g->is_excused || was_slow || operator_is_ending_own(g->host);

	if (g->is_remote || !g->volume || (result == LINK_BROKEN && may_end) ||
	    operator_may_have(DO_delete, g->volume, g->connection.begin))
		return;
	if (find_snapshot_name(g) ? !may_lose_snapshot(g) : !may_be_fenced(g))
		violation(result == LINK_BROKEN ? "client-ended" : "client-error", "process %d: %s",
			  g->process->pid, g->name);
}

static bool may_snapshot_hold(const struct guest *g, unsigned block, uint64_t value)
{
	FOR_ALL_SNAPSHOTS (s)
		if (s->volume == g->volume && !strcmp(s->name, find_snapshot_name(g)) &&
		    s->span.begin < g->connection.end &&
		    (!s->is_deleted || s->deleted_at > g->connection.begin) &&
		    model_snapshot_may_hold(s, block, value))
			return true;
	return false;
}

static void check_read(const struct guest *g, unsigned block, uint64_t begin, uint64_t value)
{
	const struct span span = {begin, world.now};

	if (!(find_snapshot_name(g) ? may_snapshot_hold(g, block, value)
				    : model_volume_may_hold(g->volume, block, span, value)))
		violation("wrong-data", "process %d: block %u of %s has value %lu", g->process->pid,
			  block, g->name, value);
}

static struct attempt *add_attempt(struct guest *g, unsigned block)
{
	struct model_write *w = model_add_write(g->volume, NULL);
	const struct attempt a = {.next = attempts, .guest = g, .write = w};

	attempts = memcpy(malloc(sizeof(a)), &a, sizeof(a));
	w->block = block;
	w->value = ++last_value;
	return attempts;
}

static void end_trust(struct guest *g)
{
	if (g->trusted_until == NEVER)
		g->trusted_until = world.now;
}

static enum link_result make_request(struct guest *g, unsigned block, bool writes)
{
	struct attempt *a = writes && g->volume ? add_attempt(g, block) : NULL;
	struct model_write *w = a ? a->write : NULL;
	uint64_t begin = g->waits_since = world.now, value = w ? w->value : 0;
	enum link_result result = link_transfer(&g->link, w, offsets[block], &value);

	g->waits_since = 0;
	if (world.now - begin >= PARKING_NS)
		g->slow_until = world.now;
	if (result == LINK_FAILED)
		end_trust(g);
	trace("guest: %s block %u of %s, value %lu: result %d", w ? "write" : "read", block,
	      g->name, value, result);
	if (result) {
		check_failure(g, result, begin);
		return result;
	}
	if (!g->volume)
		violation("wrong-volume", "a client is served, but no volume has the name %s",
			  g->name);
	count_event(g->is_remote ? "remote" : find_snapshot_name(g) ? "reader" : "local");
	g->served_at = g->served_at ?: world.now;
	if (!w) {
		check_read(g, block, begin, value);
		return result;
	}
	w->span.end = world.now;
	check_not_old(g, w);
	g->wrote_at = g->wrote_at ?: world.now;
	return result;
}

static void think(const struct guest *g, uint64_t most_ns)
{
	uint64_t end = world.now + random_below((uint32_t)(most_ns / NS_MS)) * NS_MS;

	while (world.now < end && !g->must_leave)
		task_wait(end);
}

/* Its first requests read all blocks. A path that is not active fails requests until it is. */
static void use_volume(struct guest *g, unsigned requests)
{
	const uint64_t pause_ns = (20 * NS_MS) << random_below(10);

	for (unsigned i = 0; i < requests && (i < BLOCKS || !g->must_leave); i++) {
		unsigned block = i < BLOCKS ? i : random_below(BLOCKS);
		enum link_result result = LINK_OK;

		if (i >= BLOCKS)
			think(g, pause_ns);
		if (offsets[block] < g->link.size)
			result =
				make_request(g, block, i >= BLOCKS && !g->only_reads && chance(60));
		if (result == LINK_BROKEN || (result && !g->is_remote && chance(50)))
			return;
	}
}

/* It may reconnect, as QEMU does: it is the same writer then. */
static int run_guest(void *guest)
{
	struct guest *g = guest;

	g->began_at = world.now;
	while (connect_guest(g)) {
		use_volume(g, BLOCKS + random_below(60));
		if (g->must_leave || !link_is_broken(&g->link) || chance(30))
			break;
		link_close(&g->link, false);
		think(g, 20 * NS_S);
	}
	link_close(&g->link, chance(70));
	g->connection.end = world.now;
	end_trust(g);
	trace("guest leaves %s", g->name);
	return 0;
}

struct guest *guest_start(unsigned host, const char *name, bool is_remote)
{
	struct guest *g = malloc(sizeof(*g));

	*g = (struct guest){.next = guests,
			    .process =
				    process_spawn(is_remote ? REMOTE_MACHINE : host, run_guest, g),
			    .host = host,
			    .name = name,
			    .trusted_until = NEVER,
			    .is_remote = is_remote,
			    .only_reads = strchr(name, '@') || chance(25)};
	return guests = g;
}

void guests_note_crash(void)
{
	FOR_GUESTS(g)
	g->is_excused |= !g->process->has_ended && link_is_broken(&g->link);
}

/* While a service restarts or is cut off, its clients count only until another host has one. */
static bool may_be_unknown(const struct guest *g, const struct command *c)
{
	if (systemd_supervisor(g->host) &&
	    systemd_changed_at(g->host) + NOTICE_NS < c->span.begin &&
	    sim.disturbed_until + SETTLE_NS < c->span.begin)
		return false;
	FOR_GUESTS(other)
	if (other->volume == g->volume && other->host != g->host &&
	    (other->link.fd || other->connection.end > g->served_at))
		return true;
	return false;
}

void guests_check_unused(struct command *c)
{
	FOR_GUESTS(g)
	if (g->volume == c->volume && g->link.fd && !g->is_remote && !g->is_excused &&
	    !find_snapshot_name(g) && g->served_at && g->served_at < c->span.begin &&
	    !link_is_broken(&g->link) && !may_be_unknown(g, c))
		violation("used-volume", "xbd %s has succeeded beside process %d", c->line,
			  g->process->pid);
}

static int check_status(void *guest)
{
	const struct guest *g = guest;
	const uint64_t since = g->waits_since;
	struct command *c = command_start(g->host, "status");

	command_await(c);
	count_event("waits");
	task_sleep(NOTICE_NS); /* the cause may just have ended */
	if (since && g->waits_since == since &&
	    systemd_changed_at(g->host) + NOTICE_NS < c->span.begin &&
	    !strcmp(get_text(command_json(c), "health"), "healthy"))
		violation("healthy-but-waits", "process %d on %s has waited for %s for %.0f s",
			  g->process->pid, world.machine[g->host].name, g->name,
			  (double)(world.now - since) / NS_S);
	return 0;
}

void guests_check_status(void)
{
	FOR_GUESTS(g)
	if (g->waits_since && g->waits_since != g->reported_since &&
	    world.now > g->waits_since + BLOCKED_NS) {
		g->reported_since = g->waits_since;
		process_spawn(META_SERVER, check_status, g);
	}
}

static void check_hang(const struct guest *g)
{
	struct command *c = command_start(g->host, "status");

	command_await(c);
	/* The status then names the interrupted command, which an operator must repeat, or the list
	 * of standbys that a publication has made without this host. */
	if (g->volume && strcmp(get_text(command_json(c), "health"), "healthy") &&
	    ((operator_revoked_at(g->volume) &&
	      strstr(c->process->output[0].bytes, "not a named standby")) ||
	     operator_may_have(DO_delete, g->volume, world.now) ||
	     operator_may_have(DO_clone, g->volume, world.now))) {
		process_kill(g->process, SIGKILL);
		return;
	}
	violation("client-hangs", "process %d on %s: %s; %s", g->process->pid,
		  world.machine[g->host].name, g->name,
		  json_dumps(json_object_get(command_json(c), "warnings"), 0));
}

void guests_dismiss(void)
{
	FOR_GUESTS(g)
	{
		g->must_leave = true;
		if (!g->process->has_ended)
			task_wake(g->process->main, world.now);
	}
	FOR_GUESTS(g)
	if (!process_await(g->process, FINISH_NS))
		check_hang(g);
}

unsigned guests_count(void)
{
	unsigned n = 0;

	FOR_GUESTS(g)
	n += !g->process->has_ended;
	return n;
}
