/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/etcd_members.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "control/meta/etcd_private.h"
#include "sys/io/clock.h"

#define LIST_MS 2000u

/*
 * A URL of the settings or of the list of members. It is asked for its status, then for the list.
 * If it denies its status, the list stands in for it, and is first asked for with a leader
 * required.
 */
struct target {
	char url[ETCD_URL_MAX];
	char why[sizeof(((struct etcd_member *)NULL)->why)];
	json_t *status, *list;
	bool denies_status, has_leader, is_learner; /* the last is set only with the first */
};

struct roll_call {
	struct etcd_client *c;
	struct target at[HTTP_SLOTS];
	unsigned n, pending;
	const char *token;
	bool needs_login;
	const struct target *best; /* whose list counts */
};

static uint64_t get_number(const json_t *o, const char *key)
{
	return etcd_unpack_number(json_object_get(o, key));
}

static uint64_t get_header(const json_t *reply, const char *key)
{
	return get_number(json_object_get(reply, "header"), key);
}

static const char *get_text(const json_t *text)
{
	return json_string_value(text) ?: "";
}

static int compare_members(const void *left, const void *right)
{
	const struct etcd_member *a = left, *b = right;

	return strcmp(a->name, b->name) ?: strcmp(a->peer_url, b->peer_url);
}

static void decode_members(const json_t *reply, struct etcd_members *out)
{
	const json_t *list = json_object_get(reply, "members");

	*out = (struct etcd_members){.cluster_id = get_header(reply, "cluster_id")};
	for (; out->n < json_array_size(list) && out->n < ETCD_MEMBERS_MAX; out->n++) {
		const json_t *o = json_array_get(list, out->n);
		struct etcd_member *m = &out->at[out->n];

		m->id = get_number(o, "ID");
		snprintf(m->name, sizeof(m->name), "%s", get_text(json_object_get(o, "name")));
		snprintf(m->peer_url, sizeof(m->peer_url), "%s",
			 get_text(json_array_get(json_object_get(o, "peerURLs"), 0)));
		snprintf(m->client_url, sizeof(m->client_url), "%s",
			 get_text(json_array_get(json_object_get(o, "clientURLs"), 0)));
		m->learner = json_is_true(json_object_get(o, "isLearner"));
		m->started = *m->client_url;
	}
	qsort(out->at, out->n, sizeof(*out->at), compare_members);
}

static void query_target(struct roll_call *r, struct target *t, const char *method)
{
	struct etcd_call call = {.method = method, .request = json_object()};
	const bool needs_leader = t->denies_status && t->has_leader;

	r->pending += !etcd_send(r->c, t->url, &call,
				 (struct http_request){.token = r->token,
						       .slot = (unsigned)(t - r->at),
						       .without_leader = !needs_leader});
	json_decref(call.request);
}

static void add_target(struct roll_call *r, const char *url)
{
	FOR_EACH (t, *r)
		if (!strcmp(t->url, url))
			return;
	if (r->n == HTTP_SLOTS || !etcd_is_url(url))
		return;
	snprintf(r->at[r->n].url, sizeof(r->at->url), "%s", url);
	snprintf(r->at[r->n].why, sizeof(r->at->why), "no reply");
	query_target(r, &r->at[r->n++], "maintenance/status");
}

/* A member that was cut off has an old list. */
static bool knows_more(const struct target *a, const struct target *b)
{
	if (a->has_leader != b->has_leader)
		return a->has_leader;
	return get_number(a->status, "raftIndex") > get_number(b->status, "raftIndex");
}

static void take_refusal(struct roll_call *r, struct target *t, int err)
{
	const char *said = r->c->said;

	snprintf(t->why, sizeof(t->why), "%.159s", said);
	t->is_learner = t->denies_status && strstr(said, "not supported for learner");
	if (err == -EACCES && !t->status && !t->denies_status)
		t->denies_status = t->has_leader = true;
	else if (t->denies_status && t->has_leader && strstr(said, "no leader"))
		t->has_leader = false;
	else
		return;
	query_target(r, t, "cluster/member/list");
}

