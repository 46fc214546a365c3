/* SPDX-License-Identifier: BSD-2-Clause */
/* What the files of test_store_order share: operations that are submitted without waiting. */
#ifndef XBD_TEST_ORDER_H
#define XBD_TEST_ORDER_H

#include <stdlib.h>

#include "rig.h"

struct job {
	struct store_op op;
	struct xbd_state state;
	uint8_t *buf;
	uint32_t crc;
	bool done;
};

static inline void job_done(struct store_op *op)
{
	((struct job *)op->owner)->done = true;
}

static inline struct job *submit(struct rig *rig, uint8_t kind, uint32_t block, uint64_t ver,
				 uint64_t expect)
{
	struct job *j = calloc(1, sizeof(*j));

	j->buf = aligned_alloc(4096, XBD_BLOCK_SIZE);
	fill(j->buf, 5, block, ver);
	j->crc = crc32c_block(5, block, ver, j->buf);
	j->state.prom = (uint32_t)ver;
	j->op = (struct store_op){.kind = kind,
				  .shard = 5,
				  .block = block,
				  .count = 1,
				  .ver = ver,
				  .expect = expect,
				  .buf = j->buf,
				  .done = job_done,
				  .owner = j};
	if (kind == STORE_STATE || kind == STORE_DROP)
		j->op.state = &j->state;
	else
		j->op.crc = &j->crc;
	store_submit(rig->st, &j->op);
	return j;
}

static inline void job_free(struct job *j)
{
	free(j->buf);
	free(j);
}

/* --- order_mapped.c --- */
void a_mapped_extent_waits_for_the_new_format_number(void **state);
void slots_of_a_packed_page_wait_for_the_superblock(void **state);
void a_page_packed_during_a_write_keeps_its_reservation(void **state);
void recovery_flushes_what_a_killed_daemon_wrote(void **state);

#endif
