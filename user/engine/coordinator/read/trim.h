/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * TRIM and ZERO of areas that hold no data. They change nothing there, so nothing is sent, and no
 * store has to keep versions for them. All that such an operation does is to find out that its
 * blocks read as zeroes: the rules of reading are all that it needs.
 *
 * One question at a time is on its way for a shard. The answer is about many regions, and is kept
 * for the epoch (state/content.c): so trimming a whole volume costs what its data costs.
 */
#ifndef XBD_CO_TRIM_H
#define XBD_CO_TRIM_H

#include "engine/coordinator/state/state.h"

/*
 * Before an operation that changes blocks is started. False = go on with it, maybe with fewer
 * blocks than before. True = it has ended, or waits until a store has said where data is.
 */
bool co_trim_start(struct co_op *op);
/* False = it is no answer to a question of this part. */
bool co_trim_receive_regions(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* Those that wait start over in the next epoch. */
void co_trim_end_epoch(struct co_shard *sh);
void co_trim_tick(struct co_shard *sh);
uint64_t co_trim_deadline(const struct co_shard *sh);

#endif