static void take_reply(struct roll_call *r, int err, const struct http_answer *a)
{
	struct target *t = &r->at[a->slot];
	struct etcd_call call = {0};
	json_t *member, *url;
	size_t i, k;

	r->pending--;
	err = etcd_take_reply(r->c, &call, err, a);
	r->needs_login |= err == -EKEYEXPIRED;
	if (err) {
		take_refusal(r, t, err);
		return;
	}
	if (t->denies_status) {
		t->status = json_incref(call.answer);
	} else if (!t->status) {
		t->status = call.answer;
		t->has_leader = get_number(t->status, "leader");
		query_target(r, t, "cluster/member/list");
		return;
	}
	t->list = call.answer;
	if (!r->best || knows_more(t, r->best))
		r->best = t;
	json_array_foreach(json_object_get(t->list, "members"), i, member)
		json_array_foreach(json_object_get(member, "clientURLs"), k, url)
			add_target(r, get_text(url));
}

/* A learner serves no list, so only its URL identifies it if it denies its status. */
static bool is_member(const struct target *t, uint64_t cluster_id, const struct etcd_member *m)
{
	if (t->is_learner)
		return m->learner && !strcmp(t->url, m->client_url);
	return get_header(t->status, "member_id") == m->id &&
	       get_header(t->status, "cluster_id") == cluster_id;
}

static void take_state(const struct roll_call *r, uint64_t cluster_id, struct etcd_member *m)
{
	snprintf(m->why, sizeof(m->why), m->started ? "no usable URL" : "it has never started");
	for (unsigned i = 0; i < r->c->urls.n; i++)
		m->configured |= !strcmp(r->c->urls.at[i], m->client_url);
	FOR_EACH (t, *r) {
		if (!is_member(t, cluster_id, m)) {
			if (!strcmp(t->url, m->client_url))
				snprintf(m->why, sizeof(m->why), "%s",
					 t->status ? "another member replies at its URL" : t->why);
			continue;
		}
		m->responds = m->started = true;
		m->why[0] = 0;
		memcpy(m->client_url, t->url, sizeof(t->url));
		m->denies_status = t->denies_status;
		m->has_leader = t->has_leader;
		m->leader = get_number(t->status, "leader") == m->id;
		snprintf(m->version, sizeof(m->version), "%s",
			 get_text(json_object_get(t->status, "version")));
		m->raft_index = get_number(t->status, "raftIndex");
		m->db_size = get_number(t->status, "dbSize");
		m->db_in_use = get_number(t->status, "dbSizeInUse");
		return;
	}
}

/* True if nothing more can be learned: all members have replied, and the leader has listed them. */
static bool tally(const struct roll_call *r, struct etcd_members *out)
{
	bool is_complete = true;

	if (!r->best)
		return false;
	decode_members(r->best->list, out);
	FOR_EACH (m, *out) {
		take_state(r, out->cluster_id, m);
		is_complete &=
			m->responds &&
			(!m->leader || m->raft_index <= get_number(r->best->status, "raftIndex"));
	}
	return is_complete;
}

static int call_roll(struct etcd_client *c, const char *token, unsigned timeout_ms,
		     struct etcd_members *out, char *why, size_t why_size)
{
	struct roll_call r = {.c = c, .token = token};
	int64_t end = clock_now_ms() + timeout_ms, left;
	struct http_answer a;
	int err = 0;

	for (unsigned i = 0; i < c->urls.n; i++)
		add_target(&r, c->urls.at[i]);
	while (r.pending && err != -ECANCELED && (left = end - clock_now_ms()) > 0) {
		err = http_wait(c->calls, (unsigned)left, &a);
		if (err == -EAGAIN || err == -ECANCELED)
			continue;
		take_reply(&r, err, &a);
		if (tally(&r, out))
			break;
	}
	http_cancel(c->calls);
	FOR_EACH (t, r) {
		json_decref(t->status);
		json_decref(t->list);
	}
	if (err == -ECANCELED)
		return text_why(why, why_size, err, "the request was cancelled");
	if (r.best)
		return 0;
	FOR_EACH (t, r)
		if (t->denies_status && !r.needs_login)
			return text_why(why, why_size, META_EUNREACHABLE,
					"etcd at %s does not list its members: %s", t->url, t->why);
	return text_why(why, why_size, r.needs_login ? -EKEYEXPIRED : META_EUNREACHABLE,
			"no etcd member responds (%s: %s)", r.at->url, r.at->why);
}

