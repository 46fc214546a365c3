/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/delete.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "base/error.h"
#include "cluster/ancestry.h"
#include "cluster/copies.h"
#include "cluster/daemons.h"
#include "cluster/shards.h"
#include "cluster/volume.h"
#include "meta/snapshot.h"

#define STEP_WAIT_MS 12000u /* longer than a short step, or the claim of a killed command */

static int check_not_exported(struct cluster *cl, const struct meta_volume *v)
{
	json_t *status;
	int err = daemon_call(cl, "export", v->name, "status", &status);

	json_decref(status);
	if (err == -ETIMEDOUT) /* its leases have run out, but it may continue at any time */
		return cluster_fail(
			cl, -XBD_EINUSE,
			"the export of volume %s on this host is stopped or hung: end it first",
			v->name);
	return err ? 0
		   : cluster_fail(cl, -XBD_EINUSE,
				  "volume %s is exported on this host: stop the export first",
				  v->name);
}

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

static int refuse_owned(struct cluster *cl, const struct meta_volume *v)
{
	return cluster_fail(
		cl, -EBUSY,
		"volume %s is in use: its nodes report that a host has it open; stop that "
		"export first",
		v->name);
}

/* Such a node would keep its replica, after the others have dropped theirs. */
static int check_none_just_started(struct cluster *cl, const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++)
		for (uint32_t k = 0; k < XBD_SLOTS; k++) {
			const struct copy *one = &c->of[i][k];

			if (one->here && one->held && one->unheard && !one->closed &&
			    one->quiet_ms < XBD_HEARD_REST_MS)
				return shards_refuse_just_started(
					cl, c->v,
					k == XBD_SLOT_WITNESS ? c->v->witness.node
							      : c->v->shards[i].member[k].node);
		}
	return 0;
}

/* Both claims, so that no step opens the volume or changes its record. */
static int claim_whole(struct cluster *cl, struct claim claims[2], struct meta_volume *v)
{
	int err = check_not_exported(cl, v);

	claims[0] = (struct claim){CLAIM_STEP, v->uuid};
	if (!err)
		err = claim_take(cl, &claims[0], STEP_WAIT_MS);
	if (err)
		return err;
	err = volume_claim(cl, &claims[1], v);
	if (err)
		claim_release(cl, &claims[0]);
	return err;
}

static int set_intent(struct cluster *cl, enum intent_kind kind, const struct meta_volume *v,
		      const char *target, uint64_t number)
{
	struct meta_intent i = {.kind = kind, .uuid = v->uuid, .number = number};
	int err;

	memcpy(i.name, v->name, sizeof(i.name));
	snprintf(i.target, sizeof(i.target), "%s", target);
	err = meta_intent_set(cl->meta, &i);
	return err ? cluster_fail_meta(cl, err) : 0;
}

static int clear_intent(struct cluster *cl, enum intent_kind kind, const struct xbd_uuid *volume)
{
	int err = meta_intent_clear(cl->meta, kind, volume);

	return err ? cluster_fail_meta(cl, err) : 0;
}

static uint64_t count_held(const struct copies *c)
{
	uint64_t n = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++)
		for (uint32_t k = 0; k < XBD_SLOTS; k++)
			n += !c->of[i][k].here || c->of[i][k].held || !c->of[i][k].says;
	return n;
}

/* A refusal that has dropped nothing must not turn into a deletion later. */
static void withdraw_if_whole(struct cluster *cl, const struct nodes *nodes,
			      const struct copies *before)
{
	char why[CLUSTER_WHY_MAX];
	struct copies now;

	memcpy(why, cl->why, sizeof(why));
	if (!copies_ask(&now, cl, nodes, before->v) && count_held(&now) >= count_held(before))
		(void)meta_intent_clear(cl->meta, INTENT_DELETE, &before->v->uuid);
	copies_free(&now);
	memcpy(cl->why, why, sizeof(why));
}

/* Takes the stores out of `rest` that cannot drop anything now. True = there are some. */
static bool leave_out(struct meta_volume *rest, const struct nodes *nodes, const struct copies *c,
		      const bool *skipped)
{
	bool any = false;

	for (uint32_t i = 0; i < rest->nshards; i++)
		for (uint32_t k = 0; k < XBD_SLOTS; k++) {
			struct meta_member *m =
				k == XBD_SLOT_WITNESS ? &rest->witness : &rest->shards[i].member[k];
			const struct meta_node *n = nodes_find(nodes, m->node);

			if (!(n && skipped[n - nodes->node]) &&
			    (k == XBD_SLOT_WITNESS || !copies_is_lost(c, i, k)))
				continue;
			*m = (struct meta_member){.node = ""};
			any = true;
		}
	return any;
}

