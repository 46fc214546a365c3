/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One journal write is in flight at a time, so a group commit forms by itself. Records of one
 * operation lie in one block.
 *
 * Bytes per 4 KiB write: 4096 alone, 124 in groups of 33 and more. The parity that repairs the tail
 * (format.h, invariant 3) fits into the block that is written anyway, up to 33 blocks of data in a
 * group; beyond that it takes 72 bytes per block of data.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

#define GUARDS_MAX (FMT_JOURNAL_BODY / (8 + FMT_GUARD_MIN)) /* in a journal block */

int journal_alloc(struct store *st)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(!j->open && st->super->journal_blocks >= JOURNAL_BLOCKS_MIN);
	j->ring = st->super->journal_blocks;
	j->open = st_alloc(st, j->ring * sizeof(*j->open));
	for (unsigned i = 0; i < 2; i++)
		j->buf[i] = st_alloc_pages(st, GROUP_MAX * FMT_PAGE);
	j->guarded = st_alloc(st, GROUP_MAX * GUARDS_MAX * sizeof(*j->guarded));
	return j->open && j->buf[0] && j->buf[1] && j->guarded ? 0 : -ENOMEM;
}

void journal_free_memory(struct store *st)
{
	free(st->journal.buf[0]);
	free(st->journal.buf[1]);
	free(st->journal.open);
	free(st->journal.guarded);
}

void journal_start(struct store *st, uint64_t lsn)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(!j->writing && !st->commit.logged);
	st->checkpoint.lsn = lsn;
	j->next_lsn = lsn + 1;
	j->chain = 0;
	j->written = j->flushed = j->durable = j->durable_on_disk = j->last_record = lsn;
	j->blocks = j->offset = j->guard_bytes = j->nguarded = 0;
	list_init(&j->group);
	list_init(&j->in_write);
}

/* May the buffer get one more block? Keeps to the group size, the ring's end and its free part, and
 * to the pace of the checkpoint. */
static bool has_free_block(const struct store *st)
{
	const struct journal *j = &st->journal;
	uint64_t next = j->next_lsn + j->blocks;

	XBD_ASSERT(next > st->checkpoint.lsn);
	if (st->spacemap.reserved && next - j->flushed > spacemap_count_unflushed(st))
		return false;
	return j->blocks < GROUP_MAX && j->blocks < j->ring / 4 &&
	       (j->blocks == 0 || next % j->ring != 0) && next - st->checkpoint.lsn < j->ring &&
	       pace_allows_block(st, next);
}

bool journal_make_space(struct store *st, uint32_t bytes)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(bytes <= FMT_JOURNAL_BODY);
	if (j->offset && j->offset + j->guard_bytes + bytes <= FMT_JOURNAL_END)
		return true;
	if (!has_free_block(st))
		return false;
	j->offset = 0;
	return true;
}

uint32_t journal_record_len(uint32_t count)
{
	uint32_t more = count > 2 ? count - 2 : 0;

	return (uint32_t)sizeof(struct fmt_record) + (more * 4 + 7) / 8 * 8;
}

static struct fmt_journal *block_at(struct journal *j, uint32_t i)
{
	XBD_ASSERT(i < GROUP_MAX);
	return (struct fmt_journal *)(j->buf[j->filling] + (size_t)i * FMT_PAGE);
}

struct fmt_record *journal_add_record(struct store *st, uint8_t type, uint32_t shard, uint32_t len)
{
	struct journal *j = &st->journal;
	struct fmt_journal *b;
	struct fmt_record *r;

	XBD_ASSERT(len % 8 == 0 && len >= sizeof(*r));
	if (!j->offset) {
		XBD_ASSERT(has_free_block(st));
		memset(block_at(j, j->blocks), 0, FMT_PAGE);
		j->blocks++;
		j->offset = offsetof(struct fmt_journal, body);
		j->guard_bytes = 0;
	}
	XBD_ASSERT(j->offset + j->guard_bytes + len <= FMT_JOURNAL_END);
	b = block_at(j, j->blocks - 1);
	r = (struct fmt_record *)((uint8_t *)b + j->offset);
	r->type = type;
	r->shard = (uint16_t)shard;
	r->len = (uint16_t)len;
	j->offset += len;
	b->records++;
	j->last_record = j->next_lsn + j->blocks - 1;
	st->counters.journal_records++;
	return r;
}

void journal_add_guards(struct store *st, const uint8_t *data, uint32_t count)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(j->blocks && count && j->nguarded + count <= GROUP_MAX * GUARDS_MAX);
	for (uint32_t i = 0; i < count; i++)
		j->guarded[j->nguarded++] =
			(struct guarded){data + (size_t)i * FMT_PAGE, j->blocks - 1};
	j->guard_bytes += count * (uint32_t)(sizeof(struct fmt_guard) + FMT_GUARD_MIN);
	XBD_ASSERT(j->offset + j->guard_bytes <= FMT_JOURNAL_END);
}

void journal_add_txn(struct store *st, struct txn *t)
{
	struct journal *j = &st->journal;
	struct commit *c = &st->commit;

	XBD_ASSERT(j->blocks && !t->logged);
	t->lsn = j->next_lsn + j->blocks - 1;
	t->logged = true;
	c->logged++;
	c->unwritten++;
	t->log_order = ++c->log_order;
	j->open[t->lsn % j->ring]++;
	list_append(&j->group, &t->step);
}

