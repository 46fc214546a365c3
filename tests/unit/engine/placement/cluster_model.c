/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster_model.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"

#define SHARD_BLOCKS	 1000u
#define FOR_COPIES(s, k) for (uint32_t k = 0; k < (s)->copies; k++)

uint32_t model_random(struct model *m, uint32_t below)
{
	m->random = m->random * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)((m->random >> 33) % below);
}

/* Not by place_shard_copies(), which looks at all stores for each shard. */
static void add_shard(struct model *m, uint32_t volume, uint32_t index)
{
	struct place_shard *s = &m->shard[m->nshards++];
	uint32_t rack = model_random(m, MODEL_RACKS),
		 hosts = m->nstores / MODEL_DISKS / MODEL_RACKS;

	*s = (struct place_shard){&m->volume[volume], volume, index, SHARD_BLOCKS, 3, .wanted = 3};
	s->data = model_random(m, SHARD_BLOCKS);
	FOR_COPIES (s, k) {
		uint32_t host = model_random(m, hosts) * MODEL_RACKS + rack;

		s->store[k] = host * MODEL_DISKS + model_random(m, MODEL_DISKS);
		m->store[s->store[k]].filled += s->has[k] = s->data;
		rack = (rack + 1 + model_random(m, 4)) % MODEL_RACKS;
	}
}

struct model *model_new(uint32_t nstores, uint64_t seed)
{
	struct model *m = calloc(1, sizeof(*m));

	XBD_ASSERT(m && nstores % (MODEL_DISKS * MODEL_RACKS) == 0);
	*m = (struct model){.nstores = nstores, .nvolumes = 20 * nstores, .random = seed};
	m->goals = PLACE_UNASKED | PLACE_RELIEVE | PLACE_APART;
	m->store = calloc(nstores, sizeof(*m->store));
	m->seen = calloc(nstores, sizeof(*m->seen));
	m->volume = calloc(m->nvolumes, sizeof(*m->volume));
	m->shard = calloc(3ull * m->nvolumes, sizeof(*m->shard));
	XBD_ASSERT(m->store && m->seen && m->volume && m->shard);
	for (uint32_t i = 0; i < nstores; i++)
		m->store[i] = (struct place_store){.weight = 130ull * SHARD_BLOCKS,
						   .host = i / MODEL_DISKS,
						   .rack = i / MODEL_DISKS % MODEL_RACKS};
	for (uint32_t v = 0; v < m->nvolumes; v++) {
		memcpy(&m->volume[v], &m->random, sizeof(m->random));
		for (uint32_t i = 0, n = 1 + model_random(m, 3); i < n; i++)
			add_shard(m, v, i);
	}
	return m;
}

void model_free(struct model *m)
{
	free(m->store);
	free(m->seen);
	free(m->volume);
	free(m->shard);
	free(m);
}

uint64_t model_data_on(const struct model *m, uint32_t store)
{
	uint64_t blocks = 0;

	for (const struct place_shard *s = m->shard; s < m->shard + m->nshards; s++) {
		blocks += s->leaving && s->target == store ? s->data : 0;
		FOR_COPIES (s, k)
			blocks += s->store[k] == store && !(s->leaving >> k & 1) ? s->data : 0;
	}
	return blocks;
}

static uint32_t count_good(const struct model *m, const struct place_shard *s)
{
	uint32_t n = 0;

	FOR_COPIES (s, k)
		n += m->seen[s->store[k]].sign == PLACE_WORKS &&
		     !((s->lacking | s->adding) >> k & 1);
	return n;
}

/* Half of the data at a time. True = all is there. */
static bool fill(struct model *m, const struct place_shard *s, uint32_t store, uint32_t *has)
{
	uint32_t more = *has < s->data / 2 ? s->data / 2 - *has : s->data - *has;

	XBD_ASSERT(m->seen[store].sign == PLACE_WORKS);
	*has += more;
	m->copied += more;
	m->store[store].filled += more;
	XBD_ASSERT(!more ||
		   m->store[store].filled * 100 <= m->store[store].weight * PLACE_LIMIT_BEGUN);
	return *has == s->data;
}

static uint8_t remove_bit(uint8_t bits, uint32_t k, uint32_t last)
{
	return (uint8_t)((bits & ~(1u << k) & ~(1u << last)) |
			 (k == last ? 0 : (bits >> last & 1) << k));
}

