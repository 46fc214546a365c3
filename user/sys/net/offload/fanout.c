/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/offload/fanout.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/time.h"
#include "fanout.skel.h"
#include "sys/net/attach/hooks.h"
#include "sys/net/attach/rights.h"
#include "sys/net/attach/shared.h"
#include "sys/net/offload/breaker.h"

/* Leases are renewed every 100 ms unless configured otherwise: each renewal shows the way. */
#define FRESH_NS (250 * NS_MS)
#define LOOK_NS	 (50 * NS_MS)

struct way {
	bool placed; /* a replica is there */
	bool known;
	uint64_t look_at; /* for the next time */
	struct breaker breaker;
};

struct fanout {
	struct fanout_bpf *skel;
	struct hooks hooks;
	struct net_place *rows;
	uint16_t *row_of; /* by shard: index + 1 */
	struct way way[NET_PEERS_MAX];
};

static int load_program(struct fanout *f, const struct offload_config *cfg)
{
	f->skel = fanout_bpf__open();
	if (!f->skel)
		return -errno;
	*(uint64_t *)&f->skel->rodata->our_socket = cfg->socket;
	return bpf_load_skeleton(f->skel->skeleton);
}

int fanout_open(struct fanout **out, const struct offload_config *cfg, struct reason *why)
{
	struct fanout *f = calloc(1, sizeof(*f));
	int err;

	if (!f)
		return -ENOMEM;
	f->row_of = calloc(XBD_SHARDS_MAX, sizeof(*f->row_of));
	err = f->row_of ? load_program(f, cfg) : -ENOMEM;
	if (err)
		bpf_load_failed(err, "the fan-out program", why);
	else
		err = fanout_follow(f, cfg, why);
	if (err) {
		fanout_close(f);
		return err;
	}
	*out = f;
	return 0;
}

int fanout_follow(struct fanout *f, const struct offload_config *cfg, struct reason *why)
{
	int err;

	f->hooks.hook = EXPORTS_WRITES;
	f->hooks.prog = bpf_program__fd(f->skel->progs.xbd_fan_out);
	err = hooks_follow(&f->hooks, cfg, why);
	for (unsigned i = 0; i < XBD_SOCKETS_MAX - 1; i++)
		f->skel->bss->more_sockets[i] = cfg->more_sockets[i];
	f->skel->bss->has_other_interfaces = f->hooks.n > 1;
	return err;
}

void fanout_forget_hop(struct fanout *f, const struct peers *peers, uint32_t peer)
{
	struct xbd_endpoint to = peer_endpoint(&peers->peer[peer].key);

	(void)bpf_map_update_elem(bpf_map__fd(f->skel->maps.hops), &to, &(struct xbd_hop){0},
				  BPF_EXIST);
	f->way[peer].look_at = 0;
}

void fanout_close(struct fanout *f)
{
	if (!f)
		return;
	hooks_close(&f->hooks);
	fanout_bpf__destroy(f->skel);
	free(f->rows);
	free(f->row_of);
	free(f);
}

bool fanout_attached(const struct fanout *f)
{
	return hooks_are_active(&f->hooks);
}

/* One row of the new table; the program learns the way to its endpoints from now on. */
static int add_row(struct fanout *f, int table, const struct peers *peers,
		   const struct net_place *row)
{
	struct xbd_place p = {0};
	struct xbd_hop unknown = {0};
	int err = 0;

	for (unsigned i = 0; i < XBD_REPLICAS_MAX && !err; i++) {
		if (row->peer[i] == PEER_NONE)
			continue;
		XBD_ASSERT(row->peer[i] < PEERS_MAX);
		p.to[i] = peer_endpoint(&peers->peer[row->peer[i]].key);
		err = bpf_map_update_elem(bpf_map__fd(f->skel->maps.hops), &p.to[i], &unknown,
					  BPF_NOEXIST);
		if (err == -EEXIST)
			err = 0;
	}
	return err ? err : bpf_map_update_elem(table, &row->shard, &p, BPF_ANY);
}

static void place_peers(struct fanout *f, const struct net_place *row)
{
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
		if (row->peer[i] != PEER_NONE)
			f->way[row->peer[i]].placed = true;
}

