/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A move reads every block that it copies, but a dropped replica has no successor. So a member that
 * stays first reads all its blocks, live and in history. It then reports their damage as usual.
 */
#ifndef XBD_CO_VERIFY_H
#define XBD_CO_VERIFY_H

#include "engine/coordinator/state/state.h"

/* Has one of these slots just read all its blocks? If not, it begins or continues: ask again. */
bool co_verify_request(struct co_shard *sh, uint8_t slots);
/* Takes a REGIONS_R or LIST_R. False = it is not for the verification. */
bool co_verify_receive(struct co_shard *sh, const struct xbd_msg *m);
void co_verify_tick(struct co *co);
uint64_t co_verify_deadline(const struct co *co);

#endif
