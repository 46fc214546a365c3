/* SPDX-License-Identifier: BSD-2-Clause */
/* The trial of one port by AF_XDP. */
#include "sys/net/trial/private.h"

#include <netinet/in.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bits.h"
#include "base/error.h"
#include "base/minmax.h"
#include "sys/io/clock.h"
#include "sys/io/process.h"
#include "sys/net/af_xdp/store_entry.h"
#include "sys/net/attach/shared.h"
#include "sys/net/netlink/route.h"
#include "sys/net/netlink/steering.h"
#include "sys/net/peer/address.h"

#define MISSES_MAX   24u /* source ports in a row that reach no new queue, plus 4 for each queue */
#define FLOOD_BURST  32u
#define FLOOD_GAP_MS 200

struct trial_port {
	struct trial *t;
	const struct iface *iface;
	struct store_entry *entry;
	unsigned n;
	struct lane {
		int socket;
		uint32_t queue;
	} lane[XBD_QUEUES_MAX];
	uint64_t queues; /* of the lanes */
	bool has_rules;	 /* flow rules of ours lead to some */
	cpu_set_t cpus;	 /* that the thread had */
};

/* Also keeps the daemons off the queues. They return soon after this process dies or hangs. */
static bool is_over(const struct trial *t)
{
	if (t->state->released_ns != XBD_PORT_DETACHED)
		t->state->released_ns = clock_read_ns(CLOCK_BOOTTIME) + TRIAL_RELEASE_NS;
	return clock_now_ms() >= t->end_ms || process_is_stopping();
}

static const char *explain_end(void)
{
	return process_is_stopping() ? "the check was interrupted" : "the time ran out";
}

static struct xbd_endpoint endpoint_of(int fd)
{
	struct sockaddr_storage sa = {0};

	(void)getsockname(fd, (struct sockaddr *)&sa, &(socklen_t){sizeof(sa)});
	return address_endpoint(&sa);
}

/* ---- lanes: a source port for each queue ---- */

static void use_socket(struct trial_port *p, int socket)
{
	struct xbd_endpoint at = endpoint_of(socket);

	p->t->exchange.socket = socket;
	p->t->exchange.port = at.port;
	(void)store_entry_move(p->entry, &at);
}

/* Keeps the socket if its replies arrive on a new queue. */
static bool add_lane(struct trial_port *p, int socket)
{
	uint32_t before[XBD_QUEUES_MAX];

	use_socket(p, socket);
	for (uint32_t q = 0; q < XBD_QUEUES_MAX; q++)
		before[q] = store_entry_queue(p->entry, q).missed;
	exchange_run(&p->t->exchange, trial_lengths[0], false, 1, &(struct tally){0});
	for (uint32_t q = 0; q < XBD_QUEUES_MAX; q++) {
		if (p->queues >> q & 1 || store_entry_queue(p->entry, q).missed == before[q])
			continue;
		p->lane[p->n++] = (struct lane){.socket = socket, .queue = q};
		p->queues |= bit64(q);
		return true;
	}
	return false;
}

static void delete_rules(const struct trial_port *p, int socket)
{
	struct steering *s = malloc(sizeof(*s));

	if (s && !steering_read(p->iface->name, s))
		for (uint32_t i = 0; i < s->rules; i++)
			if (s->rule[i].port == ntohs(endpoint_of(socket).port))
				(void)steering_delete_rule(p->iface->name, s->rule[i].location);
	free(s);
}

/* RSS does not reach the queues that flow rules give to stores. */
static void add_steered_lanes(struct trial_port *p)
{
	struct steering *s = malloc(sizeof(*s));

	if (!s || steering_read(p->iface->name, s))
		goto out;
	for (uint32_t i = 0; i < s->rules && p->n < p->t->queues_max; i++) {
		struct steering_rule rule = s->rule[i];
		int socket = rule.port ? trial_open_socket(p->t) : -1;

		if (socket < 0)
			continue;
		rule.port = ntohs(endpoint_of(socket).port);
		rule.ipv6 = p->t->local.ss_family == AF_INET6;
		p->has_rules = true;
		if (!steering_add_rule(p->iface->name, &rule) && add_lane(p, socket))
			continue;
		delete_rules(p, socket);
		close(socket);
	}
out:
	free(s);
}

static void add_lanes(struct trial_port *p)
{
	uint32_t queues = (uint32_t)min_u64(p->iface->queues, p->t->queues_max), misses = 0;

	add_steered_lanes(p);
	while (p->n < queues && misses < MISSES_MAX + 4 * p->n && !is_over(p->t)) {
		int socket = trial_open_socket(p->t);

		if (socket < 0)
			return;
		if (add_lane(p, socket)) {
			misses = 0;
		} else {
			misses++;
			close(socket);
		}
	}
}

