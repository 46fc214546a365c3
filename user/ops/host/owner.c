/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/owner.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/clock.h"
#include "sys/net/af_xdp/port_owner.h"
#include "sys/net/af_xdp/store_entry.h"

#define TURN_MS	     1000
#define RETRY_MS     5000 /* a failure answers the requests of this time */
#define PROVEN_TURNS 60u  /* with traffic */

struct owned_port {
	/* The thread of the service reads these, under the mutex. */
	struct xdp_wish wish; /* iface.index 0 = unused */
	bool is_wanted;	      /* a claim is due */
	struct xdp_prog *prog;
	int err; /* of the last claim, with `why` */
	struct reason why;
	int64_t claimed_ms;

	struct store_entry *view;
	struct nic nic; /* as it was last saved */
	uint64_t traffic;
	unsigned busy_turns;
};

struct nic_owner {
	struct nics *nics;
	pthread_mutex_t mutex;
	int wake;
	struct fd_offer *service;
	int64_t tended_ms;
	struct owned_port port[NICS_MAX];
};

/* ---- the thread of the service ---- */

/* NULL = there is no room. */
static struct owned_port *find_port(struct nic_owner *o, unsigned index)
{
	struct owned_port *unused = NULL;

	for (struct owned_port *p = o->port + NICS_MAX; p-- > o->port;) {
		if (p->wish.iface.index == index)
			return p;
		unused = p->wish.iface.index ? unused : p;
	}
	if (unused)
		*unused = (struct owned_port){.wish.iface.index = index, .is_wanted = true};
	return unused;
}

static bool is_usable(const struct owned_port *p)
{
	return p->prog && p->prog->state->released_ns != XBD_PORT_DETACHED;
}

static void answer(struct nic_owner *o, struct owned_port *p, const struct xdp_wish *wish,
		   int connection)
{
	bool is_news = wish->generic > p->wish.generic || wish->native > p->wish.native;

	if (is_usable(p)) {
		port_owner_reply(connection, 0, &p->why, p->prog);
		return;
	}
	p->wish.native |= wish->native;
	p->wish.generic |= wish->generic;
	p->wish.has_vlan |= wish->has_vlan;
	p->is_wanted |= is_news || !p->err || clock_now_ms() - p->claimed_ms >= RETRY_MS;
	if (!p->is_wanted) {
		port_owner_reply(connection, p->err, &p->why, NULL);
		return;
	}
	(void)eventfd_write(o->wake, 1);
	port_owner_reply(connection, XDP_PENDING,
			 &(struct reason){.code = FINDING_XDP_PENDING,
					  .text = "waiting for xbd-host to attach XDP"},
			 NULL);
}

static void serve(void *ctx, int connection)
{
	struct nic_owner *o = ctx;
	struct owned_port *p;
	struct xdp_wish wish;

	if (!port_owner_receive(connection, &wish) || !wish.iface.index)
		return;
	pthread_mutex_lock(&o->mutex);
	p = find_port(o, wish.iface.index);
	if (p)
		answer(o, p, &wish, connection);
	else
		port_owner_reply(connection, -ENOSPC,
				 &(struct reason){.text = "xbd-host has too many ports"}, NULL);
	pthread_mutex_unlock(&o->mutex);
}

/* ---- the main thread ---- */

/* The new program is published before the old one is closed, which may be the same link. */
static void set_program(struct nic_owner *o, struct owned_port *p, struct xdp_prog *x)
{
	struct xdp_prog *old = p->prog;

	pthread_mutex_lock(&o->mutex);
	p->prog = x;
	pthread_mutex_unlock(&o->mutex);
	store_entry_free(p->view);
	p->view = NULL;
	xdp_prog_close(old);
	if (x)
		(void)store_entry_watch(&p->view, &x->maps, x->iface.index);
}

static struct owned_port read_port(struct nic_owner *o, const struct owned_port *p)
{
	struct owned_port copy;

