/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Does without offloads that do not deliver. An exporting host sends the trains of PINGs that
 * peer/offload_check.h asks for, and tells each node the result. A fault is most likely in the
 * sender's NIC, so a host stops using the offload for all its peers. See "Offloads" in wire.md.
 */
#ifndef XBD_NET_PROBE_H
#define XBD_NET_PROBE_H

#include "sys/net/private.h"

/* Side CLIENT: a message of that type goes to the peer. Needs net_ops.offload_changed. */
void probe_note_sent(struct net *n, uint32_t peer, uint8_t type);
/* Every PING and PONG. True = it belongs to a train, and is dealt with. */
bool probe_take_message(struct net *n, const struct xbd_msg *m);
void probe_info(const struct net *n, struct net_info *out);

#endif
