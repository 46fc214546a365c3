/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What BPF programs do for an exporting host: acknowledgements are aggregated (ackagg.h), and a
 * write that is sent once arrives at all replicas (fanout.h). Each of them can be missing, since
 * the kernel or the user does not want it: then packets take the ordinary way.
 */
#ifndef XBD_NET_OFFLOAD_H
#define XBD_NET_OFFLOAD_H

#include "sys/net/private.h"

struct offload_config;

void offload_describe(const struct net *n, struct offload_config *out);
/* The network has changed: this host may have other addresses, and n->ifaces may be others. */
void offload_follow(struct net *n);
/* A further socket carries requests from now on, or is about to be closed. */
void offload_set_socket(struct net *n, uint8_t socket, bool is_used);
/* Around a change of the peer's address. */
void offload_remove_sender(struct net *n, uint32_t peer);
void offload_add_sender(struct net *n, uint32_t peer);
void offload_forget_hop(struct net *n, uint32_t peer);
/*
 * Called before s is sent to `count` peers. Sends a write once for several of them, if that is
 * possible. Returns the number of peers that are left in `peers`; they must be sent s, which has
 * been marked.
 */
unsigned offload_send(struct net *n, uint32_t *peers, unsigned count, struct xbd_send *s);
/* An acknowledgement says which packet of its write arrived: the shared one, or one sent singly. */
void offload_acked(struct net *n, const struct xbd_msg *m);
void offload_info(const struct net *n, struct net_info *out);
void offload_counters(const struct net *n, struct net_counters *out);

#endif
