/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/af_xdp/store_entry.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "sys/io/clofork.h"
#include "sys/net/af_xdp/queue_share.h"
#include "sys/net/attach/programs.h"
#include "sys/net/attach/shared.h"

#define FENCE_BYTES (XBD_SHARDS_MAX * sizeof(struct xbd_fence))
#define STORE_BYTES (XBD_STORES_MAX * sizeof(struct xbd_store))
#define ALIVE_BYTES (XBD_STORES_MAX * sizeof(struct xbd_alive))
#define QUEUE_BYTES (XBD_QUEUES_MAX * sizeof(struct xbd_queue))

struct store_entry {
	const struct node_maps *maps;
	unsigned ifindex;
	uint32_t queues;
	uint32_t number;
	int presence; /* -1 = not claimed yet */
	/* shared with the program and, but for the fences, with the other daemons */
	struct xbd_store *stores;
	struct xbd_alive *alive;
	struct xbd_queue *queue;
	struct xbd_fence *fence;
	uint64_t before[XBD_V_END]; /* counters when we came */
};

static void *map_shared(int fd, size_t bytes)
{
	void *p = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	return p == MAP_FAILED ? NULL : p;
}

static void unmap(void *p, size_t bytes)
{
	if (p)
		munmap(p, bytes);
}

void store_entry_free(struct store_entry *e)
{
	if (!e)
		return;
	unmap(e->stores, STORE_BYTES);
	unmap(e->alive, ALIVE_BYTES);
	unmap(e->queue, QUEUE_BYTES);
	unmap(e->fence, FENCE_BYTES);
	clofork_close(e->presence);
	free(e);
}

static int map_all(struct store_entry *e)
{
	e->stores = map_shared(e->maps->fd[MAP_STORES], STORE_BYTES);
	e->alive = e->stores ? map_shared(e->maps->fd[MAP_ALIVE], ALIVE_BYTES) : NULL;
	e->queue = e->alive ? map_shared(e->maps->fd[MAP_QUEUES], QUEUE_BYTES) : NULL;
	return e->queue ? 0 : -errno;
}

/* ---- entries of any store ---- */

static void remove_endpoints(struct store_entry *e, uint32_t number)
{
	int fd = e->maps->fd[MAP_ENDPOINTS];
	struct xbd_endpoint at, next;
	uint32_t its;
	bool more = !bpf_map_get_next_key(fd, NULL, &next);

	while (more) {
		at = next;
		more = !bpf_map_get_next_key(fd, &at, &next);
		if (!bpf_map_lookup_elem(fd, &at, &its) && its == number)
			(void)bpf_map_delete_elem(fd, &at);
	}
}

static void give_up_queues(struct store_entry *e, uint32_t number)
{
	for (uint32_t q = 0; q < XBD_QUEUES_MAX; q++)
		if (e->queue[q].owner == number + 1)
			__atomic_store_n(&e->queue[q].owner, 0, __ATOMIC_RELEASE);
}

/* Packets go to the kernel; the share of the queues is kept. */
static void stop_steering(struct store_entry *e, uint32_t number)
{
	static const struct xbd_key_entry none;

	remove_endpoints(e, number);
	give_up_queues(e, number);
	(void)bpf_map_delete_elem(e->maps->fd[MAP_FENCES], &number);
	for (uint32_t id = 0; id < XBD_KEYS; id++) {
		uint32_t at = number * XBD_KEYS + id;

		(void)bpf_map_update_elem(e->maps->fd[MAP_KEYS], &at, &none, BPF_ANY);
	}
}

static void remove_store(struct store_entry *e, uint32_t number)
{
	stop_steering(e, number);
	memset(&e->stores[number], 0, sizeof(e->stores[number]));
}

static bool is_others(const struct store_entry *e, uint32_t number)
{
	return number != e->number && e->stores[number].at.port;
}

static uint64_t presence_of(const struct store_entry *e, uint32_t number)
{
	return (uint64_t)e->ifindex * XBD_STORES_MAX + number;
}

static bool is_alive(const struct store_entry *e, uint32_t number)
{
	return !e->stores[number].left_ns && shared_is_present(presence_of(e, number));
}

bool store_entry_has_others(const struct store_entry *e)
{
	for (uint32_t i = 0; i < XBD_STORES_MAX; i++)
		if (is_others(e, i) && is_alive(e, i))
			return true;
	return false;
}

/* Nothing was heard of its daemon for that long. */
static bool is_silent(const struct store_entry *e, uint32_t number, uint64_t now_ns)
{
	uint64_t turned = __atomic_load_n(&e->alive[number].turned_ns, __ATOMIC_RELAXED);

	return is_others(e, number) && now_ns > turned + ENTRY_KEPT_NS;
}

bool store_entry_sees_dead(const struct store_entry *e, uint64_t now_ns)
{
	for (uint32_t i = 0; i < XBD_STORES_MAX; i++)
		if (is_silent(e, i, now_ns) && !is_alive(e, i))
			return true;
	return false;
}

