/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The packet path: which sockets and BPF programs the packets of this process go through. All of it
 * but the UDP socket is optional.
 */
#ifndef XBD_NET_PACKET_PATH_H
#define XBD_NET_PACKET_PATH_H

#include "sys/net/private.h"

/*
 * Choose the best path that configuration, interface and kernel allow. The UDP socket is open.
 * `ops` gets what comes by AF_XDP. n->info says what is in use, and why nothing better.
 *
 * Fails only if the configuration insists on AF_XDP: negative errno, and `why` (NET_WHY bytes) gets
 * one line.
 */
int packet_path_choose(struct net *n, const struct net_config *cfg, const struct xdp_ops *ops,
		       char *why);
/* Adds a socket to those that net_fd() stands for. */
void packet_path_watch(void *net, int fd);
/* Close all but the UDP socket. */
void packet_path_close(struct net *n);

#endif
