/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Records wait while a journal write is in flight, so a group commit forms by itself. Only a few
 * writers do not wait for each other (st_overlaps_commits). Records of one operation lie in one
 * block.
 *
 * Bytes per 4 KiB write: 4096 alone, 164 in groups of 25 and more. The parity that repairs the tail
 * and the echo of the previous block (format.h, invariants 3 and 4) fit into the block that is
 * written anyway; in larger groups they take 108 bytes per write.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

#define GUARDS_MAX (FMT_JOURNAL_BODY / (8 + FMT_GUARD_MIN)) /* in a journal block */

static bool is_writing(const struct journal *j)
{
	return j->oldest != j->filling;
}

int journal_alloc(struct store *st)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(!j->open && st->super->journal_blocks >= JOURNAL_BLOCKS_MIN);
	j->ring = st->super->journal_blocks;
	j->open = st_alloc(st, j->ring * sizeof(*j->open));
	for (unsigned i = 0; i <= JOURNAL_WRITES; i++) {
		j->buffers[i].next = &j->buffers[(i + 1) % (JOURNAL_WRITES + 1)];
		j->buffers[i].data = st_alloc_pages(st, GROUP_MAX * FMT_PAGE);
		if (!j->buffers[i].data)
			return -ENOMEM;
	}
	j->oldest = j->filling = j->buffers;
	j->sealed = (const struct fmt_journal *)j->buffers[JOURNAL_WRITES].data;
	j->guarded = st_alloc(st, GROUP_MAX * GUARDS_MAX * sizeof(*j->guarded));
	return j->open && j->guarded ? 0 : -ENOMEM;
}

void journal_free_memory(struct store *st)
{
	for (unsigned i = 0; i <= JOURNAL_WRITES; i++)
		free(st->journal.buffers[i].data);
	free(st->journal.open);
	free(st->journal.guarded);
}

void journal_start(struct store *st, uint64_t lsn)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(!is_writing(j) && !st->commit.logged);
	st->checkpoint.lsn = lsn;
	j->next_lsn = lsn + 1;
	j->chain = 0;
	j->written = j->flushed = j->durable = j->durable_on_disk = j->last_record = lsn;
	j->blocks = j->offset = j->reserved = j->nguarded = 0;
	for (uint32_t i = 0; i < FMT_BUCKETS; i++) /* earlier blocks may have any record */
		j->buckets[i] = (uint16_t)lsn;
	list_init(&j->group);
	list_init(&j->in_write);
}

/* May the buffer get block number `i`? Keeps to the group size, the ring's end and its free part,
 * and to the pace of the checkpoint. */
static inline bool allows_block(const struct store *st, uint32_t i)
{
	const struct journal *j = &st->journal;
	uint64_t next = j->next_lsn + i;

	XBD_ASSERT(next > st->checkpoint.lsn);
	if (st->spacemap.reserved && next - j->flushed > spacemap_count_unflushed(st))
		return false;
	return i < GROUP_MAX && i < j->ring / 4 && (i == 0 || next % j->ring != 0) &&
	       next - st->checkpoint.lsn < j->ring && pace_allows_block(st, next);
}

static bool has_free_block(const struct store *st)
{
	return allows_block(st, st->journal.blocks);
}

static struct fmt_journal *block_at(const struct journal *j, uint32_t i)
{
	XBD_ASSERT(i < GROUP_MAX);
	return (struct fmt_journal *)(j->filling->data + (size_t)i * FMT_PAGE);
}

void journal_set_previous(struct store *st, const struct fmt_journal *b, uint32_t guards)
{
	struct journal *j = &st->journal;
	struct fmt_journal *copy = (struct fmt_journal *)j->buffers[JOURNAL_WRITES].data;
	size_t len = b->used + guards * (sizeof(struct fmt_guard) + b->guard);

	XBD_ASSERT(st->phase == PHASE_OPENING && j->filling == j->buffers);
	XBD_ASSERT(len <= FMT_JOURNAL_BODY);
	memcpy(copy, b, offsetof(struct fmt_journal, body) + len);
	j->sealed = copy;
	j->last_guards = j->sealed_guards = guards;
}

static uint32_t echo_len(const struct fmt_journal *previous, uint32_t guards)
{
	return sizeof(struct fmt_echo) + previous->used + guards * sizeof(uint32_t);
}

uint32_t journal_echo_len(const struct store *st)
{
	const struct journal *j = &st->journal;

	return echo_len(j->blocks ? block_at(j, j->blocks - 1) : j->sealed, j->last_guards);
}

