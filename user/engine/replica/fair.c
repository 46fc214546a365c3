/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/replica/fair.h"

#define ROUND_NS       (100 * NS_MS) /* throttled disks work in bursts of this period */
#define ROUND_SAMPLES  8u
#define PROBE_MAX_NS   (4 * ROUND_NS)
#define USELESS_ROUNDS 3u /* in a row undo a cut: single rounds are noisy */
#define UNDO_MIN_NS    (500 * NS_MS)
#define BASE_NS	       (10 * NS_S)

void fair_init(struct fair *f, void (*start)(void *ctx, struct fair_op *op), void *ctx)
{
	*f = (struct fair){.start = start, .ctx = ctx, .depth = UINT32_MAX, .round.number = 1};
	for (unsigned k = 0; k < FAIR_KINDS; k++)
		f->base_ns[k] = UINT32_MAX;
	for (unsigned i = 0; i < FAIR_FLOWS; i++)
		list_init(&f->flows[i].waiting);
}

uint8_t fair_find_flow(struct fair *f, const struct xbd_uuid *volume)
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
	f->flows[oldest].round = f->round.number;
	return (uint8_t)oldest;
}

/* At the limit, a flow that had to wait is deeper than one that did not. */
static uint64_t rank_usage(const struct fair_usage *u)
{
	return 2ull * u->deepest + u->limited;
}

/* NULL = several are equally deep. */
static const struct fair_usage *find_deepest(const struct fair *f)
{
	const struct fair_usage *deepest = NULL;
	uint64_t rank = 0;

	for (uint32_t i = 0; i < f->nflows; i++) {
		const struct fair_usage *u = &f->flows[i].usage;

		if (rank_usage(u) >= rank)
			deepest = rank_usage(u) > rank ? u : NULL;
		rank = max_u64(rank, rank_usage(u));
	}
	return deepest;
}

static bool is_active(const struct fair_usage *u)
{
	return u->deepest || u->samples[FAIR_READ] || u->samples[FAIR_WRITE];
}

struct round_result {
	struct fair_point point;
	uint32_t flows, deepest;
	bool limited;
};

static struct round_result measure_round(const struct fair *f)
{
	const struct fair_usage *deepest = find_deepest(f);
	uint64_t sum_ns[FAIR_KINDS] = {0}, samples[FAIR_KINDS] = {0};
	struct round_result r = {0};

	for (uint32_t i = 0; i < f->nflows; i++) {
		const struct fair_usage *u = &f->flows[i].usage;

		r.flows += is_active(u);
		r.deepest = (uint32_t)max_u64(r.deepest, u->deepest);
		r.limited |= u->limited;
		for (unsigned k = 0; k < FAIR_KINDS; k++) {
			sum_ns[k] += u->latency_ns[k];
			samples[k] += u->samples[k];
			r.point.is_shared[k] |= u != deepest && u->samples[k];
		}
	}
	for (unsigned k = 0; k < FAIR_KINDS; k++)
		r.point.latency_ns[k] = samples[k] ? sum_ns[k] / samples[k] + 1 : 0;
	r.point.depth = (uint32_t)min_u64(f->depth, r.deepest);
	return r;
}

static uint64_t target_ns(const struct fair *f, unsigned kind)
{
	return max_u64(max_u64(FAIR_TARGET_NS, f->base_ns[kind] * 3 / 2), f->raised_ns[kind]);
}

/* Latency is proportional to depth once the disk is saturated. */
static uint32_t scale_depth(const struct fair *f, const struct fair_point *p, bool limited)
{
	uint64_t depth = UINT32_MAX;

	for (unsigned k = 0; k < FAIR_KINDS; k++) {
		uint64_t ns = p->latency_ns[k], target = target_ns(f, k);

		if (p->is_shared[k] && (limited || ns > target))
			depth = min_u64(depth,
					min_u64((p->depth * target + ns / 2) / ns, UINT16_MAX));
	}
	return (uint32_t)max_u64(1, depth);
}

/* Is this kind still too slow, and has it gained under a quarter of what the cuts should give? */
static bool is_unhelped(const struct fair *f, const struct fair_point *p, unsigned kind)
{
	uint64_t ns = p->latency_ns[kind], depth = f->uncut.depth;

	return f->uncut.is_shared[kind] && ns > target_ns(f, kind) &&
	       4 * ns * depth > f->uncut.latency_ns[kind] * (3 * depth + f->depth);
}

