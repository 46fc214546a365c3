/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/stream/target.h"

#include <inttypes.h>

#include "base/sector.h"
#include "control/query/mirrors.h"
#include "control/query/receiving.h"
#include "engine/book/bases.h"
#include "ops/snapshot_limits.h"

static int check_shape(struct target *t, const struct xbd_stream_header *h)
{
	const struct meta_volume *v = &t->plan.v;
	struct cluster *cl = t->transfer->cl;

	if (GUARD(STREAM_ENCRYPTION, v->encrypted != !!h->keys.magic))
		return cluster_fail(cl, -EINVAL,
				    "%s is encrypted, and %s is not: receive into a new volume",
				    v->encrypted ? "the volume" : "the stream",
				    v->encrypted ? "the stream" : "the volume");
	if (GUARD(STREAM_SIZE, v->size > h->size) &&
	    !t->transfer->is_mirror) /* a secondary has zeroes there */
		return cluster_fail(cl, -EINVAL,
				    "volume %s is larger than snapshot %s (%" PRIu64
				    " bytes), and cannot shrink: receive a full stream into a new "
				    "volume",
				    v->name, h->name, (uint64_t)h->size);
	if (h->size > limits_max_size(v))
		return cluster_fail(
			cl, -E2BIG,
			"volume %s would have more than %u shards: receive a full stream "
			"into a new volume with a larger --shard-size",
			v->name, XBD_BOOK_SHARDS);
	return 0;
}

static int check_resumption(struct target *t, const struct xbd_stream_header *h,
			    const struct xbd_book_receive *note)
{
	struct cluster *cl = t->transfer->cl;

	if (GUARD(RESUME_SAME_STREAM, !uuid_equal(&note->snapshot, &h->snapshot) ||
					      !uuid_equal(&note->from, &h->from))) {
		(void)receiving_explain(cl, t->plan.v.name, note);
		return cluster_fail(cl, -EBUSY, "this is another stream; %s", cl->why);
	}
	if (GUARD(RESUME_WITHOUT_GAP, h->start > note->done))
		return cluster_fail(cl, -EINVAL,
				    "the stream starts at offset %" PRIu64
				    ", after what volume %s has: send it with --resume-at %" PRIu64,
				    (uint64_t)h->start, t->plan.v.name, (uint64_t)note->done);
	return 0;
}

static int check_name(struct target *t, const struct xbd_stream_header *h)
{
	const struct ledger *l = t->vol.ledger;
	const char *volume = t->plan.v.name;

	if (ledger_find_id(l, &h->snapshot))
		return cluster_fail(t->transfer->cl, -XBD_EEXISTS,
				    "volume %s had snapshot %s, which is deleted but still needed "
				    "by a clone or a rollback: flatten that volume first",
				    volume, h->name);
	if (ledger_find_name(l, h->name))
		return cluster_fail(
			t->transfer->cl, -XBD_EEXISTS,
			"volume %s has another snapshot with the name %s: delete it, or "
			"receive into a new volume",
			volume, h->name);
	return 0;
}

static int check_empty(struct target *t, const struct xbd_stream_header *h)
{
	const struct xbd_book_keyring *keys = ledger_get(t->vol.ledger, XBD_BOOK_KEYS);
	uint32_t sent = sector_size_of_shift(h->full.sector_shift);
	uint32_t own = sector_size_of(&t->plan.v.uuid);
	int err = GUARD(STREAM_INTO_EMPTY, target_has_data(t));

	if (err > 0)
		return cluster_fail(
			t->transfer->cl, -XBD_EEXISTS,
			"volume %s has data, and this is a full stream: receive it into "
			"a new volume, or send with --from",
			t->plan.v.name);
	if (!err && sent && own && GUARD(STREAM_SECTOR_SIZE, sent != own))
		return cluster_fail(t->transfer->cl, -EINVAL,
				    "volume %s has a sector size of %u, and the stream of %u: "
				    "receive into a new volume",
				    t->plan.v.name, own, sent);
	if (!err && padding_of(&t->plan.v.uuid) > h->full.padding * SECTOR_SMALL)
		return cluster_fail(t->transfer->cl, -EINVAL,
				    "volume %s would hide the end of the stream's last block: "
				    "receive into a new volume",
				    t->plan.v.name);
	if (!err && keys && GUARD(STREAM_KEY, !keyring_is_related(keys, &h->keys)))
		return cluster_fail(t->transfer->cl, -EKEYREJECTED,
				    "volume %s has a key of its own: receive into a new volume",
				    t->plan.v.name);
	return err;
}

/* The older snapshot in the book, or NULL. */
static const struct xbd_book_snapshot *find_older(const struct target *t,
						  const struct xbd_stream_header *h)
{
	uint32_t block = ledger_find_id(t->vol.ledger, &h->from);
	const struct xbd_book_snapshot *s = block ? ledger_get(t->vol.ledger, block) : NULL;

	return s && !(s->flags & XBD_SNAPSHOT_HIDDEN) ? s : NULL;
}

