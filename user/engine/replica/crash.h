/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether the disk may have lost a shard's last writes without a trace: engine/core/crash.h. */
#ifndef XBD_REPLICA_CRASH_H
#define XBD_REPLICA_CRASH_H

#include "engine/replica/internal.h"

bool replica_was_open(const struct xbd_state *state);
/* For each state that is about to be written. */
void replica_note_release(const struct replica_shard *sh, struct xbd_state *state);
/* XBD_INFO_CRASHED. sh may be NULL. */
bool replica_has_crashed(const struct replica *r, const struct replica_shard *sh);
void replica_stop_waiting(struct replica *r, const struct xbd_hdr *h);

#endif
