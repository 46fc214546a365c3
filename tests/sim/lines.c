/* SPDX-License-Identifier: BSD-2-Clause */
#include "lines.h"

#include "sim.h"

_Static_assert(LINES_MAX == COS_MAX, "a line for each host with coordinators");

void lines_start(struct host *h)
{
	h->sim->lines.at[h->id - HOST_CO0].open_at = 0;
	memset(h->sim->lines.at[h->id - HOST_CO0].first_epoch, 0, sizeof(uint32_t[CHECKER_SHARDS]));
}

/* As in user/export, one shard speaks for all. */
void lines_owned(struct host *h, unsigned shard, uint32_t before)
{
	struct lines *l = &h->sim->lines;
	unsigned self = h->id - HOST_CO0;
	struct co_shard_status st;

	if (shard || !co_shard_status(h->co, 0, &st))
		return;
	if (!line_follow(&l->at[self].line, before, st.epoch))
		l->at[self].connected_at = l->at[self].open_at = 0;
}

void lines_completed(struct host *h, unsigned shard)
{
	uint32_t *in = &h->sim->lines.written_in[shard];
	struct co_shard_status st;

	if (co_shard_status(h->co, shard, &st) && st.served_epoch > *in)
		*in = st.served_epoch;
}

void lines_serving(struct host *h, unsigned shard, uint32_t epoch)
{
	struct lines *l = &h->sim->lines;
	unsigned self = h->id - HOST_CO0;

	if (!l->at[self].first_epoch[shard] && l->written_in[shard] < epoch &&
	    l->written_in[shard] > co_last_written(h->co, shard))
		sim_fail(h->sim,
			 "co %u takes epoch %u for the last with writes to shard %u: it is %u",
			 h->inst, co_last_written(h->co, shard), shard, l->written_in[shard]);
	if (!l->at[self].first_epoch[shard])
		l->at[self].first_epoch[shard] = epoch;
	if (!co_is_serving(h->co))
		return;
	if (!l->at[self].open_at)
		l->at[self].open_at = h->sim->now;
	if (!l->at[self].connected_at)
		l->at[self].connected_at = h->sim->now;
}

void lines_written(struct host *h, uint64_t issued_at)
{
	struct lines *l = &h->sim->lines;
	unsigned self = h->id - HOST_CO0;

	/* the simulator's clients do not wait for all shards, a device does */
	if (!l->at[self].open_at || issued_at < l->at[self].open_at)
		return;
	for (unsigned i = 0; i < COS_MAX; i++)
		if (i != self && l->at[i].written_at > l->at[self].connected_at &&
		    l->at[i].written_at < issued_at)
			sim_fail(h->sim, "an old device of host %u writes after host %u has", h->id,
				 i + HOST_CO0);
	if (issued_at > l->at[self].written_at)
		l->at[self].written_at = issued_at;
}