/* Consumes the request. *reply may be NULL. */
static int call_any(struct etcd_client *c, const char *method, json_t *request, json_t **reply,
		    char why[META_WHY_MAX])
{
	struct etcd_call call = {.method = method, .request = request};
	int err = etcd_client_call(c, &call, why, META_WHY_MAX);

	if (reply)
		*reply = call.answer;
	else
		json_decref(call.answer);
	return err;
}

static int finish(int err, const char *cause, char *why, size_t why_size)
{
	return err ? text_why(why, why_size, err, "%s", cause) : 0;
}

/*
 * A member may work although this host cannot reach it, as behind a proxy. One that the settings
 * name must respond: the peers of etcd 3.5 stay connected to a member that hangs.
 */
static void ask_peers(struct etcd_client *c, struct etcd_members *all)
{
	const struct etcd_member *peer = NULL;
	const char *metrics = NULL;
	char line[160];

	FOR_EACH (m, *all)
		if (m->has_leader && (!peer || m->leader))
			peer = m;
	FOR_EACH (m, *all) {
		if (!peer || m->responds || !m->started || m->configured)
			continue;
		metrics = metrics ?: etcd_client_metrics(c, peer->client_url);
		snprintf(line, sizeof(line),
			 "\netcd_network_active_peers{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64
			 "\"} 1",
			 peer->id, m->id);
		m->connected = strstr(metrics, line);
	}
}

/* A login needs a quorum, and only recent versions of etcd require one for these queries. */
int etcd_members_list(struct etcd_client *c, unsigned timeout_ms, struct etcd_members *out,
		      char *why, size_t why_size)
{
	char cause[META_WHY_MAX];
	int err;

	out->n = 0;
	err = call_roll(c, NULL, timeout_ms, out, cause, sizeof(cause));
	if (err == -EKEYEXPIRED)
		err = call_any(c, "cluster/member/list", json_object(), NULL, cause)
			      ?: call_roll(c, c->token, timeout_ms, out, cause, sizeof(cause));
	if (!err)
		ask_peers(c, out);
	return finish(err == -EKEYEXPIRED ? -EACCES : err, cause, why, why_size);
}

const struct etcd_member *etcd_members_find(const struct etcd_members *all, const char *peer_url)
{
	FOR_EACH (m, *all)
		if (!strcmp(m->peer_url, peer_url))
			return m;
	return NULL;
}

/* By text, since status codes differ between versions. The first match counts. */
static int classify(int err, const char *cause)
{
	static const struct {
		const char *text;
		int err;
	} refusals[] = {
		{"in sync with leader", -EAGAIN},
		{"unhealthy cluster", -EAGAIN},
		{"not enough started members", -EAGAIN},
		{"too many learner", -EBUSY},
		{"member not found", -ENOENT},
		{"ID not found", -ENOENT},
		{"ID removed", -ENOENT},
		{"can only promote a learner", -EALREADY},
		{"has been compacted", -EALREADY},
	};

	for (size_t i = 0; err == -EIO && i < sizeof(refusals) / sizeof(*refusals); i++)
		if (strstr(cause, refusals[i].text))
			return refusals[i].err;
	return err;
}

int etcd_member_add_learner(struct etcd_client *c, const char *peer_url, struct etcd_members *out,
			    char *why, size_t why_size)
{
	char cause[META_WHY_MAX];
	json_t *reply;
	int err = call_any(c, "cluster/member/add",
			   json_pack("{s:[s], s:b}", "peerURLs", peer_url, "isLearner", true),
			   &reply, cause);

	decode_members(reply, out);
	json_decref(reply);
	/* An earlier attempt may have added it, and etcd checks other things first. */
	if (err == -EIO && !etcd_members_list(c, LIST_MS, out, NULL, 0) &&
	    etcd_members_find(out, peer_url))
		return 0;
	return finish(classify(err, cause), cause, why, why_size);
}

