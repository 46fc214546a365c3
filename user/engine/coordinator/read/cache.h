/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The cache of partly written blocks, which spares a small append the read of its block. Nothing
 * invalidates an entry: its version and checksum are checked like those of a replica's reply.
 */
#ifndef XBD_CO_CACHE_H
#define XBD_CO_CACHE_H

#include "engine/coordinator/state/state.h"

/* Keeps block `idx` of a write that has just got its version. */
void co_cache_add(const struct co_op *op, uint32_t idx);
/* Copies those of `blocks` that are cached and current to where a reply would put them, and returns
 * them. No other write to these blocks may be incomplete. */
uint32_t co_cache_read(struct co_op *op, uint32_t blocks);

#endif
