/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether the volume of a receive is what the stream builds on. */
#ifndef XBD_STREAM_COMPARE_H
#define XBD_STREAM_COMPARE_H

#include "stream/target.h"

/*
 * *offset: of the first run in which the volume differs from its snapshot in book block `block`;
 * UINT64_MAX = there is none. It takes time by the writes since that snapshot, not by the size.
 */
int compare_with_snapshot(struct target *t, uint32_t block, uint64_t *offset);

#endif
