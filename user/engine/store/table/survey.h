/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Reads both copies of a table extent beside other operations. Then, at one instant, it counts the
 * extent's regions anew and ticks off the slots of its entries and deltas in slots.unnamed. The
 * next checkpoint rewrites pages whose copies differ.
 */
#ifndef XBD_STORE_TABLE_SURVEY_H
#define XBD_STORE_TABLE_SURVEY_H

#include <stdbool.h>

#include "engine/store/disk.h"

struct store;

struct survey {
	uint8_t *buf; /* caller's: FMT_EXT_BYTES */
	/* is_done false: the extent has changed meanwhile, or the store has failed. */
	void (*ended)(struct store *st, bool is_done);
	/* private */
	struct disk_op io;
	uint32_t ext;
	uint32_t at, max; /* pages, those of both copies counted: the next one; in one read */
};

/* False = there was nothing to read: it is done, and `ended` is not called. */
bool survey_start(struct store *st, struct survey *s, uint32_t ext);

#endif
