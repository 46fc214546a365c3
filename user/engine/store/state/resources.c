/* SPDX-License-Identifier: BSD-2-Clause */
/* What a store takes from outside: memory and disk operations. Both are counted here. */
#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

void *st_alloc(struct store *st, uint64_t bytes)
{
	st->mem_bytes += bytes;
	return calloc(1, bytes);
}

void *st_alloc_pages(struct store *st, uint64_t bytes)
{
	void *p = aligned_alloc(FMT_PAGE, bytes);

	XBD_ASSERT(bytes % FMT_PAGE == 0);
	st->mem_bytes += bytes;
	if (p)
		memset(p, 0, bytes);
	return p;
}

void st_submit_io(struct store *st, struct disk_op *io)
{
	XBD_ASSERT(!st->read_only || io->kind == DISK_READ);
	if (io->kind != DISK_FLUSH)
		XBD_ASSERT(io->offset + io->len <= st->disk->size && io->len);
	st->ios++;
	switch (io->kind) {
	case DISK_READ:
		st->counters.disk_reads++;
		break;
	case DISK_WRITE:
		st->counters.disk_writes++;
		st->counters.disk_write_bytes += io->len;
		break;
	case DISK_FLUSH:
		st->counters.disk_flushes++;
		break;
	}
	disk_submit(st->disk, io);
}
