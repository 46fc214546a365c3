/* SPDX-License-Identifier: GPL-2.0-only */
/* The maps of the storage nodes' program; what they hold is in proto/maps.h. */
#ifndef XBD_KERN_NODE_MAPS_H
#define XBD_KERN_NODE_MAPS_H

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>

#include "proto/maps.h"

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct xbd_about);
} about SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, XBD_STORES_MAX *XBD_LOCAL_MAX);
	__type(key, struct xbd_endpoint);
	__type(value, __u32);
} endpoints SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, XBD_STORES_MAX);
	__type(key, __u32);
	__type(value, struct xbd_store);
} stores SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, XBD_STORES_MAX);
	__type(key, __u32);
	__type(value, struct xbd_alive);
} alive SEC(".maps");

/* XBD_KEYS elements for each store. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, XBD_STORES_MAX *XBD_KEYS);
	__type(key, __u32);
	__type(value, struct xbd_key_entry);
} keys SEC(".maps");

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

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, XBD_QUEUES_MAX);
	__type(key, __u32);
	__type(value, struct xbd_queue);
} queues SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_XSKMAP);
	__uint(max_entries, XBD_QUEUES_MAX);
	__type(key, __u32);
	__type(value, __u32);
} xsks SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, XBD_FLOWS_MAX);
	__type(key, struct xbd_flow_key);
	__type(value, struct xbd_flow);
} flows SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, XBD_STORES_MAX *XBD_SOURCES_MAX);
	__type(key, struct xbd_source_key);
	__type(value, __u32);
} sources SEC(".maps");

/* Packets by enum xbd_verdict: XBD_V_XDP_END counters for each store. */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, XBD_STORES_MAX *XBD_V_XDP_END);
	__type(key, __u32);
	__type(value, __u64);
} stats SEC(".maps");

#endif
