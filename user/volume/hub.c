/* SPDX-License-Identifier: BSD-2-Clause */
/* Opens and closes the lanes of a hub, assigns volumes to them, and runs their part of a turn. */
#include <errno.h>
#include <stdlib.h>

#include "base/guard.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/minmax.h"
#include "control/query/read_hold.h"
#include "engine/health/finding.h"
#include "sys/io/file.h"
#include "sys/io/patience.h"
#include "sys/keys/keys.h"
#include "sys/net/peer/address.h"
#include "volume/private.h"

#define WHY 512
/* A bond hashes each flow to a link at random. */
#define LANES_PER_LINK 2u

void hub_init(struct hub *h, struct loop *loop, const struct xbd_conf *conf, bool is_for_many)
{
	*h = (struct hub){.loop = loop, .conf = conf, .is_for_many = is_for_many};
	loop_calls_init(&h->calls, loop);
	list_init(&h->local_stores);
}

struct lock_keeper *hub_notices(struct hub *h)
{
	return h->notices = h->notices ?: notice_new_keeper(h->conf);
}

struct lock_keeper *hub_holds(struct hub *h)
{
	return h->holds = h->holds ?: read_hold_new_keeper(h->conf);
}

static void close_lane(struct hub_lane *l)
{
	XBD_ASSERT(!l->nvolumes);
	net_close(l->net);
	co_lane_free(l->shared);
	free(l->by_shard);
	*l = (struct hub_lane){0};
}

void hub_free(struct hub *h)
{
	FOR_LANES (l, h)
		close_lane(l);
	h->nlanes = 0;
	if (h->loop)
		hub_free_local_stores(h);
	record_thread_free(h->records);
	h->records = NULL;
	lock_keeper_free(h->notices);
	lock_keeper_free(h->holds);
	h->notices = h->holds = NULL;
	loop_calls_free(&h->calls);
}

static void close_unused_lanes(struct hub *h)
{
	FOR_LANES (l, h)
		if (!l->nvolumes && !h->is_for_many)
			close_lane(l);
}

static void configure_net(struct net_config *cfg, const struct conf_export *conf,
			  enum hub_lane_kind kind)
{
	bool writes = kind == HUB_OWNER || kind == HUB_MAINTENANCE;

	cfg->side = XBD_SIDE_CLIENT;
	cfg->transport = (enum net_transport)conf->transport;
	cfg->reads_by_xdp = conf->receive != NET_UDP && (kind == HUB_OWNER || kind == HUB_SNAPSHOT);
	cfg->prefer_xdp = conf->receive == NET_XDP;
	cfg->interface = conf->interface[0] ? conf->interface : NULL;
	cfg->ackagg = writes ? (enum net_ackagg)conf->fold : NET_ACKAGG_OFF;
	cfg->fanout = writes && conf->fan_out;
	cfg->fanout_mark = conf->fan_mark;
	cfg->fallback = conf->fallback;
	if (!writes)
		addr_set_port(&cfg->listen, 0);
}

static int open_lane(struct hub_lane *l, struct hub *h, enum hub_lane_kind kind,
		     struct net_config *cfg, char *why)
{
	const struct net_ops *ops = kind == HUB_SNAPSHOT ? &lane_snapshot_ops : &lane_ops;
	unsigned tries = 0;
	int err;

	*l = (struct hub_lane){.hub = h,
			       .shared = co_lane_new(NET_PEERS_MAX),
			       .by_shard = calloc(XBD_SHARDS_MAX, sizeof(struct volume *))};
	list_init(&l->volumes);
	list_init(&l->readers);
	err = l->shared && l->by_shard ? xbd_random(&l->view_serial, sizeof(l->view_serial))
				       : -ENOMEM;
	if (!err) {
		do /* a killed predecessor may still hold the port of export.listen */
			err = net_open(&l->net, h->loop, cfg, ops, l, why);
		while (patience(err, &tries));
	}
	if (err) {
		close_lane(l);
		return err;
	}
	l->kind = kind;
	h->nlanes = max_u64(h->nlanes, (unsigned)(l - h->lane) + 1);
	return 0;
}

