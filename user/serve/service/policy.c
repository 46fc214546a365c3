/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/service/policy.h"

#include "base/assert.h"
#include "base/minmax.h"

#define BUSY_PERCENT  85u
#define CALM_PERCENT  50u
#define SPARE_PERCENT 35u /* it can take half of a busy worker's load */
#define FREE_PERCENT  100u
#define BUSY_REPORTS  5u
#define PAUSE_NS      (250 * NS_MS)
#define PAUSE_MAX_NS  (30 * NS_S)

void policy_note_load(struct worker_load *l, unsigned percent, unsigned active)
{
	l->percent = percent;
	l->busy_reports = percent >= BUSY_PERCENT && active > 1 ? l->busy_reports + 1 : 0;
}

static int find_least_loaded(const struct worker_load *all, unsigned n)
{
	int best = POLICY_NEW_WORKER;

	for (unsigned i = 0; i < n; i++)
		if (best < 0 || all[i].percent < all[best].percent)
			best = (int)i;
	return best;
}

/* The first calm one, so that later workers drain and end. */
int policy_choose_worker(const struct worker_load *all, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		if (all[i].percent < CALM_PERCENT)
			return (int)i;
	return find_least_loaded(all, n);
}

/* Half of the CPUs stay with the guests and the nodes. */
int policy_choose_relief(const struct worker_load *all, unsigned n, unsigned busy,
			 struct host_cpus cpus)
{
	int least = find_least_loaded(all, n);

	XBD_ASSERT(busy < n);
	if (all[busy].busy_reports < BUSY_REPORTS || cpus.idle_percent < FREE_PERCENT)
		return POLICY_NO_WORKER;
	if (all[least].percent <= SPARE_PERCENT)
		return least;
	return n < cpus.count / 2 ? POLICY_NEW_WORKER : POLICY_NO_WORKER;
}

static bool is_recent(const struct crash_record *r, uint64_t now_ns)
{
	return r->count && now_ns - r->last_ns < POLICY_MEMORY_NS;
}

/* Nothing tells which volume is the cause, and one crash may be chance. */
void policy_note_crash(struct crash_record *const *volumes, unsigned n, uint64_t now_ns,
		       unsigned *last_group)
{
	unsigned suspects = 0;

	for (unsigned i = 0; i < n; i++) {
		struct crash_record *r = volumes[i];

		if (!is_recent(r, now_ns))
			*r = (struct crash_record){0};
		r->last_ns = now_ns;
		if (!r->count++)
			continue;
		r->solo_count += n == 1 && r->group;
		r->group = *last_group + 1 + suspects++ % POLICY_PARTS;
	}
	*last_group += (unsigned)min_u64(suspects, POLICY_PARTS);
}

unsigned policy_find_group(const struct crash_record *r, uint64_t now_ns)
{
	return is_recent(r, now_ns) ? r->group : 0;
}

uint64_t policy_find_pause_end(const struct crash_record *r)
{
	if (!r->solo_count)
		return 0;
	return r->last_ns + min_u64(PAUSE_NS << min_u64(r->solo_count - 1, 16), PAUSE_MAX_NS);
}