void store_entry_remove_dead(struct store_entry *e, uint64_t now_ns)
{
	for (uint32_t i = 0; i < XBD_STORES_MAX; i++)
		if (is_silent(e, i, now_ns) && !is_alive(e, i))
			remove_store(e, i);
}

/* ---- our own ---- */

/* That of a predecessor if there is one: it is dead, and we have the UDP socket that it had. Its
 * entry stays until it is overwritten, so that the others leave the queues alone. */
static uint32_t choose_number(struct store_entry *e, const struct xbd_endpoint *at)
{
	uint32_t vacant = XBD_STORES_MAX, before = XBD_STORES_MAX;
	bool is_alone = !store_entry_has_others(e);

	/* The program outlives its daemons, and no live one would remove their entries. */
	for (uint32_t i = 0; is_alone && i < XBD_STORES_MAX; i++)
		if (is_others(e, i))
			remove_store(e, i);
	for (uint32_t i = XBD_STORES_MAX; i-- > 0;) {
		if (!e->stores[i].at.port) {
			vacant = i;
		} else if (endpoints_overlap(&e->stores[i].at, at) && !is_alive(e, i)) {
			stop_steering(e, i);
			if (before < XBD_STORES_MAX)
				remove_store(e, before);
			before = i;
		}
	}
	return before < XBD_STORES_MAX ? before : vacant;
}

static int make_fences(struct store_entry *e)
{
	LIBBPF_OPTS(bpf_map_create_opts, opts, .map_flags = BPF_F_MMAPABLE);
	int fd = bpf_map_create(BPF_MAP_TYPE_ARRAY, "fence", sizeof(uint32_t),
				sizeof(struct xbd_fence), XBD_SHARDS_MAX, &opts);
	int err;

	if (fd < 0)
		return fd;
	e->fence = map_shared(fd, FENCE_BYTES);
	err = e->fence ? bpf_map_update_elem(e->maps->fd[MAP_FENCES], &e->number, &fd, BPF_ANY)
		       : -errno;
	close(fd);
	return err;
}

static int add_endpoints(struct store_entry *e, const struct store_entry_config *cfg)
{
	int err = 0;

	for (unsigned i = 0; i < cfg->nlocal && !err; i++) {
		struct xbd_endpoint at = {.a = cfg->local[i], .port = cfg->store.at.port};

		err = bpf_map_update_elem(e->maps->fd[MAP_ENDPOINTS], &at, &e->number, BPF_ANY);
	}
	return err;
}

/* Keys and fences first: packets are judged as soon as there is an endpoint. */
static int fill_entry(struct store_entry *e, const struct store_entry_config *cfg)
{
	int err;

	e->number = choose_number(e, &cfg->store.at);
	if (e->number == XBD_STORES_MAX)
		return -ENOSPC;
	e->presence = clofork_set(shared_be_present(presence_of(e, e->number)));
	if (e->presence < 0)
		return e->presence;
	store_entry_counters(e, e->before);
	e->alive[e->number].answered = 0;
	store_entry_turned(e, cfg->now_ns);
	e->stores[e->number] = cfg->store;
	e->stores[e->number].queue = XBD_QUEUES_MAX;
	e->stores[e->number].left_ns = 0;
	e->stores[e->number].gated = !cfg->is_ungated;
	e->stores[e->number].leaves_program = 1;
	err = make_fences(e);
	if (!err)
		err = node_maps_set_sources(e->maps, e->number, cfg->allow);
	if (!err)
		err = store_entry_set_keys(e, cfg->keys);
	return err ? err : add_endpoints(e, cfg);
}

int store_entry_watch(struct store_entry **out, const struct node_maps *maps, unsigned ifindex)
{
	struct store_entry *e = calloc(1, sizeof(*e));
	int err;

	if (!e)
		return -ENOMEM;
	e->maps = maps;
	e->ifindex = ifindex;
	e->number = XBD_STORES_MAX;
	e->presence = -1;
	err = map_all(e);
	if (err)
		store_entry_free(e);
	else
		*out = e;
	return err;
}

int store_entry_open(struct store_entry **out, const struct store_entry_config *cfg)
{
	struct store_entry *e;
	int err = store_entry_watch(&e, cfg->maps, cfg->ifindex);

	if (err)
		return err;
	e->queues = cfg->queues;
	err = fill_entry(e, cfg);
	if (err) {
		if (e->number < XBD_STORES_MAX)
			remove_store(e, e->number);
		store_entry_free(e);
		return err;
	}
	*out = e;
	return 0;
}

int store_entry_move(struct store_entry *e, const struct xbd_endpoint *at)
{
	remove_endpoints(e, e->number);
	e->stores[e->number].at = *at;
	return bpf_map_update_elem(e->maps->fd[MAP_ENDPOINTS], at, &e->number, BPF_ANY);
}

