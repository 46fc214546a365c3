/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Relay: while the exporting host's link is loaded, a write crosses it once, to a head, which
 * forwards it to the other replicas. Only first transmissions are relayed, so a head or a path that
 * fails costs one retransmission. relay_switch.h decides when to relay, relay_peers.h tells the
 * heads their peers' addresses, and relay_paths.h knows which paths between nodes deliver.
 */
#ifndef XBD_CO_RELAY_H
#define XBD_CO_RELAY_H

#include "engine/coordinator/state/state.h"

/*
 * Every WRITE passes here. Relays s, with these blocks, to some of the slots, or to none, and
 * returns the others. The caller sends them s, which may have been changed.
 */
uint8_t co_relay_send(struct co_op *op, uint8_t slots, uint32_t blocks, struct xbd_send *s);
/* The replica is down: what it should have forwarded is retransmitted now. */
void co_relay_stop_waiting_for(struct co_shard *sh, uint8_t slot);

#endif
