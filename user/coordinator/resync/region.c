/* SPDX-License-Identifier: BSD-2-Clause */
#include "coordinator/resync/region.h"

#include <string.h>

#include "base/crc32c.h"
#include "coordinator/resync/pace.h"
#include "coordinator/resync/version.h"
#include "coordinator/state/damaged.h"
#include "coordinator/state/dirty.h"
#include "coordinator/state/effects.h"
#include "coordinator/state/link.h"
#include "coordinator/state/slots.h"

#define STUCK_RETRY_NS (500 * NS_MS)

static bool go_through_blocks(struct co_shard *sh, struct co_job *j);

uint8_t co_region_awaited_slots(const struct co_job *j)
{
	if (j->step == JOB_LIST)
		return j->ask & (uint8_t)~j->have;
	return bit8(j->step == JOB_READ ? j->source : j->target);
}

static void set_timer(struct co_shard *sh, struct co_job *j)
{
	j->backoff_ns = co_link_next_wait_ns(sh, co_region_awaited_slots(j), j->backoff_ns);
	j->at = sh->co->now + j->backoff_ns;
}

/* A question that is repeated keeps its number, so that the late answer of a slow disk counts. */
static uint64_t number_question(struct co_shard *sh, struct co_job *j, uint8_t slot)
{
	if (!j->request_number[slot])
		j->request_number[slot] = co_new_request_number(sh);
	return j->request_number[slot];
}

static void send_lists(struct co_shard *sh, struct co_job *j)
{
	uint8_t want = co_region_awaited_slots(j);

	FOR_SLOTS (sh, i) {
		struct xbd_send s = {
			.type = XBD_T_LIST,
			.sender = XBD_SLOT_NONE,
			.shard = sh->id,
			.block = j->region * XBD_REGION_BLOCKS,
			.stamp = sh->co->now & XBD_STAMP_MASK,
		};

		if (!(want >> i & 1))
			continue;
		s.ver = number_question(sh, j, i);
		co_send_to(sh, bit8(i), &s);
	}
	set_timer(sh, j);
}

static void send_read(struct co_shard *sh, struct co_job *j)
{
	bool recovers = co_is_resolving(sh) || !co_is_synced(&sh->replica[j->source]);
	struct xbd_send s = {
		.type = XBD_T_READ,
		.flags = recovers ? XBD_F_RECOVER : 0,
		.sender = XBD_SLOT_NONE,
		.count = 1,
		.shard = sh->id,
		.block = co_job_block(j),
		.ver = number_question(sh, j, j->source),
		.stamp = sh->co->now & XBD_STAMP_MASK,
	};

	set_timer(sh, j);
	co_send_to(sh, bit8(j->source), &s);
}

static void send_repair(struct co_shard *sh, struct co_job *j)
{
	const struct xbd_list_entry *e = &j->list[j->target][j->block];
	bool zero = j->want == 0 || (j->want_flags & (XBD_F_ZERO | XBD_F_TRIM));
	struct xbd_send s = {
		.type = XBD_T_REPAIR,
		.flags = XBD_F_RETRY,
		.sender = XBD_SLOT_NONE,
		.count = 1,
		.shard = sh->id,
		.block = co_job_block(j),
		.ver = number_question(sh, j, j->target),
		.ver2 = e->ver,
		.commit = j->want,
		.stamp = sh->co->now & XBD_STAMP_MASK,
	};

	if (zero) {
		s.flags = XBD_F_ZERO | (uint8_t)(j->want_flags & XBD_F_TRIM);
	} else {
		s.body = j->buf;
		s.body_len = XBD_BLOCK_SIZE;
		s.crc = &j->data_crc;
	}
	set_timer(sh, j);
	co_send_to(sh, bit8(j->target), &s);
}

void co_region_ask(struct co_shard *sh, struct co_job *j)
{
	if (j->step == JOB_LIST)
		send_lists(sh, j);
	else if (j->step == JOB_READ)
		send_read(sh, j);
	else
		send_repair(sh, j);
}

static void begin_step(struct co_shard *sh, struct co_job *j, enum co_job_step step)
{
	j->step = step;
	j->step_at = sh->co->now;
	j->backoff_ns = 0;
	j->arrived = (struct frag_set){0};
	memset(j->request_number, 0, sizeof(j->request_number));
	co_region_ask(sh, j);
}

void co_region_begin(struct co_shard *sh, struct co_job *j)
{
	j->have = 0;
	begin_step(sh, j, JOB_LIST);
}

void co_region_ask_anew(struct co_shard *sh, struct co_job *j)
{
	XBD_ASSERT(j->step == JOB_STUCK);
	co_damaged_remove_all(sh, co_job_block(j));
	j->ask = co_slots_voting(sh) | co_slots_usable(sh);
	co_region_begin(sh, j);
}

/* Next replica that has something else in the block; NONE = all equal. */
static uint8_t next_target(struct co_shard *sh, struct co_job *j)
{
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		uint64_t held = j->list[i][j->block].ver;

		if (!(j->fix >> i & 1) || (held == j->want && !co_version_is_damaged(sh, j, i)))
			continue;
		if (held > j->want && XBD_VER_EPOCH(held) == sh->epoch) { /* invariant 18 */
			j->again = true;
			continue;
		}
		if (held > j->want && !XBD_RULE(A4_LOWER))
			continue;
		return i;
	}
	return XBD_SLOT_NONE;
}

