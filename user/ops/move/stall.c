/* SPDX-License-Identifier: BSD-2-Clause */
/* Failed steps are recorded in the metadata, for status and the planner. */
#include "engine/core/rules.h"
#include "ops/move/private.h"

uint64_t stall_measure(const struct daemon_status *status)
{
	return (uint64_t)(status->moves.bytes + status->moves.repaired + status->book.repaired);
}

void stall_record(struct stepper *r, const struct balance_step *s)
{
	struct meta_intent i = {.kind = INTENT_STALL,
				.uuid = view_stall_key(s->volume, r->blames_target ? s->to : NULL)};
	AUTO(meta_intents) all = {0};

	if (XBD_RULE(O4_PROGRESS)) {
		(void)meta_intents_load(r->cl->meta, &all);
		i.number = (meta_intents_find(&all, i.kind, &i.uuid) ?: &i)->number + 1;
		memcpy(i.name, s->volume->name, sizeof(i.name));
		memcpy(i.text, r->cl->why, sizeof(i.text) - 1);
		(void)meta_intent_set(r->cl->meta, &i);
	}
}

void stall_clear(struct cluster *cl, const struct balance_step *s)
{
	const struct xbd_uuid key = view_stall_key(s->volume, s->to);

	(void)meta_intent_clear(cl->meta, INTENT_STALL, &key);
	(void)meta_intent_clear(cl->meta, INTENT_STALL, &s->volume->uuid);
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
			(void)meta_intent_clear(cl->meta, i->kind, &i->uuid);
	}
}
