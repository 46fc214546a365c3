/* SPDX-License-Identifier: GPL-2.0-only */
/* The maps of the storage nodes' program; what they hold is in proto/maps.h. */
#ifndef XBD_KERN_NODE_MAPS_H
#define XBD_KERN_NODE_MAPS_H

#include "map.h"
#include "proto/maps.h"

XBD_MAP(about, ARRAY, 1, __u32, struct xbd_about);
XBD_MAP(endpoints, HASH, XBD_STORES_MAX *XBD_LOCAL_MAX, struct xbd_endpoint, __u32);
XBD_MAP_FLAGS(stores, ARRAY, BPF_F_MMAPABLE, XBD_STORES_MAX, __u32, struct xbd_store);
XBD_MAP_FLAGS(alive, ARRAY, BPF_F_MMAPABLE, XBD_STORES_MAX, __u32, struct xbd_alive);

/* XBD_KEYS elements for each store. */
XBD_MAP(keys, ARRAY, XBD_STORES_MAX *XBD_KEYS, __u32, struct xbd_key_entry);

struct fences_of_store {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, XBD_SHARDS_MAX);
	__uint(key_size, sizeof(__u32));
	__uint(value_size, sizeof(struct xbd_fence));
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, XBD_STORES_MAX);
	__type(key, __u32);
	__array(values, struct fences_of_store);
} fences SEC(".maps");

XBD_MAP_FLAGS(queues, ARRAY, BPF_F_MMAPABLE, XBD_QUEUES_MAX, __u32, struct xbd_queue);
XBD_MAP(xsks, XSKMAP, XBD_QUEUES_MAX, __u32, __u32);
XBD_MAP(flows, LRU_HASH, XBD_FLOWS_MAX, struct xbd_flow_key, struct xbd_flow);
XBD_MAP_FLAGS(sources, LPM_TRIE, BPF_F_NO_PREALLOC, XBD_STORES_MAX *XBD_SOURCES_MAX,
	      struct xbd_source_key, __u32);

/* Packets by enum xbd_verdict: XBD_V_XDP_END counters for each store. */
XBD_MAP(stats, PERCPU_ARRAY, XBD_STORES_MAX *XBD_V_XDP_END, __u32, __u64);

#endif