bool store_entry_sees_sockets(const struct store_entry *e)
{
	for (uint32_t q = 0; q < XBD_QUEUES_MAX; q++) {
		uint32_t owner = store_entry_queue(e, q).owner;

		if (owner && owner <= XBD_STORES_MAX && is_alive(e, owner - 1))
			return true;
	}
	return false;
}

void store_entry_withdraw(struct store_entry *e)
{
	remove_endpoints(e, e->number);
	give_up_queues(e, e->number);
}

void store_entry_leave(struct store_entry *e, uint64_t now_ns)
{
	stop_steering(e, e->number);
	e->stores[e->number].left_ns = now_ns;
}

uint64_t store_entry_share(const struct store_entry *e)
{
	return queue_share(e->stores, e->number, e->queues);
}

/* One whose socket tells the program that our process lives. */
static void name_a_queue(struct store_entry *e)
{
	uint32_t q = 0;

	while (q < XBD_QUEUES_MAX && e->queue[q].owner != e->number + 1)
		q++;
	e->stores[e->number].queue = q;
}

int store_entry_take_queue(struct store_entry *e, uint32_t queue, int fd)
{
	int err = bpf_map_update_elem(e->maps->fd[MAP_XSKS], &queue, &fd, BPF_ANY);

	if (err)
		return err;
	__atomic_store_n(&e->queue[queue].owner, e->number + 1, __ATOMIC_RELEASE);
	name_a_queue(e);
	return 0;
}

void store_entry_give_up_queue(struct store_entry *e, uint32_t queue)
{
	if (e->queue[queue].owner != e->number + 1)
		return;
	__atomic_store_n(&e->queue[queue].owner, 0, __ATOMIC_RELEASE);
	name_a_queue(e);
}

struct xbd_queue store_entry_queue(const struct store_entry *e, uint32_t queue)
{
	const struct xbd_queue *q = &e->queue[queue];

	XBD_ASSERT(queue < XBD_QUEUES_MAX);
	return (struct xbd_queue){
		.seen = __atomic_load_n(&q->seen, __ATOMIC_RELAXED),
		.given = __atomic_load_n(&q->given, __ATOMIC_RELAXED),
		.owner = __atomic_load_n(&q->owner, __ATOMIC_RELAXED),
		.missed = __atomic_load_n(&q->missed, __ATOMIC_RELAXED),
	};
}

uint64_t store_entry_seen(const struct store_entry *e)
{
	uint64_t seen = 0;

	for (uint32_t q = 0; q < XBD_QUEUES_MAX; q++)
		seen += store_entry_queue(e, q).seen;
	if (e->queues > XBD_QUEUES_MAX) { /* see pass_unserved() in the program */
		sum_percpu(e->maps->fd[MAP_STATS], XBD_V_NOT_OURS, 1, &seen);
		seen += store_entry_counter(e, XBD_V_OTHER_QUEUE);
	}
	return seen;
}

void store_entry_steer_replies(struct store_entry *e, bool all)
{
	e->stores[e->number].all_replies = all;
}

void store_entry_set_len_max(struct store_entry *e, uint32_t len_max)
{
	__atomic_store_n(&e->stores[e->number].len_max, len_max, __ATOMIC_RELEASE);
}

int store_entry_set_sources(struct store_entry *e, const struct nets *allow)
{
	return node_maps_set_sources(e->maps, e->number, allow);
}

int store_entry_set_keys(struct store_entry *e, const struct xbd_keyring *kr)
{
	int err = 0;

	for (uint32_t id = 0; id < XBD_KEYS && !err; id++) {
		struct xbd_key_entry k = {.key = kr->key[id], .live = kr->live >> id & 1};
		uint32_t at = e->number * XBD_KEYS + id;

		err = bpf_map_update_elem(e->maps->fd[MAP_KEYS], &at, &k, BPF_ANY);
	}
	return err;
}

void store_entry_set_flow(struct store_entry *e, const struct peer_key *from,
			  const struct xbd_flow *flow)
{
	node_maps_set_flow(e->maps, e->number, from, flow);
}

void store_entry_raise_fence(struct store_entry *e, uint32_t shard, uint32_t epoch)
{
	uint32_t *at;

	XBD_ASSERT(shard < XBD_SHARDS_MAX);
	at = &e->fence[shard].epoch;
	if (epoch > *at)
		__atomic_store_n(at, epoch, __ATOMIC_RELEASE);
}

void store_entry_turned(struct store_entry *e, uint64_t now_ns)
{
	__atomic_store_n(&e->alive[e->number].turned_ns, now_ns, __ATOMIC_RELAXED);
}

uint64_t store_entry_counter(const struct store_entry *e, uint32_t verdict)
{
	uint64_t sum = 0;

	sum_percpu(e->maps->fd[MAP_STATS], e->number * XBD_V_XDP_END + verdict, 1, &sum);
	return sum > e->before[verdict] ? sum - e->before[verdict] : 0;
}

void store_entry_counters(const struct store_entry *e, uint64_t *out)
{
	for (uint32_t v = 0; v < XBD_V_XDP_END; v++)
		out[v] += store_entry_counter(e, v);
}