int fanout_set_places(struct fanout *f, const struct peers *peers, const struct net_place *rows,
		      uint32_t count)
{
	struct net_place *copy = calloc(count + 1, sizeof(*copy));
	uint32_t zero = 0;
	int table = bpf_map_create(BPF_MAP_TYPE_HASH, "table", sizeof(uint32_t),
				   sizeof(struct xbd_place), count ? count : 1, NULL);
	int err = table < 0 ? table : copy ? 0 : -ENOMEM;

	for (uint32_t i = 0; i < count && !err; i++)
		err = add_row(f, table, peers, &rows[i]);
	if (!err)
		err = bpf_map_update_elem(bpf_map__fd(f->skel->maps.placement), &zero, &table,
					  BPF_ANY);
	if (table >= 0)
		close(table);
	if (err) {
		free(copy);
		return err;
	}
	memset(f->row_of, 0, XBD_SHARDS_MAX * sizeof(*f->row_of));
	for (uint32_t i = 0; i < NET_PEERS_MAX; i++)
		f->way[i].placed = false;
	for (uint32_t i = 0; i < count && i < UINT16_MAX; i++) {
		copy[i] = rows[i];
		f->row_of[rows[i].shard] = (uint16_t)(i + 1);
		place_peers(f, &rows[i]);
	}
	free(f->rows);
	f->rows = copy;
	return 0;
}

/* Has the program seen the kernel send there lately? */
static bool is_path_known(struct fanout *f, const struct peers *peers, uint32_t peer,
			  uint64_t now_ns)
{
	struct way *w = &f->way[peer];
	struct xbd_endpoint to;
	struct xbd_hop hop;

	if (now_ns < w->look_at)
		return w->known;
	to = peer_endpoint(&peers->peer[peer].key);
	w->known = !bpf_map_lookup_elem(bpf_map__fd(f->skel->maps.hops), &to, &hop) &&
		   hop.ifindex && hop.seen_ns + FRESH_NS > now_ns;
	w->look_at = now_ns + LOOK_NS;
	return w->known;
}

struct fanout_plan fanout_plan(struct fanout *f, const struct peers *peers, uint32_t shard,
			       const uint32_t *to, unsigned count, uint64_t now_ns)
{
	struct fanout_plan plan = {0};
	const struct net_place *row;

	XBD_ASSERT(shard < XBD_SHARDS_MAX && count <= FANOUT_PEERS_MAX);
	if (!f->row_of[shard])
		return plan;
	row = &f->rows[f->row_of[shard] - 1];
	for (unsigned k = XBD_REPLICAS_MAX; k-- > 0;)
		for (unsigned i = 0; i < count; i++) {
			if (row->peer[k] != to[i] || !is_path_known(f, peers, to[i], now_ns) ||
			    !breaker_allows(&f->way[to[i]].breaker, now_ns))
				continue;
			plan.slots |= 1u << k;
			plan.together |= 1u << i;
			plan.first = i;
		}
	if (!(plan.slots & (plan.slots - 1)))
		plan.slots = 0;
	for (unsigned i = 0; i < count && plan.slots; i++)
		if (plan.together >> i & 1)
			breaker_sent(&f->way[to[i]].breaker, now_ns);
	return plan;
}

bool fanout_arrived(struct fanout *f, uint32_t peer, uint64_t now_ns)
{
	XBD_ASSERT(peer < NET_PEERS_MAX);
	return breaker_arrived(&f->way[peer].breaker, now_ns);
}

bool fanout_lost(struct fanout *f, uint32_t peer, uint64_t now_ns, uint64_t sent_ns)
{
	XBD_ASSERT(peer < NET_PEERS_MAX);
	return breaker_lost(&f->way[peer].breaker, now_ns, sent_ns);
}

struct fanout_cut fanout_cut(const struct fanout *f)
{
	struct fanout_cut c = {0};

	for (uint32_t i = NET_PEERS_MAX; i-- > 0;) {
		if (!f->way[i].placed)
			continue;
		c.peers++;
		if (!f->way[i].breaker.open)
			continue;
		c.cut++;
		c.first = i;
	}
	return c;
}

void fanout_counters(const struct fanout *f, uint64_t *out)
{
	sum_percpu(bpf_map__fd(f->skel->maps.fanout_counts), 0, XBD_FANOUT_END, out);
}
