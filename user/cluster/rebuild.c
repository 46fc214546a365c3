/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/rebuild.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/minmax.h"
#include "cluster/ancestry.h"
#include "cluster/look_up.h"
#include "cluster/node.h"
#include "cluster/reconcile.h"
#include "cluster/text.h"
#include "config/nets.h"

#define ASK_TIMEOUT_MS 5000u
#define WORD_MAX       (2 * XBD_NAME_MAX + 8)

struct rebuild {
	struct cluster *cl;
	const struct rebuild_request *request;
	struct nodes nodes;
	struct holdings holdings;
	struct meta_volume *known; /* what the records had */
	size_t nknown;
	unsigned failed;
};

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
	int err = meta_cluster_get(cl->meta, &record);

	while (err == -XBD_ENOTFOUND && list_next(&list, word, sizeof(word))) {
		if (!nodes_parse_address(word, n.addr) || node_query(cl, &n, &info) ||
		    uuid_zero(&info.cluster))
			continue;
		record.uuid = info.cluster;
		err = meta_cluster_put(cl->meta, &record);
	}
	return err && err != -XBD_ENOTFOUND ? cluster_fail_meta(cl, err) : 0;
}

/* A node that stands for a store of which only the UUID is known. */
static bool is_stand_in(const struct meta_node *n)
{
	return !strncmp(n->name, "lost-", 5) && n->drained && !n->blocks;
}

static int check_nodes(struct rebuild *r)
{
	for (size_t i = 0; i < r->nodes.n; i++) {
		const struct meta_node *n = &r->nodes.node[i];
		const struct node_live *live = &r->nodes.live[i];
		const char *why =
			!live->answers ? live->why
			: live->info.flags & XBD_INFO_STATES
				? "has stopped responding"
				: "runs an older version of xbd that cannot list its shards";

		if (!r->holdings.silent[i] || is_stand_in(n))
			continue;
		if (!r->request->force)
			return cluster_fail(r->cl, -ENOTCONN,
					    "node %s (%s) %s; use --force to continue without it",
					    n->name, n->addr, why);
		cluster_note(r->cl, "node %s (%s) %s", n->name, n->addr, why);
	}
	return 0;
}

