/* SPDX-License-Identifier: BSD-2-Clause */
/* One network port of a daemon: gets its program, and keeps sockets at the best allowed level. */
#include <string.h>

#include "base/container.h"
#include "base/error.h"
#include "sys/io/clock.h"
#include "sys/net/af_xdp/port_owner.h"
#include "sys/net/af_xdp/xdp_private.h"
#include "sys/net/attach/programs.h"

#define TRIES_MAX  20u	/* at each tick: for queues whose last socket was closed just now */
#define ABSENT_NS  NS_S /* between looks for a program that a command may attach */
#define REQUEST_NS LEVEL_PAUSE_MIN_NS
#define PENDING_MS 3000 /* at the start; the daemon serves by UDP if the owner takes longer */
#define DECLINED   (-EMEDIUMTYPE) /* only levels that only_cheaper excludes are left */

static void close_sockets(struct xdp_ports *s, struct xdp_port *port)
{
	if (port->xdp)
		store_entry_counters(port->xdp->entry, s->closed);
	xdp_close(port->xdp);
	port->xdp = NULL;
	port->info = (struct xdp_info){.level = NET_LEVEL_UDP, .why = port->info.why};
	port->watch = (struct port_watch){0};
	port->is_querying = port->is_detached = false;
}

static void release_program(void *prog)
{
	xdp_prog_close(prog);
}

static void close_program(struct xdp_ports *s, struct xdp_port *port)
{
	close_sockets(s, port);
	if (port->prog) /* after the jobs that use it */
		loop_worker_call(s->cfg.port.worker, release_program, port->prog);
	port->prog = NULL;
}

static void open_soon(const struct xdp_ports *s, struct xdp_port *port)
{
	EXPLAIN(&port->info.why, XDP_PENDING, "setting up AF_XDP on %s", port->at.port.name);
	port->open_at = loop_now(s->l);
}

void xdp_port_change(struct xdp_ports *s, struct xdp_port *port, const struct entry_port *at)
{
	struct xdp_port next = {.info.level = NET_LEVEL_UDP};

	close_sockets(s, port);
	if (at && at->port.index == port->at.port.index) {
		next.prog = port->prog;
		next.no_native = port->no_native;
		next.was_attached = port->was_attached;
	} else {
		close_program(s, port);
	}
	if (at) {
		next.at = *at;
		open_soon(s, &next);
	}
	next.damage.by_socket = s->count->damaged_udp;
	*port = next;
}

/* ---- the program ---- */

static int decline_generic(const struct reason *native, struct xdp_info *info)
{
	info->level_why[NET_LEVEL_XDP_ZEROCOPY] = info->level_why[NET_LEVEL_XDP_COPY] = *native;
	EXPLAIN(&info->level_why[NET_LEVEL_XDP_GENERIC], XDP_NO_GAIN,
		"generic XDP costs more CPU time than UDP");
	EXPLAIN(&info->why, XDP_NO_GAIN, "%.200s%sgeneric XDP costs more CPU time than UDP",
		native->text, native->text[0] ? "; " : "");
	return DECLINED;
}

static int request_program(const struct xdp_ports *s, struct xdp_port *port,
			   struct link_change *change, struct reason *why)
{
	bool may_attach = !port->was_attached && !port->is_refused;
	struct xdp_wish wish = {.iface = port->at.port,
				.native = may_attach && !port->at.generic,
				.generic = may_attach && !s->cfg.port.only_cheaper,
				.has_vlan = port->at.vlan};
	struct xbd_endpoint at = address_endpoint(&s->cfg.listen.at[port->at.address]);
	int64_t end = clock_now_ms() + PENDING_MS;
	int err;

	while ((err = port_owner_request(&port->prog, &wish, why)) == XDP_PENDING && change &&
	       clock_now_ms() < end)
		clock_sleep_ms(20);
	return err == XDP_NO_OWNER ? xdp_prog_attach(&port->prog, &wish, &at, change, why) : err;
}

/* The daemon can start by UDP whatever its transport, as it would continue after a fallback. */
static bool is_postponed(int err)
{
	return err == XDP_PENDING || err == XDP_UNANSWERED || err == XDP_NOT_ATTACHED;
}

static int open_program(const struct xdp_ports *s, struct xdp_port *port,
			struct link_change *change)
{
	bool only_cheaper = s->cfg.port.only_cheaper;
	struct reason why = {0};
	int err;

	if (only_cheaper && port_is_virtual(&port->at.port, &port->info.why))
		return DECLINED;
	port->asked_ns = loop_clock();
	err = request_program(s, port, change, &why);
	if (!err) {
		port->was_attached = true;
		port->is_refused = false;
		port->no_native = why;
		if (!port->prog->is_native && !why.text[0] && !port->at.generic)
			EXPLAIN(&port->no_native, NONE, "the XDP program on %s is in generic mode",
				port->at.port.name);
		return 0;
	}
	if (err == XDP_NOT_ATTACHED && port->is_refused) /* the refusal explains more */
		return err;
	port->info = (struct xdp_info){.level = NET_LEVEL_UDP, .why = why};
	port->is_refused = !is_postponed(err) && err != -EBUSY && err != -EPERM;
	if (!port->is_refused || !only_cheaper)
		return err;
	(void)decline_generic(&why, &port->info);
	return XDP_NOT_ATTACHED;
}

