/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Pinned maps: files in a BPF file system by which people and tools look at the maps of the storage
 * nodes' XDP program. No daemon reads them. Their names say the layout of the maps.
 */
#ifndef XBD_NET_PINS_H
#define XBD_NET_PINS_H

#define PIN_PATH_MAX 512u

/* Pin the maps, given as file descriptors, in `dir`, which is made if it is missing. 0 or negative
 * errno. */
int pins_create(const char *dir, int stores, int fences, int stats);
/* Remove such pins, and the directory if nothing else is in it. Returns how many there were. */
int pins_remove(const char *dir);

#endif
