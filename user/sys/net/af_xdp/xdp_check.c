/* SPDX-License-Identifier: BSD-2-Clause */
/* The self-check of one port, and the level that follows from it. xdp_health.h has the rules. */
#include <stdarg.h>
#include <string.h>

#include "base/container.h"
#include "sys/net/af_xdp/xdp_private.h"
#include "sys/net/netlink/link.h"

#define WATCH_NS NS_S /* between queries of the kernel about a port whose program sees nothing */
#define IDLE_NS	 (3 * NS_S) /* ... while the UDP socket receives nothing either */

/* Generic XDP is no fallback: changing the program's mode would reset the NIC. */
static enum net_level level_below(enum net_level level)
{
	return level == NET_LEVEL_XDP_ZEROCOPY ? NET_LEVEL_XDP_COPY : NET_LEVEL_UDP;
}

static const char *describe_level(enum net_level level)
{
	return level == NET_LEVEL_XDP_ZEROCOPY ? "zero-copy" : "copy";
}

/* For all daemons of the port. Its owner keeps that over a reboot. */
static void __attribute__((format(printf, 2, 3))) record_fault(const struct xdp_port *port,
							       const char *fmt, ...)
{
	struct xbd_port *state = port->prog->state;
	enum net_level best = level_below(port->info.level);
	va_list ap;

	if (state->mtu == port->at.port.mtu && state->best >= best)
		return;
	va_start(ap, fmt);
	vsnprintf(state->evidence, sizeof(state->evidence), fmt, ap);
	va_end(ap);
	state->checked = XBD_UNCHECKED;
	state->best = best;
	state->mtu = port->at.port.mtu;
}

void xdp_port_note_drop(struct xdp_port *port)
{
	struct xbd_port *state = port->prog->state;
	uint64_t since_ns = state->drops_ns;

	if (is_third_strike(&state->drops, &since_ns, loop_clock()))
		record_fault(port,
			     "binding a zero-copy socket dropped the link 3 times in an hour");
	state->drops_ns = since_ns;
}

/* A reset of the NIC can cause these faults once, so the level is tried again. */
static void pause_level(const struct xdp_ports *s, struct xdp_port *port, enum net_level lower)
{
	level_failed(&port->retry, loop_now(s->l), port->opened_ns);
	port->lower = lower;
}

static void run_query(struct loop_job *job)
{
	struct port_query *q = container_of(job, struct port_query, job);

	q->is_attached = xdp_prog_attached(q->prog);
	if (q->question != QUERY_IDLE)
		(void)link_read(q->prog->iface.index, &q->link);
}

static void begin_query(struct xdp_ports *s, struct xdp_port *port, enum port_question question)
{
	struct port_query *q = &s->query[port - s->port];

	if (q->job.is_pending || port->is_querying)
		return;
	*q = (struct port_query){.job.run = run_query, .question = question, .prog = port->prog};
	port->is_querying = true;
	if (question != QUERY_DEAF)
		port->queried_ns = loop_now(s->l);
	loop_worker_submit(s->cfg.port.worker, &q->job);
}

/* NULL = there is no new result for that question. */
static const struct port_query *take_query(const struct xdp_ports *s, struct xdp_port *port,
					   enum port_question question)
{
	const struct port_query *q = &s->query[port - s->port];

	if (!port->is_querying || q->job.is_pending || q->question != question)
		return NULL;
	port->is_querying = false;
	port->is_detached = !q->is_attached;
	return q;
}

static bool is_deaf(struct xdp_ports *s, struct xdp_port *port, bool is_look)
{
	const struct port_query *q = take_query(s, port, QUERY_DEAF);

	if (q)
		return q->link.index && xdp_is_deaf(port->xdp, q->link.rx_missed);
	if (!is_look)
		return false;
	if (!xdp_has_silent_queue(port->xdp))
		return xdp_is_deaf(port->xdp, 0);
	begin_query(s, port, QUERY_DEAF);
	return false;
}

static bool check_stall(struct xdp_ports *s, struct xdp_port *port, bool is_look)
{
	const char *what = "packets that XDP gives to AF_XDP sockets do not arrive there";

	if (!xdp_is_stuck(port->xdp)) {
		if (!is_deaf(s, port, is_look))
			return false;
		what = "a zero-copy queue stopped receiving, and the NIC dropped frames";
	}
	EXPLAIN(&port->failed, XDP_STALLED, "%s: %s", port->at.port.name, what);
	pause_level(s, port, level_below(port->info.level));
	if (is_third_strike(&port->stalls, &port->stalls_ns, loop_now(s->l)))
		record_fault(port, "%s, 3 times in an hour", what);
	return true;
}

static bool check_loss(struct xdp_port *port)
{
	unsigned long long lost = xdp_count_lost(port->xdp);

	if (lost)
		record_fault(port,
			     "%llu frames were lost between XDP and an AF_XDP socket in %s mode "
			     "that had room for them",
			     lost, describe_level(port->info.level));
	return lost;
}

