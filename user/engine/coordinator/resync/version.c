/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/resync/version.h"

#include "engine/coordinator/state/acked.h"
#include "engine/coordinator/state/content.h"
#include "engine/coordinator/state/damaged.h"
#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/operation.h"
#include "engine/coordinator/state/slots.h"
#include "engine/coordinator/state/versions.h"
#include "engine/coordinator/write/inflight.h"
#include "engine/coordinator/write/write.h"

bool co_version_is_damaged(const struct co_shard *sh, const struct co_job *j, uint8_t slot)
{
	const struct xbd_list_entry *e = &j->list[slot][j->block];

	return (e->flags & XBD_F_BAD) || co_damaged_has(sh, slot, co_job_block(j), e->ver);
}

/* A version has one content, whoever holds it: not only the trusted replicas may give it. */
static uint8_t find_good_copies(const struct co_shard *sh, const struct co_job *j, uint64_t v)
{
	uint8_t found = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if ((j->ask >> i & 1) && j->list[i][j->block].ver == v &&
		    !(co_version_is_damaged(sh, j, i) && XBD_RULE(C12_SOURCE)))
			found |= bit8(i);
	return found;
}

uint8_t co_version_find_copies(const struct co_shard *sh, const struct co_job *j)
{
	return find_good_copies(sh, j, j->want[j->block]);
}

uint8_t co_version_find_informed(const struct co_job *j)
{
	uint8_t slots = j->ask;

	FOR_BITS (i, j->ask)
		if (!j->list[i][j->block].ver && j->list[i][j->block].flags & XBD_F_BAD)
			slots &= (uint8_t)~bit8(i);
	return slots;
}

static uint8_t find_holders(const struct co_job *j)
{
	uint8_t slots = 0;

	FOR_BITS (i, co_version_find_informed(j))
		if (j->list[i][j->block].ver == j->want[j->block])
			slots |= bit8(i);
	return slots;
}

static uint64_t find_highest_below(const struct co_job *j, uint8_t mask, uint64_t limit)
{
	uint64_t v = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if ((mask >> i & 1) && j->list[i][j->block].ver < limit &&
		    j->list[i][j->block].ver > v)
			v = j->list[i][j->block].ver;
	return v;
}

/*
 * A disk that drops a write leaves a lower version, so the highest one is normally right. The
 * exception is a dropped repair that was to erase an incomplete write of an earlier epoch.
 */
uint64_t co_version_elect(const struct co_shard *sh, const struct co_job *j, uint8_t slots,
			  unsigned dissent)
{
	uint64_t highest = find_highest_below(j, slots, UINT64_MAX);
	uint64_t lower = find_highest_below(j, slots, highest), point;
	unsigned votes = 0;

	FOR_BITS (i, slots & co_version_find_informed(j))
		votes += j->list[i][j->block].ver == lower;
	if (lower == highest || !votes || 2 * (votes + dissent) <= sh->record.n ||
	    XBD_VER_EPOCH(highest) == sh->epoch || !XBD_RULE(V3_OUTVOTED))
		return highest;
	point = co_acked_find_commit_point(sh, XBD_VER_EPOCH(highest));
	return (point && point < highest) || !XBD_RULE(V4_COMPLETE) ? lower : highest;
}

struct co_checksum_vote co_version_vote_on_checksums(const struct co_job *j)
{
	struct co_checksum_vote vote = {0};

	FOR_BITS (i, XBD_RULE(V5_CHECKSUM) ? j->ask : 0) {
		const struct xbd_list_entry *own = &j->list[i][j->block];
		unsigned copies = 0, agree = 0;
		uint8_t others = 0;

		FOR_BITS (k, j->ask) {
			const struct xbd_list_entry *e = &j->list[k][j->block];

			if (e->ver != own->ver || (e->flags | own->flags) & XBD_F_BAD)
				continue;
			copies++;
			agree += e->crc == own->crc;
			others |= (uint8_t)((e->crc != own->crc) << k);
		}
		if (2 * agree > copies)
			vote.outvoted |= others;
		else if (others)
			vote.tied |= bit8(i);
	}
	vote.tied &= (uint8_t)~vote.outvoted;
	return vote;
}

static bool lacks_version(const struct co_job *j, uint8_t slot, uint64_t v)
{
	return (j->ask >> slot & 1) && j->list[slot][j->block].ver < v;
}

/*
 * Has this store of D certainly never acknowledged version v, at least not before v was complete?
 * If it was replaced in the epoch of v, its successor was given all that was complete.
 */
static bool never_had(const struct co_shard *sh, const struct co_job *j, uint8_t slot, uint64_t v)
{
	const struct co_recovery *rc = &sh->recovery;
	const struct co_replica *r = &sh->replica[slot];
	bool newest = XBD_VER_EPOCH(v) >= rc->newest;

	if (!co_is_member(sh, rc->from.member, &rc->from.witness, slot))
		return newest && co_is_newcomer(sh, slot) && lacks_version(j, slot, v);
	if (co_is_voter(r) || !newest)
		return lacks_version(j, slot, v);
	/* one that came too late to vote may well have it */
	return r->identity.promised.synced < rc->newest;
}