/* ---- the sockets ---- */

static int bind_sockets(const struct xdp_ports *s, struct xdp_port *port)
{
	const struct entry_port *at = &port->at;
	struct xdp_config cfg = s->cfg.port;
	struct link_info before = {0}, after;
	int err;

	cfg.prog = port->prog;
	cfg.port = at->port;
	cfg.number = (uint8_t)(s->opening.original - s->port);
	cfg.top = at->top;
	cfg.vlan = at->vlan;
	cfg.listen = s->cfg.listen.at[at->address];
	if (at->address) /* the queues were chosen for the NIC of the first address */
		cfg.queues = 0;
	cfg.best = port->best;
	cfg.keys = &s->opening.keys;
	cfg.allow = &s->opening.allow;
	if (cfg.number) /* one set of maps is enough to look at */
		cfg.pin_dir = NULL;
	if (cfg.best == NET_LEVEL_XDP_ZEROCOPY)
		(void)link_read(at->port.index, &before);
	err = xdp_open(&port->xdp, s->l, &cfg, s->ops, s->ctx, s->count, &port->info);
	if (err)
		return err;
	if (port->xdp->zerocopy && before.is_up && !link_read(at->port.index, &after) &&
	    after.carrier_losses != before.carrier_losses)
		xdp_port_note_drop(port);
	return 0;
}

/* Fills in why the levels above the first that was tried are not used, and the summary. */
static void explain_level(struct xdp_port *port, const struct reason *limit)
{
	struct xdp_info *info = &port->info;
	struct reason *zerocopy = &info->level_why[NET_LEVEL_XDP_ZEROCOPY];

	for (enum net_level l = 0; l < port->best; l++)
		info->level_why[l] = *limit;
	/* The MTU explains more, and a check could not change that. */
	if (limit->code == FINDING_XDP_UNCHECKED || limit->code == FINDING_ZEROCOPY_UNAVAILABLE)
		(void)xdp_is_zerocopy_safe(&port->at.port, zerocopy);
	if (!port->prog->is_native)
		*zerocopy = info->level_why[NET_LEVEL_XDP_COPY] = port->no_native;
	for (enum net_level l = 0; l < info->level; l++)
		if (info->level_why[l].text[0])
			info->why = info->level_why[l];
}

static int open_sockets(const struct xdp_ports *s, struct xdp_port *port)
{
	struct reason limit;
	int err = 0;

	port->info = (struct xdp_info){.level = NET_LEVEL_UDP};
	port->best = xdp_port_find_best(s, port, &limit);
	if (!port->prog->is_native && s->cfg.port.only_cheaper)
		return decline_generic(&port->no_native, &port->info);
	if (port->at.vlan && port->best < NET_LEVEL_UDP &&
	    port_strips_vlan(port->at.port.name, &port->info.why))
		return DECLINED;
	if (port->best < NET_LEVEL_UDP) {
		port->opened_ns = loop_clock();
		err = bind_sockets(s, port);
	}
	explain_level(port, &limit);
	return err;
}

/* Keys and allowed sources may have changed while the sockets were bound. */
static int start_sockets(struct xdp_ports *s, struct xdp_port *port)
{
	int err = store_entry_set_keys(port->xdp->entry, &s->keys)
			  ?: store_entry_set_sources(port->xdp->entry, s->cfg.port.allow);

	for (uint32_t shard = 0; shard < XBD_SHARDS_MAX; shard++)
		if (s->epoch[shard])
			store_entry_raise_fence(port->xdp->entry, shard, s->epoch[shard]);
	err = err ?: xdp_start(port->xdp);
	if (!err)
		return 0;
	close_sockets(s, port);
	return FAIL_WITH(&port->info.why, err, "AF_XDP on %s: %s", port->at.port.name,
			 xbd_strerror(err));
}

/* Sockets are reopened only for another level: a zero-copy bind restarts its queue. */
static bool follow_level(struct xdp_ports *s, struct xdp_port *port)
{
	struct reason why;
	enum net_level best = xdp_port_find_best(s, port, &why);

	if (port->info.why.code == FINDING_XDP_UNCHECKED &&
	    why.code == FINDING_ZEROCOPY_UNAVAILABLE)
		port->info.why = port->info.level_why[NET_LEVEL_XDP_ZEROCOPY] = why;
	if (best == port->best || (best > port->best && port->xdp && port->info.level >= best))
		return false;
	close_sockets(s, port);
	open_soon(s, port);
	return true;
}

/* ---- opening ---- */

/*
 * Soon if the kernel just needs time to release old sockets, or another store of this machine to
 * give up queues. If others hold the interface, trying costs little, and they may leave at any
 * time: the pauses do not grow.
 */