struct deletion {
	const struct nodes *nodes;
	struct copies copies;
	struct meta_volume rest;
	bool *skipped; /* by node */
	bool force, recorded;
};

static int drop_volume(struct cluster *cl, struct deletion *d)
{
	const struct meta_volume *v = d->copies.v;
	bool remains;
	int err;

	memcpy(d->rest.shards, v->shards, v->nshards * sizeof(*v->shards));
	leave_out(&d->rest, d->nodes, &d->copies, d->skipped);
	err = shards_check_holders(cl, d->nodes, &d->rest, d->force, d->skipped);
	/* Nodes that were started a moment ago may not know of a host that uses the volume. So all
	 * are asked before the first one drops anything. */
	if (!err && copies_are_owned(&d->copies))
		err = refuse_owned(cl, v);
	if (!err)
		err = check_none_just_started(cl, &d->copies);
	if (!err && meta_is_clone(v))
		err = ancestry_note(cl, v);
	if (!err && !d->recorded)
		err = set_intent(cl, INTENT_DELETE, v, "", copies_epoch(&d->copies, 0));
	if (err)
		return err;
	remains = leave_out(&d->rest, d->nodes, &d->copies, d->skipped);
	err = shards_retire(cl, d->nodes, &d->rest, 0, d->force);
	if (err && !d->recorded)
		withdraw_if_whole(cl, d->nodes, &d->copies);
	for (size_t i = 0; i < d->nodes->n;
	     i++) /* one that is down may hold a copy from before a move */
		remains |= !node_works(&d->nodes->live[i]);
	if (!err && remains)
		err = set_intent(cl, INTENT_PURGE, v, "", 0);
	if (!err && (err = meta_volume_delete(cl->meta, v->name, v->version)))
		cluster_fail_meta(cl, err);
	if (!err)
		(void)meta_intent_clear(cl->meta, INTENT_DELETE, &v->uuid);
	return err;
}

/* recorded: an earlier command has left its intent. */
static int delete_volume(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			 bool force, bool recorded)
{
	struct deletion d = {.nodes = nodes, .rest = *v, .force = force, .recorded = recorded};
	int err = copies_ask(&d.copies, cl, nodes, v);

	d.rest.shards = calloc(v->nshards, sizeof(*v->shards));
	d.skipped = calloc(nodes->n + 1, sizeof(*d.skipped));
	if (!err)
		err = d.rest.shards && d.skipped ? drop_volume(cl, &d)
						 : cluster_fail(cl, -ENOMEM, "out of memory");
	free(d.rest.shards);
	free(d.skipped);
	copies_free(&d.copies);
	return err;
}

/* 0 = the record of this name is that volume's; 1 = there is none, or another's; or an error. */
static int read_record(struct cluster *cl, const char *name, const struct xbd_uuid *uuid,
		       struct meta_volume *v)
{
	int err = meta_volume_get(cl->meta, name, v);

	if (err)
		return err == -XBD_ENOTFOUND ? 1 : cluster_fail_meta(cl, err);
	if (uuid_equal(&v->uuid, uuid))
		return 0;
	meta_volume_free(v);
	return 1;
}

/* 1 = a host has opened the volume since epoch `then`; -EAGAIN: too few nodes respond to rule it
 * out. */
static int was_opened_since(struct cluster *cl, const struct nodes *nodes,
			    const struct meta_volume *v, uint64_t then)
{
	unsigned members = 0, heard = 0;
	struct copies c;
	int err = copies_ask(&c, cl, nodes, v);

	META_MEMBERS (&v->shards[0], k) {
		members++;
		heard += !err && c.of[0][k].here && c.of[0][k].says;
	}
	if (!err && copies_epoch(&c, 0) > then)
		err = 1;
	else if (!err && heard <= members / 2)
		err = cluster_fail(cl, -EAGAIN, "too few of its nodes respond");
	copies_free(&c);
	return err;
}

int volume_finish_delete(struct cluster *cl, const struct nodes *nodes, const struct meta_intent *i)
{
	struct meta_volume v;
	int err = read_record(cl, i->name, &i->uuid, &v);

	if (err)
		return err < 0 ? err : clear_intent(cl, INTENT_DELETE, &i->uuid);
	err = was_opened_since(cl, nodes, &v, i->number);
	if (err > 0) {
		cluster_note(cl, "volume %s is kept: it was used after an interrupted deletion",
			     v.name);
		err = clear_intent(cl, INTENT_DELETE, &i->uuid);
	} else if (!err && !(err = delete_volume(cl, nodes, &v, true, true))) {
		cluster_note(cl, "finished the interrupted deletion of volume %s", v.name);
	}
	meta_volume_free(&v);
	return err;
}

