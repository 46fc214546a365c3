/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/store/recovery/summary.h"

#include "engine/store/table/pages.h"

_Static_assert(SUMMARY_IOS / 2 * SUMMARY_RUN * FMT_PAGE <= SCRATCH_BYTES, "buffers of a summary");

uint32_t summary_count_pages(const struct store *st, uint32_t kind)
{
	switch (kind) {
	case SUMMARY_SLOTS:
		return (uint32_t)((st->slots.words + SUMMARY_WORDS - 1) / SUMMARY_WORDS);
	case SUMMARY_HIGHEST:
		return st->tables->count;
	case SUMMARY_DATA:
		return (st->tables->count + SUMMARY_EXTENTS - 1) / SUMMARY_EXTENTS;
	}
	return 0;
}

struct summary_page *summary_places(const struct store *st)
{
	return (struct summary_page *)st->verify;
}

struct summary_page *summary_buf(const struct store *st, uint32_t i)
{
	uint8_t *half = st->scratch[i / (SUMMARY_IOS / 2)];

	XBD_ASSERT(i < SUMMARY_IOS);
	return (struct summary_page *)half + (size_t)(i % (SUMMARY_IOS / 2)) * SUMMARY_RUN;
}

void summary_submit(struct store *st, uint32_t i, uint8_t kind, uint64_t offset, uint32_t pages,
		    void (*done)(struct disk_op *io))
{
	struct summary_io *io = &st->summary.ios[i];

	XBD_ASSERT(!io->busy && pages && pages <= SUMMARY_RUN);
	io->busy = true;
	io->io = (struct disk_op){
		.kind = kind,
		.offset = offset,
		.len = (uint64_t)pages * FMT_PAGE,
		.buf = summary_buf(st, i),
		.done = done,
		.owner = st,
	};
	st->summary.inflight++;
	st_submit_io(st, &io->io);
}

struct store *summary_end_io(struct disk_op *op)
{
	struct summary_io *io = container_of(op, struct summary_io, io);
	struct store *st = op->owner;

	XBD_ASSERT(io->busy && st->summary.inflight && st->ios);
	io->busy = false;
	st->summary.inflight--;
	st->ios--;
	if (op->res)
		st->summary.err = op->res;
	return st;
}
