/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/recovery/turn.h"

#include "engine/coordinator/state/awake.h"

#define PATIENCE_NS (1000 * NS_MS) /* nothing was opened for that long: let more begin */

static void begin_turn(struct co_shard *sh)
{
	sh->has_turn = true;
	sh->co->turns.now++;
	sh->co->turns.changed_at = sh->co->now;
	co_wake(sh);
}

void co_turn_ask(struct co_shard *sh)
{
	struct co_turns *t = &sh->co->turns;

	if (sh->has_turn || co_turn_is_awaited(sh))
		return;
	if (list_is_empty(&t->waiting) && t->now < t->most)
		begin_turn(sh);
	else
		list_append(&t->waiting, &sh->turn);
}

void co_turn_end(struct co_shard *sh)
{
	struct co_turns *t = &sh->co->turns;

	XBD_ASSERT(sh->has_turn && t->now > 0);
	sh->has_turn = false;
	t->now--;
	t->changed_at = sh->co->now;
}

void co_turn_tick(struct co *co)
{
	struct co_turns *t = &co->turns;
	struct co_shard *sh;

	if (list_is_empty(&t->waiting)) {
		t->most = co->cfg.openings;
		return;
	}
	if (co->now - t->changed_at >= PATIENCE_NS)
		t->most = t->now + co->cfg.openings;
	while (t->now < t->most && (sh = LIST_FIRST(struct co_shard, &t->waiting, turn))) {
		list_remove(&sh->turn);
		begin_turn(sh);
	}
}

uint64_t co_turn_deadline(const struct co *co)
{
	const struct co_turns *t = &co->turns;

	if (list_is_empty(&t->waiting))
		return UINT64_MAX;
	return t->now < t->most ? 0 : t->changed_at + PATIENCE_NS;
}
