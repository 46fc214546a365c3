/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A run is the consecutive fragments of one WRITE or DATA that arrive back to back. It is
 * validated, dispatched and looked up once, as one struct xbd_msg.
 *
 * One tag is checked for each block. The block's other fragments must repeat that header, and the
 * checksum in it covers their data, so their own tags would prove nothing more. Sealed fragments
 * and retransmissions form no runs.
 */
#ifndef XBD_RUN_H
#define XBD_RUN_H

#include "engine/core/codec.h"
#include "engine/core/fragments.h"

#define RUN_BATCH 64u

/* Turns a batch of packets into messages. */
struct run_reader {
	const struct xbd_packet *packet;
	const struct xbd_keyring *kr;
	unsigned at, count;
	uint64_t checked; /* by packet: its tag is right */
	uint64_t follows; /* ... it is valid if the previous one is, and continues its run */
};

void run_begin(struct run_reader *r, const struct xbd_packet *packet, unsigned count,
	       const struct xbd_keyring *kr);
/* As codec_decode(), while r->at < r->count. The verdict is that of 1 + m->more packets. */
int run_next(struct run_reader *r, struct xbd_msg *m, enum xbd_side side);

/* Fragment i of a run, 0 to m->more, as a message of its own. */
struct xbd_msg run_fragment(const struct xbd_msg *m, uint32_t i);

/* A whole block of a run, or else one fragment. */
struct run_piece {
	struct frag_place at;
	uint32_t len;
	uint32_t first, count; /* fragments of the run */
	uint32_t crc;
	uint64_t ver2;
};

/* Steps *p, zeroed at first, to the next piece of a message with data. False = there is none. */
bool run_next_piece(const struct xbd_msg *m, struct run_piece *p);
/* `block` is the start of the piece's block. */
void run_copy(uint8_t *block, const struct xbd_msg *m, const struct run_piece *p);
/* run_copy() for the piece that completes a block. True = its checksum is right for `ver`. */
bool run_copy_last(uint8_t *block, const struct xbd_msg *m, const struct run_piece *p,
		   uint64_t ver);

#endif
