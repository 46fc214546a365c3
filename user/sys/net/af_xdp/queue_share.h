/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which receive queues of an interface a store serves. Each daemon of a machine finds out by
 * itself, and all come to the same division, whoever started first. Pure.
 */
#ifndef XBD_NET_QUEUE_SHARE_H
#define XBD_NET_QUEUE_SHARE_H

#include <stdint.h>

#include "proto/maps.h"

/*
 * The queues of store number `me`, a bit each. stores: all XBD_STORES_MAX elements of the map;
 * queues: how many the interface has. A store that was told which ones to take gets those, unless a
 * store with a lower port was told so, too. The others share what is left.
 */
uint64_t queue_share(const struct xbd_store *stores, uint32_t me, uint32_t queues);

#endif