static unsigned count_without(const struct co_shard *sh, const struct co_job *j, uint64_t v)
{
	unsigned n = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		n += (sh->recovery.from.d_mask >> i & 1) && never_had(sh, j, i, v);
	return n;
}

/* Was version v certainly complete? A voter's commit point says so if its epoch was served: else
 * it may be the first store that was given what this epoch had found, and the only one. */
static bool was_complete(const struct co_shard *sh, uint64_t v)
{
	const struct co_recovery *rc = &sh->recovery;

	return v <= rc->commit_point && rc->from.epoch == rc->newest;
}

/* The commit point of any member proves it too, if that is of the record's epoch. */
static bool is_known_complete(const struct co_shard *sh, uint64_t v)
{
	uint32_t epoch = sh->recovery.from.epoch;

	return v <= max_u64(XBD_VER(epoch, 0), co_acked_find_commit_point(sh, epoch));
}

/* Stores of D that may yet show that they never had v. A disk that was replaced cannot. */
static unsigned count_unheard(const struct co_shard *sh, const struct co_job *j, uint64_t v)
{
	const struct xbd_record *from = &sh->recovery.from;
	unsigned n = 0;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		if (!(from->d_mask >> i & 1) || never_had(sh, j, i, v))
			continue;
		if (co_is_member(sh, from->member, &from->witness, i))
			n += !(j->ask >> i & 1) || lacks_version(j, i, v);
		else
			n += !co_has_promised(&sh->replica[i]);
	}
	return n;
}

/*
 * Of `v` there are damaged copies only. A store that does not vote may hold a later write of the
 * last epoch that served: no client got an error for it, so it may take effect. 0 = none.
 */
static uint64_t find_later_write(const struct co_shard *sh, const struct co_job *j, uint64_t v)
{
	uint64_t u = UINT64_MAX;

	while ((u = find_highest_below(j, j->ask, u)) > v)
		if (XBD_VER_EPOCH(u) == sh->recovery.from.epoch && find_good_copies(sh, j, u))
			return u;
	return 0;
}

/* Was it synced in the epoch of v or later, so that it may have a good copy? */
static bool may_hold(const struct co_replica *r, uint64_t v)
{
	return r->identity.promised.synced >= XBD_VER_EPOCH(v) && XBD_RULE(C22_LATE_COPY);
}

/*
 * Without a good copy of v, an opening waits briefly for the list of a learner that may hold one.
 * If it has started over for a missing copy, it waits for all learners.
 */
static bool awaits_learner(const struct co_shard *sh, const struct co_job *j, uint64_t v)
{
	const struct co_recovery *rc = &sh->recovery;

	if (sh->co->now >= rc->majority_at + AWAIT_NS + STUCK_NS) /* promises may take AWAIT_NS */
		return false;
	FOR_BITS (i, co_slots_promised(sh) & co_slots_of_members(sh))
		if (!(j->ask >> i & 1) && !sh->replica[i].link.failed_at &&
		    (rc->gather_ns > GATHER_NS || may_hold(&sh->replica[i], v)))
			return true;
	return false;
}

static bool has_damaged_copy(const struct co_shard *sh, const struct co_job *j, uint8_t mask)
{
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		if ((mask >> i & 1) && co_version_is_damaged(sh, j, i))
			return true;
	return false;
}

/*
 * Whose versions may replace one that is dropped. Of the stores that never had it, one holds the
 * last complete write. It was synced under the record, but need not be a voter.
 */
static uint8_t find_fallback_slots(const struct co_shard *sh, uint8_t voters)
{
	const struct xbd_record *from = &sh->recovery.from;
	uint8_t slots = voters;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX && XBD_RULE(C14_FALLBACK); i++)
		if (co_is_newcomer(sh, i) ||
		    (co_is_member(sh, from->member, &from->witness, i) &&
		     sh->replica[i].identity.promised.synced >= from->epoch))
			slots |= bit8(i);
	return slots;
}

/*
 * At open: the highest version among the voters was committed or may be; it is dropped only if a
 * damaged copy is all there is and enough stores never had it. Otherwise it stays, as a lost block.
 * False = wait for stores that may have it dropped: a placeholder would replace the last complete
 * write.
 */
static bool decide_version(struct co_shard *sh, struct co_job *j)
{
	const struct xbd_record *from = &sh->recovery.from;
	uint8_t voters = co_slots_voting(sh) & j->ask;
	uint64_t v = find_highest_below(j, voters, UINT64_MAX);
	unsigned to_drop = count_bits(from->d_mask) + 1u - from->w;

	while (v && !find_good_copies(sh, j, v)) {
		uint64_t later = find_later_write(sh, j, v);
		unsigned without = count_without(sh, j, v);

		if (later && sh->recovery.sync_epoch != sh->epoch) {
			v = later;
			break;
		}
		/* A store that was sent SYNC counts with v in this epoch. */
		if (later && sh->recovery.gather_ns < GATHER_MAX_NS && XBD_RULE(C21_LATER)) {
			co_want_new_epoch(sh);
			return false;
		}
		if (awaits_learner(sh, j, v))
			return false;
		if (is_known_complete(sh, v) && XBD_RULE(C9_NACK))
			break;
		if (without < to_drop && XBD_RULE(C9_NACK)) {
			if (without + count_unheard(sh, j, v) >= to_drop && XBD_RULE(C16_UNDECIDED))
				return false;
			break;
		}
		v = find_highest_below(j, find_fallback_slots(sh, voters) & j->ask, v);
	}
	j->want[j->block] = v;
	/* a store that lost the block's table entry cannot say which version it had */
	return has_damaged_copy(sh, j, voters) || co_acked_check_block(sh, co_job_block(j), v);
}

