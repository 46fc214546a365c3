/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/node/rebuild.h"

#include <netinet/in.h>
#include <time.h>

#include "base/minmax.h"
#include "base/plural.h"
#include "sys/config/nets.h"
#include "control/claim.h"
#include "control/query/ancestry.h"
#include "control/query/look_up.h"
#include "ops/volume/leftovers.h"
#include "control/query/reconcile.h"

#define ASK_TIMEOUT_MS 5000u
#define UNSEEN_SHARDS  1024u /* numbers that only an unresponsive node may know to be in use */
#define NO_HOST	       "unassigned"
#define WORD_MAX       (2 * XBD_NAME_MAX + 8)

static int check_request(struct cluster *cl, const struct rebuild_request *request)
{
	char word[WORD_MAX], addr[XBD_ADDR_TEXT], why[CONF_WHY_MAX];

	for (const char *list = request->nodes; list_next(&list, word, sizeof(word));)
		if (!nodes_parse_address(word, addr))
			return cluster_fail(cl, -EINVAL, "--nodes: \"%s\" is not an address", word);
	for (const char *list = request->names; list_next(&list, word, sizeof(word));) {
		const char *name = strchr(word, '=');

		if (!name)
			return cluster_fail(cl, -EINVAL, "--names: expected OLD=NEW, not \"%s\"",
					    word);
		if (text_name(name + 1, "volume name", why, sizeof(why)))
			return cluster_fail(cl, -EINVAL, "--names: %s", why);
	}
	return 0;
}

/* Stores that were formatted for one cluster know which it is. */
static int restore_cluster(struct cluster *cl, const char *list)
{
	struct meta_cluster record = {.next_shard = 1};
	struct meta_node n = {0};
	struct xbd_info info;
	char word[WORD_MAX];
	struct commit c = {.cl = cl};
	int err = cluster_result(cl, meta_cluster_get(cl->meta, &record));

	while (err == -XBD_ENOTFOUND && list_next(&list, word, sizeof(word))) {
		if (!nodes_parse_address(word, n.addr) || node_query(cl, &n, &info) ||
		    uuid_zero(&info.cluster))
			continue;
		record.uuid = info.cluster;
		commit_put_cluster(&c, &record);
		return commit_apply(&c);
	}
	return err == -XBD_ENOTFOUND ? 0 : err;
}

/* A node that stands for a store of which only the UUID is known. */
static bool is_stand_in(const struct meta_node *n)
{
	return !strncmp(n->name, "lost-", 5) && n->drained && !n->blocks;
}

static int check_nodes(struct rebuild *r)
{
	size_t heard = 0, silent = 0;

	for (size_t i = 0; i < r->nodes.n; i++) {
		heard += !r->holdings.silent[i];
		silent += r->holdings.silent[i] && !is_stand_in(&r->nodes.node[i]);
	}
	for (size_t i = 0; i < r->nodes.n; i++) {
		const struct meta_node *n = &r->nodes.node[i];
		const struct node_live *live = &r->nodes.live[i];
		const char *why = !live->answers ? live->why
				  : live->info.flags & XBD_INFO_FAILED
					  ? "is out of service after a disk error"
					  : "has stopped responding";

		if (!r->holdings.silent[i] || is_stand_in(n))
			continue;
		r->has_silent_nodes = true;
		if (!r->request->force && GUARD(REBUILD_MAJORITY, silent >= heard))
			return cluster_fail(r->cl, -ENOTCONN,
					    "node %s (%s) %s; use --force to continue without it",
					    n->name, n->addr, why);
		cluster_note(r->cl, "node %s (%s) %s; repeat the rebuild when it is back", n->name,
			     n->addr, why);
	}
	return 0;
}

