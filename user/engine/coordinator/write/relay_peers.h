/* SPDX-License-Identifier: BSD-2-Clause */
/* Tells the replicas of a shard each other's addresses (PEER), once writes are to be relayed. */
#ifndef XBD_CO_RELAY_PEERS_H
#define XBD_CO_RELAY_PEERS_H

#include "engine/coordinator/state/state.h"

/* Sends what is missing and due. Returns those of the slots that other nodes can send to. */
uint8_t co_relay_peers_announce(struct co_shard *sh, uint8_t slots);
/* After that: the slots whose current addresses the head has confirmed in this epoch. */
uint8_t co_relay_peers_known(const struct co_shard *sh, uint8_t head);
void co_relay_peers_receive(struct co_shard *sh, uint8_t slot, const struct xbd_msg *m);

#endif