static int ask_stores(struct rebuild *r)
{
	struct cluster *cl = r->cl;
	uint32_t highest = 0;
	int err = nodes_load(cl, &r->nodes);

	if (!err && !r->nodes.n)
		err = cluster_fail(
			cl, -ENOENT,
			"the metadata has no nodes: list all of them with --nodes ADDRESS,...");
	if (!err)
		err = nodes_ask(cl, &r->nodes);
	if (!err)
		err = holdings_ask(&r->holdings, cl, &r->nodes, NULL, ASK_TIMEOUT_MS);
	if (!err)
		err = check_nodes(r);
	if (err)
		return err;
	for (size_t i = 0; i < r->holdings.n; i++)
		highest = max_u64(r->holdings.all[i].id, highest);
	err = meta_shard_ids_skip(cl->meta, highest);
	return err ? cluster_fail_meta(cl, err) : 0;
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
	char why[80] = "a disk was declared lost";
	struct sockaddr_storage addr;
	int err;

	if (!more)
		return cluster_fail(r->cl, -ENOMEM, "out of memory");
	r->nodes.node = more;
	node_address(&more[0], &addr);
	addr_set_port(&addr, (uint16_t)(1 + r->nodes.n % 1023));
	text_addr_format((struct sockaddr *)&addr, n.addr, sizeof(n.addr));
	snprintf(n.name, sizeof(n.name), "lost-%.8s", UUID_TEXT(&n.store));
	err = meta_node_put(r->cl->meta, &n);
	if (err)
		return cluster_fail_meta(r->cl, err);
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
	int err = 0;

	while (outcome == RECONCILE_UNKNOWN_STORE && (r->request->force || report.unknown_lost)) {
		if (add_stand_in(r, &report))
			return NULL;
		outcome = reconcile_volume(v, &r->nodes, &r->holdings, &report);
		outcome = outcome == RECONCILE_SAME ? RECONCILE_CORRECTED : outcome;
	}
	if (outcome == RECONCILE_SAME)
		return "unchanged";
	if (outcome == RECONCILE_CORRECTED)
		err = meta_volume_put(r->cl->meta, v);
	else if (outcome != RECONCILE_DELETED)
		return volume_explain_outcome(r->cl, v->name, (int)outcome, &report) ? NULL : what;
	else if (v->version)
		err = meta_volume_delete(r->cl->meta, v->name, v->version);
	if (err)
		return cluster_fail_meta(r->cl, err) ? NULL : what;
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

/* The old record goes first: two of one volume could be deleted one by one, with the data. */
static int rename_volume(struct cluster *cl, struct meta_volume *v, const char *name)
{
	struct meta_volume other;
	int err = meta_volume_get(cl->meta, name, &other);

	if (!err) {
		meta_volume_free(&other);
		return cluster_fail(cl, -XBD_EEXISTS, "--names: a volume named %s already exists",
				    name);
	}
	if (err == -XBD_ENOTFOUND)
		err = meta_volume_delete(cl->meta, v->name, v->version);
	if (!err) {
		snprintf(v->name, sizeof(v->name), "%s", name);
		v->version = 0;
		err = meta_volume_put(cl->meta, v);
	}
	return err ? cluster_fail_meta(cl, err) : 0;
}

static void rebuild_volume(struct rebuild *r, struct meta_volume *v)
{
	const char *what = write_volume(r, v);
	char name[XBD_NAME_MAX + 1];
	bool deleted = what && !strcmp(what, "deleted");

	if (what && !deleted && find_name(r, v, name)) {
		if (rename_volume(r->cl, v, name))
			what = NULL;
		else if (!strcmp(what, "unchanged"))
			what = "renamed";
	}
	if (!what) {
		cluster_note(r->cl, "%s", r->cl->why);
		r->failed++;
	}
	if (v->version || !deleted)
		r->request->tell(r->request->ctx, v, what ? what : "failed");
}

static bool is_known(const struct rebuild *r, const struct xbd_uuid *volume)
{
	for (size_t i = 0; i < r->nknown; i++)
		if (uuid_equal(&r->known[i].uuid, volume))
			return true;
	return false;
}

static void rebuild_volumes(struct rebuild *r)
{
	const struct holding *all = r->holdings.all;

	for (size_t i = 0; i < r->nknown; i++)
		rebuild_volume(r, &r->known[i]);
	for (size_t i = 0; i < r->holdings.n; i++) {
		struct meta_volume v = {.uuid = all[i].rec.volume, .created = (uint64_t)time(NULL)};

		if ((i && uuid_equal(&all[i - 1].rec.volume, &v.uuid)) || is_known(r, &v.uuid))
			continue;
		snprintf(v.name, sizeof(v.name), "volume-%.8s", UUID_TEXT(&v.uuid));
		rebuild_volume(r, &v);
		meta_volume_free(&v);
	}
}

/* Only the books know which volumes are clones, and which were deleted. */
static int restore_ancestry(struct rebuild *r)
{
	struct cluster *cl = r->cl;
	struct meta_volume *all;
	size_t n;
	int err = meta_volume_list(cl->meta, &all, &n);

	if (err)
		return cluster_fail_meta(cl, err);
	for (size_t i = 0; i < n; i++) {
		struct meta_volume v = all[i];

		err = ancestry_restore(cl, &r->nodes, &v, all, n);
		if (err > 0 && strcmp(v.name, all[i].name)) {
			all[i].origin = v.origin;
			cluster_note(cl, "volume %s was deleted, and is kept for its clones as %s",
				     all[i].name, v.name);
			err = rename_volume(cl, &all[i], v.name);
		} else if (err > 0 && (err = meta_volume_put(cl->meta, &v))) {
			cluster_fail_meta(cl, err);
		}
		if (err)
			cluster_note(cl, "cannot restore the origin of volume %s: %s", v.name,
				     cl->why);
		r->failed += err && !r->request->force;
	}
	meta_volume_list_free(all, n);
	return 0;
}

/* A typing error must not pass for a name that was given. */
static int check_names_given(struct cluster *cl, const char *list)
{
	struct meta_volume v;
	char word[WORD_MAX], *name;

	while (list_next(&list, word, sizeof(word)) && (name = strchr(word, '='))) {
		*name++ = 0;
		if (meta_volume_get(cl->meta, name, &v))
			return cluster_fail(cl, -XBD_ENOTFOUND,
					    "--names: no volume has the name or UUID \"%s\"; the "
					    "rest of the rebuild is complete",
					    word);
		meta_volume_free(&v);
	}
	return 0;
}

int cluster_rebuild(struct cluster *cl, const struct rebuild_request *request)
{
	struct rebuild r = {.cl = cl, .request = request};
	int err = check_request(cl, request);

	if (!err)
		err = cluster_open(cl, request->nodes);
	if (!err && request->nodes)
		err = restore_cluster(cl, request->nodes);
	if (!err && request->nodes)
		err = node_add_listed(cl, request->nodes, true);
	/* before the stores are asked: then a record that is changed meanwhile is not overwritten
	 */
	if (!err && (err = meta_volume_list(cl->meta, &r.known, &r.nknown)))
		cluster_fail_meta(cl, err);
	if (!err)
		err = ask_stores(&r);
	if (!err) {
		rebuild_volumes(&r);
		err = restore_ancestry(&r);
	}
	meta_volume_list_free(r.known, r.nknown);
	holdings_free(&r.holdings);
	nodes_free(&r.nodes);
	if (!err && r.failed)
		err = cluster_fail(cl, -XBD_ESTALE,
				   "%u volume%s failed; the rest of the rebuild is complete",
				   r.failed, r.failed == 1 ? "" : "s");
	return err ? err : check_names_given(cl, request->names);
}
