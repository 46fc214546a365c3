/* SPDX-License-Identifier: BSD-2-Clause */
/* Which version of a block all replicas shall have, and which replica has a good copy of it. */
#ifndef XBD_CO_VERSION_H
#define XBD_CO_VERSION_H

#include "engine/coordinator/state/state.h"

enum co_version_choice {
	VERSION_CHOSEN,	 /* the job's `want` is set */
	VERSION_LOST,	 /* likewise, but no reachable replica has a good copy */
	VERSION_SKIP,	 /* leave the block as it is for now */
	VERSION_MISSING, /* while opening: no good copy, wait for more replicas or an epoch */
};

/* For block j->block. */
enum co_version_choice co_version_choose(struct co_shard *sh, struct co_job *j);
/* The slots with a good copy of the version that was chosen for it. */
uint8_t co_version_find_copies(const struct co_shard *sh, const struct co_job *j);
/*
 * An opening may drop a version when its last copy turns out to be damaged. After a COPY that takes
 * a new epoch, so only final versions go from node to node; this host reads the others first.
 */
bool co_version_is_final(const struct co_shard *sh, uint64_t version);
/* Is this slot's copy of that block damaged? */
bool co_version_is_damaged(const struct co_shard *sh, const struct co_job *j, uint8_t slot);
/* The slots whose LIST shows the block's version. A store that lost the table entry cannot. */
uint8_t co_version_find_informed(const struct co_job *j);
/* The block's version according to these synced slots, if `dissent` more list a lower one. */
uint64_t co_version_elect(const struct co_shard *sh, const struct co_job *j, uint8_t slots,
			  unsigned dissent);

/* Slots whose copy of the block has another checksum than other copies of the same version. */
struct co_checksum_vote {
	uint8_t outvoted, tied;
};
struct co_checksum_vote co_version_vote_on_checksums(const struct co_job *j);

static inline uint32_t co_job_block(const struct co_job *j)
{
	return j->region * XBD_REGION_BLOCKS + j->block;
}

#endif
