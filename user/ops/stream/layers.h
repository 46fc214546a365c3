/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A full stream and its incremental ones, received as one snapshot. They are read newest first, and
 * each block is written once, so the volume never has more data than at the end.
 */
#ifndef XBD_STREAM_LAYERS_H
#define XBD_STREAM_LAYERS_H

#include "ops/stream/format.h"

#define LAYERS_PIECES (XBD_STREAM_DATA_MAX / XBD_BLOCK_SIZE / 2) /* of one run, at most */

struct layers {
	const struct xbd_stream_header *at; /* oldest first; each builds on the one before */
	size_t n;
	const struct xbd_book_keys *keys; /* that open the result; those that it passes on last */
	size_t nkeys;
	/* Returns a descriptor for the stream with the header at[current], or an error. */
	int (*open)(struct layers *l);
	bool replaces; /* the volume does not start empty */

	/* Results. */
	size_t current;
	bool is_damaged;     /* after an error: the current stream is the cause */
	bool lacks_snapshot; /* the stores had no space to spare for one */

	/* private */
	struct xbd_stream_header merged;
	uint64_t *is_known; /* by block: a newer stream has it */
	uint64_t *has_data; /* if it replaces: layers_take has returned the block */
};

/* 0 or -ENOMEM; layers_free follows either. */
int layers_init(struct layers *l);
void layers_free(struct layers *l);
/* Takes the next data that no newer stream has replaced out of `rest`. False: there is no more. */
bool layers_take(struct layers *l, struct stream_run *rest, struct stream_run *out);
/* After all streams: the first zeroes from run->offset + run->len on, below `size`. */
bool layers_next_gap(const struct layers *l, uint64_t size, struct stream_run *run);

#endif