static int ask_stores(struct rebuild *r)
{
	struct cluster *cl = r->cl;
	uint32_t highest = 0;
	int err = nodes_query(cl, &r->nodes);

	if (!err && !r->nodes.n)
		err = cluster_fail(
			cl, -ENOENT,
			"the metadata has no nodes: list all of them with --nodes ADDRESS,...");
	err = err ?: holdings_ask(&r->holdings, cl, &r->nodes, NULL, ASK_TIMEOUT_MS);
	err = err ?: check_nodes(r) ?: revisions_query(cl, &r->nodes, &r->revisions);
	if (err)
		return err;
	for (size_t i = 0; i < r->holdings.n; i++)
		highest = max_u64(r->holdings.all[i].id, highest);
	if (GUARD(REBUILD_SKIPS_NUMBERS, r->has_silent_nodes) && r->revisions.lost.number)
		highest = min_u64(highest + UNSEEN_SHARDS, XBD_SHARDS_MAX - 1);
	err = meta_shard_ids_skip(cl->meta, highest) ?: meta_intents_load(cl->meta, &r->intents);
	return cluster_result(cl, err);
}

/*
 * So the volume has all its members, and can be moved away from this one like from any dead node.
 * Its address is a port of a known node on which no daemon listens.
 */
static int add_stand_in(struct rebuild *r, const struct reconcile_report *report)
{
	struct meta_node n = {
		.store = report->unknown, .witness = report->unknown_votes, .drained = true};
	struct meta_node *more = reallocarray(r->nodes.node, r->nodes.n + 1, sizeof(*more));
	struct node_live *live = reallocarray(r->nodes.live, r->nodes.n + 1, sizeof(*live));
	struct commit c = rebuild_begin_commit(r);
	char why[80] = "a disk was declared lost";
	struct sockaddr_storage addr;
	int err;

	r->nodes.node = more ?: r->nodes.node;
	r->nodes.live = live ?: r->nodes.live;
	if (!more || !live)
		return cluster_fail_memory(r->cl);
	node_address(&more[0], &addr);
	addr_set_port(&addr, (uint16_t)(1 + r->nodes.n % 1023));
	text_addr_format((struct sockaddr *)&addr, n.addr, sizeof(n.addr));
	snprintf(n.name, sizeof(n.name), "lost-%.8s", UUID_TEXT(&n.store));
	commit_put_node(&c, &n);
	if ((err = rebuild_apply(r, &c)))
		return err;
	live[r->nodes.n] = (struct node_live){.err = -ETIMEDOUT, .why = "does not exist"};
	more[r->nodes.n++] = n;
	if (!report->unknown_lost)
		snprintf(why, sizeof(why), "store %s was not found", UUID_TEXT(&n.store));
	cluster_note(r->cl, "%s: node %s is a placeholder for it; drain it, then remove it", why,
		     n.name);
	return 0;
}

/* What is to be said of it; NULL = a failure, in cl->why. */
static const char *write_volume(struct rebuild *r, struct meta_volume *v)
{
	struct reconcile_report report;
	enum reconcile_outcome outcome = reconcile_volume(v, &r->nodes, &r->holdings, &report);
	const char *what = v->version ? "corrected" : "found";
	struct commit c = rebuild_begin_commit(r);

	if (!v->version && !holdings_have(&r->holdings, &v->uuid, true) &&
	    (outcome == RECONCILE_INCOMPLETE ||
	     (outcome == RECONCILE_CORRECTED && report.lacks_replica)) &&
	    (!r->has_silent_nodes ||
	     GUARD(REBUILD_SKIPS_FAILED, holdings_lack_replica(&r->holdings, &r->nodes, v)) ||
	     GUARD(REBUILD_SKIPS_UNDONE, meta_intents_find(&r->intents, INTENT_PURGE, &v->uuid))))
		outcome = RECONCILE_DELETED; /* its creation was interrupted */
	while (outcome == RECONCILE_UNKNOWN_STORE && (r->request->force || report.unknown_lost)) {
		if (add_stand_in(r, &report))
			return NULL;
		outcome = reconcile_volume(v, &r->nodes, &r->holdings, &report);
		outcome = outcome == RECONCILE_SAME ? RECONCILE_CORRECTED : outcome;
	}
	if (outcome == RECONCILE_SAME)
		return "unchanged";
	if (outcome == RECONCILE_CORRECTED)
		commit_put_volume(&c, v);
	else if (outcome != RECONCILE_DELETED)
		return volume_explain_outcome(r->cl, v->name, (int)outcome, &report) ? NULL : what;
	else if (v->version)
		commit_delete_volume(&c, v);
	if (outcome == RECONCILE_DELETED && !r->has_silent_nodes)
		leftovers_purge_later(&c, &r->holdings, v);
	if (rebuild_apply(r, &c))
		return NULL;
	if (report.guessed && outcome == RECONCILE_CORRECTED)
		cluster_note(r->cl,
			     "volume %s was last opened by an older version: assuming that its "
			     "shards are in numerical order and that the last one has full size",
			     v->name);
	return outcome == RECONCILE_DELETED ? "deleted" : what;
}

