/* SPDX-License-Identifier: GPL-2.0-only */
/* The maps that all programs have; their values are in proto/maps.h. */
#ifndef XBD_KERN_MAPS_H
#define XBD_KERN_MAPS_H

#include "map.h"
#include "proto/maps.h"

XBD_MAP(config, ARRAY, 1, __u32, struct xbd_xdp_config);
XBD_MAP(local, HASH, XBD_LOCAL_MAX, struct xbd_address, __u32);
XBD_MAP(keys, ARRAY, XBD_KEYS, __u32, struct xbd_key_entry);

#endif
