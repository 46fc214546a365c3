/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Path MTU discovery: an exporting host finds out how long fragments to and from each node may be.
 * It sends the probes that pmtu_search.h asks for, as PINGs, and tells the node the result in each
 * READ.
 */
#ifndef XBD_NET_PMTU_H
#define XBD_NET_PMTU_H

#include "sys/net/private.h"

/* Does nothing if the caller of net_open() takes no such reports, or has fixed the length. */
void pmtu_open(struct net *n);
/* A peer was added. mtu: of the route there, 0 = not known. */
void pmtu_add_peer(struct net *n, uint32_t peer, uint32_t mtu);
/* Sealing makes packets longer. */
void pmtu_keys_changed(struct net *n);
/* Send a message to nodes. A READ is told how long the fragments of its answer may be. */
void pmtu_send(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s);
/* Take a PONG. False = it answers no probe. */
bool pmtu_take_answer(struct net *n, const struct xbd_msg *m);
/*
 * The fragment length for a node at the address of `handle`, as far as is known. 0 = the node may
 * be too old to reply to a PING of that length.
 */
uint32_t pmtu_probe_len(const struct net *n, uint32_t node, uint32_t handle);
void pmtu_info(const struct net *n, struct net_info *out);

/* Side STORE: do thirds of a block for the sender of this PING fit the interface? */
bool pmtu_offers_thirds(const struct net *n, const struct xbd_msg *m);
/* Side STORE: a READ says how long fragments to its sender may be. */
void pmtu_note_read(struct net *n, const struct xbd_msg *m);
/* The peer has another path. */
void pmtu_restart(struct net *n, uint32_t peer);

#endif