/* The name that --names gives it. False = none. */
static bool find_name(const struct rebuild *r, const struct meta_volume *v,
		      char name[XBD_NAME_MAX + 1])
{
	char word[WORD_MAX], *given;

	for (const char *list = r->request->names; list_next(&list, word, sizeof(word));) {
		given = strchr(word, '=');
		if (!given)
			continue;
		*given++ = 0;
		if (!strcmp(word, v->name) || !strcmp(word, UUID_TEXT(&v->uuid))) {
			snprintf(name, XBD_NAME_MAX + 1, "%s", given);
			return strcmp(name, v->name);
		}
	}
	return false;
}

static void rebuild_volume(struct rebuild *r, struct meta_volume *v)
{
	const char *what = write_volume(r, v);
	char name[XBD_NAME_MAX + 1];
	bool deleted = what && !strcmp(what, "deleted");

	if (what && !deleted && find_name(r, v, name)) {
		if (rebuild_rename_volume(r, v, name))
			what = NULL;
		else if (!strcmp(what, "unchanged"))
			what = "renamed";
	}
	if (!what && !r->request->awaits_nodes)
		cluster_note(r->cl, "%s", r->cl->why);
	r->failed += !what;
	if (v->version || !deleted)
		r->request->tell(r->request->ctx, v, what ? what : "failed");
}

/* Another command is creating the volume, or will drop its shards. */
static bool is_in_transit(const struct rebuild *r, const struct xbd_record *rec)
{
	const struct meta_intent *purge =
		meta_intents_find(&r->intents, INTENT_PURGE, &rec->volume);

	if (purge && !purge->purge.only_unopened &&
	    !r->revisions.lost.number) /* deleted without these nodes */
		return true;
	return !r->revisions.lost.number && rec->bal == 1 &&
	       meta_intents_find(&r->intents, INTENT_CREATE, &rec->volume);
}

/* The stores do not know its standbys, and an empty list would let every host offer it. */
static void add_found_volume(struct rebuild *r, struct meta_volume *v)
{
	rebuild_make_name(&v->uuid, v->name);
	if (GUARD(REBUILD_NAMES_NO_HOST, true))
		v->standbys = (struct meta_standbys){1, {NO_HOST}};
	rebuild_volume(r, v);
	if (v->version)
		cluster_note(r->cl,
			     "no host offers volume %s, as its standbys are lost: name them with "
			     "\"xbd volume standby\", or allow all hosts with its --none",
			     v->name);
}

static int rebuild_volumes(struct rebuild *r)
{
	const struct holding *all = r->holdings.all;
	AUTO(meta_volumes) now = {0}; /* with those that were created meanwhile */
	int err = cluster_list_volumes(r->cl, &now);

	if (err)
		return err;
	FOR_EACH (v, r->known)
		if (v->version)
			rebuild_volume(r, v);
	for (size_t i = 0; i < r->holdings.n; i++) {
		struct meta_volume v = {.uuid = all[i].rec.volume, .created = (uint64_t)time(NULL)};

		if ((i && uuid_equal(&all[i - 1].rec.volume, &v.uuid)) ||
		    GUARD(REBUILD_SKIPS_DELETED, is_in_transit(r, &all[i].rec)) ||
		    ancestry_find(now.at, now.n, &v.uuid) ||
		    ancestry_find(r->known.at, r->known.n, &v.uuid))
			continue;
		add_found_volume(r, &v);
		meta_volume_free(&v);
	}
	return 0;
}