static unsigned count_flows(const struct hub_lane *first, const struct volume_config *cfg)
{
	unsigned links = net_count_links(first->net),
		 flows = links > 1 ? LANES_PER_LINK * links : 1;

	for (uint32_t i = 0; i < cfg->nnodes; i++) {
		struct addresses all;

		addresses_join(&all, &cfg->nodes[i].addr, cfg->nodes[i].more);
		flows = max_u64(flows, all.n);
	}
	return min_u64(flows, HUB_LANES);
}

/* They only add speed. */
static void open_more_lanes(struct hub *h, struct volume *vol, struct net_config *cfg)
{
	unsigned flows = count_flows(h->lane, vol->cfg);
	char why[WHY] = "";

	for (struct hub_lane *l = h->lane + 1; l < h->lane + flows; l++) {
		cfg->spread++;
		if (open_lane(l, h, HUB_OWNER, cfg, why))
			hub_log(h, vol, true, "cannot open a socket for a further link: %s", why);
	}
}

static void report_path(const struct volume *vol, const struct hub_lane *l,
			const struct sockaddr_storage *from)
{
	char text[XBD_ADDR_TEXT] = "any address of this host";
	struct net_info info;

	net_get_info(l->net, &info);
	if (from->ss_family)
		text_addr_format((const struct sockaddr *)from, text, sizeof(text));
	hub_log(l->hub, vol, false, "from %s by %s%s%s", text, info.level_text,
		info.why.text[0] ? ": " : "", info.why.text);
}

static unsigned list_addresses(const struct volume_config *cfg, struct sockaddr_storage *out)
{
	unsigned count = 0;

	for (uint32_t i = 0; i < cfg->nnodes; i++) {
		struct addresses all;

		addresses_join(&all, &cfg->nodes[i].addr, cfg->nodes[i].more);
		memcpy(out + count, all.at, all.n * sizeof(*out));
		count += all.n;
	}
	return count;
}

static int add_lanes(struct hub *h, struct volume *vol, enum hub_lane_kind kind)
{
	const struct conf_export *conf = &h->conf->export;
	struct sockaddr_storage nodes[CO_NODES_MAX * XBD_ADDRESSES_MAX];
	struct xbd_keyring keys;
	struct net_config cfg = {.keys = &keys,
				 .nodes = nodes,
				 .nnodes = list_addresses(vol->cfg, nodes),
				 .spread = crc32c(0, &vol->cfg->uuid, sizeof(vol->cfg->uuid))};
	struct hub_lane *l = h->lane;
	char why[WHY] = "";
	socklen_t len;
	int err = keys_load(h->conf->key_file, &keys, why, sizeof(why));

	if (err)
		return volume_fail(vol, err, "keys", why);
	if (keys_public(&keys) && kind != HUB_SNAPSHOT)
		hub_log(h, vol, true, "%s", FINDING_LINE(KEY_NOT_SET, 0));
	if (conf->listen[0])
		err = text_addr(conf->listen, 0, &cfg.listen, &len, why, sizeof(why));
	configure_net(&cfg, conf, kind);
	close_unused_lanes(h);
	while (l->kind) /* one of each kind fits */
		l++;
	err = err ?: open_lane(l, h, kind, &cfg, why);
	if (err)
		return volume_fail(vol, system_error(err), "network", why);
	if (kind != HUB_SNAPSHOT)
		report_path(vol, l, &cfg.listen);
	if (h->is_for_many && !address_endpoint(&cfg.listen).port)
		open_more_lanes(h, vol, &cfg);
	loop_update_clock(h->loop);
	return 0;
}

static enum hub_lane_kind choose_kind(const struct hub *h, const struct volume_config *cfg)
{
	if (h->is_for_many)
		return HUB_OWNER;
	if (cfg->snapshot)
		return HUB_SNAPSHOT;
	return cfg->opener == OPEN_MAINTENANCE ? HUB_MAINTENANCE : HUB_OWNER;
}

static struct hub_lane *find_lane(struct hub *h, enum hub_lane_kind kind)
{
	struct hub_lane *best = NULL;

	FOR_LANES (l, h)
		if ((l->kind == kind || (l->kind == HUB_OWNER && l->nvolumes)) &&
		    (!best || l->nvolumes < best->nvolumes))
			best = l;
	return best;
}

