/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The BPF programs by which the head of a relay forwards writes in the kernel (kern/relay.bpf.c).
 * They are loaded when the daemon first forwards a write, so a node that never does pays nothing
 * for them. A thread does that: verifying and attaching take longer than a client should wait.
 */
#ifndef XBD_NET_RELAY_H
#define XBD_NET_RELAY_H

#include "net/private.h"

/* The daemon has forwarded m: the kernel may do the same with the next writes of its shard. */
void relay_offload(struct net *n, const struct xbd_msg *m, const struct xbd_place *place);
/* The shard has a new epoch. */
void relay_forget(struct net *n, uint32_t shard);
void relay_info(const struct net *n, struct net_info *out);
void relay_close(struct net *n);

#endif