	pthread_mutex_lock(&o->mutex);
	copy = *p;
	pthread_mutex_unlock(&o->mutex);
	return copy;
}

/* Stores the daemons' verdict, and which level is on trial. is_final: the owner ends in order. */
static void save_record(struct nic_owner *o, struct owned_port *p, bool is_final)
{
	struct nic_record *r = &p->nic.record;
	uint32_t trying = r->trying;

	if (!nic_load(o->nics, p->nic.link.index, &p->nic))
		return;
	if (nic_record_collect(r, p->prog->state) && r->best)
		nics_tell(o->nics, "%s: falling back, also after a reboot: %s", p->nic.link.name,
			  r->evidence);
	if (p->busy_turns >= PROVEN_TURNS && trying == r->trying)
		r->proven = r->trying;
	nic_record_try(r, is_final || !p->prog->is_native ? NET_LEVEL_UDP : nic_record_level(r));
	p->busy_turns = 0;
	nic_save(o->nics, &p->nic);
}

static void claim(struct nic_owner *o, struct owned_port *p)
{
	struct xdp_wish wish = read_port(o, p).wish;
	struct xdp_prog *x = NULL;
	struct reason why = {0};
	int err = FAIL_WITH(&why, -ENODEV, "the interface does not exist");

	(void)nics_lock(o->nics);
	if (nic_load(o->nics, wish.iface.index, &p->nic) &&
	    !iface_find(&wish.iface, p->nic.link.name, NULL))
		err = nic_claim(o->nics, &wish, false, &x, &why);
	pthread_mutex_lock(&o->mutex);
	p->err = err;
	p->why = why;
	p->claimed_ms = clock_now_ms();
	pthread_mutex_unlock(&o->mutex);
	set_program(o, p, x);
	if (x)
		save_record(o, p, false);
	nics_unlock(o->nics);
	pthread_mutex_lock(&o->mutex);
	p->is_wanted = false;
	pthread_mutex_unlock(&o->mutex);
}

/* Only packets for a socket show that zero-copy mode is in use. */
static uint64_t count_traffic(const struct owned_port *p)
{
	uint64_t n = 0;

	for (uint32_t q = 0; p->view && q < XBD_QUEUES_MAX; q++)
		n += p->nic.record.trying == NET_LEVEL_XDP_ZEROCOPY
			     ? store_entry_queue(p->view, q).given
			     : store_entry_queue(p->view, q).seen;
	return n;
}

static void tend_record(struct nic_owner *o, struct owned_port *p, const struct link_info *link)
{
	struct nic_record r = p->nic.record;
	uint64_t traffic = count_traffic(p);

	p->busy_turns += r.trying != NET_LEVEL_UDP && traffic != p->traffic;
	p->traffic = traffic;
	if (p->busy_turns < PROVEN_TURNS && link->mtu == r.identity.mtu &&
	    !nic_record_collect(&r, p->prog->state))
		return;
	(void)nics_lock(o->nics);
	save_record(o, p, false);
	nics_unlock(o->nics);
}

static void lose_program(struct nic_owner *o, struct owned_port *p)
{
	p->prog->state->released_ns = XBD_PORT_DETACHED;
	(void)nics_lock(o->nics);
	save_record(o, p, true);
	nics_unlock(o->nics);
	set_program(o, p, NULL);
	pins_remove_defunct();
}

/* True = it is to be claimed again. */
static bool tend_port(struct nic_owner *o, struct owned_port *p, unsigned index)
{
	struct link_info link;
	int err = link_read(index, &link);

	if (err && err != -ENODEV)
		return false;
	if (p->prog && (err || !xdp_prog_attached(p->prog))) {
		nics_tell(o->nics, "%s: XDP is no longer attached", p->nic.link.name);
		lose_program(o, p);
	}
	if (err) {
		pthread_mutex_lock(&o->mutex);
		*p = (struct owned_port){0};
		pthread_mutex_unlock(&o->mutex);
		return false;
	}
	if (link.marked_by)
		link_change_recover(index);
	if (!p->prog) { /* a command may have attached it, or have lifted the hold */
		struct nic now;

		return nic_load(o->nics, index, &now) &&
		       (now.link.xdp_id != p->nic.link.xdp_id ||
			(p->why.code == FINDING_XDP_PAUSED && !now.record.is_held));
	}
	tend_record(o, p, &link);
	return false;
}