static uint64_t plan_retry(struct xdp_port *port, uint64_t now, int err)
{
	if (err == -EBUSY && port->prog && ++port->tries < TRIES_MAX)
		return now + TICK_NS;
	port->tries = 0;
	if (!err || err == DECLINED || err == -EPERM || err == -EACCES)
		return 0;
	if (err == XDP_PENDING)
		return now + 3 * TICK_NS;
	if (err == -EBUSY || port->is_refused)
		return now + REQUEST_NS;
	if (err == XDP_NOT_ATTACHED)
		return now + ABSENT_NS;
	level_failed(&port->retry, now, now);
	return port->retry.at_ns;
}

static void copy_port(struct xdp_ports *s, struct xdp_port *port)
{
	s->opening = (struct port_opening){
		.original = port, .port = *port, .keys = s->keys, .allow = *s->cfg.port.allow};
}

static void open_copy(struct xdp_ports *s, struct link_change *change)
{
	struct xdp_port *port = &s->opening.port;
	int err = port->prog ? 0 : open_program(s, port, change);

	s->opening.err = err ?: open_sockets(s, port);
}

static int adopt_copy(struct xdp_ports *s)
{
	struct xdp_port *port = s->opening.original;
	int err = s->opening.err;

	*port = s->opening.port;
	s->opening.original = NULL;
	if (port->xdp && follow_level(s, port)) /* a command may need the queues by now */
		return 0;
	if (port->xdp)
		err = start_sockets(s, port);
	port->open_at = plan_retry(port, loop_now(s->l), err);
	return err == DECLINED || is_postponed(err) ? 0 : err;
}

int xdp_port_open(struct xdp_ports *s, struct xdp_port *port, struct link_change *change)
{
	copy_port(s, port);
	open_copy(s, change);
	loop_update_clock(s->l); /* that may have taken seconds */
	return adopt_copy(s);
}

/* Asking the owner costs more than looking at the port. */
static bool is_worth_trying(const struct xdp_port *port)
{
	enum finding_code code = port->info.why.code;

	return port->prog ||
	       (code != FINDING_XDP_PAUSED && code != FINDING_BPF_DETACHED &&
		code != FINDING_XDP_FAULTY) ||
	       !port->asked_ns || loop_clock() - port->asked_ns >= REQUEST_NS ||
	       find_xdp_prog(port->at.port.index);
}

static void run_opening(struct loop_job *job)
{
	struct xdp_ports *s = container_of(job, struct xdp_ports, opening.job);

	s->opening.is_skipped = !is_worth_trying(&s->opening.port);
	if (!s->opening.is_skipped)
		open_copy(s, NULL);
}

bool xdp_port_begin_open(struct xdp_ports *s, struct xdp_port *port)
{
	if (port->prog && xdp_port_find_best(s, port, &(struct reason){0}) == NET_LEVEL_UDP) {
		(void)xdp_port_open(s, port, NULL); /* only finds the reason */
		return true;
	}
	copy_port(s, port);
	s->opening.job.run = run_opening;
	loop_worker_submit(s->cfg.port.worker, &s->opening.job);
	return false;
}

bool xdp_port_end_open(struct xdp_ports *s)
{
	struct xdp_port *port = s->opening.original;

	if (!port || s->opening.job.is_pending)
		return false;
	if (s->opening.is_skipped) {
		s->opening.original = NULL;
		port->open_at = loop_now(s->l) + ABSENT_NS;
		return false;
	}
	(void)adopt_copy(s);
	return !port->tries;
}

/* ---- while it runs ---- */

/*
 * The receive queues of a port are divided anew when stores of this machine come and go. A store
 * that has none left goes on by the UDP socket, and tries again later. True = that has happened.
 */
static bool share_queues(struct xdp_ports *s, struct xdp_port *port)
{
	bool gave_up = xdp_share_queues(port->xdp);

	port->info.queues = port->xdp->nqueues;
	if (port->info.queues || xdp_expects_queue(port->xdp)) {
		if (gave_up)
			s->cfg.queues_changed(s->ctx);
		return false;
	}
	xdp_explain_no_queue(port->xdp, &port->info.why);
	close_sockets(s, port);
	port->open_at = loop_now(s->l) + LEVEL_PAUSE_MIN_NS;
	return true;
}

bool xdp_port_tend(struct xdp_ports *s, struct xdp_port *port, bool is_look)
{
	bool has_news = xdp_port_check(s, port, is_look);

	if (port->prog->state->released_ns == XBD_PORT_DETACHED) {
		close_program(s, port);
		port->asked_ns = 0;
		port->failed = (struct reason){0}; /* attaching it again may end that */
		port->retry = (struct level_retry){0};
		open_soon(s, port);
		return true;
	}
	if ((has_news || is_look) && follow_level(s, port))
		return true;
	if (!port->xdp)
		return false;
	if (share_queues(s, port))
		return true;
	if (is_look) { /* what the stores of a machine do for each other, and for status */
		xdp_remove_dead(port->xdp);
		xdp_find_steering(port->xdp, port->info.steering, sizeof(port->info.steering));
	}
	return false;
}