const char *hub_claim_shards(struct volume *vol, const struct co_shard_config *shards, uint32_t n)
{
	struct volume **by_shard = vol->member.lane->by_shard;

	for (uint32_t i = 0; i < n; i++)
		if (shards[i].id >= XBD_SHARDS_MAX ||
		    GUARD(SHARD_HAS_ONE_VOLUME,
			  by_shard[shards[i].id] && by_shard[shards[i].id] != vol))
			return "another volume of this process has a shard with the same number";
	for (uint32_t i = 0; i < n; i++)
		by_shard[shards[i].id] = vol;
	return NULL;
}

int hub_join(struct volume *vol)
{
	struct hub *h = vol->hub;
	enum hub_lane_kind kind = choose_kind(h, vol->cfg);
	int err = find_lane(h, kind) ? 0 : add_lanes(h, vol, kind);
	struct hub_lane *l = find_lane(h, kind);
	const char *why;

	XBD_ASSERT(!vol->member.lane);
	if (err)
		return err;
	vol->member.lane = l;
	why = hub_claim_shards(vol, vol->cfg->shards, vol->cfg->nshards);
	if (why) {
		vol->member.lane = NULL;
		return volume_fail(vol, -EEXIST, vol->cfg->volume, why);
	}
	vol->net = l->net;
	list_append(&l->volumes, &vol->member.link);
	l->nvolumes++;
	return 0;
}

static bool is_peer_read(const struct volume *vol, uint32_t peer)
{
	const struct reader *r = volume_reader(vol);

	for (uint32_t i = 0; r && i < VIEW_NODES_MAX; i++)
		if (reader_peers(r)[i] == peer)
			return true;
	return false;
}

bool hub_has_node_at(void *volume, uint32_t peer)
{
	const struct volume *of = volume;

	FOR_VOLUMES (vol, of->member.lane)
		if (vol->node_of_peer[peer] != UINT8_MAX)
			return true;
	return false;
}

void hub_release_peer(struct hub_lane *l, uint32_t peer)
{
	if (peer == NODE_ADDRESS_NONE)
		return;
	FOR_VOLUMES (vol, l)
		if (node_address_is_in_use(&vol->addresses, peer) || is_peer_read(vol, peer))
			return;
	net_peer_release(l->net, peer);
}

void hub_leave(struct volume *vol)
{
	struct hub_member *m = &vol->member;
	struct hub_lane *l = m->lane;

	if (!l)
		return;
	XBD_ASSERT(!list_is_linked(&m->reader_link));
	net_flush(l->net); /* queued packets point into its buffers */
	for (uint32_t i = 0; i < vol->cfg->nshards; i++)
		l->by_shard[vol->cfg->shards[i].id] = NULL;
	list_remove(&m->link);
	l->nvolumes--;
	for (uint32_t peer = 0; peer < NET_PEERS_MAX; peer++) /* also those of its readers */
		if (net_peer_is_added(l->net, peer))
			hub_release_peer(l, peer);
	m->lane = NULL;
	vol->net = NULL;
}

bool hub_defer_flush(struct hub *h)
{
	FOR_LANES (l, h)
		if (!net_defer_flush(l->net))
			return false;
	return true;
}

static __attribute__((noinline)) void follow_keys(struct hub_lane *l)
{
	char text[KEY_NEWS_MAX];
	enum key_news news = admin_follow_keys(&l->key_watch, loop_now(l->hub->loop), l->hub->conf,
					       l->net, text, sizeof(text));

	if (news != KEYS_SAME)
		hub_log(l->hub, LIST_FIRST(struct volume, &l->volumes, member.link),
			news == KEYS_REFUSED, "%s", text);
	l->keys_due_ns = admin_keys_deadline(&l->key_watch);
}

json_t *hub_load_keys(struct hub *h)
{
	json_t *reply = NULL;

	FOR_LANES (l, h) {
		json_decref(reply);
		reply = admin_load_keys(h->conf, l->net);
	}
	return reply;
}

uint64_t hub_flush(struct hub *h)
{
	uint64_t deadline = UINT64_MAX;

	FOR_LANES (l, h) {
		net_flush(l->net);
		co_lane_note_flushed(l->shared);
		if (loop_now(h->loop) >= l->key_watch.look_at_ns)
			follow_keys(l);
		deadline = min_u64(deadline, l->keys_due_ns);
		if (!l->nvolumes && !h->is_for_many)
			close_lane(l);
	}
	return deadline;
}
