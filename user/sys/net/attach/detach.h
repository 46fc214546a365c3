/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Take BPF programs of xbd off the interfaces of this network namespace, whichever process attached
 * them. Running daemons lose no packet: all come by their UDP sockets then.
 */
#ifndef XBD_NET_DETACH_H
#define XBD_NET_DETACH_H

#include <sys/socket.h>

/* Take off all of them. report: called for each. Returns their number or negative errno; -EPERM:
 * only root may look. */
int net_detach_programs(void (*report)(void *ctx, const char *program, const char *interface),
			void *ctx);
/* Only the storage nodes' program. 1, 0 = it is not there, or negative errno. */
int net_detach_node_program(unsigned ifindex);
/*
 * Take off the TC filters that killed processes left. The caller has just bound a UDP socket to
 * `listen`: the kernel would go on running these programs on its packets.
 */
void net_detach_orphans(const struct sockaddr_storage *listen);
/* Remove the pinned maps that a killed daemon left in its pin directory. Returns their number. */
int net_unpin_maps(const char *dir);

#endif
