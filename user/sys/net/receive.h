/* SPDX-License-Identifier: BSD-2-Clause */
/* Receiving: turns the sockets' batches of packets into messages, and hands them over. */
#ifndef XBD_NET_RECEIVE_H
#define XBD_NET_RECEIVE_H

#include "sys/net/private.h"

/* The callbacks udp_ops.rx and xdp_ops.rx. */
void receive_from_udp(void *net, const struct udp_arrival *a, const struct xbd_packet *p,
		      unsigned count);
void receive_from_xdp(void *net, const struct xbd_packet *p, unsigned count);

#endif
