/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What makes the kernel and udev take a disk for something else: the signatures that libblkid knows
 * (file systems, RAID, volume managers, encryption, partition tables), and the kernel's partitions.
 */
#ifndef XBD_HOST_SIGNATURES_H
#define XBD_HOST_SIGNATURES_H

#include <stddef.h>

enum signatures_kind {
	SIGNATURES_INTACT,
	SIGNATURES_ALL, /* also a wrong checksum, a backup GPT alone, and the kernel's partitions */
};

/* 1 = there is one, which `what` describes. 0 = none, or a negative errno. */
int signatures_find(int fd, enum signatures_kind kind, char *what, size_t size);

/*
 * Durably removes them all, and the labels of a store. The caller has the disk exclusively. -EBUSY:
 * a program uses it or a partition nevertheless, and nothing has changed. After an interruption,
 * signatures_find() finds what is left.
 */
int signatures_wipe(int fd);

#endif
