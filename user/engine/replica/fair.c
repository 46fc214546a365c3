/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/replica/fair.h"

#include <string.h>

#include "base/minmax.h"

#define ROUND_NS	(100 * NS_MS) /* throttled disks work in bursts of this period */
#define ROUND_SAMPLES	8u
#define BASE_NS		(10 * NS_S)
#define BLOCKS_PER_COST 8u

void fair_init(struct fair *f, void (*start)(void *ctx, struct fair_op *op), void *ctx)
{
	*f = (struct fair){.start = start, .ctx = ctx, .depth = UINT32_MAX, .round.number = 1};
	for (unsigned i = 0; i < FAIR_FLOWS; i++)
		list_init(&f->flows[i].waiting);
}

static uint8_t find_flow(struct fair *f, const struct xbd_uuid *volume)
{
	uint32_t oldest = FAIR_FLOWS;

	for (uint32_t i = 0; i < f->nflows; i++) {
		const struct fair_flow *flow = &f->flows[i];

		if (uuid_equal(&flow->volume, volume))
			return (uint8_t)i;
		if (!flow->running && list_is_empty(&flow->waiting) &&
		    (oldest == FAIR_FLOWS || flow->round < f->flows[oldest].round))
			oldest = i;
	}
	if (f->nflows < FAIR_FLOWS)
		oldest = f->nflows++;
	if (oldest == FAIR_FLOWS)
		return FAIR_FLOWS - 1;
	f->flows[oldest].volume = *volume;
	return (uint8_t)oldest;
}

static void start_op(struct fair *f, uint64_t now_ns, struct fair_op *op)
{
	struct fair_flow *flow = op->flow;

	flow->running += op->cost;
	f->round.deepest = (uint32_t)max_u64(f->round.deepest, flow->running);
	f->round.flows += flow->round != f->round.number;
	flow->round = f->round.number;
	op->since_ns = now_ns;
	f->start(f->ctx, op);
}

void fair_submit(struct fair *f, uint64_t now_ns, struct fair_op *op, const struct xbd_uuid *volume,
		 uint32_t blocks, uint8_t *hint)
{
	if (*hint >= f->nflows || !uuid_equal(&f->flows[*hint].volume, volume))
		*hint = find_flow(f, volume);
	*op = (struct fair_op){
		.flow = &f->flows[*hint], .cost = 1 + blocks / BLOCKS_PER_COST, .since_ns = now_ns};
	if (op->flow->running < f->depth && list_is_empty(&op->flow->waiting)) {
		start_op(f, now_ns, op);
		return;
	}
	list_append(&op->flow->waiting, &op->link);
	f->nwaiting++;
}

/* Latency is proportional to depth once the disk is saturated. */
static uint32_t scale_depth(const struct fair *f, uint32_t depth, uint64_t latency_ns)
{
	uint64_t target_ns = max_u64(FAIR_TARGET_NS, f->base_ns * 3 / 2);
	uint64_t scaled = (depth * target_ns + latency_ns / 2) / latency_ns;

	if (latency_ns <= target_ns && !f->round.limited)
		return UINT32_MAX;
	return (uint32_t)max_u64(1, min_u64(scaled, UINT16_MAX));
}

static uint32_t choose_depth(struct fair *f, uint64_t now_ns, uint64_t latency_ns)
{
	uint32_t depth = (uint32_t)min_u64(f->depth, f->round.deepest), probed = f->probed_depth;

	f->probed_depth = 0;
	if (f->round.flows < 2)
		return UINT32_MAX;
	if (probed) {
		f->base_ns = latency_ns;
		f->base_expires_at = now_ns + BASE_NS;
		return scale_depth(f, probed, f->probed_ns);
	}
	f->base_ns = min_u64(f->base_ns, latency_ns);
	if (latency_ns <= FAIR_TARGET_NS || now_ns < f->base_expires_at || !depth)
		return scale_depth(f, depth, latency_ns);
	f->probed_depth = depth;
	f->probed_ns = latency_ns;
	return 1;
}

static void end_round(struct fair *f, uint64_t now_ns)
{
	uint32_t depth = choose_depth(f, now_ns, f->round.latency_ns / f->round.samples + 1);
	uint64_t number = f->round.number + 1;
	uint32_t deepest = f->round.deepest;

	memset(&f->round, 0, sizeof(f->round));
	f->round.number = number;
	f->round.began_at = now_ns;
	if (f->probed_depth || depth < deepest / 2)
		f->changed_at = now_ns;
	f->depth = depth;
}

static bool is_draining(const struct fair *f, const struct fair_op *op)
{
	return op->flow->running >= (uint64_t)f->depth + op->cost && op->since_ns <= f->changed_at;
}

void fair_complete(struct fair *f, uint64_t now_ns, struct fair_op *op)
{
	XBD_ASSERT(op->flow->running >= op->cost && !list_is_linked(&op->link));
	if (is_draining(f, op)) { /* the queue of the old depth delays all that starts now */
		f->changed_at = f->round.began_at = now_ns;
	} else if (op->since_ns >= f->changed_at) {
		f->round.latency_ns += now_ns - op->since_ns;
		f->round.samples++;
	}
	op->flow->running -= op->cost;
	if (f->round.samples >= ROUND_SAMPLES && now_ns - f->round.began_at >= ROUND_NS)
		end_round(f, now_ns);
}

static void start_waiting(struct fair *f, uint64_t now_ns, uint32_t depth)
{
	for (uint32_t i = 0; f->nwaiting && i < f->nflows; i++) {
		struct fair_flow *flow = &f->flows[i];
		struct fair_op *op;

		while ((op = LIST_FIRST(struct fair_op, &flow->waiting, link)) &&
		       (flow->running < depth || now_ns - op->since_ns >= FAIR_WAIT_MAX_NS)) {
			list_remove(&op->link);
			f->nwaiting--;
			f->round.limited = true;
			start_op(f, now_ns, op);
		}
	}
}

void fair_run(struct fair *f, uint64_t now_ns)
{
	start_waiting(f, now_ns, f->depth);
}

void fair_release(struct fair *f, uint64_t now_ns)
{
	start_waiting(f, now_ns, UINT32_MAX);
}

uint64_t fair_deadline(const struct fair *f)
{
	uint64_t at = UINT64_MAX;

	for (uint32_t i = 0; f->nwaiting && i < f->nflows; i++) {
		const struct fair_op *op = LIST_FIRST(struct fair_op, &f->flows[i].waiting, link);

		if (op)
			at = min_u64(at, f->flows[i].running < f->depth
						 ? 0
						 : op->since_ns + FAIR_WAIT_MAX_NS);
	}
	return at;
}