void nic_owner_turn(struct nic_owner *o)
{
	bool is_due;
	eventfd_t n;

	if (poll(&(struct pollfd){.fd = o->wake, .events = POLLIN}, 1, TURN_MS) > 0)
		(void)eventfd_read(o->wake, &n);
	is_due = clock_now_ms() - o->tended_ms >= TURN_MS;
	if (is_due)
		o->tended_ms = clock_now_ms();
	for (struct owned_port *p = o->port; p < o->port + NICS_MAX; p++) {
		struct owned_port now = read_port(o, p);
		unsigned index = now.wish.iface.index;

		if (index && now.is_wanted && p->prog && !is_usable(p))
			lose_program(o, p);
		if (index && (now.is_wanted || (is_due && tend_port(o, p, index))))
			claim(o, p);
	}
}

/* A node that runs without XDP would lose its link by an upgrade or a restart of the owner. */
static void hold_if_in_use(struct nic_owner *o, unsigned index)
{
	struct nic nic;

	(void)nics_lock(o->nics);
	if (nic_load(o->nics, index, &nic) && !nic.link.xdp_id && !nic.record.is_held) {
		nics_tell(o->nics,
			  "%s: a node runs without XDP, which is attached at the next boot or by "
			  "\"xbd host resume\"",
			  nic.link.name);
		nic.record.is_held = true;
		nic_save(o->nics, &nic);
	}
	nics_unlock(o->nics);
}

static int start(struct nic_owner *o)
{
	struct nics *n = o->nics;
	int err = nics_lock(n);

	if (!err && port_owner_runs())
		err = SET_WHY(n->why, -EEXIST, "another \"xbd host serve\" is running");
	if (!err && (o->wake < 0 || !(o->service = port_owner_open(serve, o))))
		err = SET_WHY(n->why, -ENOMEM, "cannot listen for the daemons' requests");
	nics_unlock(n);
	if (!err && !pins_are_possible())
		nics_tell(
			n,
			"/sys/fs/bpf is no writable BPF file system, so XDP is detached once this "
			"process and all daemons have ended");
	return err;
}

struct nic_owner *nic_owner_open(struct nics *n)
{
	struct nic_owner *o = calloc(1, sizeof(*o));
	struct nic_wishes w;

	if (!o) {
		SET_WHY(n->why, -ENOMEM, "out of memory");
		return NULL;
	}
	o->nics = n;
	o->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	pthread_mutex_init(&o->mutex, NULL);
	nics_list_wishes(n, &w);
	for (unsigned i = 0; i < w.n; i++)
		o->port[i] = (struct owned_port){.wish = w.at[i], .is_wanted = true};
	if (start(o)) {
		nic_owner_close(o);
		return NULL;
	}
	for (unsigned i = 0; i < w.n; i++) {
		if (w.is_in_use[i])
			hold_if_in_use(o, w.at[i].iface.index);
		claim(o, &o->port[i]);
	}
	return o;
}

void nic_owner_close(struct nic_owner *o)
{
	fd_offer_close(o->service);
	for (struct owned_port *p = o->port; p < o->port + NICS_MAX; p++) {
		if (!p->prog)
			continue;
		(void)nics_lock(o->nics);
		save_record(o, p, true);
		nics_unlock(o->nics);
		set_program(o, p, NULL);
	}
	if (o->wake >= 0)
		close(o->wake);
	pthread_mutex_destroy(&o->mutex);
	free(o);
}
