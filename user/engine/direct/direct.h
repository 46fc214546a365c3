/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An export's side of direct reads, as pure logic: it answers a READ for a store of its own host
 * from that store's shared tables and disk. In any doubt the READ goes to the node.
 *
 *   direct_begin -> the caller reads the runs from the disk -> direct_end -> co_receive_direct
 */
#ifndef XBD_DIRECT_H
#define XBD_DIRECT_H

#include "base/time.h"
#include "base/uuid.h"
#include "engine/core/codec.h"
#include "engine/store/shared.h"

/* A read that is more scattered goes to the node, which then defragments its blocks. */
#define DIRECT_RUNS 4u
/* The node manages its cache, its background work and its disk by the reads that it sees. */
#define DIRECT_SAMPLE_READS 32u
#define DIRECT_SAMPLE_NS    (200 * NS_MS)

struct direct_store {
	struct shared_tables tables;
	struct shared_head head; /* a copy, for what never changes */
	uint32_t unsampled;
	uint64_t sample_at;
	uint64_t resume_at, pause_ns; /* after errors of the disk */
	int error;		      /* of the last read, or 0 */
};

struct direct_read {
	struct xbd_send request;
	struct direct_run {
		uint64_t offset; /* on the disk */
		uint32_t first, count;
	} run[DIRECT_RUNS];
	struct direct_page {
		uint32_t frame;
		uint64_t turn;
	} page[2];
	uint32_t runs, pages;
	uint64_t last_untagged;
	uint64_t ver[XBD_OP_BLOCKS];
	uint32_t crc[XBD_OP_BLOCKS];
};

/* NULL, or why the memory is of no use. */
const char *direct_attach(struct direct_store *s, void *memory, uint64_t bytes,
			  const struct xbd_uuid *store);
bool direct_is_paused(const struct direct_store *s);
/* False: the node has to answer. */
bool direct_begin(struct direct_store *s, uint64_t now_ns, const struct xbd_send *request,
		  struct direct_read *r);
/* How many of a run's remaining bytes one request may read. One that the kernel must split fails.
 */
uint32_t direct_fit(const struct direct_store *s, uint64_t offset, uint32_t bytes);
/*
 * All runs have been read into `blocks`; err: 0, or the first negative errno. Returns the DATA that
 * the node would have sent, which is in *out, or NULL if the node has to answer.
 */
const struct xbd_send *direct_end(struct direct_store *s, uint64_t now_ns,
				  const struct direct_read *r, uint8_t *blocks, int err,
				  struct xbd_send *out);

#endif
