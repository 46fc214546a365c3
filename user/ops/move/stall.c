/* SPDX-License-Identifier: BSD-2-Clause */
/* Failed steps are recorded in the metadata, for status and the planner. */
#include "engine/core/rules.h"
#include "ops/move/private.h"

uint64_t stall_measure(const struct daemon_status *status)
{
	return (uint64_t)(status->moves.bytes + status->moves.repaired + status->moves.compared +
			  status->book.repaired);
}

void stall_record(struct stepper *r, const struct balance_step *s)
{
	const struct xbd_uuid key = view_stall_key(s->volume, r->blames_target ? s->to : NULL);
	const struct failure cause = cluster_save_failure(r->cl, 0);
	struct meta_intent i;

	if (!XBD_RULE(O4_PROGRESS))
		return;
	(void)meta_intent_get(r->cl->meta, INTENT_STALL, &key, &i);
	memcpy(i.name, s->volume->name, sizeof(i.name));
	i.stall.failures++;
	memcpy(i.stall.why, cause.why, sizeof(i.stall.why) - 1);
	(void)intent_leave(r->cl, &i);
	cluster_restore_failure(r->cl, &cause);
}

void stall_clear(struct cluster *cl, const struct balance_step *s)
{
	const struct xbd_uuid key = view_stall_key(s->volume, s->to);
	struct commit c = {.cl = cl};

	commit_clear_intent(&c, INTENT_STALL, &s->volume->uuid);
	if (!uuid_equal(&key, &s->volume->uuid))
		commit_clear_intent(&c, INTENT_STALL, &key);
	(void)commit_apply(&c);
}

void step_forget_stalls(struct cluster *cl, const struct cluster_view *w, const struct balance *b)
{
	for (size_t k = 0; k < w->intents.n; k++) {
		const struct meta_intent *i = &w->intents.at[k];
		bool stays = i->kind != INTENT_STALL;

		for (uint32_t n = 0; !stays && n < b->nsteps; n++)
			stays = !strcmp(b->steps[n].volume->name, i->name);
		for (size_t n = 0; !stays && n < w->nvolumes;
		     n++) /* the plan may have skipped it */
			stays = !strcmp(w->volumes[n].name, i->name) &&
				balance_is_frozen(cl, w, &w->copies[n], PLACE_UNASKED);
		if (!stays)
			(void)intent_remove(cl, i->kind, &i->uuid);
	}
}
