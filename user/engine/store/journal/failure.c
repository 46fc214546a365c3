/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What happens first when a disk fails: the completion of a write or flush that ended with an error
 * calls st_fail(), which takes the store out of service until the daemon reopens it. All
 * operations end with -XBD_EFAILED from then on. The replica passes that on to the exporting host
 * (engine/replica/write.c), which goes on without this replica (note_disk_failure() in
 * engine/coordinator/write/ack.c).
 *
 * A block that cannot be read is no such failure: it counts as damaged (read.c), and is repaired
 * from another replica.
 */
#include "engine/store/internal.h"

static void empty_list(struct list *l)
{
	while (txn_pop(l))
		;
}

/* Ends everything that has no data in flight; the rest ends when that is done. */
static void fail_txns(struct store *st)
{
	empty_list(&st->txns.startable);
	empty_list(&st->commit.written);
	empty_list(&st->commit.in_order);
	empty_list(&st->thin.refused);
	empty_list(&st->journal.group);
	for (uint32_t i = 0; i < st->txns.used; i++) {
		struct txn *t = &st->txns.all[i];

		if (t->op && !t->ios && !list_is_linked(&t->step))
			txn_finish(st, t, -XBD_EFAILED);
	}
}

static void fail(struct store *st, int err, const char *what, bool keeps_spacemap)
{
	XBD_ASSERT(err < 0);
	if (st->failed)
		return;
	st->failed = true;
	st->fail_error = err;
	st_set_error_text(st, "out of service: %s failed: %s", what, xbd_strerror(err));
	if (st->phase != PHASE_OPEN && st->phase != PHASE_CLOSING)
		return;
	for (struct store_op *op; (op = QUEUE_POP(&st->changes));)
		st_finish_op(st, op, -XBD_EFAILED);
	for (struct store_op *op; (op = QUEUE_POP(&st->reads));)
		st_finish_op(st, op, -XBD_EFAILED);
	for (struct store_op *op; (op = QUEUE_POP(&st->history.seals));)
		st_finish_op(st, op, -XBD_EFAILED);
	fail_txns(st);
	if (!st->closing && !keeps_spacemap)
		spacemap_invalidate(st);
}

/* A failed write or flush leaves what a crash may leave. Other errors would recur. */
bool store_error_needs_check(int err)
{
	return err == -XBD_ECORRUPT || err == -ENOMEM || is_no_space(err);
}

void st_fail(struct store *st, int err, const char *what)
{
	fail(st, err, what, !store_error_needs_check(err));
}

void st_fail_tables(struct store *st, int err, const char *what)
{
	fail(st, err, what, false);
}
