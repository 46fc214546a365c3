/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/use.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "engine/coordinator/state/slots.h"

void co_use_set_user(struct co *co, uint64_t user)
{
	XBD_ASSERT(user == use_user(user) && !co->use.epoch);
	co->use.user = user;
}

void co_use_take(struct co *co)
{
	co->use.is_taken = true;
}

void co_use_end(struct co *co, bool has_clients)
{
	co->use.phase = GUARD(CLOSE_WITHOUT_CLIENTS, has_clients) ? USE_LEFT : USE_CLOSED;
}

/* An owner that came after the user may still have a reader, such as the target of a migration. */
static bool follows_foreign_owner(const struct co_use *u)
{
	return GUARD(FOREIGN_OWNER_STAYS,
		     use_user(u->before) && use_phase(u->before) == USE_FOREIGN);
}

/* A standby that takes over from a silent owner knows nothing of that owner's clients. */
bool co_use_is_own(const struct co *co)
{
	const struct co_use *u = &co->use;

	return u->is_taken || co->base.rollback_after || use_phase(u->before) == USE_CLOSED ||
	       (u->user && u->user == use_user(u->before) && !follows_foreign_owner(u)) ||
	       !GUARD(ONLY_USER_CLOSES, true);
}

bool co_use_is_foreign(const struct co *co)
{
	const uint64_t user = use_user(co->use.before);

	return !co_use_is_own(co) && user && user != USE_NOBODY;
}

void co_use_stay_foreign(struct co *co)
{
	const uint64_t before = co->use.before;

	if (co_use_is_foreign(co))
		co->use.before = use_make(XBD_VER_EPOCH(before), USE_FOREIGN, use_user(before));
}

bool co_use_has_written(const struct co *co)
{
	return co->asked.has_written;
}

bool co_use_is_given_up(const struct co *co)
{
	return co->use.is_given_up;
}

void co_use_note_done(struct co *co, uint64_t user)
{
	co->use.is_given_up |= user && user == use_user(co->use.before);
}

uint64_t co_use_withdraw(const struct co *co, uint64_t word)
{
	const bool is_passed_on = use_phase(word) == USE_FOREIGN || use_phase(word) == USE_LEFT;

	return is_passed_on && co->use.user && use_user(word) == co->use.user ? word | USE_NOBODY
									      : 0;
}

struct xbd_send co_use_make_done(const struct co *co)
{
	return (struct xbd_send){.type = XBD_T_WANT,
				 .sender = XBD_SLOT_NONE,
				 .shard = co->shards->id,
				 .ver = XBD_VER(co->standby.highest, 0),
				 .ver2 = co->use.user,
				 .commit = XBD_WANT_DONE};
}

uint64_t co_use_word(const struct co *co, enum use_phase phase)
{
	const struct co_use *u = &co->use;

	if (!u->epoch)
		return GUARD(MAINTENANCE_PASSES_USE, u->found);
	/* Without clients it may die at any time, and leaves nobody waiting. */
	phase = u->user ? (enum use_phase)max_u64(phase, u->phase) : USE_CLOSED;
	if (co_use_is_own(co))
		return use_make(u->epoch, phase, u->user);
	if (phase == USE_CLOSED && u->user && u->user == use_user(u->before) &&
	    GUARD(CLOSING_USER_WITHDRAWS, true))
		return use_make(u->epoch, USE_FOREIGN, USE_NOBODY);
	/* A client may still come, so the word must be lower than its own OPEN. */
	if (phase == USE_OPEN || follows_foreign_owner(u))
		return use_make(u->epoch, USE_FOREIGN,
				GUARD(OWNER_KEEPS_USER, use_user(u->before)));
	return use_make(u->epoch, USE_LEFT, use_user(u->before));
}

uint64_t co_use_closing_word(const struct co *co)
{
	return co->use.epoch ? co_use_word(co, USE_CLOSED) : 0;
}

void co_use_read_promises(struct co_shard *sh, uint32_t last_used)
{
	struct co_use *u = &sh->co->use;

	if (sh != sh->co->shards)
		return;
	FOR_BITS (i, co_slots_promised(sh))
		u->found = max_u64(u->found, use_load(&sh->replica[i].identity.promised));
	if (!sh->recovery.served)
		u->before = use_judge(u->found, last_used);
}

void co_use_note_record(struct co_shard *sh, bool is_idle)
{
	if (sh == sh->co->shards && !is_idle)
		sh->co->use.epoch = sh->epoch;
}
