/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/owner.h"

#include <string.h>

#include "admin/admin.h"
#include "base/error.h"
#include "cluster/ask.h"
#include "cluster/claim.h"
#include "cluster/daemons.h"
#include "cluster/text.h"
#include "io/clock.h"
#include "meta/relay.h"

#define CHANGE_MS 30000 /* longer than the owner tries */
#define CLAIM_MS  60000u
#define PROBE_MS  1500u
#define OWNERS	  4 /* that one change follows */

static json_t *make_request(const struct meta_volume *v, json_t *args)
{
	json_object_set_new(args, "cmd", json_string("book"));
	json_object_set_new(args, "volume", json_string(UUID_TEXT(&v->uuid)));
	return args;
}

static bool is_exported_here(const struct cluster *cl, const struct meta_volume *v)
{
	char path[ADMIN_PATH_MAX];

	return !admin_path(path, sizeof(path), cl->conf->run_dir, "export", v->name) &&
	       admin_pid(path) > 0;
}

/* Quicker than step_reach, which waits until the stores hear an idle owner again. */
static bool is_answered_remotely(struct stepper *r, const struct meta_volume *v)
{
	json_t *probe = make_request(v, json_object()), *reply = NULL;
	bool answered = move_is_remote(r->cl, r->nodes, v) &&
			!meta_relay_ask(r->cl->meta, v->name, probe, PROBE_MS, &reply);

	json_decref(probe);
	json_decref(reply);
	return answered;
}

/* Commands take turns on a closed volume: each would end the opening that the other one uses. */
static int reach_owner(struct stepper *r, const struct meta_volume *v, bool is_retry)
{
	int err;

	r->remote = false;
	r->kind = "export";
	if (!is_retry && is_exported_here(r->cl, v))
		return 0;
	err = r->has_claim ? 0 : claim_take(r->cl, &(struct claim){CLAIM_BOOK, v->uuid}, CLAIM_MS);
	if (err)
		return err;
	r->has_claim = true;
	r->remote = !r->maintenance && is_answered_remotely(r, v);
	err = r->remote ? 0 : step_reach(r, v, r->keeps_owner || r->unasked);
	return err ?: *r->stop ? cluster_fail(r->cl, -EINTR, "interrupted") : 0;
}

void owner_hold(struct stepper *r)
{
	r->holds = true;
}

void owner_release(struct stepper *r, const struct meta_volume *v)
{
	step_leave(r);
	if (r->has_claim)
		claim_release(r->cl, &(struct claim){CLAIM_BOOK, v->uuid});
	r->holds = r->has_claim = false;
}

const char *owner_explain(int err)
{
	switch (err) {
	case -ETIMEDOUT:
		return "too few of its replicas are up to date and respond: see \"xbd status\"";
	case -ENOSPC:
		return "its stores are too full: see \"xbd df\", then delete snapshots or add "
		       "nodes";
	case -E2BIG:
		return "it has too many shards for snapshots: see \"Snapshots\" in xbd(7)";
	case -EPROTONOSUPPORT:
		return "a node runs a version of xbd without snapshots: upgrade it";
	case -XBD_EFORMAT:
		return "a newer version of xbd has written its book: upgrade the exporting host";
	case -XBD_EFENCED:
		return "other hosts keep taking it over, and the change may have taken effect";
	default:
		return xbd_strerror(err);
	}
}

static int check_reply(struct cluster *cl, const struct meta_volume *v, const json_t *reply)
{
	const char *why = daemon_text(reply, "why");
	int err = (int)daemon_number(reply, "result");

	if (!err)
		return 0;
	return cluster_fail(cl, err, "volume %s: %s", v->name, *why ? why : owner_explain(err));
}

