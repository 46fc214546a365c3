/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which receive queues of an interface a store serves. Each daemon of a machine finds out by
 * itself, and all come to the same division, whoever started first. Pure.
 */
#ifndef XBD_NET_QUEUE_SHARE_H
#define XBD_NET_QUEUE_SHARE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/maps.h"

#define QUEUES_FULL    4u  /* a store's memory on a port is that of so many queues */
#define QUEUES_SOCKETS 16u /* a larger share has sockets only on its busiest queues */

/*
 * The queues of store number `me`, a bit each. stores: all XBD_STORES_MAX elements of the map;
 * queues: how many the interface has. A store that was told which ones to take gets those, unless a
 * store with a lower port was told so, too. The others share what is left.
 */
uint64_t queue_share(const struct xbd_store *stores, uint32_t me, uint32_t queues);

/* Frames for each socket of a share of `count` queues, if one queue alone gets `frames`. */
uint32_t queue_frames(uint32_t frames, uint32_t count);

/*
 * The queues of `share` that are to have a socket. At most one of `open` is exchanged for another
 * with far more traffic. packets: by queue, since the last call; NULL = exchange none.
 */
uint64_t queue_choose(uint64_t share, uint64_t open, const uint32_t *packets);

#endif
