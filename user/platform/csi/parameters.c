/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/parameters.h"

#include <stdckdint.h>
#include <string.h>

#include "base/rate_limits.h"
#include "base/sector.h"
#include "sys/config/text.h"

#define DEFAULT_SIZE (1ll << 30)
#define XFS_MIN	     (300ll << 20)
#define EXT4_MIN     (8ll << 20)
#define BLOCK	     ((int64_t)XBD_BLOCK_SIZE)

bool parameter_is_foreign(const char *key)
{
	return !strncmp(key, "csi.storage.k8s.io/", strlen("csi.storage.k8s.io/"));
}

static int parse_flag(struct call *c, const char *value, bool *flag)
{
	*flag = !strcmp(value, "true");
	return *flag || !strcmp(value, "false") ? 0 : SET_WHY(c->why, -1, "must be true or false");
}

static int parse_bandwidth(struct call *c, const char *value, uint64_t *rate)
{
	if (text_size(value, rate, c->why, sizeof(c->why)))
		return -1;
	if (*rate && (*rate < RATE_BANDWIDTH_MIN || *rate > RATE_BANDWIDTH_MAX))
		return SET_WHY(c->why, -1, "must be 0, or between 128K and 1T");
	return 0;
}

static int parse_sector_size(struct call *c, const char *value, uint32_t *size)
{
	*size = !strcmp(value, "512") ? SECTOR_SMALL : !strcmp(value, "4096") ? SECTOR_LARGE : 0;
	return *size ? 0 : SET_WHY(c->why, -1, "must be 512 or 4096");
}

static int parse_pair(struct call *c, const char *key, const char *value, struct parameters *p)
{
	if (!strcmp(key, "replicas"))
		return text_number(value, 1, XBD_REPLICAS_MAX, &p->replicas, c->why,
				   sizeof(c->why));
	if (!strcmp(key, "maxIops"))
		return text_number(value, 0, RATE_IOPS_MAX, &p->max_iops, c->why, sizeof(c->why));
	if (!strcmp(key, "maxBandwidth"))
		return parse_bandwidth(c, value, &p->max_bandwidth);
	if (!strcmp(key, "sectorSize"))
		return parse_sector_size(c, value, &p->sector_size);
	if (!strcmp(key, "thin"))
		return parse_flag(c, value, &p->is_thin);
	if (!strcmp(key, "encrypted"))
		return parse_flag(c, value, &p->is_encrypted);
	if (!strcmp(key, "class")) {
		p->class = value;
		return text_name(value, "class", c->why, sizeof(c->why));
	}
	if (!strcmp(key, "witness")) {
		p->witness = value;
		return text_name(value, "node name", c->why, sizeof(c->why));
	}
	if (strcmp(key, "mode"))
		return SET_WHY(
			c->why, -1,
			"unknown; use replicas, class, witness, mode, thin, encrypted, sectorSize, "
			"maxIops or maxBandwidth");
	p->mode = value;
	if (strcmp(value, "majority") && strcmp(value, "in-sync"))
		return SET_WHY(c->why, -1, "must be majority or in-sync");
	return 0;
}

int parameters_parse(struct call *c, Csi__Pair *const *pairs, size_t n, struct parameters *p)
{
	*p = (struct parameters){0};
	for (size_t i = 0; i < n; i++)
		if (!parameter_is_foreign(pairs[i]->key) &&
		    parse_pair(c, pairs[i]->key, pairs[i]->value, p))
			return FAIL(c, GRPC_INVALID_ARGUMENT, "parameter %s: %s", pairs[i]->key,
				    c->why);
	return GRPC_OK;
}

const char *parameter_name_option(const char *key)
{
	static const char *const names[][2] = {{"replicas", "--replicas"},
					       {"maxIops", "--max-iops"},
					       {"maxBandwidth", "--max-bandwidth"}};

	for (size_t i = 0; i < COUNT(names); i++)
		if (!strcmp(key, names[i][0]))
			return names[i][1];
	return NULL;
}

