/* SPDX-License-Identifier: BSD-2-Clause */
/* Checks the parts that several requests have: parameters, capabilities and sizes. Sans-I/O. */
#ifndef XBD_CSI_PARAMETERS_H
#define XBD_CSI_PARAMETERS_H

#include "platform/csi/call.h"

#define DEFAULT_REPLICAS 3
#define DEFAULT_FS	 "ext4"

/* Of a StorageClass. 0 or NULL = not specified. */
struct parameters {
	uint64_t replicas, max_iops, max_bandwidth;
	uint32_t sector_size;
	const char *mode, *witness, *class;
	bool is_thin, is_encrypted;
};

/* Kubernetes adds keys of its own, such as the name of the claim. */
bool parameter_is_foreign(const char *key);
int parameters_parse(struct call *c, Csi__Pair *const *pairs, size_t n, struct parameters *p);
/* The option of "xbd volume set" for a parameter of a VolumeAttributesClass; NULL = it is none. */
const char *parameter_name_option(const char *key);
int parameters_add_mutable(struct call *c, Csi__Pair *const *pairs, size_t n, struct parameters *p);

int capability_check(struct call *c, const Csi__Capability *capability);
int capabilities_check(struct call *c, Csi__Capability *const *list, size_t n);
const char *capability_fs(const Csi__Capability *capability);
/* Of a checked capability: may two nodes have the volume, as during a live migration? */
bool capability_is_shared(const Csi__Capability *capability);
/* The size below which this file system cannot be created, or would have no journal. */
int64_t fs_min_size(const char *fs);

/*
 * The smallest size in the range (optional) that is a multiple of the block size and at least
 * `least`. If neither sets a lower bound, 1 GiB or the range's limit.
 */
int range_choose(struct call *c, const Csi__Range *range, int64_t least, int64_t *size);
/* The same for a new, empty volume, which must be large enough for its file system. */
int range_choose_new(struct call *c, const Csi__Create *r, int64_t *size);
bool range_contains(const Csi__Range *range, int64_t size);

#endif