/* Only the books know which volumes are clones, and which were deleted. */
static int restore_ancestry(struct rebuild *r)
{
	struct cluster *cl = r->cl;
	AUTO(meta_volumes) all = {0};
	int res = cluster_list_volumes(cl, &all);

	FOR_EACH (old, all) {
		struct meta_volume v = *old;
		int err = ancestry_restore(cl, &r->nodes, &v, all.at, all.n);

		if (err > 0 && strcmp(v.name, old->name)) {
			old->origin = v.origin;
			cluster_note(cl, "volume %s was deleted, and is kept for its clones as %s",
				     old->name, v.name);
			err = rebuild_rename_volume(r, old, v.name);
		} else if (err > 0) {
			err = rebuild_put_volume(r, &v);
		}
		if (err)
			cluster_note(cl, "cannot restore the origin of volume %s: %s", v.name,
				     cl->why);
		r->failed += err && !r->request->force;
	}
	return res;
}

/* A typing error must not pass for a name that was given. */
static int check_names_given(struct cluster *cl, const char *list)
{
	char word[WORD_MAX], *name;

	while (list_next(&list, word, sizeof(word)) && (name = strchr(word, '='))) {
		*name++ = 0;
		if (meta_volume_version(cl->meta, name, &(uint64_t){0}))
			return cluster_fail(cl, -XBD_ENOTFOUND,
					    "--names: no volume has the name or UUID \"%s\"; the "
					    "rest of the rebuild is complete",
					    word);
	}
	return 0;
}

/* The records are read first, so that one that is changed meanwhile is not overwritten. */
static int rebuild_locked(struct rebuild *r)
{
	int err = cluster_list_volumes(r->cl, &r->known) ?: ask_stores(r);
	bool is_outdated = !err && r->revisions.lost.number;

	if (!err)
		err = is_outdated ? rebuild_disarm_records(r) : rebuild_remove_duplicates(r);
	err = err ?: rebuild_volumes(r) ?: GUARD(REBUILD_HIDES_DELETED, restore_ancestry(r));
	if (!err && is_outdated && (!r->failed || r->request->force)) {
		err = commit_end_rebuild(r->cl, &r->nodes, &r->revisions);
		is_outdated = false;
	}
	if (is_outdated && r->has_committed)
		revision_advance_stores(r->cl, &r->nodes);
	if (err || !r->failed)
		return err;
	return cluster_fail(
		r->cl, -XBD_ESTALE, "%u volume%s failed; the rest of the rebuild is complete%s",
		r->failed, PLURAL(r->failed),
		is_outdated ? "; \"xbd meta rebuild --force\" allows changes despite that" : "");
}

int cluster_rebuild(struct cluster *cl, const struct rebuild_request *request)
{
	struct rebuild r = {
		.cl = cl, .request = request, .has_silent_nodes = request->awaits_nodes};
	struct claim plan;
	int err = check_request(cl, request) ?: cluster_open(cl, request->nodes);

	if (!err && request->nodes)
		err = restore_cluster(cl, request->nodes)
			      ?: node_add_listed(cl, request->nodes, true);
	if (err || (err = claim_plan(cl, &plan)))
		return err;
	err = rebuild_locked(&r) ?: check_names_given(cl, request->names);
	claim_release(cl, &plan);
	meta_volumes_free(&r.known);
	holdings_free(&r.holdings);
	nodes_free(&r.nodes);
	free(r.intents.at);
	return err;
}
