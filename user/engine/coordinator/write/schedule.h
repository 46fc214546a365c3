/* SPDX-License-Identifier: BSD-2-Clause */
/* Sends the writes that wait (flow.h) in bursts, as the congestion windows and pacing allow. */
#ifndef XBD_CO_SCHEDULE_H
#define XBD_CO_SCHEDULE_H

#include "engine/coordinator/state/state.h"

/* A write has just been queued: it leaves at once if none is ahead of it. */
void co_schedule_write(struct co_op *op);
void co_schedule_tick(struct co *co);

#endif