int volume_delete_scratch(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_intent *i)
{
	struct meta_volume v;
	int err = read_record(cl, i->name, &i->uuid, &v);

	if (err)
		return err < 0 ? err : clear_intent(cl, INTENT_SCRATCH, &i->uuid);
	if (v.has_book) /* clones may depend on it */
		cluster_note(cl, "scratch volume %s is kept: a snapshot of it was taken", v.name);
	else if (!(err = delete_volume(cl, nodes, &v, true, true)))
		meta_last_copy_remove(cl->conf, v.name); /* its name is never reused */
	meta_volume_free(&v);
	return err ?: clear_intent(cl, INTENT_SCRATCH, &i->uuid);
}

/* The new record comes first, so that the volume always has one. -XBD_EEXISTS: the name is taken.
 */
static int move_record(struct cluster *cl, const struct meta_volume *old, const char *name)
{
	struct meta_volume v = *old, found;
	int err = read_record(cl, name, &old->uuid, &found);

	if (err < 0)
		return err;
	snprintf(v.name, sizeof(v.name), "%s", name);
	v.version = err ? 0 : found.version;
	if (!err)
		meta_volume_free(&found);
	err = meta_volume_put(cl->meta, &v);
	if (!err)
		err = meta_volume_delete(cl->meta, old->name, old->version);
	return err ? cluster_fail_meta(cl, err) : 0;
}

int volume_finish_rename(struct cluster *cl, const struct meta_intent *i)
{
	struct meta_volume v;
	int err = read_record(cl, i->name, &i->uuid, &v);

	if (!err) {
		err = move_record(cl, &v, i->target);
		meta_volume_free(&v);
	}
	if (err < 0 && err != -XBD_EEXISTS)
		return err;
	return clear_intent(cl, INTENT_RENAME, &i->uuid) ?: err < 0 ? err : 0;
}

static int rename_volume(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			 const char *name)
{
	struct meta_intent intent = {.uuid = v->uuid};
	struct copies c;
	int err = copies_ask(&c, cl, nodes, v);

	if (!err && copies_are_owned(&c))
		err = refuse_owned(cl, v);
	copies_free(&c);
	if (!err)
		err = set_intent(cl, INTENT_RENAME, v, name, 0);
	memcpy(intent.name, v->name, sizeof(intent.name));
	snprintf(intent.target, sizeof(intent.target), "%s", name);
	return err ? err : volume_finish_rename(cl, &intent);
}

int volume_rename(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		  const char *name)
{
	struct meta_volume renamed = *v;
	struct claim claims[2];
	int err;

	snprintf(renamed.name, sizeof(renamed.name), "%s", name);
	if (meta_is_hidden(v) || meta_is_hidden(&renamed))
		return cluster_fail(cl, -EINVAL,
				    "%s is the name of a deleted volume that clones need",
				    meta_is_hidden(v) ? v->name : name);
	err = check_snapshots_not_exported(cl, v) ?: claim_whole(cl, claims, v);
	if (err)
		return err;
	err = rename_volume(cl, nodes, v, name);
	claim_release(cl, &claims[1]);
	claim_release(cl, &claims[0]);
	return err;
}

static int hide_volume(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	char name[XBD_NAME_MAX + 1];

	if (meta_is_hidden(v))
		return 1;
	meta_hidden_name(v, name);
	return ancestry_note(cl, v) ?: rename_volume(cl, nodes, v, name) ?: 1;
}

static int delete_or_hide(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v, bool force)
{
	struct meta_intents intents;
	int err = ancestry_is_pinned(cl, nodes, v);

	if (err)
		return err < 0 ? err : hide_volume(cl, nodes, v);
	err = meta_intents_load(cl->meta, &intents);
	if (err)
		cluster_fail_meta(cl, err);
	else
		err = delete_volume(cl, nodes, v, force,
				    meta_intents_find(&intents, INTENT_DELETE, &v->uuid));
	free(intents.at);
	return err;
}

/* The claim of the book keeps out new pins. */
int volume_delete(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v, bool force)
{
	struct claim claims[2], book = {CLAIM_BOOK, v->uuid};
	int err = claim_whole(cl, claims, v);

	if (err)
		return err;
	err = (v->has_book ? claim_take(cl, &book, STEP_WAIT_MS) : 0)
		      ?: delete_or_hide(cl, nodes, v, force);
	claim_release(cl, &book);
	claim_release(cl, &claims[1]);
	claim_release(cl, &claims[0]);
	return err;
}
