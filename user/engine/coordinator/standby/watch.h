/* SPDX-License-Identifier: BSD-2-Clause */
/* A standby asks the stores of the first shard who has it, and opens it when nobody has. */
#ifndef XBD_CO_WATCH_H
#define XBD_CO_WATCH_H

#include "engine/coordinator/state/state.h"

/* It only watches: nothing else of the coordinator runs. */
static inline bool co_watches(const struct co *co)
{
	return co->standby.on && !co->standby.taking;
}

/* An old node gives a standby no promise by which to refuse it, so its INFO_R must not count. */
bool co_watch_ignores(const struct co *co, const struct xbd_msg *m);
/* INFO_R of the store in a slot of the first shard. */
void co_watch_receive(struct co *co, uint8_t slot, const struct xbd_msg *m);
/* STALE while it takes the volume. False = it does not, and the usual rules hold. */
bool co_watch_receive_stale(struct co *co, const struct xbd_msg *m);
void co_watch_tick(struct co *co);
uint64_t co_watch_deadline(const struct co *co);
/* STATE_R of the first shard: which stores are members? */
void co_watch_receive_state(struct co *co, const struct xbd_msg *m);

#endif
