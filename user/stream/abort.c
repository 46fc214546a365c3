/* SPDX-License-Identifier: BSD-2-Clause */
#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "book/bases.h"
#include "cluster/receiving.h"
#include "stream/pipe.h"
#include "stream/target.h"

static int store_note(struct target *t, const struct xbd_book_receive *note)
{
	struct ledger_receive change = {.change.kind = &ledger_receive_kind, .note = *note};

	return target_change(t, &change.change);
}

static int restore_content(struct target *t, const struct xbd_uuid *older)
{
	struct ledger_rollback rollback = {.change.kind = &ledger_rollback_kind,
					   .snapshot = *older};

	if (uuid_zero(older)) {
		target_write(t, &(struct stream_run){XBD_STREAM_ZERO, 0, t->plan.v.size, NULL});
		return target_drain(t);
	}
	target_end_writes(t);
	return target_change(t, &rollback.change);
}

/* The note first loses its snapshot, so that no stream resumes on half-restored content. */
static int undo(struct target *t, struct xbd_book_receive *note)
{
	const struct xbd_book_receive *held = ledger_get_receive(t->vol.ledger);

	*note = held ? *held : (struct xbd_book_receive){0};
	if (!held)
		return 0;
	note->snapshot = (struct xbd_uuid){0};
	note->done = 0;
	return store_note(t, note) ?: restore_content(t, &note->from) ?:
	       store_note(t, &(struct xbd_book_receive){0});
}

int stream_abort(struct receive *r, struct xbd_book_receive *note)
{
	struct cluster *cl = r->transfer.cl;
	struct meta_volume v;
	struct target *t;
	struct loop loop;
	int err = meta_volume_get(cl->meta, r->transfer.volume, &v);

	if (err)
		return cluster_fail_meta(cl, err);
	err = receiving_read(cl, r->stepper->nodes, &v, note);
	meta_volume_free(&v);
	if (!err && !note->magic)
		return 0;
	err = pipe_init_loop(cl, &loop);
	if (err)
		return err;
	err = target_open(&r->transfer, &loop, &t) ?: undo(t, note);
	target_close(t);
	loop_free(&loop);
	return err;
}
