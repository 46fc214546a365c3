/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A hidden snapshot of the volume is compared with the older one. Their versions name the
 * candidates, and the content decides: after a rollback, flattening writes the same data again.
 */
#include "ops/stream/target.h"

#include "base/minmax.h"
#include "base/time.h"
#include "engine/book/bases.h"
#include "ops/stream/changes.h"

static int find_difference(struct target *t, const struct changes_config *cfg, struct changes *c,
			   uint64_t *offset)
{
	struct stream_run run;
	int res;

	while ((res = changes_next(c, &run))) {
		if (res == 1 && !changes_match_other(c)) {
			*offset = run.offset;
			break;
		}
		if (res == 1)
			continue;
		if (res != -EAGAIN)
			return changes_explain(c, t->transfer->cl, res);
		if (process_is_stopping())
			return cluster_fail(t->transfer->cl, -EINTR, "interrupted");
		res = target_turn(
			t, min_u64(reader_deadline(cfg->reader), reader_deadline(cfg->other)));
		if (res)
			return res;
		reader_step(cfg->reader);
		reader_step(cfg->other);
	}
	return 0;
}

static int compare_plans(struct target *t, const struct view_plan *now,
			 const struct view_plan *older, uint64_t *offset)
{
	struct changes_config cfg = {.older = VIEW_PLAN_OLDER, .end = now->record.snapshot.size};
	struct cluster *cl = t->transfer->cl;
	struct changes *c = NULL;
	int err = changes_open_reader(cl, t->loop, now, &cfg.reader)
			  ?: changes_open_reader(cl, t->loop, older, &cfg.other);

	if (!err) {
		c = changes_new(&cfg);
		err = c ? find_difference(t, &cfg, c, offset) : cluster_fail_memory(cl);
	}
	reader_close(cfg.reader);
	reader_close(cfg.other);
	changes_free(c);
	return err;
}

static struct xbd_book_base locate_snapshot(const struct target *t, uint32_t block)
{
	const struct xbd_book_snapshot *s = ledger_get(t->vol.ledger, block);

	return (struct xbd_book_base){.block = block, .volume = t->plan.v.uuid, .snapshot = s->id};
}

/* The volume takes no snapshot until the copy of its last restore has shortened the chain. */
int target_await_short_chain(struct target *t)
{
	uint64_t position = 0, progress_ns = loop_now(t->loop);
	int err = 0;

	while (!err && ledger_is_too_deep(t->vol.ledger)) {
		struct co_base_status st = ledger_base_status(t->vol.ledger);

		if (st.flatten_at != position)
			progress_ns = loop_now(t->loop);
		position = st.flatten_at;
		if (st.flatten && st.flatten != -ENOENT && st.flatten != -EINPROGRESS)
			return cluster_fail(
				t->transfer->cl, st.flatten,
				"volume %s: " LEDGER_WHY_TOO_DEEP ": %s", t->plan.v.name,
				st.flatten == -EIO ? "a block is unreadable; see \"xbd status\""
						   : owner_explain(st.flatten));
		if (process_is_stopping())
			return cluster_fail(t->transfer->cl, -EINTR, "interrupted");
		if (loop_now(t->loop) - progress_ns > TARGET_TIMEOUT_NS)
			return cluster_fail(t->transfer->cl, -ERR_STALLED,
					    "volume %s: " LEDGER_WHY_TOO_DEEP
					    ", which makes no progress: see \"xbd status\"",
					    t->plan.v.name);
		err = t->transfer->is_mirror ? t->transfer->progress(t->transfer) : 0;
		err = err ?: target_turn(t, UINT64_MAX);
	}
	return err;
}

static int hold_snapshot(struct target *t, struct ledger_scratch *hold, uint32_t *block)
{
	uint64_t until = loop_now(t->loop) + TARGET_TIMEOUT_NS;

	for (;;) {
		const struct ledger_scratch *h = (const void *)target_submit(t, &hold->change);
		int err;

		if (!h || h->change.res != -EINPROGRESS)
			return target_explain(t, (const void *)h);
		*block = h->create.block;
		if (h->is_held)
			return 0;
		if (loop_now(t->loop) > until)
			return target_explain(t, &(struct ledger_change){.res = -ETIMEDOUT});
		err = target_turn(t, until);
		if (err)
			return err;
	}
}

int compare_with_snapshot(struct target *t, uint32_t block, uint64_t *offset)
{
	struct ledger_scratch hold = {.change.kind = &ledger_scratch_kind, .is_wanted = &t->holds};
	struct view_plan *now = NULL, *older = NULL;
	struct xbd_book_base from = locate_snapshot(t, block), scratch;
	uint32_t held = 0;
	int err =
		target_await_short_chain(t) ?: view_plan_load_base(t->transfer->cl, &from, &older);

	*offset = UINT64_MAX;
	t->holds = true;
	err = err ?: hold_snapshot(t, &hold, &held);
	if (!err) {
		scratch = locate_snapshot(t, held);
		err = view_plan_load_pair(t->transfer->cl, &scratch, &from, &now);
	}
	err = err ?: compare_plans(t, now, older, offset);
	t->holds = false;
	view_plan_free(now);
	view_plan_free(older);
	return err;
}
