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
/* A new table blocks for a grace period of RCU, so there is seldom one. */
#define ROWS_FIRST  1024u
#define ROWS_FACTOR 8u
#define HANDLE_BITS 11u

_Static_assert(NET_PEERS_MAX < 1u << HANDLE_BITS && HANDLE_BITS * XBD_REPLICAS_MAX <= 64,
	       "the handles of a row fit fanout_plan.group");

struct row {
	bool is_set;
	uint32_t peer[XBD_REPLICAS_MAX];
};

struct way {
	uint32_t placed; /* replicas that are there */
	bool known;
	uint64_t look_at; /* for the next time */
	struct breaker breaker;
};

struct fanout {
	struct fanout_bpf *skel;
	struct hooks hooks, loopback;
	struct row *rows; /* by shard */
	int table;	  /* the program's copy of them; -1 = none yet */
	uint32_t nrows, rows_max;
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
	f->table = -1;
	f->rows = calloc(XBD_SHARDS_MAX, sizeof(*f->rows));
	err = f->rows ? load_program(f, cfg) : -ENOMEM;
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

	f->hooks.hook = f->loopback.hook = EXPORTS_WRITES;
	f->hooks.prog = f->loopback.prog = bpf_program__fd(f->skel->progs.xbd_fan_out);
	hooks_follow_loopback(&f->loopback, cfg);
	err = hooks_follow(&f->hooks, cfg, why);
	f->skel->bss->has_local = cfg->has_local;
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
	hooks_close(&f->loopback);
	fanout_bpf__destroy(f->skel);
	if (f->table >= 0)
		close(f->table);
	free(f->rows);
	free(f);
}

bool fanout_attached(const struct fanout *f)
{
	return hooks_are_active(&f->hooks);
}

/* The program learns the way to its endpoints from now on. */
static int write_row(struct fanout *f, int table, const struct peers *peers, uint32_t shard,
		     const uint32_t *peer)
{
	struct xbd_place p = {0};
	struct xbd_hop unknown = {0};
	int err = 0;

	for (unsigned i = 0; i < XBD_REPLICAS_MAX && !err; i++) {
		if (peer[i] == PEER_NONE)
			continue;
		XBD_ASSERT(peer[i] < PEERS_MAX);
		p.to[i] = peer_endpoint(&peers->peer[peer[i]].key);
		err = bpf_map_update_elem(bpf_map__fd(f->skel->maps.hops), &p.to[i], &unknown,
					  BPF_NOEXIST);
		if (err == -EEXIST)
			err = 0;
	}
	return err ? err : bpf_map_update_elem(table, &shard, &p, BPF_ANY);
}

/* In one step for packets on their way. */
static int grow_table(struct fanout *f, const struct peers *peers)
{
	uint32_t zero = 0, max = f->rows_max ? f->rows_max * ROWS_FACTOR : ROWS_FIRST;
	int table = bpf_map_create(BPF_MAP_TYPE_HASH, "table", sizeof(uint32_t),
				   sizeof(struct xbd_place), max, NULL);
	int err = 0;

	if (table < 0)
		return table;
	for (uint32_t shard = 0; f->nrows && shard < XBD_SHARDS_MAX && !err; shard++)
		if (f->rows[shard].is_set)
			err = write_row(f, table, peers, shard, f->rows[shard].peer);
	err = err ?: bpf_map_update_elem(bpf_map__fd(f->skel->maps.placement), &zero, &table, 0);
	if (err) {
		close(table);
		return err;
	}
	if (f->table >= 0)
		close(f->table);
	f->table = table;
	f->rows_max = max;
	return 0;
}

static void mark_row(struct fanout *f, struct row *row, bool is_set)
{
	int step = is_set - row->is_set;

	for (unsigned i = 0; step && i < XBD_REPLICAS_MAX; i++)
		if (row->peer[i] != PEER_NONE)
			f->way[row->peer[i]].placed += step;
	f->nrows += step;
	row->is_set = is_set;
}

static int set_row(struct fanout *f, const struct peers *peers, const struct net_place *place)
{
	struct row *row = &f->rows[place->shard];
	bool has_peers = false;
	int err = 0;

	XBD_ASSERT(place->shard < XBD_SHARDS_MAX);
	for (unsigned i = 0; i < XBD_REPLICAS_MAX; i++)
		has_peers |= place->peer[i] != PEER_NONE;
	mark_row(f, row, false);
	if (has_peers && f->nrows == f->rows_max)
		err = grow_table(f, peers);
	if (has_peers && !err)
		err = write_row(f, f->table, peers, place->shard, place->peer);
	if (!has_peers || err) {
		(void)bpf_map_delete_elem(f->table, &place->shard);
		return err;
	}
	memcpy(row->peer, place->peer, sizeof(row->peer));
	mark_row(f, row, true);
	return 0;
}

int fanout_set_places(struct fanout *f, const struct peers *peers, const struct net_place *rows,
		      uint32_t count)
{
	int last = 0;

	for (uint32_t i = 0; i < count; i++)
		last = set_row(f, peers, &rows[i]) ?: last;
	return last;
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

/* A group has the handles, plus one, in their order. */
static uint64_t add_to_group(uint64_t group, uint32_t peer)
{
	uint64_t mask = (1u << HANDLE_BITS) - 1, lower = 0;
	unsigned shift = 0;

	for (; (group & mask) > peer; group >>= HANDLE_BITS, shift += HANDLE_BITS)
		lower |= (group & mask) << shift;
	return ((group << HANDLE_BITS | (peer + 1)) << shift) | lower;
}

struct fanout_plan fanout_plan(struct fanout *f, const struct peers *peers, uint32_t shard,
			       const uint32_t *to, unsigned count, uint64_t now_ns)
{
	struct fanout_plan plan = {0};
	const struct row *row = &f->rows[shard];
	unsigned locals = 0, remotes = 0;

	XBD_ASSERT(shard < XBD_SHARDS_MAX && count <= FANOUT_PEERS_MAX);
	if (!row->is_set)
		return plan;
	for (unsigned k = XBD_REPLICAS_MAX; k-- > 0;)
		for (unsigned i = 0; i < count; i++) {
			if (row->peer[k] != to[i] || !is_path_known(f, peers, to[i], now_ns) ||
			    !breaker_allows(&f->way[to[i]].breaker, now_ns))
				continue;
			if (plan.slots &&
			    peer_key_is_ipv4(&peers->peer[to[i]].key) !=
				    peer_key_is_ipv4(&peers->peer[to[plan.first]].key))
				continue;
			plan.slots |= 1u << k;
			plan.together |= 1u << i;
			if (!locals)
				plan.first = i;
			locals += peers->peer[to[i]].is_local;
			remotes += !peers->peer[to[i]].is_local;
			plan.group = add_to_group(plan.group, to[i]);
		}
	if (locals + remotes < 2 || (remotes && locals > 1))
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
