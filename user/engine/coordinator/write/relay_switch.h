/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Direct or relay? Direct saves a hop, and the heads' CPU time, as long as this host's link has
 * room. A long queue proves that it has none. A short one only starts a trial, and the relay stays
 * for as long as it is clearly faster. Busy CPUs delay replies too, and relaying would add to their
 * work, so a delay counts only if neither this thread nor the nodes' daemons explain it.
 */
#ifndef XBD_CO_RELAY_SWITCH_H
#define XBD_CO_RELAY_SWITCH_H

#include "engine/coordinator/state/state.h"

/* Call once for each write, when it begins. */
bool co_relay_switch_is_on(const struct co_op *op, uint8_t slots);
void co_relay_switch_note_pong(struct co *co, uint32_t node);

#endif
