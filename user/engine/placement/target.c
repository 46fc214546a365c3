/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/placement/target.h"

#include "engine/placement/majority.h"

/* A volume may lie on so many stores; the exporting host can use 64. */
#define WIDTH_MAX  (PLACE_VOLUME_STORES_MAX + 8u)
#define CANDIDATES 32u
#define STRIDE	   7919u /* a prime: neighbours in the pool are often in one rack */

uint64_t place_count_stalls(const struct place_task *t, const struct place_shard *s, uint32_t store)
{
	return t->count_stalls ? t->count_stalls(t->ctx, s->volume_no, store) : 0;
}

uint32_t place_list_others(const struct place_shard *s, uint32_t copy, uint32_t *others)
{
	uint32_t n = 0;

	for (uint32_t k = 0; k < s->copies; k++)
		if (k != copy)
			others[n++] = s->store[k];
	return n;
}

uint8_t place_find_complete(const struct place_store *stores, const struct place_shard *s)
{
	uint8_t up = 0;

	for (uint32_t k = 0; k < s->copies; k++)
		up |= (uint8_t)((stores[s->store[k]].state == PLACE_UP) << k);
	return up & (uint8_t)~(s->lacking | s->adding);
}

uint32_t place_list_voters(const struct place_shard *s, uint32_t copy, uint32_t *others)
{
	uint32_t n = place_list_others(s, copy, others);

	if (n == 1 && s->has_witness)
		others[n++] = s->witness;
	return n;
}

static void note_store(struct place_targets *t, uint32_t store)
{
	t->width += t->holds[store] != t->volume;
	t->holds[store] = t->volume;
}

static void note_volume(struct place_targets *t, const struct place_shard *s)
{
	const struct place_shard *first = t->task->shards, *end = first + t->task->nshards, *at;

	if (t->volume == s->volume_no + 1)
		return;
	t->volume = s->volume_no + 1;
	while (s > first && s[-1].volume_no == s->volume_no)
		s--;
	for (at = s; at < end && at->volume_no == s->volume_no; at++) {
		for (uint32_t k = 0; k < at->copies; k++)
			t->holds[at->store[k]] = 0;
		t->holds[at->leaving ? at->target : at->store[0]] = 0;
	}
	for (t->width = 0; s < at; s++) {
		for (uint32_t k = 0; k < s->copies; k++)
			note_store(t, s->store[k]);
		note_store(t, s->leaving ? s->target : s->store[0]);
	}
}

/*
 * Thin shards cannot grow into reserved space. So it counts as full if the shard is thin, or if the
 * move only levels: the target may hold thin ones.
 */
static uint64_t count_taken(const struct place_targets *t, const struct place_shard *s,
			    const struct place_store *to)
{
	bool is_thin = (uint64_t)s->data + s->reserved < s->blocks;
	bool counts_promises = t->must_reserve && (is_thin || t->share);

	return to->filled + s->data + (counts_promises ? to->reserve + s->reserved : 0);
}

static bool gives_majority(const struct place_targets *t, const struct place_shard *s,
			   uint32_t copy, uint32_t at)
{
	uint32_t others[XBD_REPLICAS_MAX], n = place_list_voters(s, copy, others);
	uint32_t from = copy == PLACE_NONE || t->must_part ? PLACE_NONE : s->store[copy];

	return place_gains_majority(t->task->stores, from, at, others, n);
}

static bool is_eligible(const struct place_targets *t, const struct place_shard *s, uint32_t copy,
			uint32_t at, enum place_apart apart)
{
	const struct place_store *stores = t->task->stores, *to = &stores[at];
	uint64_t need = (uint64_t)s->data + (t->must_reserve ? s->reserved : 0);

	if (!place_is_of_class(to, s) || count_taken(t, s, to) * 100 > to->weight * t->limit ||
	    (need && to->filled + need + to->reserve > to->weight) ||
	    (t->share &&
	     2 * (to->used + t->given[at]) + s->blocks + t->must_gain > 2 * t->share[at]) ||
	    (t->width >= WIDTH_MAX && t->holds[at] != t->volume))
		return false;
	for (uint32_t k = 0; k < s->copies; k++)
		if (s->store[k] == at ||
		    (k != copy && (place_apart(to, &stores[s->store[k]]) < apart ||
				   place_shares_disk(to, &stores[s->store[k]]))))
			return false;
	return !gives_majority(t, s, copy, at);
}

uint32_t place_find_target(struct place_targets *t, const struct place_shard *s, uint32_t copy,
			   enum place_apart apart)
{
	struct place_store few[XBD_REPLICAS_MAX + CANDIDATES];
	struct place_demand d = {s->volume, s->index, s->blocks, NULL};
	uint32_t store[XBD_REPLICAS_MAX + CANDIDATES], taken[XBD_REPLICAS_MAX] = {0, 1, 2, 3, 4};
	uint32_t others = place_list_others(s, copy, store), n = others, found;
	uint64_t at = 0, stride = 1, fewest = UINT64_MAX;

	if (t->npool > CANDIDATES) {
		at = (s->volume_no * 0x9e3779b1ull + s->index * 0x85ebca6bull) >> 7;
		stride = t->npool % STRIDE ? STRIDE : 1;
	}
	note_volume(t, s);
	for (uint32_t i = 0; i < t->npool && n < others + CANDIDATES; i++, at += stride) {
		uint32_t candidate = t->pool[at % t->npool];
		uint64_t stalls = place_count_stalls(t->task, s, candidate);

		if (stalls > fewest || !is_eligible(t, s, copy, candidate, apart))
			continue;
		n = stalls < fewest ? others : n;
		fewest = stalls;
		store[n++] = candidate;
	}
	for (uint32_t i = 0; i < n; i++)
		few[i] = t->task->stores[store[i]];
	found = place_copy(few, n, &d, taken, others);
	if (found == UINT32_MAX)
		return PLACE_NONE;
	note_store(t, store[found]);
	return store[found];
}
