/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Pins: files in a BPF file system. Those of maps let people and tools look at the storage nodes'
 * XDP program, and their names say the layout. That of a link keeps the program attached. No daemon
 * reads either.
 */
#ifndef XBD_NET_PINS_H
#define XBD_NET_PINS_H

#include <stdbool.h>

#define PIN_PATH_MAX 512u

/* Pin the maps, given as file descriptors, in `dir`, which is made if it is missing. 0 or negative
 * errno. */
int pins_create(const char *dir, int stores, int fences, int stats);
/* Remove such pins, and the directory if nothing else is in it. Returns how many there were. */
int pins_remove(const char *dir);

/* Is /sys/fs/bpf a BPF file system that this process can write to? */
bool pins_are_possible(void);
/* 0 or negative errno. */
int pins_keep_link(int link_fd);
/* Removes the pins of links that were detached, or whose interface is gone. */
void pins_remove_defunct(void);

#endif
