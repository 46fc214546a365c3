/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "ops/owner.h"

#include "base/json_text.h"
#include "control/commit/commit.h"
#include "control/meta/relay.h"
#include "control/query/daemons.h"
#include "ops/snapshot_limits.h"

#define CHANGE_MS 30000 /* longer than the owner tries */
#define CLAIM_MS  60000u
#define RELAY_MS  5000u
#define OWNERS	  4 /* that one change follows */

static json_t *make_request(const struct meta_volume *v, json_t *args)
{
	json_object_set_new(args, "cmd", json_string("book"));
	json_object_set_new(args, "volume", json_string(UUID_TEXT(&v->uuid)));
	return args;
}

/* Commands take turns on a closed volume: each would end the opening that the other one uses. */
static int lock_book(struct owner *r, const struct meta_volume *v)
{
	int err = uuid_zero(&r->locked)
			  ? GUARD(BOOK_LOCK,
				  claim_take(r->cl, &(struct claim){CLAIM_BOOK, v->uuid}, CLAIM_MS))
			  : 0;

	if (!err)
		r->locked = v->uuid;
	return err;
}

void owner_hold(struct owner *r)
{
	r->holds = true;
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
		return "it has too many shards for snapshots: see \"Limits of snapshots\" in "
		       "xbd(7)";
	case -XBD_EFORMAT:
		return "a newer version of xbd has written its snapshot catalog: upgrade the "
		       "exporting host";
	case -XBD_EFENCED:
		return "other hosts keep taking it over, and the change may have taken effect";
	default:
		return xbd_strerror(err);
	}
}

static int check_reply(struct cluster *cl, const struct meta_volume *v, const json_t *reply)
{
	const char *why = get_text(reply, "why");
	int err = (int)daemon_number(reply, "result");

	if (!err)
		return 0;
	return cluster_fail(cl, err, "volume %s: %s", v->name, *why ? why : owner_explain(err));
}

/* These changes drop a snapshot, data or a key. */
static bool destroys(const json_t *request)
{
	static const char *const changes[] = {"delete",	  "delete-unheld", "unpin",	"retire",
					      "rollback", "discard",	   "prune-keys"};

	for (size_t i = 0; i < sizeof(changes) / sizeof(*changes); i++)
		if (!strcmp(get_text(request, "change"), changes[i]))
			return true;
	return false;
}

static int obtain_permit(struct owner *r, const struct meta_volume *v)
{
	struct permit permit;

	return commit_permit(&(struct commit){.cl = r->cl, .nodes = r->nodes}, &v->uuid, &permit);
}

static int poll_owner(struct owner *r, const struct meta_volume *v, json_t *request, json_t **reply)
{
	int err = destroys(request) ? GUARD(OWNER_PERMIT, obtain_permit(r, v)) : 0;

	if (err)
		return err;
	if (r->run_here)
		return r->run_here(r->ctx, request, reply) ?: check_reply(r->cl, v, *reply);
	for (struct deadline d = {CHANGE_MS};;) {
		/* After a long stall, the names in the request may mean something else. */
		if (GUARD(REQUEST_LOCKS, meta_renew_locks(r->cl->meta) == -ENOLCK))
			return cluster_result(r->cl, -ENOLCK);
		err = owner_call(r, v, json_incref(request), reply);
		if (err || daemon_true(*reply, "done"))
			return owner_explain_refusal(r->cl, err) ?: check_reply(r->cl, v, *reply);
		json_decref(*reply);
		*reply = NULL;
		if ((err = cluster_wait(r->cl, &d)))
			return cluster_fail(
				r->cl, err,
				"volume %s %s, and the change may still take effect: see "
				"\"xbd status\", and repeat the command",
				v->name, err == -EINTR ? "has not replied yet" : "has no quorum");
	}
}

