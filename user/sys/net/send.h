/* SPDX-License-Identifier: BSD-2-Clause */
/* Sending: chooses the way that each message takes. */
#ifndef XBD_NET_SEND_H
#define XBD_NET_SEND_H

#include "sys/net/private.h"

/* As net_send(), signed with the key n->kr.use. */
void send_message(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s);
/* NULL = AF_XDP cannot send this to the peer now. The peer's own packets must come that way. */
struct xdp *send_find_xdp(struct net *n, struct peer *to, uint32_t body_len);
/* Leaves in `peers` those that AF_XDP cannot send to, and returns their number. */
unsigned send_by_xdp(struct net *n, uint32_t *peers, unsigned count, const struct xbd_send *s,
		     uint32_t frag_len);

#endif