int parameters_add_mutable(struct call *c, Csi__Pair *const *pairs, size_t n, struct parameters *p)
{
	for (size_t i = 0; i < n; i++)
		if (parameter_name_option(pairs[i]->key)
			    ? parse_pair(c, pairs[i]->key, pairs[i]->value, p)
			    : SET_WHY(c->why, -1,
				      "cannot be changed; use replicas, maxIops or maxBandwidth"))
			return FAIL(c, GRPC_INVALID_ARGUMENT, "parameter %s: %s", pairs[i]->key,
				    c->why);
	return GRPC_OK;
}

const char *capability_fs(const Csi__Capability *capability)
{
	return capability->mount && *capability->mount->fs_type ? capability->mount->fs_type
								: DEFAULT_FS;
}

bool capability_is_shared(const Csi__Capability *capability)
{
	return capability->block && capability->access_mode->value == MULTI_NODE_MULTI_WRITER;
}

int64_t fs_min_size(const char *fs)
{
	return strcmp(fs, "xfs") ? EXT4_MIN : XFS_MIN;
}

int capability_check(struct call *c, const Csi__Capability *capability)
{
	const char *fs;
	int64_t mode;

	if (!capability || !capability->access_mode || !capability->block == !capability->mount)
		return FAIL(c, GRPC_INVALID_ARGUMENT,
			    "a volume capability with an access mode and one access type is "
			    "required");
	mode = capability->access_mode->value;
	if (mode != SINGLE_NODE_WRITER && mode != SINGLE_NODE_READER_ONLY &&
	    mode != SINGLE_NODE_SINGLE_WRITER && mode != SINGLE_NODE_MULTI_WRITER &&
	    !capability_is_shared(capability))
		return FAIL(c, GRPC_INVALID_ARGUMENT,
			    "a volume is used by one node at a time: use ReadWriteOnce or "
			    "ReadWriteOncePod, or for live migration ReadWriteMany with volumeMode "
			    "Block");
	fs = capability_fs(capability);
	if (strcmp(fs, "ext4") && strcmp(fs, "xfs"))
		return FAIL(c, GRPC_INVALID_ARGUMENT, "file system %s: use ext4 or xfs", fs);
	return GRPC_OK;
}

int capabilities_check(struct call *c, Csi__Capability *const *list, size_t n)
{
	int code = GRPC_OK;

	for (size_t i = 0; i < n && !code; i++)
		code = capability_check(c, list[i]);
	return code;
}

bool range_contains(const Csi__Range *range, int64_t size)
{
	return !range || (size >= range->required_bytes &&
			  (!range->limit_bytes || size <= range->limit_bytes));
}

int range_choose(struct call *c, const Csi__Range *range, int64_t least, int64_t *size)
{
	int64_t required = range ? range->required_bytes : 0,
		limit = range ? range->limit_bytes : 0;
	int64_t rounded;

	*size = 0;
	if (required < 0 || limit < 0)
		return FAIL(c, GRPC_INVALID_ARGUMENT, "capacity_range is negative");
	required = required > least ? required : least;
	if (!required)
		required = limit && limit < DEFAULT_SIZE ? limit / BLOCK * BLOCK : DEFAULT_SIZE;
	if (!ckd_add(&rounded, required, BLOCK - 1))
		*size = rounded / BLOCK * BLOCK;
	if (*size && range_contains(range, *size))
		return GRPC_OK;
	return FAIL(c, GRPC_OUT_OF_RANGE,
		    "capacity_range has no multiple of 4096 bytes that is at least %lld",
		    (long long)required);
}

int range_choose_new(struct call *c, const Csi__Create *r, int64_t *size)
{
	int code = range_choose(c, r->capacity_range, 0, size);

	for (size_t i = 0; i < r->n_volume_capabilities && !code; i++) {
		const char *fs = capability_fs(r->volume_capabilities[i]);

		if (r->volume_capabilities[i]->mount && *size < fs_min_size(fs) &&
		    range_choose(c, r->capacity_range, fs_min_size(fs), size))
			code = FAIL(c, GRPC_OUT_OF_RANGE,
				    "%s needs at least %lld MiB: raise the claim's limit", fs,
				    (long long)fs_min_size(fs) >> 20);
	}
	return code;
}