static void drop(struct model *m, struct place_shard *s, uint32_t k)
{
	uint32_t last = --s->copies;

	m->store[s->store[k]].filled -= s->has[k];
	s->store[k] = s->store[last];
	s->has[k] = s->has[last];
	s->lacking = remove_bit(s->lacking, k, last);
	s->adding = remove_bit(s->adding, k, last);
}

static void check_target(const struct model *m, const struct place_shard *s,
			 const struct place_move *step)
{
	const struct place_store *to = &m->store[step->to];

	XBD_ASSERT(!to->closed && !m->seen[step->to].maintenance && !s->leaving && !s->adding);
	FOR_COPIES (s, k)
		XBD_ASSERT(s->store[k] != step->to &&
			   (k == step->copy || m->store[s->store[k]].host != to->host));
}

static void continue_move(struct model *m, struct place_shard *s, uint32_t k)
{
	if (!fill(m, s, s->target, &s->target_has))
		return;
	m->store[s->store[k]].filled -= s->has[k];
	s->store[k] = s->target;
	s->has[k] = s->data;
	s->lacking &= (uint8_t)~(1u << k);
	s->leaving = 0;
}

static void take_step(struct model *m, const struct place_move *step)
{
	struct place_shard *s = &m->shard[step->shard];
	uint32_t k = step->copy, before = count_good(m, s);

	if (step->why == PLACE_REASON_REPAIR) {
		if (fill(m, s, step->to, &s->has[k]))
			s->lacking &= (uint8_t)~(1u << k);
	} else if (step->why == PLACE_REASON_DROP) {
		drop(m, s, k);
	} else if (step->why == PLACE_REASON_CANCEL) {
		m->store[s->target].filled -= s->target_has;
		s->leaving = 0;
	} else if (step->why == PLACE_REASON_BEGUN) {
		continue_move(m, s, k);
	} else if (step->why == PLACE_REASON_ADD && k != PLACE_NONE) {
		if (fill(m, s, step->to, &s->has[k]))
			s->adding = 0;
	} else if (step->why == PLACE_REASON_ADD) {
		check_target(m, s, step);
		s->adding = (uint8_t)(1u << s->copies);
		s->has[s->copies] = 0;
		s->store[s->copies++] = step->to;
	} else {
		check_target(m, s, step);
		s->leaving = (uint8_t)(1u << k);
		s->target = step->to;
		s->target_has = 0;
	}
	XBD_ASSERT(count_good(m, s) >= (before < s->wanted ? before : s->wanted));
}

/* As control/query/view.c, ops/manager/nodes.c and ops/move/balance.c do. */
static void observe(struct model *m)
{
	m->outage = place_judge_stores(m->store, m->seen, m->nstores, MODEL_WAIT_S);
	for (uint32_t i = 0; i < m->nstores; i++) {
		struct place_sighting *seen = &m->seen[i];
		bool waits = seen->sign != PLACE_WORKS && !seen->maintenance && !m->outage;

		seen->down_s = waits ? seen->down_s + MODEL_ROUND_S : 0;
		seen->given_up = m->store[i].state == PLACE_OUT;
		m->store[i].used = 0;
	}
	for (struct place_shard *s = m->shard; s < m->shard + m->nshards; s++) {
		FOR_COPIES (s, k) {
			m->store[s->leaving >> k & 1 ? s->target : s->store[k]].used += s->blocks;
			if (m->seen[s->store[k]].sign != PLACE_WORKS) /* nobody can tell */
				s->lacking &= (uint8_t)~(1u << k);
		}
		s->frozen = count_good(m, s) <= (s->copies - !!s->adding) / 2 && !s->lacking;
	}
}

uint32_t model_round(struct model *m, unsigned percent)
{
	struct place_move *steps = malloc(PLACE_MOVES_MAX(m->nshards) * sizeof(*steps));
	struct place_task t = {malloc(m->nstores * sizeof(*t.stores)),
			       m->shard,
			       m->nstores,
			       m->nshards,
			       m->goals,
			       80};
	clock_t begun;
	int n;

	XBD_ASSERT(steps && t.stores);
	observe(m);
	memcpy(t.stores, m->store, m->nstores * sizeof(*t.stores));
	begun = clock();
	n = place_plan_moves(&t, steps);
	m->plan_s = (double)(clock() - begun) / CLOCKS_PER_SEC;
	m->homeless = t.homeless + t.stuck;
	XBD_ASSERT(n >= 0);
	for (int i = 0; i < n; i++)
		if (model_random(m, 100) < percent)
			take_step(m, &steps[i]);
	free(steps);
	free(t.stores);
	return (uint32_t)n;
}
