/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Control messages (PROMISE, CREATE, JOIN, SYNC, ACCEPT, RETIRE) lead a replica through the steps
 * of an epoch. At most one is on its way to each replica. What is known of the replica decides
 * which one comes next: choose_message() in control.c. STATE asks a replica that has promised long
 * ago, while the opening still lacks a majority, whether the members have changed meanwhile.
 */
#ifndef XBD_CO_CONTROL_H
#define XBD_CO_CONTROL_H

#include "engine/coordinator/state/slots.h"

/* Does the replica need no control message? While the shard serves, this is so nearly always. */
static inline bool co_control_is_done(const struct co_shard *sh, uint8_t slot)
{
	uint8_t settled = sh->recovery.accepted & (uint8_t)~sh->members.former;

	return (settled >> slot & 1) && co_is_synced(&sh->replica[slot]) &&
	       !sh->replica[slot].control.type;
}

void co_control_clear(struct co_shard *sh, uint8_t slot);
/* Send the message that the replica needs next, or repeat one that was not answered. */
void co_control_tick(struct co_shard *sh, uint8_t slot);
uint64_t co_control_deadline(const struct co_shard *sh, uint8_t slot);

#endif
