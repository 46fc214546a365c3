/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/rename.h"

#include <glob.h>

#include "base/guard.h"
#include "control/admin/admin.h"
#include "control/query/last_user.h"
#include "control/query/take_over.h"
#include "ops/next_step.h"
#include "ops/volume/closed.h"
#include "ops/volume/intents.h"
#include "ops/volume/shards.h"

/* Nodes do not know of readers, so only those of this host are found. */
static int check_snapshots_not_exported(struct cluster *cl, const struct meta_volume *v)
{
	char name[XBD_NAME_MAX + 3], pattern[ADMIN_PATH_MAX];
	bool is_exported = false;
	glob_t found;

	snprintf(name, sizeof(name), "%s@*", v->name);
	if (admin_path(pattern, sizeof(pattern), cl->conf->run_dir, "export", name) ||
	    glob(pattern, 0, NULL, &found))
		return 0;
	for (size_t i = 0; i < found.gl_pathc; i++)
		is_exported |= admin_pid(found.gl_pathv[i]) > 0;
	globfree(&found);
	if (!is_exported)
		return 0;
	return cluster_fail(
		cl, -XBD_EINUSE,
		"a snapshot of volume %s is exported on this host: stop the export first", v->name);
}

/* twin: the record that an interrupted rename has made, or NULL. */
static int move_record(struct op *op, struct commit c, const char *name,
		       const struct meta_volume *twin)
{
	struct meta_volume renamed = op->v;

	snprintf(renamed.name, sizeof(renamed.name), "%s", name);
	renamed.version = twin ? twin->version : 0;
	renamed.has_book |= twin && twin->has_book; /* a snapshot was taken under the new name */
	commit_move_volume(&c, &op->v, &renamed);
	if (GUARD(RENAME_REVISION, true))
		commit_list_rename(&c, &renamed.uuid, name);
	return commit_apply(&c);
}

int rename_locked(struct op *op, const char *name, bool force)
{
	struct meta_volume renamed = op->v;
	AUTO(copies) c = {0};
	int err;

	snprintf(renamed.name, sizeof(renamed.name), "%s", name);
	if (GUARD(RENAME_VISIBLE, meta_is_hidden(&op->v) || meta_is_hidden(&renamed)))
		return cluster_fail(op->cl, -EINVAL,
				    "%s is the name of a deleted volume that clones need",
				    meta_is_hidden(&op->v) ? op->v.name : name);
	if (!meta_volume_version(op->cl->meta, name, &renamed.version))
		return cluster_fail(op->cl, -XBD_EEXISTS, "volume %s already exists", name);
	err = GUARD(RENAME_NO_READER, check_snapshots_not_exported(op->cl, &op->v));
	err = err ?: volume_check_closed(op, &c);
	/* only a majority knows of any owner */
	err = err ?: GUARD(RENAME_MAJORITY, shards_check_retire(op, &c, false));
	if (!err && !force)
		err = GUARD(RENAME_NEEDS_CLOSE, last_user_check(op->cl, &op->nodes, &c, false));
	return err ?: move_record(op, op_commit(op), name, NULL);
}

static bool has_user(struct op *op, const struct copies *c, bool force)
{
	if (volume_seems_open(c) && !take_over_is_idle(op->cl, &op->nodes, &op->v, UINT32_MAX))
		return true;
	return !force && last_user_check(op->cl, &op->nodes, c, false) == -EHOSTDOWN;
}

/* The stores cannot refuse this, so it is undone if a host has opened the volume meanwhile. */
int rename_hide(struct op *op, bool force)
{
	const struct meta_intent review = intent_for_review(&op->v);
	const struct meta_volume was = op->v;
	struct commit c = op_commit(op);
	char name[XBD_NAME_MAX + 1];
	AUTO(copies) now = {0};
	int err;

	if (meta_is_hidden(&was))
		return 0;
	meta_hidden_name(&was, name);
	commit_set_intent(&c, &review);
	err = move_record(op, c, name, NULL);
	if (err || volume_query_replicas(op, &now) ||
	    !GUARD(HIDING_YIELDS, has_user(op, &now, force)))
		return err;
	err = op_read(op, name, &was.uuid) ?: move_record(op, op_commit(op), was.name, NULL);
	return err
		       ?: cluster_fail(op->cl, -EBUSY,
				       "volume %s is in use: a host has just opened it; stop that "
				       "export first",
				       was.name);
}

static int withdraw(struct op *op, const struct rename_found *f, const struct meta_volume *twin)
{
	struct commit c = op_commit(op);
	int err;

	XBD_ASSERT(f->has_old_record);
	commit_expect_volume(&c, &op->v);
	if (f->new_name == NAME_OURS)
		commit_delete_volume(&c, twin);
	commit_clear_intent(&c, INTENT_RENAME, &op->v.uuid);
	err = commit_apply(&c);
	if (!err && f->hides)
		cluster_note(op->cl, "volume %s is kept: its deletion was interrupted", op->v.name);
	else if (!err)
		cluster_note(op->cl, "volume %s is not renamed: %s", op->v.name,
			     f->new_name == NAME_TAKEN ? "another volume has taken the new name"
						       : "a host has opened it");
	return err;
}

static int confirm(struct op *op, const struct meta_volume *renamed)
{
	struct commit c = op_commit(op);

	commit_expect_volume(&c, renamed);
	commit_clear_intent(&c, INTENT_RENAME, &renamed->uuid);
	if (GUARD(RENAME_CONFIRMED, true))
		commit_list_rename(&c, &renamed->uuid, renamed->name);
	return commit_apply(&c);
}

int rename_settle(struct op *op, const struct meta_intent *i)
{
	struct rename_found f = {.has_old_record = op->v.version, .new_name = NAME_FREE};
	char hidden[XBD_NAME_MAX + 1];
	AUTO(meta_volume) twin = {0};
	AUTO(copies) replicas = {0};
	enum rename_step step;
	int err = cluster_get_volume(op->cl, i->rename.to, &twin);

	if (err && err != -XBD_ENOTFOUND)
		return err;
	if (!err)
		f.new_name = uuid_equal(&twin.uuid, &i->uuid) ? NAME_OURS : NAME_TAKEN;
	meta_hidden_name(&op->v, hidden);
	f.hides = !strcmp(i->rename.to, hidden);
	while ((step = rename_next(&f)) == RENAME_QUERY_OWNER) {
		if ((err = volume_query_replicas(op, &replicas)))
			return err;
		f.is_open = fact_of(volume_seems_open(&replicas));
	}
	if (step == RENAME_FORGET)
		return intent_remove(op->cl, INTENT_RENAME, &i->uuid);
	if (step == RENAME_WITHDRAW)
		return withdraw(op, &f, &twin);
	if (step == RENAME_CONFIRM)
		err = confirm(op, &twin);
	else
		err = move_record(op, op_commit(op), i->rename.to, twin.version ? &twin : NULL);
	if (!err)
		cluster_note(op->cl, "finished the interrupted rename of volume %s to %s", i->name,
			     i->rename.to);
	return err;
}
