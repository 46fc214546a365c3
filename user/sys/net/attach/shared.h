/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Programs that several processes of a machine share on an interface. Each holds the link, and a
 * process that comes later finds link and maps by the program that is on the interface. That needs
 * CAP_SYS_ADMIN; other processes get them from one that has them (fd_offer.h).
 */
#ifndef XBD_NET_SHARED_H
#define XBD_NET_SHARED_H

#include <linux/bpf.h>
#include <stdbool.h>
#include <stdint.h>

/*
 * One process of this network namespace at a time attaches, joins, replaces or leaves shared
 * programs. Waits for up to `ms`. Returns a file descriptor, which the same thread passes to
 * shared_unlock(); or -EBUSY or another negative errno.
 */
int shared_lock(unsigned ms);
#define SHARED_LOCK_SHORT_MS 300u   /* for callers that can continue without the lock */
#define SHARED_LOCK_LONG_MS  10000u /* the holder may be resetting a NIC */
void shared_unlock(int lock);

/*
 * This process is there, under a number of its own, until the file descriptor that is returned is
 * closed or the process dies. Numbers are one space for a network namespace: storage nodes use
 * interface * XBD_STORES_MAX + number of the store.
 */
int shared_be_present(uint64_t number);
bool shared_is_present(uint64_t number);

/* The program's map of that name, or the link that attaches it to the interface, as a file
 * descriptor; -ENOENT = it has none, -EPERM = CAP_SYS_ADMIN is missing. */
int shared_find_map(uint32_t prog_id, const char *name);
int shared_find_link(uint32_t prog_id, unsigned ifindex);
/* False for -1, and once any process has detached this XDP or tcx link. */
bool shared_link_is_attached(int link_fd);
/* Number of a map, by which the kernel knows it; 0 = no map. */
uint32_t shared_map_id(int map_fd);
/* Adds n counters of a per-CPU array, starting at `first`, to out[n]. */
void sum_percpu(int map_fd, uint32_t first, uint32_t n, uint64_t *out);

/*
 * Only by its name does a daemon recognize a program that another version has left on an interface,
 * so a program keeps the name that it was released with.
 */
#define PROG_NODE "xbd_node" /* as in kern/xdp_node.bpf.c */

/* Name of a loaded program (BPF_OBJ_NAME_LEN bytes). -EPERM: only root may ask. */
int read_prog_name(uint32_t id, char *name);
/* Is this the name of a program of xbd? */
bool prog_is_ours(const char *name);

#endif
