/* SPDX-License-Identifier: BSD-2-Clause */
/* Sending: chooses the way that each message takes. */
#ifndef XBD_NET_SEND_H
#define XBD_NET_SEND_H

#include "net/private.h"

/* As net_send(), signed with the key n->kr.use. */
void send_message(struct net *n, const uint32_t *peers, unsigned count, const struct xbd_send *s);
/* False = the message cannot leave by AF_XDP now. The peer's own packets must come that way. */
bool send_by_xdp(struct net *n, struct peer *to, const struct xbd_send *s);

#endif