static int ask_owner(struct owner *r, const struct meta_volume *v, json_t *request, json_t **reply)
{
	json_auto_t *got = NULL;
	int err;

	/* An export on this host needs neither the lock nor a query. */
	r->remote = false;
	r->kind = "export";
	for (int tries = 0; (err = poll_owner(r, v, request, &got)); tries++) {
		json_decref(got);
		got = NULL;
		if (!owner_has_left(err) || r->run_here || tries == OWNERS ||
		    (err = lock_book(r, v) ?: owner_reach(r, v)))
			break;
	}
	if (!r->holds)
		owner_release(r);
	json_decref(request);
	if (reply)
		*reply = json_incref(got);
	return err;
}

int owner_change(struct owner *r, const struct meta_volume *v, const char *change, json_t *args,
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

int owner_keep(struct owner *r, const struct meta_volume *v)
{
	owner_hold(r);
	return ask_owner(r, v, make_request(v, json_object()), NULL);
}

/* Takes the reply. 1 = the change is not done yet. */
static int take_reply(const struct owner_request *q, json_t *reply)
{
	int res = check_reply(q->owner->cl, q->v, reply) ?: !daemon_true(reply, "done");

	if (json_object_get(reply, "error"))
		res = cluster_fail(q->owner->cl, -EPROTO, "volume %s: %s", q->v->name,
				   get_text(reply, "error"));
	json_decref(reply);
	return res;
}

/* Every owner gets its request, also after an error. Returns as take_reply. */
static int poll_all(const struct owner_request *all, unsigned n)
{
	struct meta_call calls[XBD_GROUP_MAX] = {0}, *call = calls;
	struct cluster *cl = all->owner->cl;
	int result = 0, err;

	XBD_ASSERT(n <= XBD_GROUP_MAX);
	for (const struct owner_request *q = all; q < all + n; q++) {
		json_t *request = make_request(q->v, q->args), *reply;
		int res = 0;

		if (q->owner->remote)
			*call++ = (struct meta_call){q->v->name, request};
		else
			res = owner_call(q->owner, q->v, json_incref(request), &reply)
				      ?: take_reply(q, reply);
		result = res < 0 ? res : result ?: res;
	}
	err = meta_relay_ask_all(cl->meta, calls, (unsigned)(call - calls), RELAY_MS);
	call = calls;
	for (const struct owner_request *q = all; q < all + n; q++) {
		int res = q->owner->remote ? take_reply(q, call++->answer) : 0;

		result = res < 0 ? res : result ?: res;
	}
	return err == -ETIME ? err : cluster_result(cl, err) ?: result;
}

int owner_change_all(const struct owner_request *all, unsigned n)
{
	struct cluster *cl = all->owner->cl;
	struct deadline d = {CHANGE_MS};
	int res;

	while ((res = poll_all(all, n)) > 0)
		if ((res = cluster_wait(cl, &d)))
			return res == -EINTR
				       ? res
				       : cluster_fail(cl, res,
						      "a volume has no quorum: see \"xbd status\"");
	if (owner_has_left(res) || res == -EAGAIN)
		return cluster_fail(cl, -EAGAIN,
				    "the owner of a volume was too slow, or it or a node has "
				    "changed: see \"xbd status\", and repeat the command");
	return owner_explain_refusal(cl, res);
}

static int set_has_book(struct commit *c, struct meta_volume *v, void *uuid)
{
	if (GUARD(BOOK_SAME_VOLUME, !uuid_equal(&v->uuid, uuid)))
		return cluster_fail(c->cl, -XBD_ENOTFOUND, "volume %s was deleted", v->name);
	if (!v->has_book)
		commit_put_volume(c, v);
	v->has_book = true;
	return limits_check_shards(c->cl, v);
}

int owner_allow_book(struct owner *r, const struct meta_volume *v)
{
	const struct commit base = {.cl = r->cl, .nodes = r->nodes};
	struct xbd_uuid uuid = v->uuid;
	int err = limits_check_shards(r->cl, v);

	if (err || v->has_book)
		return err;
	err = ask_owner(r, v, make_request(v, json_object()), NULL); /* it must be in reach */
	return err ?: commit_edit_volume(&base, v->name, set_has_book, &uuid);
}
