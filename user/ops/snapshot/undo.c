/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/snapshot/undo.h"

#include <time.h>

#include "base/guard.h"
#include "base/time.h"
#include "control/commit/events.h"
#include "control/query/book.h"
#include "engine/health/backups.h"
#include "ops/snapshot/snapshot.h"
#include "ops/volume/intents.h"
#include "sys/io/clock.h"

#define NAME_FORMAT UNDO_SNAPSHOT_PREFIX "%Y-%m-%dT%H%M%SZ"
#define DAY_NS	    (24 * 3600 * NS_S)

static int read_snapshots(struct op *op, struct book_blocks *out)
{
	const int res = book_read_snapshots(op->cl, &op->nodes, &op->v, out);

	return res > 0 ? -ENOTCONN : res;
}

/* A name that was printed must never mean other content, also if several come in one second. */
int undo_choose_name(struct op *op, char name[XBD_NAME_MAX + 1])
{
	AUTO(book_blocks) book = {0};
	const int err = read_snapshots(op, &book);
	time_t next = time(NULL);
	struct tm tm = {0};

	FOR_EACH (b, book)
		if (strptime(b->snapshot.name, NAME_FORMAT, &tm) && timegm(&tm) >= next)
			next = timegm(&tm) + 1;
	if (!gmtime_r(&next, &tm) || !strftime(name, XBD_NAME_MAX + 1, NAME_FORMAT, &tm))
		return cluster_fail(op->cl, -ERANGE, "the time is out of range: check the clock");
	return err;
}

static bool is_undo(const struct xbd_book_snapshot *s)
{
	return !(s->flags & XBD_SNAPSHOT_HIDDEN) && undo_owns_snapshot(s->name) && !s->holds[0];
}

/* It has the content from before a series of attempts, which no backup may have. */
static const struct xbd_book_snapshot *find_first_of_day(const struct book_blocks *book)
{
	const uint64_t now_ns = clock_read_ns(CLOCK_REALTIME);

	FOR_EACH (b, *book)
		if (is_undo(&b->snapshot) && b->snapshot.time_ns + DAY_NS > now_ns)
			return &b->snapshot;
	return NULL;
}

int undo_prune(struct op *op, unsigned kept)
{
	AUTO(book_blocks) book = {0};
	int err = read_snapshots(op, &book), deleted = 0;
	const struct xbd_book_snapshot *first =
		kept ? GUARD(UNDO_KEEPS_FIRST, find_first_of_day(&book)) : NULL;
	unsigned newer = 0;

	for (size_t i = book.n; !err && i--;) {
		const struct xbd_book_snapshot *s = &book.at[i].snapshot;
		int res;

		if (!is_undo(s) || newer++ < kept || s == first)
			continue;
		/* It may be the last to need the parent. */
		res = meta_is_clone(&op->v) ? intent_request_review(op->cl, &op->v) : 0;
		res = res ?: snapshot_drop(op, s->name, &s->id);
		deleted += res >= 0;
		if (res < 0 && res != -EBUSY && res != -XBD_ENOTFOUND && res != -EUCLEAN)
			err = res;
	}
	return err ?: deleted;
}

int undo_release_space(struct cluster *cl, const char *volume)
{
	AUTO(book_blocks) book = {0};
	bool has_any = false;
	struct op op;
	int res = op_begin(&op, cl, volume, OP_KEEP_OWNER) ?: read_snapshots(&op, &book);

	FOR_EACH (b, book)
		has_any |= is_undo(&b->snapshot);
	if (!res && has_any)
		res = op_lock(&op, CLAIM_EDIT) ?: undo_prune(&op, 0);
	if (res > 0)
		cluster_record(cl,
			       "deleted the snapshots that could undo a restore or rollback of %s, "
			       "because a store is nearly full",
			       volume);
	return op_end(&op, res);
}
