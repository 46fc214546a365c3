/* SPDX-License-Identifier: BSD-2-Clause */
/* Passes what arrives on a lane, and news of its paths, to the volumes that it concerns. */
#include "engine/core/lease_list.h"
#include "engine/core/run.h"
#include "engine/health/finding.h"
#include "volume/private.h"

/* Of the volumes that have a node at the peer. */
#define FOR_USERS(vol, l, peer)                                                                    \
	FOR_VOLUMES (vol, l)                                                                       \
		if (vol->node_of_peer[peer] != UINT8_MAX)

#define FOR_READERS(vol, l) LIST_FOR_EACH (struct volume, vol, &(l)->readers, member.reader_link)

static void pass_to_reader(struct volume *vol, const struct xbd_msg *m)
{
	for (uint32_t i = 0; i <= m->more; i++) {
		struct xbd_msg one = run_fragment(m, i);

		reader_receive(volume_reader(vol), &one);
	}
	loop_task_wake(vol->task);
}

/* Clones of one snapshot read the same shards, so only the request number tells them apart. */
static void receive_view_reply(struct hub_lane *l, const struct xbd_msg *m)
{
	FOR_READERS (vol, l) {
		if (!reader_awaits(volume_reader(vol), m))
			continue;
		list_remove(&vol->member.reader_link);
		list_prepend(&l->readers, &vol->member.reader_link);
		pass_to_reader(vol, m);
		return;
	}
	FOR_READERS (vol, l)
		if (reader_is_asking(volume_reader(vol), m->from))
			pass_to_reader(vol, m);
}

/* A coordinator lists only its own shards. */
static uint32_t find_first_lease(const struct xbd_msg *m)
{
	struct lease_list list;

	lease_list_open(&list, m);
	return list.count ? list.u.leased[0].shard : 0;
}

/* "Who are you?" names no shard. Volumes that ask at the same time may share the answer. */
static void receive_identity(struct hub_lane *l, const struct xbd_msg *m)
{
	FOR_VOLUMES (vol, l)
		if (vol == l->by_shard[0] || vol->gate.state == GATE_PROBING ||
		    node_address_has_asked(&vol->addresses, m->from, m->h.stamp & XBD_STAMP_MASK))
			volume_take_message(vol, m);
}

static void receive_message(void *ctx, const struct xbd_msg *m)
{
	struct hub_lane *l = ctx;
	uint32_t shard = m->h.type == XBD_T_LEASES_R ? find_first_lease(m) : m->h.shard;

	if (view_is_reply(&m->h))
		receive_view_reply(l, m);
	else if (m->h.type == XBD_T_INFO_R && !shard)
		receive_identity(l, m);
	else if (shard < XBD_SHARDS_MAX && l->by_shard[shard])
		volume_take_message(l->by_shard[shard], m);
	else
		l->strangers++;
}

static void handle_host(void *ctx, uint32_t peer, uint64_t idle_ns)
{
	FOR_USERS (vol, (struct hub_lane *)ctx, peer)
		volume_note_host(vol, vol->node_of_peer[peer], idle_ns);
}

static void handle_pmtu(void *ctx, uint32_t peer, uint32_t frag_len)
{
	FOR_USERS (vol, (struct hub_lane *)ctx, peer)
		volume_note_pmtu(vol, vol->node_of_peer[peer], frag_len);
}

/* One volume logs what holds for all. NULL = none has a node there. */
static struct volume *find_user(struct hub_lane *l, uint32_t peer)
{
	FOR_USERS (vol, l, peer)
		return vol;
	return NULL;
}

static void handle_new_path(void *ctx, uint32_t peer, bool has_new_address)
{
	static const char *const why[] = {[PATH_GOOD] = "it is preferred",
					  [PATH_SILENT] = "the last one was silent",
					  [PATH_LOSSY] = "the last one lost packets",
					  [PATH_SLOW] = "the last one was much slower",
					  [PATH_FOREIGN] =
						  "another daemon replied on the last one"};
	struct hub_lane *l = ctx;
	const struct volume *first = find_user(l, peer);
	struct net_paths p;

	net_get_paths(l->net, peer, &p);
	if (first && first->co)
		volume_log_info(first, "node %s: using the path from port %u to %s: %s",
				first->node[first->node_of_peer[peer]].name, p.port,
				p.at[p.active].address, why[p.left_for]);
	FOR_USERS (vol, l, peer)
		volume_note_path(vol, vol->node_of_peer[peer], has_new_address);
}

static void log_fanout(void *ctx, uint32_t peer, bool arrives)
{
	const struct volume *vol = find_user(ctx, peer);
	const char *node = vol ? vol->node[vol->node_of_peer[peer]].name : NULL;

	if (vol && arrives)
		volume_log_info(vol, "node %s: TC fan-out works again", node);
	else if (vol)
		volume_log_warn(vol,
				"node %s: packets cloned by TC do not arrive: falling back to "
				"unicast, and retrying fan-out periodically [%s]",
				node, FINDING_CODE(FAN_OUT_DROPPED));
}

static const struct volume *find_first(struct hub_lane *l)
{
	return LIST_FIRST(struct volume, &l->volumes, member.link);
}

static void log_offload(void *ctx, const char *why, bool delivers)
{
	struct hub_lane *l = ctx;

	if (delivers)
		hub_log(l->hub, find_first(l), false, NET_OFFLOAD_BACK, why);
	else
		hub_log(l->hub, find_first(l), true, "%s",
			FINDING_LINE(OFFLOAD_BROKEN, .reason = why));
}

static void log_own_address(void *ctx, bool there)
{
	struct hub_lane *l = ctx;
	const char *addr = l->hub->conf->export.listen;

	if (there)
		hub_log(l->hub, find_first(l), false, "this host has the address %s again", addr);
	else
		hub_log(l->hub, find_first(l), true,
			"the address %s (export.listen) is no longer on any interface: all nodes "
			"are unreachable until it is back, or the export is restarted without the "
			"setting [%s]",
			addr, FINDING_CODE(EXPORT_ADDRESS_GONE));
}

const struct net_ops lane_ops = {
	.rx = receive_message,
	.takes_runs = true,
	.host_alive = handle_host,
	.pmtu_changed = handle_pmtu,
	.path_changed = handle_new_path,
	.fanout_changed = log_fanout,
	.offload_changed = log_offload,
	.address_changed = log_own_address,
};

const struct net_ops lane_snapshot_ops = {
	.rx = receive_message,
	.takes_runs = true,
	.pmtu_changed = handle_pmtu,
	.path_changed = handle_new_path,
};