static int change_member(struct etcd_client *c, const char *method, uint64_t id, int harmless,
			 char *why, size_t why_size)
{
	char cause[META_WHY_MAX];
	int err = call_any(c, method, json_pack("{s:o}", "ID", etcd_pack_number(id)), NULL, cause);

	err = classify(err, cause);
	return err == harmless ? 0 : finish(err, cause, why, why_size);
}

int etcd_member_promote(struct etcd_client *c, uint64_t id, char *why, size_t why_size)
{
	return change_member(c, "cluster/member/promote", id, -EALREADY, why, why_size);
}

int etcd_member_move(struct etcd_client *c, uint64_t id, const char *peer_url, char *why,
		     size_t why_size)
{
	json_t *request =
		json_pack("{s:o, s:[s]}", "ID", etcd_pack_number(id), "peerURLs", peer_url);
	char cause[META_WHY_MAX];
	int err = call_any(c, "cluster/member/update", request, NULL, cause);

	return finish(classify(err, cause), cause, why, why_size);
}

int etcd_member_remove(struct etcd_client *c, uint64_t id, char *why, size_t why_size)
{
	return change_member(c, "cluster/member/remove", id, -ENOENT, why, why_size);
}

int etcd_compact(struct etcd_client *c, uint64_t keep, char *why, size_t why_size)
{
	char cause[META_WHY_MAX];
	json_t *reply;
	int err = call_any(
		c, "kv/range",
		json_pack("{s:o}", "key", etcd_pack_bytes(c->conf.prefix, strlen(c->conf.prefix))),
		&reply, cause);
	uint64_t revision = get_header(reply, "revision");

	json_decref(reply);
	if (!err && revision > keep) /* physical: a defragmentation may follow */
		err = call_any(c, "kv/compaction",
			       json_pack("{s:o, s:b}", "revision",
					 etcd_pack_number(revision - keep), "physical", true),
			       NULL, cause);
	return classify(err, cause) == -EALREADY ? 0 : finish(err, cause, why, why_size);
}

int etcd_member_defragment(struct etcd_client *c, const struct etcd_member *m, unsigned timeout_ms,
			   char *why, size_t why_size)
{
	struct etcd_call call = {
		.method = "maintenance/defragment", .request = json_object(), .lacks_header = true};
	int err = etcd_try_member(c, m->client_url, &call, timeout_ms, clock_now_ms() + timeout_ms);

	json_decref(call.request);
	json_decref(call.answer);
	if (err == -ECONNREFUSED || err == -ECONNRESET || err == -ETIMEDOUT)
		err = META_EUNREACHABLE;
	return err ? text_why(why, why_size, err, "etcd at %s: %s", m->client_url, c->said) : 0;
}

static int call_alarm(struct etcd_client *c, json_t *request, json_t **reply, char *why,
		      size_t why_size)
{
	struct etcd_call call = {"maintenance/alarm", request, .lacks_header = true};
	int err = etcd_client_call(c, &call, why, why_size);

	*reply = call.answer;
	return err;
}

int etcd_find_alarm(struct etcd_client *c, char *alarm, size_t size, char *why, size_t why_size)
{
	json_t *reply;
	int err = call_alarm(c, json_pack("{s:s}", "action", "GET"), &reply, why, why_size);
	const json_t *first = json_array_get(json_object_get(reply, "alarms"), 0);

	snprintf(alarm, size, "%s", get_text(json_object_get(first, "alarm")));
	json_decref(reply);
	return err;
}

int etcd_disarm(struct etcd_client *c, const char *alarm, char *why, size_t why_size)
{
	json_t *reply, *o, *done;
	size_t i;
	int err = call_alarm(c, json_pack("{s:s}", "action", "GET"), &reply, why, why_size);

	json_array_foreach(json_object_get(reply, "alarms"), i, o)
	{
		if (err || strcmp(get_text(json_object_get(o, "alarm")), alarm))
			continue;
		err = call_alarm(c,
				 json_pack("{s:s, s:s, s:o}", "action", "DEACTIVATE", "alarm",
					   alarm, "memberID",
					   etcd_pack_number(get_number(o, "memberID"))),
				 &done, why, why_size);
		json_decref(done);
	}
	json_decref(reply);
	return err;
}
