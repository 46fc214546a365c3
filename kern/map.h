/* SPDX-License-Identifier: GPL-2.0-only */
/* Declares a BPF map. */
#ifndef XBD_KERN_MAP_H
#define XBD_KERN_MAP_H

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>

#define XBD_MAP_FLAGS(name, kind, flags, entries, k, v)                                            \
	struct {                                                                                   \
		__uint(type, BPF_MAP_TYPE_##kind);                                                 \
		__uint(map_flags, flags);                                                          \
		__uint(max_entries, entries);                                                      \
		__type(key, k);                                                                    \
		__type(value, v);                                                                  \
	} name SEC(".maps")
#define XBD_MAP(name, kind, entries, k, v) XBD_MAP_FLAGS(name, kind, 0, entries, k, v)

#endif
