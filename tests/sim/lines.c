/* SPDX-License-Identifier: BSD-2-Clause */
#include "lines.h"

#include <stdlib.h>

#include "frontend.h"

_Static_assert(LINES_MAX == COS_MAX, "a line for each host with coordinators");

void lines_start(struct host *h)
{
	h->sim->lines.at[h->id - HOST_CO0].open_at = 0;
	memset(h->sim->lines.at[h->id - HOST_CO0].first_epoch, 0, sizeof(uint32_t[CHECKER_SHARDS]));
}

void lines_adopt_device(struct host *h)
{
	struct sim *s = h->sim;
	struct handover *handover = &h->front->handover;
	unsigned self = h->id - HOST_CO0;
	struct writer_record *r;

	if (!s->lines.at[self].is_mapped)
		return;
	r = writer_new(&h->front->blk.history.volume, s->opt.shards);
	memcpy(r->epoch, s->lines.at[self].served, s->opt.shards * sizeof(*r->epoch));
	handover_set_device(handover, h->co, r);
	free(r);
}

void lines_follow_device(struct host *h, enum handover_event event)
{
	struct sim *s = h->sim;
	struct lines *l = &s->lines;
	struct handover *handover = &h->front->handover;
	unsigned self = h->id - HOST_CO0;
	enum writer_verdict verdict = WRITER_UNDECIDED;
	struct co_shard_status st;

	if (event == HANDOVER_ACQUIRED || event == HANDOVER_OVERWRITTEN)
		verdict = handover->verdict.device;
	l->at[self].is_mapped &= verdict != WRITER_OLD;
	if (handover->role != HANDOVER_SERVING)
		return;
	for (unsigned i = 0; i < s->opt.shards && co_shard_status(h->co, i, &st); i++) {
		if (verdict == WRITER_CURRENT && l->written_in[i] > l->at[self].served[i] &&
		    l->written_in[i] < l->at[self].first_epoch[i])
			sim_fail(s, "an old device of host %u resumes after a write in epoch %u",
				 h->id, l->written_in[i]);
		l->at[self].served[i] = st.served_epoch;
	}
	l->at[self].is_mapped |= !s->play && s->opt.standby && s->seed % 4 == 3;
}

/* As in user/serve/export, one shard speaks for all. */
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

	if (!h->sim->blind && !l->at[self].first_epoch[shard] && l->written_in[shard] < epoch &&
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