static inline void open_block(struct store *st)
{
	struct journal *j = &st->journal;

	j->reserved = journal_echo_len(st);
	j->last_guards = 0;
	j->offset = offsetof(struct fmt_journal, body);
	memset(block_at(j, j->blocks++), 0, FMT_PAGE);
}

bool journal_make_space(struct store *st, uint32_t bytes)
{
	struct journal *j = &st->journal;

	XBD_ASSERT(bytes <= FMT_JOURNAL_BODY - sizeof(struct fmt_echo));
	if (j->offset && j->offset + j->reserved + bytes <= FMT_JOURNAL_END)
		return true;
	while (has_free_block(st)) {
		if (journal_echo_len(st) + bytes <= FMT_JOURNAL_BODY) {
			j->offset = 0;
			return true;
		}
		open_block(st); /* only for the echo */
	}
	return false;
}

bool journal_make_state_space(struct store *st, uint32_t bytes)
{
	const struct journal *j = &st->journal;
	uint32_t echo;

	if (!journal_make_space(st, bytes))
		return false;
	echo = j->blocks + !j->offset;
	if (allows_block(st, echo))
		return true;
	/* A write ends at the ring's end. An empty block moves the record to the ring's start. */
	if (!j->offset && (j->next_lsn + echo) % j->ring == 0)
		open_block(st);
	return false;
}

uint32_t journal_record_len(uint32_t count)
{
	uint32_t more = count > 2 ? count - 2 : 0;

	return (uint32_t)sizeof(struct fmt_record) + (more * 4 + 7) / 8 * 8;
}

struct fmt_record *journal_add_record(struct store *st, uint8_t type, uint32_t shard, uint32_t len)
{
	struct journal *j = &st->journal;
	struct fmt_journal *b;
	struct fmt_record *r;

	XBD_ASSERT(len % 8 == 0 && len >= sizeof(*r));
	if (!j->offset) {
		XBD_ASSERT(has_free_block(st));
		open_block(st);
	}
	XBD_ASSERT(j->offset + j->reserved + len <= FMT_JOURNAL_END);
	b = block_at(j, j->blocks - 1);
	r = (struct fmt_record *)((uint8_t *)b + j->offset);
	r->type = type;
	r->shard = (uint16_t)shard;
	r->len = (uint16_t)len;
	j->offset += len;
	b->used += len;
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
	j->last_guards += count;
	j->reserved += count * (uint32_t)(sizeof(struct fmt_guard) + FMT_GUARD_MIN);
	XBD_ASSERT(j->offset + j->reserved <= FMT_JOURNAL_END);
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
	j->buckets[t->sh->bucket] = (uint16_t)t->lsn;
	list_append(&j->group, &t->step);
}

/* A replay ends at the first gap, so a write counts only when all before it have ended. */
static void end_writes(struct store *st)
{
	struct journal *j = &st->journal;
	uint64_t lsn = 0;
	struct txn *t;

	for (; j->oldest->has_ended; j->oldest = j->oldest->next) {
		j->oldest->has_ended = false;
		lsn = j->oldest->last_lsn;
	}
	if (!st->failed) {
		j->written = lsn;
		if (!st->disk->volatile_cache)
			j->flushed = lsn;
	}
	while ((t = LIST_FIRST(struct txn, &j->in_write, step)) && t->lsn <= lsn) {
		list_remove(&t->step);
		t->records_written = true;
		commit_try(st, t);
	}
	if (!st->failed)
		commit_advance(st);
}

/* Only with the rule switched off. */
static void answer_out_of_order(struct store *st, const struct journal_buffer *b)
{
	LIST_FOR_EACH (struct txn, t, &st->journal.in_write, step) {
		if (b->last_lsn - t->lsn >= b->io.len / FMT_PAGE || t->ios || t->answered ||
		    t->op->kind != STORE_WRITE || t->refused || st->failed ||
		    st->disk->volatile_cache)
			continue;
		t->answered = true;
		st_finish_op(st, t->op, 0);
	}
}

static void handle_written(struct disk_op *io)
{
	struct journal_buffer *b = container_of(io, struct journal_buffer, io);
	struct store *st = io->owner;
	struct journal *j = &st->journal;

	if (thin_stall_write(st, io))
		return;
	XBD_ASSERT(is_writing(j) && st->ios);
	st->ios--;
	if (io->res)
		st_fail(st, io->res, "journal write");
	b->has_ended = true;
	if (!STORE_RULE(ACK_ORDER))
		answer_out_of_order(st, b);
	if (b == j->oldest)
		end_writes(st);
	st_deliver(st);
}