/* A passing disturbance looks the same, so an undo holds for long only if it recurs. */
static void raise_targets(struct fair *f, uint64_t now_ns, const struct fair_point *p)
{
	bool recurs = f->undo_ns && now_ns - f->undone_at < 2 * BASE_NS;

	f->undo_ns = recurs ? min_u64(2 * f->undo_ns, BASE_NS) : UNDO_MIN_NS;
	f->undone_at = now_ns;
	for (unsigned k = 0; k < FAIR_KINDS; k++)
		if (is_unhelped(f, p, k))
			f->raised_ns[k] = min_u64(p->latency_ns[k], f->uncut.latency_ns[k]) * 5 / 4;
}

/* After a round below uncut.depth. True = the cuts are to be undone. */
static bool judge_cuts(struct fair *f, uint64_t now_ns, const struct fair_point *p)
{
	if (!is_unhelped(f, p, FAIR_READ) && !is_unhelped(f, p, FAIR_WRITE)) {
		f->uncut = *p;
		f->useless_rounds = 0;
	} else if (++f->useless_rounds == USELESS_ROUNDS) {
		raise_targets(f, now_ns, p);
		f->useless_rounds = 0;
		return true;
	}
	return false;
}

static bool wants_probe(const struct fair *f, uint64_t now_ns, const struct fair_point *p)
{
	for (unsigned k = 0; k < FAIR_KINDS; k++)
		if (p->is_shared[k] && p->latency_ns[k] > FAIR_TARGET_NS &&
		    now_ns >= f->base_expires_at[k])
			return true;
	return false;
}

/* A light volume may need more than one round to give a sample. */
static bool probe_lacks_sample(const struct fair *f, const struct fair_point *p)
{
	for (unsigned k = 0; k < FAIR_KINDS; k++)
		if (f->uncut.is_shared[k] && !p->latency_ns[k])
			return true;
	return false;
}

static uint32_t end_probe(struct fair *f, uint64_t now_ns, const struct fair_point *p)
{
	for (unsigned k = 0; k < FAIR_KINDS; k++) {
		f->base_ns[k] = p->latency_ns[k] ?: f->base_ns[k];
		if (p->latency_ns[k] || f->uncut.is_shared[k])
			f->base_expires_at[k] = now_ns + BASE_NS;
	}
	f->is_probing = false;
	return scale_depth(f, &f->uncut, true);
}

static uint32_t choose_depth(struct fair *f, uint64_t now_ns, const struct round_result *r)
{
	const struct fair_point *p = &r->point;
	bool is_cut = f->depth < f->uncut.depth;

	if (now_ns - f->undone_at >= f->undo_ns)
		f->raised_ns[FAIR_READ] = f->raised_ns[FAIR_WRITE] = 0;
	if (f->is_probing)
		return end_probe(f, now_ns, p);
	if (is_cut && judge_cuts(f, now_ns, p))
		return f->uncut.depth;
	if (r->flows < 2)
		return UINT32_MAX;
	if (!p->depth || !(p->is_shared[FAIR_READ] || p->is_shared[FAIR_WRITE]))
		return f->depth;
	for (unsigned k = 0; k < FAIR_KINDS; k++)
		f->base_ns[k] = min_u64(f->base_ns[k], p->latency_ns[k] ?: UINT64_MAX);
	f->is_probing = wants_probe(f, now_ns, p);
	if (f->is_probing || !is_cut)
		f->uncut = *p;
	return f->is_probing ? 1 : scale_depth(f, p, r->limited);
}

static __attribute__((noinline)) void end_round(struct fair *f, uint64_t now_ns)
{
	struct round_result r = measure_round(f);

	if (f->is_probing && probe_lacks_sample(f, &r.point) &&
	    now_ns - f->round.began_at < PROBE_MAX_NS)
		return;
	f->depth = choose_depth(f, now_ns, &r);
	if (f->is_probing || f->depth < r.deepest / 2)
		f->changed_at = now_ns;
	for (uint32_t i = 0; i < f->nflows; i++) {
		if (is_active(&f->flows[i].usage))
			f->flows[i].round = f->round.number;
		f->flows[i].usage = (struct fair_usage){0};
	}
	f->round.number++;
	f->round.began_at = now_ns;
	f->round.samples = 0;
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
		op->flow->usage.latency_ns[op->kind] += now_ns - op->since_ns;
		op->flow->usage.samples[op->kind]++;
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
			flow->usage.limited = true;
			fair_start(f, now_ns, op);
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
