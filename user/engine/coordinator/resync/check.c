/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/check.h"

#include "engine/coordinator/read/inherited.h"
#include "engine/coordinator/resync/version.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/dirty.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/versions.h"

#define PAUSE_MAX_NS (30 * NS_S)

void co_check_begin(struct co_shard *sh, struct co_job *j)
{
	const struct co_op *oldest = LIST_FIRST(struct co_op, &sh->writes.list, link);

	j->checks = true;
	j->settled = oldest ? oldest->version - 1 : XBD_VER(sh->epoch, sh->writes.seq);
	sh->co->compare.checks++;
}

void co_check_pause(struct co *co, uint64_t ns)
{
	co->compare.resume_at = max_u64(co->compare.resume_at, co->now + min_u64(ns, PAUSE_MAX_NS));
}

/* Such a write reaches every replica or marks it dirty, so its block needs no check. */
static bool is_overwritten(struct co_shard *sh, const struct co_job *j)
{
	uint32_t block = co_job_block(j);

	FOR_BITS (i, j->ask)
		if (j->list[i][j->block].ver > j->settled)
			return true;
	return co_version_of(sh, block) > j->settled || co_op_overlap(sh, block, 1, NULL).newest;
}

/* The slots whose version of j->block is wrong. A store reports a lost table entry by itself. */
static uint8_t find_odd_versions(struct co_shard *sh, struct co_job *j)
{
	uint64_t known = co_version_of(sh, co_job_block(j));
	uint64_t version = known ?: co_version_elect(sh, j, j->ask, 0);
	unsigned absent = sh->record.n - count_bits(j->ask);
	uint8_t odd = 0;

	FOR_BITS (i, co_version_find_informed(j))
		if (j->list[i][j->block].ver != version)
			odd |= bit8(i);
	if (!odd || (is_overwritten(sh, j) && XBD_RULE(V2_SETTLED)))
		return 0;
	if (j->watch.marked && co_version_is_forgotten(sh, co_job_block(j))) {
		j->again = true; /* the version of a newer write may just have left the table */
		return 0;
	}
	return known || version == co_version_elect(sh, j, j->ask, absent) ? odd : 0;
}

static void report_blocks(struct co_shard *sh, uint8_t slot, uint32_t region, uint64_t blocks)
{
	uint64_t first = (uint64_t)region * XBD_REGION_BLOCKS;

	sh->co->n.differing_blocks += count_bits(blocks);
	sh->co->compare.differing[sh->replica[slot].node] += count_bits(blocks);
	co_report(sh, CO_EVENT_DIFFERS, slot,
		  (first + first_bit(blocks)) << 32 | (first + 63 - __builtin_clzll(blocks)));
}

/* Reads avoid the replica from now on. It may also have called the region empty or inherited. */
static void order_repair(struct co_shard *sh, uint8_t slot, uint32_t region)
{
	co_dirty_mark_differing(sh, slot, region);
	if (XBD_RULE(V7_EMPTY))
		co_content_note_data(sh, region);
	if (XBD_RULE(V7_INHERITED))
		co_inherited_forget(sh, region);
}

void co_check_judge(struct co_shard *sh, struct co_job *j)
{
	uint64_t wrong[XBD_REPLICAS_MAX] = {0}, disputed[XBD_REPLICAS_MAX] = {0};

	/* NOLINTNEXTLINE(bugprone-too-small-loop-variable): a region has 64 blocks */
	for (j->block = 0; j->block < co_region_blocks(sh, j->region); j->block++) {
		struct co_checksum_vote vote = co_version_vote_on_checksums(j);

		FOR_BITS (i, find_odd_versions(sh, j) | vote.outvoted)
			wrong[i] |= bit64(j->block);
		FOR_BITS (i, vote.tied)
			disputed[i] |= bit64(j->block);
	}
	FOR_BITS (i, j->ask) {
		if (!(wrong[i] | disputed[i]) || co_dirty_has(&sh->replica[i].dirty, j->region))
			continue;
		report_blocks(sh, (uint8_t)i, j->region, wrong[i] | disputed[i]);
		if (wrong[i])
			order_repair(sh, (uint8_t)i, j->region);
	}
	sh->co->n.compared_regions++;
}

void co_check_end(struct co *co, const struct co_job *j)
{
	struct co_compare *c = &co->compare;

	XBD_ASSERT(c->checks > 0);
	c->checks--;
	if (j->again) /* the next batch begins with it */
		c->end = (uint32_t)min_u64(c->end, j->region);
}