static bool check_damage(const struct xdp_ports *s, struct xdp_port *port)
{
	struct xbd_port *state = port->prog->state;
	uint64_t n[2];
	enum damage_step step = damage_judge(&port->damage, loop_now(s->l), port->damaged,
					     s->count->damaged_udp, n);

	if (step == DAMAGE_BLAME && port->xdp) {
		port->unblamed = *state;
		record_fault(
			port,
			"%llu packets or blocks arrived damaged by AF_XDP in %s mode, and %llu "
			"by the UDP socket",
			(unsigned long long)n[0], describe_level(port->info.level),
			(unsigned long long)n[1]);
	} else if (step == DAMAGE_ACQUIT) {
		memcpy(state->evidence, port->unblamed.evidence, sizeof(state->evidence));
		state->best = port->unblamed.best;
		state->checked = port->unblamed.checked;
		state->mtu = port->unblamed.mtu;
	}
	return step != DAMAGE_NONE;
}

/* Packets from other hosts come by the UDP socket, and the program sees none. */
static bool check_blindness(struct xdp_ports *s, struct xdp_port *port)
{
	uint64_t now = loop_now(s->l), by_udp = s->count->rx_udp - s->count->rx_local;
	uint64_t seen = store_entry_seen(port->xdp->entry);
	const struct port_query *q = take_query(s, port, QUERY_BLIND);
	bool is_idle = by_udp == port->watch.by_udp;

	(void)take_query(s, port, QUERY_IDLE);
	if (seen != port->watch.seen) {
		port->watch = (struct port_watch){.seen = seen, .by_udp = by_udp};
		port->is_detached = false;
		return false;
	}
	if (!q) {
		if (now - port->queried_ns >= (is_idle ? IDLE_NS : WATCH_NS))
			begin_query(s, port, is_idle ? QUERY_IDLE : QUERY_BLIND);
		return false;
	}
	if (!q->is_attached) {
		port->prog->state->released_ns = XBD_PORT_DETACHED;
		return true;
	}
	if (!q->link.index || !port_is_blind(&port->watch, now, seen, q->link.rx_packets, by_udp))
		return false;
	if (port->prog->state->ahead[0])
		EXPLAIN(&port->failed, PROGRAM_AHEAD,
			"the XDP program %.31s on %s ends the chain before xbd's",
			port->prog->state->ahead, port->at.port.name);
	else
		EXPLAIN(&port->failed, XDP_BYPASSED,
			"%s: the driver does not show packets to XDP programs", port->at.port.name);
	pause_level(s, port, NET_LEVEL_UDP);
	return true;
}

bool xdp_port_check(struct xdp_ports *s, struct xdp_port *port, bool is_look)
{
	if (port->failed.text[0] && loop_now(s->l) >= port->retry.at_ns) {
		port->failed.text[0] = 0;
		return true;
	}
	if (check_damage(s, port))
		return true;
	return port->xdp &&
	       (check_stall(s, port, is_look) || check_loss(port) || check_blindness(s, port));
}

static bool is_released(const struct xdp_port *port, struct reason *why)
{
	if (loop_clock() >= port->prog->state->released_ns)
		return false;
	EXPLAIN(why, XDP_PENDING, "xbd host is testing or changing %s", port->at.port.name);
	return true;
}

enum net_level xdp_port_find_best(const struct xdp_ports *s, const struct xdp_port *port,
				  struct reason *why)
{
	const struct xbd_port *state = port->prog->state;
	bool applies = state->mtu == port->at.port.mtu;
	uint32_t checked = applies ? state->checked : XBD_UNCHECKED;
	enum net_level best = NET_LEVEL_XDP_ZEROCOPY;

	*why = (struct reason){0};
	if (is_released(port, why))
		return NET_LEVEL_UDP;
	if (applies && state->best) {
		best = level_below(state->best - 1);
		EXPLAIN(why, XDP_FAULTY, "%s: %.159s", port->at.port.name, state->evidence);
	} else if (s->cfg.port.only_cheaper && checked == XBD_CHECK_UNSUPPORTED) {
		best = NET_LEVEL_XDP_COPY;
		EXPLAIN(why, ZEROCOPY_UNAVAILABLE,
			"\"xbd host check\" has found no zero-copy AF_XDP on %s",
			port->at.port.name);
	} else if (s->cfg.port.only_cheaper && checked != XBD_CHECK_PASSED) {
		best = NET_LEVEL_XDP_COPY;
		EXPLAIN(why, XDP_UNCHECKED, "zero-copy mode has not been tested on %s",
			port->at.port.name);
	}
	if (!port->failed.text[0] || port->lower <= best)
		return best;
	EXPLAIN(why, NONE, "%.180s; retrying after %llu s", port->failed.text,
		(unsigned long long)(port->retry.pause_ns / NS_S));
	why->code = port->failed.code;
	return port->lower;
}
