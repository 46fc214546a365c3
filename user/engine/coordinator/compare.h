/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The owner's part of the scrub. On a store's request it walks through the regions that any replica
 * of the shard has, and lets resync/ check each. One shard of a volume is compared at a time.
 */
#ifndef XBD_CO_COMPARE_H
#define XBD_CO_COMPARE_H

#include "engine/coordinator/state/state.h"

void co_compare_request(struct co_shard *sh, uint8_t slot, uint32_t from);
/* False = it is no reply to this part. */
bool co_compare_receive_regions(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);
/* Only while co.compare.sh is set. */
void co_compare_tick(struct co *co);
uint64_t co_compare_deadline(const struct co *co);

#endif