static int poll_owner(struct stepper *r, const struct meta_volume *v, json_t *request,
		      json_t **reply)
{
	struct move m = {.cl = r->cl, .v = *v, .remote = r->remote, .kind = r->kind};

	for (int64_t since_ms = clock_now_ms();;) {
		int err = move_export_call(&m, json_incref(request), reply);

		if (err == -EPROTO && (strstr(r->cl->why, "does not know this command") ||
				       strstr(r->cl->why, "does not support this command")))
			return cluster_fail(r->cl, -EOPNOTSUPP,
					    "the export of volume %s runs an older version of xbd: "
					    "upgrade and restart it",
					    v->name);
		if (err || daemon_true(*reply, "done"))
			return err ?: check_reply(r->cl, v, *reply);
		json_decref(*reply);
		*reply = NULL;
		if (*r->stop || clock_now_ms() - since_ms > CHANGE_MS)
			return cluster_fail(
				r->cl, *r->stop ? -EINTR : -ETIMEDOUT,
				"volume %s %s, and the change may still take effect: see "
				"\"xbd status\", and repeat the command",
				v->name, *r->stop ? "has not replied yet" : "has no quorum");
		cluster_sleep_ms(r->cl, step_poll_ms(since_ms));
	}
}

static bool has_left(int err)
{
	return err == -XBD_EFENCED || err == -ENOENT || err == -ECONNREFUSED ||
	       err == -ECONNRESET || err == -EPIPE || err == -ETIME;
}

static int ask_owner(struct stepper *r, const struct meta_volume *v, json_t *request,
		     json_t **reply)
{
	json_t *got = NULL;
	int err;

	for (int tries = 0;; tries++) {
		err = reach_owner(r, v, tries);
		if (err)
			break;
		err = poll_owner(r, v, request, &got);
		if (err) {
			json_decref(got);
			got = NULL;
		}
		if (!has_left(err) || tries == OWNERS - 1)
			break;
		step_leave(r);
	}
	if (!r->holds)
		owner_release(r, v);
	json_decref(request);
	if (reply)
		*reply = got;
	else
		json_decref(got);
	return err;
}

int owner_change(struct stepper *r, const struct meta_volume *v, const char *change, json_t *args,
		 json_t **reply)
{
	struct xbd_uuid id;

	if (reply)
		*reply = NULL;
	if (!args || xbd_uuid_random(&id)) {
		json_decref(args);
		return cluster_fail(r->cl, -ENOMEM, "out of memory or random numbers");
	}
	if (!json_object_get(args, "id"))
		json_object_set_new(args, "id", json_string(UUID_TEXT(&id)));
	json_object_set_new(args, "change", json_string(change));
	return ask_owner(r, v, make_request(v, args), reply);
}

/* A node that is down is no obstacle. If it returns too old, the owner does without it. */
static int check_nodes(struct stepper *r, const struct meta_volume *v)
{
	const struct meta_node *asked[WIRE_CALLS_MAX];
	struct wire_call calls[WIRE_CALLS_MAX];
	struct meta_volume with_book = *v;
	unsigned n = 0;
	int err = 0;

	with_book.has_book = true;
	for (size_t i = 0; i < r->nodes->n && n < WIRE_CALLS_MAX; i++) {
		if (!node_count_shards(r->nodes->node[i].name, v, 1))
			continue;
		asked[n] = &r->nodes->node[i];
		calls[n++] = node_info_call(&r->nodes->node[i], 0);
	}
	ask_quickly(r->cl, calls, n);
	for (unsigned i = 0; i < n && !err; i++)
		if (!calls[i].err)
			err = node_check_version(r->cl, asked[i], &calls[i].info, &with_book);
	return err;
}

struct book_edit {
	struct cluster *cl;
	const struct meta_volume *v;
};

static int set_has_book(struct meta_volume *v, void *ctx)
{
	const struct book_edit *e = ctx;
	bool had = v->has_book;

	if (!uuid_equal(&v->uuid, &e->v->uuid))
		return cluster_fail(e->cl, -XBD_ENOTFOUND, "volume %s was deleted", v->name);
	v->has_book = true;
	return !had;
}

int owner_allow_book(struct stepper *r, const struct meta_volume *v)
{
	if (v->has_book)
		return 0;
	if (v->nshards > XBD_BOOK_SHARDS)
		return cluster_fail(r->cl, -E2BIG,
				    "volume %s has %u shards, and snapshots allow %u", v->name,
				    v->nshards, XBD_BOOK_SHARDS);
	return check_nodes(r, v) ?: ask_owner(r, v, make_request(v, json_object()), NULL) ?:
	       cluster_edit_volume(r->cl, v->name, set_has_book, &(struct book_edit){r->cl, v});
}