static int open_entry(struct trial_port *p, struct xdp_prog *prog)
{
	const struct store_entry_config cfg = {
		.maps = &prog->maps,
		.ifindex = prog->iface.index,
		.queues = prog->iface.queues,
		.store = {.at = endpoint_of(p->t->control_socket),
			  .side = XBD_SIDE_CLIENT,
			  .all_replies = 1,
			  .len_max = XBD_LEN_ANY,
			  .wanted = bit64(XBD_QUEUES_MAX - 1)},
		.keys = p->t->keys,
		.allow = &(struct nets){0},
		.is_ungated = true,
		.now_ns = clock_read_ns(CLOCK_BOOTTIME),
	};
	int lock = shared_lock(SHARED_LOCK_LONG_MS);
	int err = lock < 0 ? lock : store_entry_open(&p->entry, &cfg);

	shared_unlock(lock);
	return err;
}

/* A virtio NIC returns a flow on the queue of the CPU that has sent on it. */
static void stay_on_cpu(struct trial_port *p)
{
	int cpu = sched_getcpu();
	cpu_set_t one;

	if (cpu < 0 || sched_getaffinity(0, sizeof(p->cpus), &p->cpus))
		return;
	CPU_ZERO(&one);
	CPU_SET(cpu, &one);
	(void)sched_setaffinity(0, sizeof(one), &one);
}

struct trial_port *trial_port_open(struct trial *t, struct xdp_prog *prog, struct reason *why)
{
	struct trial_port *p = calloc(1, sizeof(*p));
	int err = -ENOMEM;

	if (p) {
		*p = (struct trial_port){.t = t, .iface = &prog->iface};
		err = open_entry(p, prog);
	}
	if (err) {
		EXPLAIN(why, NONE, "cannot use the XDP program: %s", xbd_strerror(err));
		free(p);
		return NULL;
	}
	t->state = prog->state;
	stay_on_cpu(p);
	add_lanes(p);
	if (p->n)
		return p;
	EXPLAIN(why, NONE, "%s",
		is_over(t)		 ? explain_end()
		: trial_is_path_clean(t) ? "XDP sees no replies on this port"
					 : "the path failed without XDP too");
	trial_port_close(p);
	return NULL;
}

void trial_port_close(struct trial_port *p)
{
	store_entry_leave(p->entry, clock_read_ns(CLOCK_BOOTTIME));
	store_entry_free(p->entry);
	if (CPU_COUNT(&p->cpus))
		(void)sched_setaffinity(0, sizeof(p->cpus), &p->cpus);
	for (unsigned i = 0; i < p->n; i++) {
		if (p->has_rules)
			delete_rules(p, p->lane[i].socket);
		close(p->lane[i].socket);
	}
	free(p);
}

/* ---- by AF_XDP ---- */

static int bind_lane(struct trial_port *p, const struct lane *lane, bool zerocopy,
		     struct trial_result *out)
{
	struct xskq_config cfg = {.interface = p->iface->name,
				  .queue = lane->queue,
				  .frames = p->t->frames,
				  .zerocopy = zerocopy,
				  .multibuf = !zerocopy || p->iface->mtu > xsk_zerocopy_mtu_max(),
				  .waits = true};
	struct xskq **xsk = &p->t->exchange.xsk;
	int err;

	if (zerocopy)
		cfg.frames = xskq_zerocopy_frames(cfg.frames, iface_ring_size(cfg.interface));
	err = xskq_open(xsk, &cfg);
	if (!zerocopy && (err == -EINVAL || err == -EOPNOTSUPP)) {
		cfg.multibuf = false;
		err = xskq_open(xsk, &cfg);
	}
	if (err)
		return err;
	out->pinned_bytes = (uint64_t)cfg.frames * XSK_FRAME;
	store_entry_set_len_max(p->entry, cfg.multibuf ? XBD_LEN_ANY : xsk_buffer_len(zerocopy));
	return store_entry_take_queue(p->entry, lane->queue, xskq_fd(*xsk));
}

/* False if a node would not send by AF_XDP on this path either. */
static bool find_next_hop(struct trial *t)
{
	struct peer *node = &t->exchange.node;
	struct peer_key from = {.addr = node->link.local, .port = t->exchange.port};
	struct route route;

	if (!node->link.known || t->tops.n > 1 || route_find(&route, &from, &node->key))
		return false;
	memcpy(node->flow.next_hop, route.next_hop, sizeof(route.next_hop));
	return true;
}

/* As if the daemon hung: more replies than the socket has buffers for. */
static void flood(struct trial_port *p, const struct lane *lane, uint32_t frames)
{
	uint64_t first = store_entry_queue(p->entry, lane->queue).given, given = 0;

	while (given < frames && !is_over(p->t)) {
		uint64_t goal = given + FLOOD_BURST, before = given;

		for (unsigned i = 0; i < FLOOD_BURST; i++)
			(void)exchange_send(&p->t->exchange, trial_lengths[0], false);
		for (int64_t end = clock_now_ms() + FLOOD_GAP_MS;
		     given < goal && clock_now_ms() < end;) {
			clock_sleep_ms(1);
			given = store_entry_queue(p->entry, lane->queue).given - first;
		}
		if (given == before)
			return;
	}
}

