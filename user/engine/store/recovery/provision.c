/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which free slots are provisioned is not stored, so opening fills the pool (table/map.h) unchecked
 * and then writes zeroes to its slots. A slot for which full storage has no space is exchanged for
 * the next lower free one: those of the last run's pool are among them.
 */
#include <string.h>

#include "engine/store/table/pages.h"

#define FAILURES_MAX 65536u /* bounds the time of opening */

static void write_next(struct store *st);

static bool exchange_slot(struct store *st, uint64_t *slot)
{
	struct pool_probe *p = &st->recover->probe;
	uint64_t other;

	/* the cursor is 0 again below the first slot */
	if (p->failures > FAILURES_MAX || (p->failures > 2 && !p->cursor) ||
	    !slots_hold_last(st, &p->cursor, 1, &other))
		return false;
	slots_keep(st, 1);
	slots_give(st, *slot, 1);
	*slot = other;
	return true;
}

static void handle_written(struct store *st, int res)
{
	struct pool_probe *p = &st->recover->probe;
	uint64_t *slot = &st->tables->map.pool.slot[p->at];

	if (res && !is_no_space(res)) {
		p->next(st, res);
		return;
	}
	p->failures += res != 0;
	if (!res) {
		slots_set_provisioned(st, slot[p->count - 1], p->count, true);
	} else if (p->failures > 1 && !exchange_slot(st, slot)) {
		p->next(st, 0); /* the checkpoint may need fewer slots */
		return;
	}
	write_next(st);
}

static void write_far(struct store *st);

static void handle_far_written(struct store *st, int res)
{
	struct pool_probe *p = &st->recover->probe;

	if (res) {
		p->next(st, is_no_space(res) ? 0 : res);
		return;
	}
	slots_set_provisioned(st, p->far, 1, true);
	write_far(st);
}

/* Free slots far from the pool, for pair_spread. */
static void write_far(struct store *st)
{
	struct pool_probe *p = &st->recover->probe;

	for (; p->far_left && !p->failures; p->far_left--, p->far--) {
		p->far = slots_find_free(st, p->far, false);
		if (!p->far)
			break;
		if (slots_is_provisioned(st, p->far))
			continue;
		st_start_step(st, DISK_WRITE, slot_offset(st, p->far), st->scratch[1], FMT_PAGE,
			      handle_far_written);
		return;
	}
	p->next(st, 0);
}

/* Adjacent slots go in one write until the first one fails. */
static void write_next(struct store *st)
{
	const struct slot_list *pool = &st->tables->map.pool;
	struct pool_probe *p = &st->recover->probe;
	uint32_t max = p->failures ? 1 : SCRATCH_BYTES / FMT_PAGE;

	while (p->at < pool->count && slots_is_provisioned(st, pool->slot[p->at]))
		p->at++;
	if (p->at == pool->count) {
		p->far_left = min_u64(pool->count, FMT_APART) / 2;
		p->far = pool->count ? max_u64(pool->slot[pool->count - 1], FMT_APART) - FMT_APART
				     : 0;
		write_far(st);
		return;
	}
	p->count = 1;
	while (p->count < max && p->at + p->count < pool->count &&
	       pool->slot[p->at + p->count] == pool->slot[p->at] - p->count)
		p->count++;
	st_start_step(st, DISK_WRITE, slot_offset(st, pool->slot[p->at + p->count - 1]),
		      st->scratch[1], (uint64_t)p->count * FMT_PAGE, handle_written);
}

void recover_provision_pool(struct store *st, void (*next)(struct store *st, int err))
{
	XBD_ASSERT(!st->tables->map.pool_first && !st->read_only);
	if (!st->disk->thin) {
		next(st, 0);
		return;
	}
	memset(st->scratch[1], 0, SCRATCH_BYTES);
	st->recover->probe = (struct pool_probe){.next = next};
	write_next(st);
}
