/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/mirror/tend.h"

#include "control/query/mirror_boot.h"
#include "ops/mirror/peer.h"
#include "ops/volume/intents.h"
#include "sys/io/clock.h"

/* Consecutive mirrors with the same way to the other site share a connection, or its failure. */
struct asker {
	struct side side;
	struct peer peer;
	char via[sizeof(((struct xbd_book_mirror *)0)->via)];
	struct failure unreachable;
	bool has_claim;
	bool is_early; /* a failure is not recorded, so that it is retried */
};

static int probe(struct asker *a)
{
	const struct xbd_book_mirror *m = &a->side.state;
	int err;

	if (strcmp(a->via, m->via)) {
		peer_close(&a->peer);
		a->unreachable.err = 0;
		memcpy(a->via, m->via, sizeof(a->via));
	}
	if (a->unreachable.err)
		return cluster_restore_failure(a->side.cl, &a->unreachable);
	err = peer_call(&a->peer, VERB_PROBE, m);
	if (err == -ERR_PEER_UNREACHABLE)
		a->unreachable = cluster_save_failure(a->side.cl, err);
	else if (err)
		peer_close(&a->peer);
	return err;
}

/* Another manager may have got a reply where this one has not. */
static int record_reply(struct side *s, const struct intent_asked *reply)
{
	struct meta_intent now = meta_intent_make(INTENT_ASKED, &s->state.id, NULL), before;
	int err = cluster_get_intent(s->cl, now.kind, &now.uuid, &before);

	now.asked = *reply;
	if (err || before.asked.generation > s->state.generation)
		return err;
	return intent_leave(s->cl, &now);
}

/* Owners wait longer for their turn, but not for a site that is dead. */
static void show_progress(struct asker *a, bool has_reply)
{
	const struct claim c = boot_name_claim(&a->side.state.id);

	if (!has_reply && a->has_claim)
		claim_release(a->side.cl, &c);
	a->has_claim = has_reply && (a->has_claim || !claim_take(a->side.cl, &c, 0));
}

static void ask(struct asker *a)
{
	struct intent_asked reply = {.time_ms = clock_read_ns(CLOCK_REALTIME) / NS_MS};
	struct side *s = &a->side;
	int err = probe(a);

	if (!err || a->unreachable.err)
		show_progress(a, !err);
	if (err == -EINTR || (err && err != -EINVAL && a->is_early))
		return;
	if (err) /* a failed mirror gets a round soon, whatever its interval */
		(void)side_report(s, err);
	else
		reply.generation = a->peer.generation;
	if (record_reply(s, &reply))
		cluster_note(s->cl, "mirror of volume %s: %s", s->state.volume[0], s->cl->why);
}

void mirrors_ask(struct cluster *cl, const struct mirror_names *list)
{
	struct asker a = {.side.cl = cl,
			  .peer = {.side = &a.side, .timeout_ms = BOOT_WAIT_MS},
			  .is_early = list->uptime_ms < BOOT_LINK_MS};

	for (size_t i = 0; i < list->n && !process_is_stopping(); i++)
		if (!side_load(&a.side, list->at[i], 0))
			ask(&a);
	peer_close(&a.peer);
	side_end(&a.side, NULL, 0);
}

int side_adopt_reply(struct side *s)
{
	struct meta_intent i;
	int err = cluster_get_intent(s->cl, INTENT_ASKED, &s->state.id, &i);

	if (err || s->state.role != XBD_ROLE_PRIMARY || i.asked.generation <= s->state.generation)
		return err;
	cluster_note(s->cl, "mirror of volume %s: the other site was promoted", s->state.volume[0]);
	return side_set_role(s, XBD_ROLE_DIVERGED, 0, i.asked.generation);
}

static int tend(struct side *s)
{
	struct meta_intent i;
	int err = cluster_get_intent(s->cl, INTENT_ASKED, &s->state.id, &i);

	if (err)
		return err;
	if (s->state.role == XBD_ROLE_DIVERGED ||
	    (s->state.role == XBD_ROLE_PRIMARY && i.asked.generation > s->state.generation))
		return side_confirm(s) ?: side_adopt_reply(s) ?: side_spread(s);
	return side_relieve(s);
}

void mirrors_tend(struct cluster *cl, const struct mirror_names *list)
{
	for (size_t i = 0; i < list->n && !process_is_stopping(); i++) {
		struct side s = {.cl = cl};

		if (side_end(&s, NULL, side_load(&s, list->at[i], 0) ?: tend(&s)) &&
		    !process_is_stopping())
			cluster_note(cl, "mirror of volume %s: %s", list->at[i], cl->why);
	}
}
