/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/request.h"

#include "base/guard.h"
#include "base/plural.h"
#include "base/sector.h"
#include "control/meta/move.h"
#include "sys/io/clock.h"
#include "engine/placement/placement.h"
#include "ops/snapshot_limits.h"

static int set_min_copies(struct cluster *cl, const struct volume_request *r, struct meta_volume *v,
			  bool in_sync)
{
	unsigned least = (v->replicas + 1) / 2;
	unsigned want = r->min_copies ?: in_sync ? least : 0;

	if (want && !in_sync)
		return cluster_fail(cl, -EDOM,
				    "--min-copies: requires --mode in-sync; in majority mode every "
				    "write needs a majority of the replicas");
	if (want > v->replicas)
		return cluster_fail(cl, -EDOM, "--min-copies: the volume has only %u replica%s",
				    v->replicas, PLURAL(v->replicas));
	if (in_sync && GUARD(MIN_COPIES, want < least))
		return cluster_fail(
			cl, -EDOM,
			"--min-copies: %u replicas need at least %u: otherwise losing a "
			"minority of the disks could lose acknowledged writes",
			v->replicas, least);
	v->min_copies = (uint8_t)want;
	return 0;
}

static int set_mode(struct cluster *cl, const struct volume_request *r, struct meta_volume *v)
{
	const char *mode = r->mode;
	bool pair = v->replicas == 2 && request_names_witness(r);
	bool in_sync = mode && !strcmp(mode, "in-sync");

	if (mode && !in_sync && strcmp(mode, "majority"))
		return cluster_fail(cl, -EDOM, "--mode: must be majority or in-sync");
	if (mode && !in_sync && pair)
		return cluster_fail(cl, -EDOM,
				    "--mode: two replicas with a witness always use in-sync mode, "
				    "so that either can continue without the other");
	if (in_sync && v->replicas == 1)
		return cluster_fail(cl, -EDOM, "--mode: in-sync needs more than one replica");
	v->mode = in_sync || pair ? XBD_MODE_IN_SYNC : XBD_MODE_MAJORITY;
	return set_min_copies(cl, r, v, v->mode == XBD_MODE_IN_SYNC);
}

int request_describe(struct cluster *cl, const struct volume_request *r,
		     const struct meta_volume *parent, struct meta_volume *v)
{
	static const struct meta_volume defaults = {
		.replicas = 3, .shard_blocks = PLACE_SHARD_MAX / XBD_BLOCK_SIZE};
	const struct meta_volume *like = parent ?: &defaults;
	uint32_t sector_size = parent || r->for_stream ? sector_size_of(&like->uuid) : SECTOR_SMALL;
	uint64_t least = size_without_padding(&like->uuid, like->size);
	uint64_t size = r->size ?: r->sector_size == SECTOR_LARGE ? like->size : least;

	meta_volume_free(v);
	*v = (struct meta_volume){
		.size = size + padding_for(size),
		.shard_blocks = (uint32_t)(r->shard_size / XBD_BLOCK_SIZE) ?: like->shard_blocks,
		.replicas = r->replicas ?: like->replicas,
		.table_no = 1,
		.thin = r->thin || (parent && !r->reserves),
		.encrypted = r->encrypted || like->encrypted,
		.has_book = r->encrypted || r->for_stream || parent,
		.created = clock_read_ns(CLOCK_REALTIME) / NS_S,
	};
	snprintf(v->name, sizeof(v->name), "%s", r->name);
	memcpy(v->class, like->class, sizeof(v->class));
	if (xbd_uuid_random(&v->uuid) || xbd_random(&v->gen, sizeof(v->gen)))
		return cluster_fail(cl, -EIO, "cannot get random numbers");
	sector_size_set(&v->uuid, r->sector_size ?: sector_size);
	if (padding_for(size) && sector_size_of(&v->uuid) != SECTOR_SMALL)
		return cluster_fail(
			cl, -EDOM,
			"--size: must be a multiple of 4 KiB, unless the sector size is 512");
	padding_set(&v->uuid, padding_for(size));
	if (GUARD(CLONE_NOT_SMALLER, size < least))
		return cluster_fail(cl, -EDOM, "--size: must be at least that of the snapshot, %s",
				    SIZE_TEXT(like->size));
	if ((r->for_stream || parent) && limits_check_new(cl, v))
		return -EFBIG;
	/* These depend on each other: all are inherited, or none. */
	if (!parent || r->replicas || r->mode || r->witness || r->min_copies)
		return set_mode(cl, r, v);
	v->mode = parent->mode;
	v->min_copies = parent->min_copies;
	v->witness = parent->witness;
	if (v->witness.node[0] && v->replicas == 3) /* it is leaving the parent */
		meta_witness_remove(v);
	return 0;
}