/* A write to the block is under way. The newest one brings the replicas up to date itself, or marks
 * the region again; but a newer one may be complete already. It may need the vote of a replica that
 * cannot be synced without it. */
static void leave_to_write(struct co_shard *sh, struct co_job *j, const struct co_overlap *o)
{
	bool is_last = o->newest >= co_version_of(sh, co_job_block(j));
	uint8_t lack = j->fix & (uint8_t)~o->receivers;

	if (co_version_is_forgotten(sh, co_job_block(j)) && XBD_RULE(F3_OVERTAKEN))
		is_last = o->writing;
	if (is_last && lack)
		lack &= (uint8_t)~co_write_send_also(sh, o->newest, lack);
	if (!is_last || lack)
		j->again = true;
	else
		co_inflight_repairs(sh, j->fix, o->newest);
}

/* Could the last complete write of the block be only on stores that have not listed it? */
static bool may_miss_write(const struct co_shard *sh, const struct co_job *j)
{
	return co_version_is_forgotten(sh, co_job_block(j)) && XBD_RULE(F2_QUORUM) &&
	       count_bits(sh->record.d_mask & (uint8_t)~co_version_find_informed(j)) >=
		       sh->record.w;
}

/* While the volume is in use the version is known, or the synced replicas know it. */
static bool find_version(struct co_shard *sh, struct co_job *j)
{
	uint64_t current = co_version_of(sh, co_job_block(j));
	struct co_overlap o = co_op_overlap(sh, co_job_block(j), 1, NULL);
	uint8_t trusted = co_slots_synced(sh) & j->ask;

	/* o.merging does not count: a write that reads its blocks first may wait for this very
	 * repair */
	if ((o.writing || (j->fix & ~o.holders)) && XBD_RULE(D3_INFLIGHT)) {
		leave_to_write(sh, j, &o);
		return false;
	}
	if (!current && (!trusted || may_miss_write(sh, j))) {
		j->again = true; /* no synced replica is here that could say it */
		return false;
	}
	j->want[j->block] = current ?: co_version_elect(sh, j, trusted, 0);
	return true;
}

static enum co_version_choice choose_without_copy(struct co_shard *sh, struct co_job *j)
{
	/* A disk may read now what it could not before. A placeholder has no checksum. */
	bool rereads = !j->urgent && !(j->reread >> j->block & 1), is_held = false;

	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++) {
		struct xbd_list_entry *e = &j->list[i][j->block];

		if (!(j->ask >> i & 1) || e->ver != j->want[j->block])
			continue;
		is_held = true;
		e->flags = rereads && e->crc ? 0 : XBD_F_BAD;
	}
	if (!is_held) {
		j->again = true; /* its holder is away, or a newer write came in between */
		return VERSION_SKIP;
	}
	j->reread |= bit64(j->block);
	co_damaged_note_lost(sh, co_job_block(j));
	return co_version_find_copies(sh, j) ? VERSION_CHOSEN : VERSION_LOST;
}

/* The last copies have lost the block's table entry. The book must stay readable. */
static bool is_unknown(const struct co_shard *sh, const struct co_job *j)
{
	uint8_t voters = co_slots_voting(sh) & j->ask;

	return voters && !(voters & co_version_find_informed(j)) &&
	       sh->replica[first_bit(voters)].identity.salvaged && co_job_block(j) < XBD_BOOK_AT;
}

enum co_version_choice co_version_choose(struct co_shard *sh, struct co_job *j)
{
	if (co_is_resolving(sh)) {
		if (!decide_version(sh, j))
			return VERSION_MISSING;
		if (is_unknown(sh, j)) /* a placeholder below all writes, instead of zeroes */
			j->want[j->block] = XBD_VER(1, 1);
		if (!co_content_decide(sh, co_job_block(j), j->want[j->block], find_holders(j))) {
			co_want_new_epoch(sh);
			return VERSION_MISSING;
		}
		if (is_unknown(sh, j))
			return VERSION_LOST;
	} else if (!find_version(sh, j)) {
		return VERSION_SKIP;
	}
	if (j->want[j->block] && !co_version_find_copies(sh, j))
		return choose_without_copy(sh, j);
	return VERSION_CHOSEN;
}

bool co_version_is_final(const struct co_shard *sh, uint64_t version)
{
	return !co_is_resolving(sh) || (co_slots_synced(sh) && was_complete(sh, version));
}