/* The next replica gets what all shall have, or the next block is looked at. */
static bool repair_next(struct co_shard *sh, struct co_job *j)
{
	j->target = next_target(sh, j);
	if (j->target != XBD_SLOT_NONE) {
		begin_step(sh, j, JOB_REPAIR);
		return false;
	}
	j->block++;
	return go_through_blocks(sh, j);
}

static bool needs_data(const struct co_job *j)
{
	return j->want && !(j->want_flags & (XBD_F_ZERO | XBD_F_TRIM));
}

/* Copies known as damaged that were overwritten since. */
static void forget_overwritten(struct co_shard *sh, const struct co_job *j)
{
	uint32_t block = co_job_block(j);

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX && sh->co->ndamaged; i++)
		if ((j->ask >> i & 1) && co_damaged_has(sh, i, block, 0) &&
		    !co_damaged_has(sh, i, block, j->list[i][j->block].ver))
			co_damaged_remove(sh, i, block);
}

/* Go through the blocks until one needs work, or all are done. */
static bool go_through_blocks(struct co_shard *sh, struct co_job *j)
{
	for (; j->block < XBD_REGION_BLOCKS && co_job_block(j) < sh->blocks; j->block++) {
		enum co_version_choice choice;

		forget_overwritten(sh, j);
		choice = co_version_choose(sh, j);
		if (choice == VERSION_MISSING) {
			j->step = JOB_STUCK;
			j->at = sh->co->now + STUCK_RETRY_NS;
			return false;
		}
		if (choice == VERSION_SKIP || next_target(sh, j) == XBD_SLOT_NONE)
			continue;
		if (!needs_data(j))
			return repair_next(sh, j);
		begin_step(sh, j, JOB_READ);
		return false;
	}
	return true;
}

bool co_region_skip_source(struct co_shard *sh, struct co_job *j)
{
	XBD_ASSERT(j->step == JOB_READ);
	j->silent |= bit8(j->source);
	return go_through_blocks(sh, j);
}

bool co_region_skip_target(struct co_shard *sh, struct co_job *j)
{
	XBD_ASSERT(j->step == JOB_REPAIR);
	j->fix &= (uint8_t)~bit8(j->target); /* its region stays marked */
	return repair_next(sh, j);
}

bool co_region_take_list(struct co_shard *sh, struct co_job *j, uint8_t slot,
			 const struct xbd_msg *m)
{
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return false;
	memcpy(j->list[slot], m->body, sizeof(j->list[slot]));
	j->have |= bit8(slot);
	if (j->have != j->ask)
		return false;
	j->block = 0;
	return go_through_blocks(sh, j);
}

static bool take_damaged(struct co_shard *sh, struct co_job *j)
{
	sh->co->n.bad_blocks++;
	co_report(sh, CO_EVENT_BAD_BLOCK, j->source, co_job_block(j));
	j->list[j->source][j->block].flags |= XBD_F_BAD;
	j->fix |= bit8(j->source);
	return go_through_blocks(sh, j); /* choose again */
}

static bool take_fragment(struct co_shard *sh, struct co_job *j, const struct xbd_msg *m)
{
	struct frag_place at = frag_locate(m->h.frag, m->h.len);

	if (at.block)
		return false;
	(void)frag_set_add(&j->arrived, at, m->h.len);
	memcpy(j->buf + at.offset, m->body, m->h.len);
	if (!j->arrived.complete)
		return false;
	j->data_crc = m->h.crc;
	if (crc32c_block(sh->id, m->h.block, j->want, j->buf) != j->data_crc &&
	    XBD_RULE(C12_SOURCE)) {
		frag_set_forget(&j->arrived, 0);
		return false; /* asked again by the timer */
	}
	return repair_next(sh, j);
}

bool co_region_take_data(struct co_shard *sh, struct co_job *j, const struct xbd_msg *m)
{
	if (XBD_STATUS(m->h.stamp) != XBD_S_OK)
		return false;
	if (m->h.flags & XBD_F_BAD)
		return take_damaged(sh, j);
	if (m->h.ver2 == j->want && m->h.nfrag != 0)
		return take_fragment(sh, j, m);
	j->again = true; /* changed since it was listed */
	j->block++;
	return go_through_blocks(sh, j);
}

bool co_region_take_repaired(struct co_shard *sh, struct co_job *j, const struct xbd_msg *m)
{
	uint8_t status = XBD_STATUS(m->h.stamp), slot = j->target;

	if (status == XBD_S_OK || (status == XBD_S_CONFLICT && m->h.ver2 == j->want)) {
		j->list[slot][j->block].ver = j->want;
		j->list[slot][j->block].flags = j->want_flags;
		co_damaged_remove(sh, slot, m->h.block);
		sh->co->n.repairs++;
		sh->resync.progress_at = sh->co->now;
		co_pace_count(sh, j);
		co_dirty_count_repair(&sh->replica[slot].dirty);
	} else {
		j->again = true;
		j->fix &= (uint8_t)~bit8(slot); /* this replica: another time */
	}
	return repair_next(sh, j);
}