static int check_unchanged(struct target *t, const struct xbd_stream_header *h)
{
	const char *volume = t->plan.v.name;
	uint64_t offset;
	int err = compare_with_snapshot(t, ledger_find_id(t->vol.ledger, &h->from), &offset);

	if (err || offset == UINT64_MAX)
		return err;
	return cluster_fail(t->transfer->cl, -XBD_ESTALE,
			    "volume %s has changed since snapshot %s, at offset %" PRIu64
			    ": if its data is the newer, send in the other direction; only to "
			    "discard the changes, run \"xbd snapshot rollback %s@%s\"",
			    volume, h->from_name, offset, volume, h->from_name);
}

static bool is_plain_round(const struct xbd_book_mirror *m, const struct xbd_stream_header *h)
{
	return xbd_mirror_names(&m->next, &h->snapshot) &&
	       !strcmp(h->name, MIRROR_SNAPSHOT(&m->next)) &&
	       (uuid_zero(&m->common.id) ? uuid_zero(&h->from)
					 : xbd_mirror_names(&m->common, &h->from));
}

/* The other site can send only the round that the record names, or a stream that it has prepared.
 */
static int check_round(struct target *t, const struct xbd_stream_header *h)
{
	const struct xbd_book_receive *note = ledger_get_receive(t->vol.ledger);
	const struct xbd_book_mirror *m = ledger_get_mirror(t->vol.ledger);

	if (m && m->role == XBD_ROLE_SECONDARY && !m->flags && !uuid_zero(&m->next.id) &&
	    (note ? !strcmp(h->name, note->name) : is_plain_round(m, h)) &&
	    h->size <= t->plan.v.size)
		return 0;
	return cluster_fail(t->transfer->cl, -EPROTO,
			    "the stream is not that of the current round of volume %s",
			    t->plan.v.name);
}

int admit_stream(struct target *t, const struct xbd_stream_header *h)
{
	const struct xbd_book_receive *note = ledger_get_receive(t->vol.ledger);
	struct cluster *cl = t->transfer->cl;
	bool is_full = uuid_zero(&h->from);
	int err = t->transfer->is_mirror ? GUARD(STREAM_OF_ROUND, check_round(t, h)) : 0;

	if (err)
		return err;
	if (note)
		return check_resumption(t, h, note) ?: check_shape(t, h);
	if (GUARD(RESUME_HAS_NOTE, h->start))
		return cluster_fail(cl, -EINVAL,
				    "volume %s has no unfinished receive: send the stream without "
				    "--resume-at",
				    t->plan.v.name);
	if (!is_full && !find_older(t, h))
		return cluster_fail(cl, -XBD_ENOTFOUND,
				    "the stream builds on snapshot %s, which volume %s lacks%s: "
				    "send it with --from a snapshot that both sides have",
				    h->from_name, t->plan.v.name,
				    ledger_find_name(t->vol.ledger, h->from_name)
					    ? " (its snapshot of that name is another one)"
					    : "");
	err = check_shape(t, h) ?: GUARD(STREAM_NAME_FREE, check_name(t, h));
	if (err || is_full)
		return err ?: check_empty(t, h);
	/* Nothing else writes to a secondary. */
	return t->transfer->is_mirror ? target_await_short_chain(t)
				      : GUARD(STREAM_BASE_UNCHANGED, check_unchanged(t, h));
}

static bool shares_key(const struct target *t, const struct layers *l)
{
	const struct xbd_book_keyring ring = ledger_keyring(t->vol.ledger);

	for (size_t i = 0; i < l->nkeys; i++)
		if (keyring_is_related(&ring, &l->keys[i]))
			return true;
	return false;
}

/* NULL = there is none. */
static const char *find_mismatch(const struct target *t, const struct layers *l, bool is_original)
{
	const struct xbd_stream_header *h = &l->merged;
	const struct meta_volume *v = &t->plan.v;
	const uint32_t sent = sector_size_of_shift(h->full.sector_shift);

	if (v->encrypted != !!l->nkeys)
		return v->encrypted ? "is encrypted" : "is not encrypted";
	if (v->encrypted && !is_original && !shares_key(t, l))
		return "has another key";
	if (sent && sector_size_of(&v->uuid) && sent != sector_size_of(&v->uuid))
		return "has another sector size";
	return size_without_padding(&v->uuid, v->size) < h->size - h->full.padding * SECTOR_SMALL
		       ? "is smaller"
		       : NULL;
}

int admit_replacement(struct target *t, const struct layers *l, bool is_original)
{
	const struct xbd_book_receive *note = ledger_get_receive(t->vol.ledger);
	const char *mismatch = find_mismatch(t, l, is_original);
	struct cluster *cl = t->transfer->cl;

	if (note && !note->is_replacing)
		return receiving_explain(cl, t->plan.v.name, note);
	if (GUARD(REPLACEMENT_FITS, mismatch != NULL))
		return cluster_fail(cl, -EINVAL,
				    "the backup is of another volume, and this one %s: rename it, "
				    "or give --prefix in place of --replace",
				    mismatch);
	if (!ledger_find_free(t->vol.ledger, XBD_BOOK_BASES, XBD_BOOK_PINS - XBD_BOOK_BASES))
		return cluster_fail(cl, -EMLINK,
				    "too many of its snapshots depend on rollbacks: delete some");
	return note ? 0 : target_await_short_chain(t);
}
