/* SPDX-License-Identifier: BSD-2-Clause */
/* A node whose store is being opened serves nothing, but reports its progress. */
#include "base/time.h"
#include "sys/io/log.h"
#include "serve/node/private.h"

#define OPENING_EVERY_NS (5 * NS_S)
#define NET_AFTER_NS	 NS_S	     /* most stores are open by then */
#define HUNG_NS		 (10 * NS_S) /* then it counts as down, and can be replaced */

static void log_progress(struct node_daemon *d)
{
	uint64_t now = node_now(d);
	const char *step;
	uint32_t percent;

	if (!d->opening_said_ns)
		d->opening_said_ns = now;
	if (now < d->opening_said_ns + OPENING_EVERY_NS)
		return;
	d->opening_said_ns = now;
	step = store_opening_step(d->store, &percent);
	log_info("%s: opening: %s, %u %% done", d->conf->node.store, step, percent);
}

/* Older versions do not set the flag: they would take any reply for that of a working node. */
static void report_progress(void *ctx, const struct xbd_msg *m)
{
	struct node_daemon *d = ctx;
	struct xbd_info info = {.flags = XBD_INFO_OPENING};
	const struct xbd_send s = {.type = XBD_T_INFO_R,
				   .sender = XBD_SLOT_NONE,
				   .shard = m->h.shard,
				   .ver = m->h.ver,
				   .stamp = m->h.stamp,
				   .body = &info,
				   .body_len = sizeof(info)};

	if (m->h.type != XBD_T_INFO || m->h.block || !(m->h.ver2 & XBD_INFO_OPENING) ||
	    d->store_err != STORE_RUNS ||
	    disk_watch_hung_ns(io_disk_watch(d->disk), node_now(d)) > HUNG_NS)
		return;
	store_opening_step(d->store, &info.ended);
	net_send(d->net, &m->from, 1, &s);
}

const struct net_ops node_opening_ops = {.rx = report_progress};

bool node_opening_needs_net(const struct node_daemon *d)
{
	return !d->net_tried && node_now(d) >= d->daemon.start_ns + NET_AFTER_NS;
}

int node_turn_opening(struct node_daemon *d, bool may_sleep)
{
	int err;

	daemon_wake_at(&d->daemon, d->net_tried ? UINT64_MAX : d->daemon.start_ns + NET_AFTER_NS);
	err = loop_receive(&d->daemon.loop, may_sleep && !(d->net && net_has_work(d->net)));
	disk_watch_tick(io_disk_watch(d->disk), node_now(d));
	if (d->net) {
		net_receive(d->net);
		net_flush(d->net);
	}
	if (d->store_err == STORE_RUNS)
		log_progress(d);
	do
		store_kick(d->store);
	while (io_disk_run(d->disk));
	return err;
}
