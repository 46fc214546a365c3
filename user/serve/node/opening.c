/* SPDX-License-Identifier: BSD-2-Clause */
/* A node whose store is being opened or has failed serves nothing, but reports its state. */
#include "base/name.h"
#include "base/time.h"
#include "sys/io/log.h"
#include "serve/node/machine.h"
#include "serve/node/private.h"

#define OPENING_EVERY_NS (5 * NS_S)
#define NET_AFTER_NS	 NS_S /* most stores are open by then */
#define TURN_NS		 (100 * NS_MS)
#define HUNG_NS		 (10 * NS_S) /* then it counts as down, and can be replaced */

static bool is_opening(const struct node_daemon *d)
{
	return d->store_err == STORE_RUNS && !io_disk_halt_error(d->disk);
}

static bool is_hung(const struct node_daemon *d)
{
	return d->disk && disk_watch_hung_ns(io_disk_watch(d->disk), node_now(d)) > HUNG_NS;
}

const char *node_opening_step(const struct node_daemon *d, uint32_t *percent)
{
	*percent = 0;
	return is_opening(d) ? store_opening_step(d->store, percent) : "waiting for the disk";
}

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

static struct xbd_info describe_failed(const struct node_daemon *d)
{
	const struct store_info *last = &d->last.info;
	struct xbd_info info = {
		.store = last->uuid,
		.cluster = last->cluster,
		.boot = last->boot,
		.blocks = last->slots,
		.blocks_free = last->slots_free,
		.shards = last->shards,
		.flags = XBD_INFO_FAILED | XBD_INFO_BOOKS |
			 (d->conf->node.witness ? XBD_INFO_WITNESS : 0),
		.alive_ms = (node_now(d) - d->daemon.start_ns) / NS_MS,
		.machine = machine_number(MACHINE_ID_FILE),
	};

	info_set_name(&info, d->conf->node.name);
	return info;
}

/* A daemon whose store never opens exits and is restarted. Its replies would keep the manager
 * waiting forever. */
static bool counts_as_down(const struct node_daemon *d)
{
	return !d->last.info.boot &&
	       (!is_opening(d) || is_hung(d) || d->reopen.errors || io_disk_is_in_doubt(d->disk));
}

/* A sender that does not set the flag would take any reply for that of a working node. */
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

	if (m->h.type != XBD_T_INFO || counts_as_down(d))
		return;
	if (d->reopen.has_failed) {
		info = describe_failed(d);
	} else if (!m->h.block && m->h.ver2 & XBD_INFO_OPENING) {
		info.flags |= d->reopen.errors ? XBD_INFO_REOPENS : 0;
		node_opening_step(d, &info.ended);
	} else {
		return;
	}
	net_send(d->net, &m->from, 1, &s);
}

const struct net_ops node_opening_ops = {.rx = report_progress};

bool node_opening_needs_net(const struct node_daemon *d)
{
	return !d->net_tried && node_now(d) >= d->daemon.start_ns + NET_AFTER_NS;
}

static void run_disk(struct node_daemon *d)
{
	disk_watch_tick(io_disk_watch(d->disk), node_now(d));
	if (is_hung(d))
		reopen_note_stall(&d->reopen, node_now(d));
	if (is_opening(d) && !d->store_open)
		log_progress(d);
	do
		if (is_opening(d))
			store_kick(d->store);
	while (io_disk_run(d->disk));
}

int node_turn_opening(struct node_daemon *d, uint64_t until)
{
	bool may_sleep = until > node_now(d) && !(d->net && net_has_work(d->net));
	int err;

	daemon_wake_at(&d->daemon, clamp_u64(until, node_now(d), node_now(d) + TURN_NS));
	err = loop_receive(&d->daemon.loop, may_sleep);
	if (d->net) {
		net_receive(d->net);
		net_flush(d->net);
		node_follow_keys(d);
		node_follow_allow(d);
	}
	if (d->disk)
		run_disk(d);
	return err;
}
