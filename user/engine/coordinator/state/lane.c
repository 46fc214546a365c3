/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/lane.h"

#include <stdlib.h>

#include "engine/coordinator/state/state.h"

/* Beyond that many peers, pairs share entries. A path that loses its entry is tried again. */
#define PATH_ROWS  128u
#define ROW_ROUNDS 16u /* peers that may share a row */

static uint32_t count_rows(const struct co_lane *l)
{
	return (uint32_t)min_u64(l->npeers + 1, PATH_ROWS);
}

struct co_lane *co_lane_new(uint32_t npeers)
{
	struct co_lane *l = calloc(1, sizeof(*l) + (npeers + 1) * sizeof(*l->peer));

	XBD_ASSERT(npeers < PATH_ROWS * ROW_ROUNDS);
	if (!l)
		return NULL;
	l->npeers = npeers;
	l->path = calloc((size_t)count_rows(l) * count_rows(l), sizeof(*l->path));
	if (l->path)
		return l;
	free(l);
	return NULL;
}

void co_lane_free(struct co_lane *l)
{
	if (!l)
		return;
	XBD_ASSERT(!l->ncoordinators && !l->reads.nshares);
	free(l->path);
	free(l);
}

static struct co_peer *find_peer(struct co_lane *l, uint32_t peer)
{
	XBD_ASSERT(peer < l->npeers || peer == CO_NO_PEER);
	return &l->peer[min_u64(peer, l->npeers)];
}

struct window *co_lane_reads(struct co_lane *l, uint32_t peer)
{
	return &find_peer(l, peer)->reads;
}

struct window *co_lane_all_reads(struct co_lane *l)
{
	return &l->reads;
}

void co_set_peer(struct co *co, uint32_t node, uint32_t peer, uint8_t sender)
{
	struct co_peer *p = find_peer(co->lane, peer);

	XBD_ASSERT(node < CO_NODES_MAX);
	co->path[node].sender = sender;
	p->generation += !p->writes.nshares;
	if (co->path[node].writes.window && co->path[node].writes.window != &p->writes)
		co->write_queue.user.look_at = co->now;
	window_bind(&co->path[node].writes, &p->writes);
	read_paths_bind(&co->read_paths, node, &p->reads);
}

struct co_peer *co_lane_peer(const struct co *co, uint32_t node)
{
	XBD_ASSERT(node < CO_NODES_MAX);
	return container_of(co->path[node].writes.window, struct co_peer, writes);
}

struct co_relay_path *co_lane_path(const struct co *co, uint32_t from, uint32_t to)
{
	const struct co_peer *a = co_lane_peer(co, from), *b = co_lane_peer(co, to);
	const struct co_lane *l = co->lane;
	uint32_t row = (uint32_t)(a - l->peer), column = (uint32_t)(b - l->peer);
	struct co_relay_path *p = &l->path[row % PATH_ROWS * count_rows(l) + column % PATH_ROWS];
	uint32_t tag = a->generation + b->generation;

	tag = (tag * ROW_ROUNDS + row / PATH_ROWS) * ROW_ROUNDS + column / PATH_ROWS;
	if (p->generation != tag)
		*p = (struct co_relay_path){.generation = tag};
	return p;
}

int co_lane_join(struct co *co)
{
	co->lane = co->cfg.lane ?: co_lane_new(CO_NODES_MAX);
	if (!co->lane)
		return -ENOMEM;
	if (!co->lane->ncoordinators++)
		co->lane->relay = (struct co_relay_switch){0};
	list_init(&co->write_queue.ops);
	window_user_init(&co->write_queue.user, co->effects.wake, co->ctx);
	read_paths_init(&co->read_paths, co->rto_min_ns, &co->random, co->effects.wake, co->ctx);
	window_bind(&co->read_paths.share, &co->lane->reads);
	for (uint8_t i = 0; i < CO_NODES_MAX; i++) {
		list_init(&co->path[i].backlog);
		co->path[i].writes.user = &co->write_queue.user;
		if (co->cfg.lane)
			co_set_peer(co, i, CO_NO_PEER, XBD_SLOT_NONE);
		else
			co_set_peer(co, i, i, i);
	}
	return 0;
}

void co_lane_abandon(struct co *co)
{
	co->write_queue.user.wake = co->read_paths.user.wake = NULL;
	window_abandon(&co->read_paths.share);
	for (unsigned i = 0; i < CO_NODES_MAX; i++) {
		window_abandon(&co->path[i].writes);
		window_abandon(&co->read_paths.node[i].share);
	}
	if (co->lane->relay.writer == co)
		co->lane->relay.writer = NULL;
}

void co_lane_leave(struct co *co)
{
	if (!co->lane)
		return;
	co_lane_abandon(co);
	read_paths_unbind(&co->read_paths);
	for (unsigned i = 0; i < CO_NODES_MAX; i++)
		window_bind(&co->path[i].writes, NULL);
	co->lane->ncoordinators--;
	if (!co->cfg.lane)
		co_lane_free(co->lane);
	co->lane = NULL;
}