/* Guards for the `n` records with data of block `b`: as long as `space` bytes allow. */
static void write_guards(struct fmt_journal *b, const struct guarded *g, uint32_t n, uint32_t space)
{
	uint32_t piece = FMT_GUARD_MAX;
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

static void write_echo_sums(const struct journal *j, uint8_t *to)
{
	const uint8_t *from = j->sealed->body + j->sealed->used;
	size_t step = sizeof(struct fmt_guard) + j->sealed->guard;

	for (uint32_t n = j->sealed_guards; n; n--, from += step, to += sizeof(uint32_t)) {
		uint32_t sum = fmt_echo_sum(((const struct fmt_guard *)from)->sum);

		memcpy(to, &sum, sizeof(sum));
	}
}

/* Adds the echo at byte `at` of the body. Returns its end. */
static size_t write_echo(const struct store *st, struct fmt_journal *b, size_t at)
{
	const struct journal *j = &st->journal;
	const struct fmt_journal *previous = j->sealed;
	struct fmt_echo *e = (struct fmt_echo *)(b->body + at);
	size_t buckets = min_u64(st->shards.end + 1, FMT_BUCKETS);
	size_t sums = j->sealed_guards * sizeof(uint32_t);

	b->echo = (uint16_t)(offsetof(struct fmt_journal, body) + at);
	e->chain = previous->chain;
	e->unflushed = (uint32_t)(b->lsn - max_u64(j->flushed, b->durable));
	e->used = previous->used;
	e->records = (uint8_t)previous->records;
	memcpy(e->body, previous->body, e->used);
	at += sizeof(*e) + e->used;
	if (st->phase != PHASE_OPENING &&
	    at + buckets * sizeof(*j->buckets) + sums <= FMT_JOURNAL_BODY) {
		e->buckets = (uint8_t)buckets;
		memcpy(b->body + at, j->buckets, buckets * sizeof(*j->buckets));
		at += buckets * sizeof(*j->buckets);
	}
	if (STORE_RULE(W3_ECHO_SUM))
		write_echo_sums(j, b->body + at);
	return at + sums;
}

/* The body is zero from byte `used` on, and at low load that is most of it. */
static void write_checksums(const struct store *st, struct fmt_journal *b, size_t used)
{
	size_t sectors = (offsetof(struct fmt_journal, body) + used + FMT_SECTOR - 1) / FMT_SECTOR;

	b->sum = parity_sum_padded(0, b->body, used, sizeof(b->body));
	page_seal(st->super, b, FMT_JOURNAL_MAGIC);
	parity_add(b->parity, FMT_SECTOR, b, sectors * FMT_SECTOR);
}

void journal_seal_block(struct store *st, struct fmt_journal *b, uint64_t lsn, uint64_t durable,
			const struct guarded *g, uint32_t n)
{
	uint32_t taken = b->used + echo_len(st->journal.sealed, st->journal.sealed_guards);

	XBD_ASSERT(taken <= FMT_JOURNAL_BODY);
	write_guards(b, g, n, FMT_JOURNAL_BODY - taken);
	b->lsn = lsn;
	b->durable = durable;
	b->boot = st->super->boot;
	b->chain = st->journal.chain;
	write_checksums(st, b,
			write_echo(st, b, b->used + n * (sizeof(struct fmt_guard) + b->guard)));
	st->journal.sealed = b;
	st->journal.sealed_guards = n;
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
	struct journal_buffer *b = j->filling;

	XBD_ASSERT(j->blocks && b->next != j->oldest);
	/* No replica can tell that a promise is lost, so its echo does not wait for the next write.
	 */
	if (j->state_lsn == j->next_lsn + j->blocks - 1 && STORE_RULE(J2_STATE)) {
		XBD_ASSERT(has_free_block(st));
		open_block(st);
	}
	seal_blocks(st);
	list_append_all(&j->in_write, &j->group);
	b->io = (struct disk_op){
		.kind = DISK_WRITE,
		.offset = st->super->journal_at + j->next_lsn % j->ring * FMT_PAGE,
		.len = (uint64_t)j->blocks * FMT_PAGE,
		.buf = b->data,
		.done = handle_written,
		.owner = st,
	};
	st->counters.journal_writes += j->blocks;
	j->next_lsn += j->blocks;
	b->last_lsn = j->next_lsn - 1;
	j->filling = b->next;
	j->blocks = j->offset = 0;
	st_submit_io(st, &b->io);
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

	if (is_writing(j) &&
	    !(j->blocks && j->filling->next != j->oldest && st_overlaps_commits(st)))
		return;
	if (j->blocks) {
		j->idle_kicks = 0;
		if (!j->held_for || st->txns.writers > j->held_for)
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
	open_block(st);
	write_blocks(st);
}

bool journal_is_busy(const struct store *st)
{
	return is_writing(&st->journal) || st->journal.blocks;
}
