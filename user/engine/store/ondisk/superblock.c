/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The superblock: four copies, written one after the other, each with FUA. Of all sequence numbers
 * that two valid copies carry, the highest counts. So the old superblock holds until the second
 * copy of the new one is on the disk. Copies that do not carry the current one are written first:
 * then two good ones are left even by one crash after the other in the middle of this.
 */
#include <string.h>

#include "engine/store/internal.h"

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

/* Goes on after a copy was written, or before the first one. */
static void write_next_copy(struct store *st, int res)
{
	struct super_copies *w = &st->super_copies;
	uint32_t copy;

	if (res || w->done == FMT_SUPER_COPIES) {
		w->has_new_revision &= res != 0;
		w->next(st, res);
		return;
	}
	copy = w->order[w->done++];
	st_start_step(st, DISK_WRITE, super_offset(st->super->bytes, copy), st->super, FMT_PAGE,
		      write_next_copy);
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
	write_next_copy(st, 0);
}
