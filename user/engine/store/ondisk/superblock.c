/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The superblock: four copies, written one after the other, each with FUA. Of all sequence numbers
 * that two valid copies carry, the highest counts. So the old superblock holds until the second
 * copy of the new one is on the disk. Copies that do not carry the current one are written first:
 * then two good ones are left even by one crash after the other in the middle of this.
 *
 * It is read back where the next start could not cope with a dropped write. An opening repairs or
 * erases evidence, moves the journal, and outdates the summary. A new format allows records that a
 * replay would otherwise discard.
 */
#include <string.h>

#include "engine/store/table/pages.h"

/* A superblock is checked without knowing the seed, because the page carries it. */
bool super_is_valid(const struct fmt_super *sb)
{
	return sb->magic == FMT_SUPER_MAGIC && !memcmp(&sb->uuid8, sb->uuid.b, 8) &&
	       sb->crc == page_crc(sb->seed, sb);
}

_Static_assert(STORE_LABEL_STEP == FMT_SUPER_STEP && STORE_LABELS < FMT_SUPER_COPIES,
	       "what store.h says of the superblock");

bool store_read_label(const void *block, struct xbd_uuid *uuid)
{
	struct fmt_super sb;

	memcpy(&sb, block, sizeof(sb));
	if (!super_is_valid(&sb))
		return false;
	*uuid = sb.uuid;
	return true;
}

void super_set_order(struct store *st, const bool *current)
{
	uint8_t n = 0;

	for (unsigned pass = 0; pass < 2; pass++)
		for (uint8_t i = 0; i < FMT_SUPER_COPIES; i++)
			if (current[i] == (pass == 1))
				st->super_copies.order[n++] = i;
	XBD_ASSERT(n == FMT_SUPER_COPIES);
}

static void end_write(struct store *st, int err)
{
	st->super_copies.has_new_revision &= err != 0;
	st->super_copies.next(st, err);
}

/* A failure may use the first page meanwhile. */
static struct fmt_super *read_buffer(const struct store *st)
{
	return (struct fmt_super *)(st->verify + FMT_PAGE);
}

static void read_next_copy(struct store *st);

static void handle_read(struct store *st, int err)
{
	const struct fmt_super *sb = read_buffer(st);
	struct super_copies *w = &st->super_copies;

	if (!err && super_is_valid(sb)) {
		w->current += sb->crc == st->super->crc;
		w->stale += sb->crc != st->super->crc;
	}
	read_next_copy(st);
}

/*
 * Two stale copies could outvote the new ones, and an unreadable one may be the second. Two bad
 * sectors alone must not keep a last copy closed.
 */
static bool is_recorded(const struct super_copies *w)
{
	return w->current >= (w->stale ? FMT_SUPER_COPIES - 1 : 2);
}

static void read_next_copy(struct store *st)
{
	struct super_copies *w = &st->super_copies;

	if (w->read < FMT_SUPER_COPIES) {
		st_start_step(st, DISK_READ, super_offset(st->super->bytes, w->read++),
			      read_buffer(st), FMT_PAGE, handle_read);
		return;
	}
	w->was_dropped = w->stale && !is_recorded(w);
	end_write(st, is_recorded(w) ? 0 : -EIO);
}

/* Goes on after a copy was written, or before the first one. */
static void write_next_copy(struct store *st, int res)
{
	struct super_copies *w = &st->super_copies;

	if (!res && w->done < FMT_SUPER_COPIES) {
		st_start_step(st, DISK_WRITE, super_offset(st->super->bytes, w->order[w->done++]),
			      st->super, FMT_PAGE, write_next_copy);
	} else if (!res && w->reads_back) {
		w->read = w->current = w->stale = 0;
		read_next_copy(st);
	} else {
		end_write(st, res);
	}
}

void store_bind(struct store *st, const struct xbd_uuid *cluster)
{
	st->next_cluster = *cluster;
	st->rebinding = true;
}

void store_set_revision(struct store *st, const struct xbd_revision *revision)
{
	st->next_revision = *revision;
	st->revising = true;
}

const struct xbd_revision *store_revision(const struct store *st, bool *is_durable)
{
	*is_durable = !st->revising && !st->super_copies.has_new_revision;
	return st->revising ? &st->next_revision : &st->super->revision;
}

void super_write(struct store *st, void (*next)(struct store *st, int err))
{
	XBD_ASSERT(next && !st->read_only);
	if (st->rebinding)
		st->super->cluster = st->next_cluster;
	if (st->revising)
		st->super->revision = st->next_revision;
	st->super_copies.has_new_revision = st->revising;
	if (st->paced)
		st->super->progress = (struct fmt_progress){st->scrubbed, st->scatter.credit,
							    st->discards.first, st->discards.end};
	st->rebinding = st->revising = st->progress_wanted = false;
	if (st->phase != PHASE_OPENING)
		st->super->flushed_lsn = st->journal.flushed;
	st->super->seq++;
	page_seal(st->super, st->super, FMT_SUPER_MAGIC);
	st->super_copies.next = next;
	st->super_copies.done = 0;
	st->super_copies.reads_back =
		STORE_RULE(V8_READ) &&
		(st->phase == PHASE_OPENING || (st->tables && st->tables->map.enabling));
	write_next_copy(st, 0);
}
