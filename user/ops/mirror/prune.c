/* SPDX-License-Identifier: BSD-2-Clause */
/* The snapshots of a mirror's rounds at this site, and their retention. */
#include "base/guard.h"
#include "ops/mirror/space.h"
#include "ops/snapshot/schedule.h"
#include "sys/io/clock.h"

#define ASSIST_MS 1000

int side_read_snapshots(struct op *op, struct book_blocks *out)
{
	int res = book_read_snapshots(op->cl, &op->nodes, &op->v, out);

	return res > 0 ? -ENOTCONN : res;
}

/* The mirror's snapshots of one volume, oldest first. */
static int list_snapshots(const struct side *s, struct op *op, struct book_blocks *out)
{
	int err = side_read_snapshots(op, out);
	size_t n = 0;

	FOR_EACH (b, *out)
		if (!(b->snapshot.flags & XBD_SNAPSHOT_HIDDEN) &&
		    !memcmp(&b->snapshot.id, &s->state.id, XBD_MIRROR_ID_SHARED))
			memmove(&out->at[n++], b, sizeof(*b));
	out->n = n;
	return err;
}

const struct book_block *side_find_snapshot(const struct book_blocks *book,
					    const struct xbd_mirror_round *round)
{
	FOR_EACH (b, *book)
		if (xbd_mirror_names(round, &b->snapshot.id))
			return b;
	return NULL;
}

int side_find_round(struct side *s, struct xbd_mirror_round *round)
{
	s->absent = 0;
	for (unsigned i = 0; i < s->group.n; i++) {
		AUTO(book_blocks) book = {0};
		int err = list_snapshots(s, &s->group.at[i], &book);
		const struct book_block *b = side_find_snapshot(&book, round);

		if (!err && !b && s->state.joining >> i & 1) {
			s->absent |= (uint16_t)(1u << i);
			continue;
		}
		if (err || !b)
			return err;
		round->time_ns = b->snapshot.time_ns;
		s->round_size[i] = b->snapshot.size;
	}
	return 1;
}

static int prune_volume(struct side *s, unsigned index)
{
	struct op *op = &s->group.at[index];
	AUTO(book_blocks) book = {0};
	int err = list_snapshots(s, op, &book);
	const struct book_block *common = side_find_snapshot(&book, &s->state.common);
	const struct book_block *next = side_find_snapshot(&book, &s->state.next);

	/* The others may be all that is left. */
	if (GUARD(PRUNE_NEEDS_COMMON, !common && mirror_has_common(&s->state, index)))
		return err;
	FOR_EACH (b, book) {
		if (err || b == next || b->snapshot.holds[0])
			continue;
		/* A volume that joins again builds on one of its former rounds. */
		if (!common && b->snapshot.time_ns <= s->state.common.time_ns)
			continue;
		if (!common || b > common)
			err = schedule_expire(op, &b->snapshot, "its round was not completed");
		else if (!GUARD(MIRROR_RETAINS, common - b < s->state.retain))
			err = schedule_expire(op, &b->snapshot,
					      "its mirror retains only newer ones");
	}
	/* A paused manager copies, but deletes nothing. An unfinished receive keeps its base. */
	return err == -ECANCELED || err == -EUCLEAN ? 0 : err;
}

static int relieve_volume(struct side *s, unsigned index)
{
	struct op *op = &s->group.at[index];
	AUTO(book_blocks) book = {0};
	int err = list_snapshots(s, op, &book);
	const struct book_block *common = side_find_snapshot(&book, &s->state.common);

	/* The oldest go first, and the rest stays if their space returns soon enough. */
	for (const struct book_block *b = book.at; !err && common && b < common; b++) {
		if (b->snapshot.holds[0])
			continue;
		if (!GUARD(MIRROR_YIELDS_SPACE, space_is_short(s, op)))
			break;
		err = op->nlocks || s->nopen ? 0 : side_confirm(s);
		err = err
			      ?: schedule_expire(op, &b->snapshot,
						 "a store of its mirror is nearly full");
	}
	return err == -ECANCELED ? 0 : err;
}

int side_relieve(struct side *s)
{
	int err = 0;

	for (unsigned i = 0; !err && i < s->group.n; i++)
		err = relieve_volume(s, i);
	return err;
}

int side_prune(struct side *s)
{
	int err = 0;

	for (unsigned i = 0; !err && i < s->group.n; i++)
		err = prune_volume(s, i);
	return err || s->state.role == XBD_ROLE_PROMOTING ? err : side_relieve(s);
}

int side_find_space(struct side *s, struct target *t)
{
	int err;

	if (!t->is_paused || clock_now_ms() < s->assist_ms)
		return 0;
	cluster_close(s->cl); /* nothing renews its lease during a stream */
	err = cluster_open(s->cl, false) ?: side_relieve(s);
	s->assist_ms = clock_now_ms() + ASSIST_MS;
	return err;
}
