/* SPDX-License-Identifier: BSD-2-Clause */
/* An owner hears, through the stores, that clients wait at a standby. */
#ifndef XBD_CO_HANDOVER_H
#define XBD_CO_HANDOVER_H

#include "engine/coordinator/state/state.h"

/* WANTED, in the epoch of the first shard. */
void co_handover_receive(struct co *co, const struct xbd_msg *m);

static inline void co_handover_tick(struct co *co)
{
	if (co->now >= co->asked.until)
		co->asked.until = 0;
}

uint64_t co_handover_deadline(const struct co *co);

#endif
