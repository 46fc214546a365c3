/* SPDX-License-Identifier: GPL-2.0-only */
/* The maps of the program that sends one packet to several replicas. */
#ifndef XBD_KERN_FANOUT_MAPS_H
#define XBD_KERN_FANOUT_MAPS_H

#include "map.h"
#include "proto/maps.h"

/* A new table is filled aside and takes the place of the old one in one step. */
struct table {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 1);
	/* Sizes, not types: Linux 6.1 refuses a table without BTF in place of one with BTF. */
	__uint(key_size, sizeof(__u32)); /* shard */
	__uint(value_size, sizeof(struct xbd_place));
} table0 SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, 1);
	__type(key, __u32);
	__array(values, struct table);
} placement SEC(".maps") = {.values = {&table0}};

XBD_MAP(hops, HASH, XBD_HOPS_MAX, struct xbd_endpoint, struct xbd_hop);

/* By enum xbd_fanout_result. */
XBD_MAP(fanout_counts, PERCPU_ARRAY, XBD_FANOUT_END, __u32, __u64);

#endif