static void send_ordinary(struct trial_port *p, const struct lane *lane, struct tally *tally)
{
	struct exchange *e = &p->t->exchange;
	struct xskq *xsk = e->xsk;

	store_entry_give_up_queue(p->entry, lane->queue);
	e->xsk = NULL;
	exchange_run(e, trial_lengths[0], false, PINGS, tally);
	e->xsk = xsk;
	exchange_drain(e);
	(void)store_entry_take_queue(p->entry, lane->queue, xskq_fd(xsk));
}

static void test_lane(struct trial_port *p, const struct lane *lane, struct trial_result *r)
{
	struct trial *t = p->t;
	struct exchange *e = &t->exchange;
	bool sends = false;

	e->node.link.known = false;
	for (unsigned i = 0; i < TRIAL_LENGTHS && !is_over(t); i++) {
		if (!tally_is_clean(&t->control.in[i]))
			continue;
		exchange_run(e, trial_lengths[i], false, PINGS, &r->in[i]);
		sends = sends || find_next_hop(t);
		/* Frames that the socket cannot receive, it cannot send either. */
		if (sends && r->in[i].by_xdp && tally_is_clean(&r->in[i]))
			exchange_run(e, trial_lengths[i], true, PINGS, &r->out[i]);
	}
	send_ordinary(p, lane, &r->ordinary);
	if (lane != p->lane || trial_find_fault(r, &t->control, r->why, sizeof(r->why)))
		return;
	r->cpu_ns = trial_measure_cpu(t);
	flood(p, lane, (uint32_t)(r->pinned_bytes / XSK_FRAME));
	send_ordinary(p, lane, &r->unread);
}

static void add_tally(struct tally *sum, const struct tally *t)
{
	sum->sent += t->sent;
	sum->lost += t->lost;
	sum->by_xdp += t->by_xdp;
	sum->damaged_in += t->damaged_in;
	sum->damaged_out += t->damaged_out;
}

static void add_result(struct trial_result *sum, const struct trial_result *r)
{
	for (unsigned i = 0; i < TRIAL_LENGTHS; i++) {
		add_tally(&sum->in[i], &r->in[i]);
		add_tally(&sum->out[i], &r->out[i]);
	}
	add_tally(&sum->ordinary, &r->ordinary);
	add_tally(&sum->unread, &r->unread);
	sum->bind_down_ms = r->bind_down_ms; /* the first ends the trial */
	sum->pinned_bytes = r->pinned_bytes;
	sum->cpu_ns = r->cpu_ns ?: sum->cpu_ns;
}

/* Only a zero-copy bind involves the driver. */
static int run_lane(struct trial_port *p, const struct lane *lane, bool zerocopy,
		    struct trial_result *r)
{
	struct link_change change = {0};
	int err;

	use_socket(p, lane->socket);
	link_change_watch(&change, zerocopy ? p->iface->index : 0);
	err = bind_lane(p, lane, zerocopy, r);
	if (!err)
		link_change_end(&change);
	r->bind_down_ms = change.down_ms;
	if (!err && !change.has_dropped)
		test_lane(p, lane, r);
	store_entry_give_up_queue(p->entry, lane->queue);
	link_change_watch(&change, zerocopy && !err ? p->iface->index : 0);
	xskq_close(p->t->exchange.xsk);
	p->t->exchange.xsk = NULL;
	link_change_end(&change);
	r->bind_down_ms = r->bind_down_ms ?: change.down_ms;
	return err;
}

void trial_port_run(struct trial_port *p, bool zerocopy, struct trial_result *out)
{
	*out = (struct trial_result){0};
	for (const struct lane *lane = p->lane; lane < p->lane + p->n && !is_over(p->t); lane++) {
		struct trial_result one = {0};
		int err = run_lane(p, lane, zerocopy, &one);

		if (err) {
			out->verdict = err == -EOPNOTSUPP || (zerocopy && err == -EINVAL)
					       ? TRIAL_UNSUPPORTED
					       : TRIAL_UNTESTED;
			snprintf(out->why, sizeof(out->why), "cannot bind queue %u: %s",
				 lane->queue,
				 err == -EBUSY ? "another process has a socket on it"
					       : xbd_strerror(err));
			return;
		}
		add_result(out, &one);
		if (trial_find_fault(&one, &p->t->control, out->why, sizeof(out->why))) {
			out->queues |= bit64(lane->queue);
			out->verdict = trial_is_path_clean(p->t) ? TRIAL_FAILED : TRIAL_UNTESTED;
			if (!out->verdict)
				snprintf(out->why, sizeof(out->why),
					 "the path failed without XDP too");
			return;
		}
		if (is_over(p->t))
			break;
		if (!one.in[0].by_xdp) {
			out->verdict = TRIAL_UNTESTED;
			snprintf(out->why, sizeof(out->why), "the replies have left queue %u",
				 lane->queue);
			return;
		}
		out->queues |= bit64(lane->queue);
		out->verdict = TRIAL_PASSED;
	}
	if (!out->verdict)
		snprintf(out->why, sizeof(out->why), "%s", explain_end());
}
