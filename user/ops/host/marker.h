/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * libblkid knows no signature of a store, so one gets the header of an empty ISO 9660 file system,
 * in space that it does not use. That is made to share a disk, and activates nothing. A partition
 * table would make a BIOS boot the superblock.
 */
#ifndef XBD_OPS_HOST_MARKER_H
#define XBD_OPS_HOST_MARKER_H

#define MARKER_TYPE  "iso9660"
#define MARKER_LABEL "xbd-store"

/* 0 or a negative errno. */
int marker_write(int fd);

#endif
