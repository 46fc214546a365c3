/* SPDX-License-Identifier: BSD-2-Clause */
/* Commits that many operations make. */
#include "base/guard.h"
#include "control/commit/commit.h"
#include "engine/core/record.h"

#define UNSURE_TRIES 5

int commit_check_claims(struct cluster *cl)
{
	return commit_apply(&(struct commit){.cl = cl});
}

int intent_store(struct cluster *cl, const struct meta_intent *i)
{
	struct commit c = {.cl = cl};

	commit_set_intent(&c, i);
	return commit_apply(&c);
}

int intent_remove(struct cluster *cl, enum intent_kind kind, const struct xbd_uuid *uuid)
{
	struct commit c = {.cl = cl};

	commit_clear_intent(&c, kind, uuid);
	return commit_apply(&c);
}

int intent_leave(struct cluster *cl, const struct meta_intent *i)
{
	struct commit c = {.cl = cl, .ignores_claims = GUARD(CLEANUP_WITHOUT_CLAIMS, true)};

	commit_set_intent(&c, i);
	return commit_apply(&c);
}

int commit_edit_volume(const struct commit *base, const char *name,
		       int (*edit)(struct commit *c, struct meta_volume *v, void *ctx), void *ctx)
{
	for (int tries = 1;; tries++) {
		AUTO(meta_volume) v = {0};
		struct commit c = *base;
		int err = cluster_get_volume(c.cl, name, &v) ?: edit(&c, &v, ctx);

		if (err || !c.n)
			return err;
		err = commit_apply(&c);
		if (err != -XBD_ESTALE || tries == CLUSTER_PUT_TRIES)
			return err;
	}
}

static int add_book(struct commit *c, struct meta_volume *v, void *uuid)
{
	if (!v->has_book && uuid_equal(&v->uuid, uuid)) {
		v->has_book = true;
		commit_put_volume(c, v);
	}
	return 0;
}

int commit_add_book(struct cluster *cl, const struct meta_volume *v)
{
	struct xbd_uuid uuid = v->uuid;

	if (!GUARD(REMOTE_WRITERS_GET_BOOK, !v->has_book))
		return 0;
	return commit_edit_volume(&(struct commit){.cl = cl}, v->name, add_book, &uuid);
}

static int raise_generation(struct commit *c, struct meta_volume *v, void *ctx)
{
	const struct meta_volume *wanted = ctx;

	if (uuid_equal(&v->uuid, &wanted->uuid) && rec_gen_is_older(v->gen, wanted->gen)) {
		v->gen = wanted->gen;
		commit_put_volume(c, v);
	}
	return 0;
}

int commit_generation(struct cluster *cl, const struct meta_volume *v, uint64_t gen)
{
	const struct commit base = {.cl = cl, .if_outdated = OUTDATED_ADVANCE_STORES};
	struct meta_volume wanted = {.uuid = v->uuid, .gen = gen};
	int err, tries = 0;

	do
		err = GUARD(LOST_GENERATION,
			    commit_edit_volume(&base, v->name, raise_generation, &wanted));
	while (err == META_EUNSURE && ++tries < UNSURE_TRIES);
	if (err != META_EUNREACHABLE && err != -EACCES && err != -EROFS)
		return err;
	cluster_note(cl,
		     "%s: the metadata does not record the lost disks. Keep their nodes "
		     "stopped, and repeat --lost when the metadata can be written",
		     cl->why);
	return 0;
}