static void handle_written(struct disk_op *io)
{
	struct store *st = io->owner;
	struct journal *j = &st->journal;
	struct txn *t;

	if (thin_stall_write(st, io))
		return;
	XBD_ASSERT(j->writing && st->ios);
	st->ios--;
	j->writing = false;
	if (io->res)
		st_fail(st, io->res, "journal write");
	if (!st->failed) {
		j->written += j->writing_blocks;
		if (!st->disk->volatile_cache)
			j->flushed = j->written;
	}
	while ((t = txn_pop(&j->in_write))) {
		t->records_written = true;
		commit_try(st, t);
	}
	if (!st->failed)
		commit_advance(st);
	st_deliver(st);
}

static uint32_t sum_record_lens(const struct fmt_journal *b)
{
	uint32_t len = 0;

	for (uint32_t k = 0; k < b->records; k++)
		len += ((const struct fmt_record *)(b->body + len))->len;
	XBD_ASSERT(len <= FMT_JOURNAL_BODY);
	return len;
}

/* Guards for the `n` records with data of block `b`: as long as the free part behind the records
 * allows. */
static void write_guards(struct fmt_journal *b, const struct guarded *g, uint32_t n)
{
	uint32_t space = FMT_JOURNAL_BODY - b->used, piece = FMT_GUARD_MAX;
	uint8_t *to = b->body + b->used;

	if (!n)
		return;
	while (n * (sizeof(struct fmt_guard) + piece) > space)
		piece /= 2;
	XBD_ASSERT(piece >= FMT_GUARD_MIN);
	b->guard = (uint16_t)piece;
	for (uint32_t i = 0; i < n; i++, to += sizeof(struct fmt_guard) + piece) {
		struct fmt_guard *out = (struct fmt_guard *)to;

		out->sum = parity_add_and_sum(out->parity, piece, g[i].data, FMT_PAGE);
	}
}

/* The body is zero behind its records and guards, and at low load that is most of it. */
static void write_checksums(const struct store *st, struct fmt_journal *b, uint32_t guards)
{
	size_t used = b->used + guards * (sizeof(struct fmt_guard) + b->guard);
	size_t sectors = (offsetof(struct fmt_journal, body) + used + FMT_SECTOR - 1) / FMT_SECTOR;

	b->sum = parity_sum_padded(0, b->body, used, sizeof(b->body));
	page_seal(st->super, b, FMT_JOURNAL_MAGIC);
	parity_add(b->parity, FMT_SECTOR, b, sectors * FMT_SECTOR);
}

void journal_seal_block(struct store *st, struct fmt_journal *b, uint64_t lsn, uint64_t durable,
			const struct guarded *g, uint32_t n)
{
	b->used = (uint16_t)sum_record_lens(b);
	write_guards(b, g, n);
	b->lsn = lsn;
	b->durable = durable;
	b->boot = st->super->boot;
	b->chain = st->journal.chain;
	write_checksums(st, b, n);
	st->journal.chain = (uint64_t)b->crc << 32 | (uint32_t)b->lsn;
}

static void seal_blocks(struct store *st)
{
	struct journal *j = &st->journal;
	const struct guarded *g = j->guarded, *end = g + j->nguarded;

	for (uint32_t i = 0; i < j->blocks; i++) {
		uint32_t n = 0;

		while (g + n < end && g[n].at == i)
			n++;
		journal_seal_block(st, block_at(j, i), j->next_lsn + i,
				   STORE_RULE(DURABLE_DATA) ? thin_durable_lsn(st) : j->written, g,
				   n);
		g += n;
	}
	XBD_ASSERT(g == end);
	j->nguarded = 0;
	j->durable_on_disk = thin_durable_lsn(st);
}

static void write_blocks(struct store *st)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(j->blocks && !j->writing && list_is_empty(&j->in_write));
	seal_blocks(st);
	list_append_all(&j->in_write, &j->group);
	j->io = (struct disk_op){
		.kind = DISK_WRITE,
		.offset = st->super->journal_at + j->next_lsn % j->ring * FMT_PAGE,
		.len = (uint64_t)j->blocks * FMT_PAGE,
		.buf = j->buf[j->filling],
		.done = handle_written,
		.owner = st,
	};
	j->writing = true;
	j->writing_blocks = j->blocks;
	st->counters.journal_writes += j->blocks;
	j->next_lsn += j->blocks;
	j->filling ^= 1;
	j->blocks = j->offset = 0;
	st_submit_io(st, &j->io);
}

bool journal_is_unsealed(const struct store *st)
{
	const struct journal *j = &st->journal;

	return !st->txns.writers && j->durable_on_disk < j->last_record &&
	       j->durable >= j->last_record;
}

/*
 * After a while without changes, an empty block says that the last ones are durable. From then on
 * damage to their journal blocks or data cannot be taken for a write that never ended.
 */
void journal_kick(struct store *st)
{
	struct journal *j = &st->journal;

	if (j->writing)
		return;
	if (j->blocks) {
		j->idle_kicks = 0;
		write_blocks(st);
		return;
	}
	/* without a space map, a store that closes writes a checkpoint, which proves more */
	if (!journal_is_unsealed(st) || st->closing ||
	    (st->phase != PHASE_OPEN && !st_has_spacemap(st))) {
		j->idle_kicks = 0;
		return;
	}
	if ((++j->idle_kicks < SEAL_KICKS && st->phase == PHASE_OPEN) || !has_free_block(st))
		return;
	j->idle_kicks = 0;
	memset(block_at(j, 0), 0, FMT_PAGE);
	j->blocks = 1;
	write_blocks(st);
}

bool journal_is_busy(const struct store *st)
{
	return st->journal.writing || st->journal.blocks;
}
