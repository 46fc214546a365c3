/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/owner.h"

#include "base/guard.h"
#include "base/json_text.h"
#include "control/commit/commit.h"
#include "control/meta/relay.h"
#include "control/query/awaited.h"
#include "control/query/daemons.h"
#include "control/query/look_up.h"
#include "control/query/lost.h"
#include "control/query/take_over.h"
#include "engine/health/relay.h"
#include "ops/maintain.h"
#include "sys/io/clock.h"
#include "volume/plan.h"

#define RELAY_MS      10000u
#define PROBE_MS      1500u
#define FREE_MS	      (3 * COPIES_QUIET_MS)
#define VACATE_MS     1000u
#define SUCCESSOR_MS  3000u /* until the next standby has taken a volume that was closed */
#define OWNER_POLL_MS 1000  /* at most */
#define CLOCKS_MS     20    /* rounding and drift between two clocks */
#define OPENINGS      4	    /* that may lose the volume to another host */
#define START_MS      30000 /* until a volume that is opened without clients serves */

bool owner_is_remote(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	AUTO(copies) c = {0};

	return meta_is_remote(cl->meta) && !copies_ask(&c, cl, nodes, v) && copies_are_owned(&c);
}

static int call_remote(const struct owner *o, const struct meta_volume *v, const json_t *req,
		       json_t **answer)
{
	int err = meta_relay_ask(o->cl->meta, v->name, req, RELAY_MS, answer);

	if (err == -ETIME)
		return cluster_fail(o->cl, err,
				    "the owner of volume %s does not respond through etcd: run "
				    "this command on that host, or restart its export if the "
				    "volume has a new name",
				    v->name);
	if (err)
		return cluster_result(o->cl, err);
	if (!json_object_get(*answer, "error"))
		return 0;
	err = cluster_fail(o->cl, -EPROTO, "the owner of volume %s reports: %s", v->name,
			   get_text(*answer, "error"));
	json_decref(*answer);
	*answer = NULL;
	return err;
}

int owner_call(const struct owner *o, const struct meta_volume *v, json_t *req, json_t **answer)
{
	json_auto_t *got = NULL;
	int err = o->remote ? call_remote(o, v, req, &got)
			    : daemon_request(o->cl, o->kind, v->name, req, &got);

	json_decref(req);
	if (answer)
		*answer = json_incref(got);
	return err;
}

/* An export that was started before the volume grew does not have all shards. */
static int check_export(const struct owner *o, const struct meta_volume *v,
			const struct daemon_status *status)
{
	if (GUARD(OWNER_SAME_VOLUME, strcmp(status->volume.uuid, UUID_TEXT(&v->uuid))))
		return cluster_fail(o->cl, -XBD_ESTALE,
				    "the running export of %s serves a deleted volume of the same "
				    "name: stop that export",
				    v->name);
	if (status->shards.n != v->nshards)
		return cluster_fail(
			o->cl, -XBD_ESTALE,
			"the export still serves the previous size of volume %s: restart it first",
			v->name);
	return 0;
}

json_t *owner_describe_node(const struct meta_node *n)
{
	return json_pack("{s:s, s:s, s:s, s:s}", "name", n->name, "addr", n->addr, "more", n->more,
			 "store", UUID_TEXT(&n->store));
}

int owner_explain_refusal(struct cluster *cl, int err)
{
	if (err != -EPROTO)
		return err;
	return cluster_fail(cl, err,
			    "%s; if the volume's export runs an older version of xbd, upgrade and "
			    "restart it",
			    cl->why);
}

bool owner_has_left(int err)
{
	return err == -XBD_EFENCED || err == -ENOENT || err == -ECONNREFUSED ||
	       err == -ECONNRESET || err == -EPIPE || err == -ETIME;
}

static int ask_export(const struct owner *o, const struct meta_volume *v,
		      struct daemon_status **out)
{
	json_t *reply;
	int err = owner_call(o, v, json_pack("{s:s}", "cmd", "status"), &reply);

	if (o->remote ? err == -ETIME : owner_has_left(err))
		return 0;
	if (err)
		return err;
	*out = status_decode(reply);
	if (!*out)
		return cluster_fail_memory(o->cl);
	err = (*out)->dead ? 0 : check_export(o, v, *out);
	if (err || (*out)->dead) {
		status_free(*out);
		*out = NULL;
	}
	return err;
}

/* An export that serves clients; else one for maintenance. */
int owner_query(struct owner *o, const struct meta_volume *v, struct daemon_status **out)
{
	static const char *const kinds[] = {"export", "maintenance"};
	int err = 0;

	*out = NULL;
	for (unsigned i = 0; i < (o->remote ? 1 : 2) && !*out && !err; i++) {
		o->kind = kinds[i];
		err = ask_export(o, v, out);
	}
	return err;
}

/*
 * A host that did not close the volume may return, so wait for it. One that has just died still
 * counts as the owner until its next lease request is overdue.
 */
static int await_free(struct owner *o, const struct meta_volume *v, struct copies *copies)
{
	enum opener opener =
		GUARD(SILENT_OWNER_KEPT, o->keeps_owner) ? OPENER_OPTIONAL : OPENER_MAINTENANCE;
	bool noted = false;

	for (struct deadline d = {FREE_MS, OWNER_POLL_MS};; copies_free(copies)) {
		uint32_t ms = d.first_ms ? (uint32_t)(clock_now_ms() - d.first_ms) : 0;
		int err = copies_ask(copies, o->cl, o->nodes, v);

		if (!err)
			err = GUARD(OPENING_AWAITS_OWNER,
				    take_over_judge(o->cl, o->nodes, copies, opener));
		if (err == -EBUSY &&
		    (copies_quiet_ms(copies) + CLOCKS_MS < ms || ms >= COPIES_REST_MS))
			return err; /* the owner has been active since the first query */
		if (err == -EAGAIN && !noted)
			cluster_note(o->cl, "%s", o->cl->why);
		noted |= err == -EAGAIN;
		if ((err != -EAGAIN && err != -EBUSY) || cluster_wait(o->cl, &d))
			return err;
	}
}

int owner_await_free(struct owner *o, const struct meta_volume *v)
{
	AUTO(copies) c = {0};
	int err = await_free(o, v, &c);

	return err == -ENOTCONN ? volume_check_record(o->cl, o->nodes, v->name) ?: err : err;
}

/* The volume is opened only if it still has the epochs in which it was found free. */
struct opening {
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid uuid;
	bool raises_gen;
	uint64_t gen;
	uint32_t nshards;
	struct opening_shard {
		uint32_t after;
		uint8_t lost;
	} shard[];
};

/* Plain sockets are enough without clients, and leave the BPF programs of exports alone. */
static int run_without_clients(struct cluster *cl, const void *arg)
{
	const struct opening *o = arg;
	struct volume_plan *p = calloc(1, sizeof(*p));
	struct volume_config config;
	struct xbd_conf conf = *cl->conf;
	struct meta_volume v;
	int err = p ? meta_volume_get(cl->meta, o->name, &v) : -ENOMEM;

	err = cluster_result(cl, err)
		      ?: volume_plan_load(p, cl->meta, &v, cl->why, sizeof(cl->why));
	if (err) {
		cluster_note(cl, "%s", cl->why);
	} else if (p && uuid_equal(&p->v.uuid, &o->uuid) && p->v.nshards == o->nshards) {
		for (uint32_t i = 0; i < o->nshards; i++) {
			p->shards[i].after = o->shard[i].after;
			p->shards[i].lost = o->shard[i].lost;
			p->shards[i].raises_gen = o->raises_gen;
			p->shards[i].rec.gen = o->raises_gen ? o->gen : p->v.gen;
		}
		conf.export.transport = NET_UDP;
		conf.export.fold = NET_ACKAGG_OFF;
		conf.export.fan_out = false;
		config = volume_plan_config(p, &conf);
		config.opener = OPEN_MAINTENANCE;
		config.channels_max = 1;
		err = maintain_volume(&config);
	}
	volume_plan_delete(p);
	return err != 0;
}

/* The stores forget that owner when the volume is opened, but its clients still wait. */
static int record_silent_owner(struct owner *o, const struct copies *c)
{
	struct meta_intent i = meta_intent_make(INTENT_SILENT, &c->v->uuid, c->v->name);

	if (take_over_judge(o->cl, o->nodes, c, OPENER_OPTIONAL) != -EHOSTDOWN)
		return 0;
	i.silent.epoch = copies_epoch(c, 0);
	return intent_store(o->cl, &i);
}

int owner_record_silent(struct owner *o, const struct meta_volume *v)
{
	AUTO(copies) c = {0};

	return copies_ask(&c, o->cl, o->nodes, v) ?: record_silent_owner(o, &c);
}

static bool lacks_replica(const struct copies *c)
{
	FOR_ALL_SLOTS (c->v, s, k)
		if (c->of[s][k].here && !c->of[s][k].held)
			return true;
	return false;
}

static int declare_lost(struct owner *o, const struct copies *c, struct opening *arg)
{
	uint64_t gen = lost_next_generation(c);

	for (uint32_t i = 0; i < arg->nshards; i++) {
		struct opening_shard *s = &arg->shard[i];

		s->lost = lost_find_slots(o->lost, c->v, i);
		s->after = lost_choose_epoch(c, i, s->lost, gen) ?: s->after;
	}
	arg->raises_gen = true;
	arg->gen = gen;
	return commit_generation(o->cl, c->v, gen);
}

static uint64_t sum_epochs(const struct copies *c)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < c->v->nshards; i++)
		sum += copies_epoch(c, i);
	return sum;
}

static int start_child(struct owner *o, const struct meta_volume *v, uint64_t *epochs)
{
	size_t size = sizeof(struct opening) + v->nshards * sizeof(struct opening_shard);
	struct opening *arg = calloc(1, size);
	AUTO(copies) copies = {0};
	int err;

	if (!arg)
		return cluster_fail_memory(o->cl);
	*arg = (struct opening){.uuid = v->uuid, .nshards = v->nshards};
	memcpy(arg->name, v->name, sizeof(arg->name));
	err = await_free(o, v, &copies);
	if (err == -ENOTCONN && lacks_replica(&copies))
		err = volume_check_record(o->cl, o->nodes, v->name) ?: err;
	if (!err)
		err = GUARD(MAINTENANCE_AWAITS_NODE, awaited_check(&copies, o->cl));
	if (err == -ENOTCONN && o->lost)
		err = 0;
	for (uint32_t i = 0; !err && i < v->nshards; i++)
		arg->shard[i].after = copies_epoch(&copies, i);
	*epochs = err ? 0 : sum_epochs(&copies);
	if (!err && o->lost)
		err = declare_lost(o, &copies, arg);
	err = err ?: record_silent_owner(o, &copies);
	err = err ?: child_start(o->cl, &o->maintenance, run_without_clients, arg, size);
	free(arg);
	return err;
}

static bool was_opened_since(struct owner *o, const struct meta_volume *v, uint64_t epochs)
{
	AUTO(copies) c = {0};

	return !copies_ask(&c, o->cl, o->nodes, v) && sum_epochs(&c) > epochs;
}

/* *has_yielded: it has failed, but another host may own the volume now, or have closed it again. */
static int open_without_clients(struct owner *o, const struct meta_volume *v, bool *has_yielded)
{
	struct deadline d = {START_MS};
	bool serves = false;
	uint64_t epochs = 0;
	int err = start_child(o, v, &epochs);

	while (!err && !serves && !(err = cluster_wait(o->cl, &d))) {
		struct daemon_status *status;

		err = owner_query(o, v, &status);
		serves = status && status->serving;
		if (!err && !status && !child_is_running(&o->maintenance))
			err = cluster_fail(
				o->cl, -EIO,
				"volume %s could not be opened, or another host opened it first",
				v->name);
		status_free(status);
	}
	*has_yielded = err == -EIO && epochs && !o->lost && was_opened_since(o, v, epochs);
	if (err == -ETIMEDOUT || err == -EIO) /* the cause may be a wrong record */
		err = volume_check_record(o->cl, o->nodes, v->name) ?: err;
	if (err == -ETIMEDOUT)
		return cluster_fail(
			o->cl, -EAGAIN,
			"volume %s cannot be opened: too many of its replicas are unavailable",
			v->name);
	return err;
}

/* Quicker than await_free, which waits until the stores hear an idle owner again. */
static bool replies_remotely(struct owner *o, const struct meta_volume *v)
{
	json_auto_t *probe = json_pack("{s:s}", "cmd", "book"), *reply = NULL;

	return owner_is_remote(o->cl, o->nodes, v) &&
	       !meta_relay_ask(o->cl->meta, v->name, probe, PROBE_MS, &reply);
}

static int reach_once(struct owner *o, const struct meta_volume *v, bool *has_yielded)
{
	struct daemon_status *status;
	int err;

	o->remote = false;
	err = owner_query(o, v, &status);
	if (!err && !status) {
		child_stop(o->cl, &o->maintenance); /* it was fenced */
		o->remote = replies_remotely(o, v);
		err = o->remote ? 0 : open_without_clients(o, v, has_yielded);
	}
	status_free(status);
	o->remote |= err == -EBUSY && owner_is_remote(o->cl, o->nodes, v);
	return o->remote ? 0 : err;
}

int owner_reach(struct owner *o, const struct meta_volume *v)
{
	for (unsigned n = 1;; n++) {
		bool has_yielded = false;
		int err = reach_once(o, v, &has_yielded);

		if (!GUARD(OPENING_FOLLOWS_CLIENT, has_yielded) || n == OPENINGS)
			return err;
	}
}

/* A standby may be about to take it, or have its promise and no lease yet. */
static bool was_just_owned(const struct copies *c)
{
	META_MEMBERS (c->v->shards, k)
		if (c->of[0][k].held && c->of[0][k].quiet_ms < SUCCESSOR_MS)
			return true;
	return false;
}

/* That opening ends as soon as it sees the caller's CLAIM_EDIT. */
static bool is_scrubbed(struct owner *o, const struct meta_volume *v)
{
	json_auto_t *all = NULL;

	return !claims_load(o->cl, &all) &&
	       claims_find(all, &(struct claim){.kind = CLAIM_SCRUB, .uuid = v->uuid});
}

static int check_notices(struct cluster *cl, const struct meta_volume *v)
{
	json_auto_t *locks = NULL;
	const char *name;
	json_t *notice;
	int err = claims_load_between(cl, NOTICE_PREFIX, NOTICE_PREFIX "~", &locks);

	json_object_foreach(locks, name, notice)
	{
		if (!err && !strcmp(get_text(notice, NOTICE_USED), UUID_TEXT(&v->uuid)))
			err = cluster_fail(
				cl, -EBUSY,
				"volume %s is in use by clients on host %s: stop them first",
				v->name, get_text(notice, "host"));
	}
	return err;
}

/* The stores know only the owner's clients. Those of another host may just have left. */
int owner_check_other_clients(struct cluster *cl, const struct meta_volume *v)
{
	struct deadline d = {VACATE_MS};
	int err;

	while ((err = check_notices(cl, v)) == -EBUSY && !(err = cluster_wait(cl, &d)))
		;
	return err == -ETIMEDOUT ? -EBUSY : err;
}

int owner_evict_unused(struct owner *o, const struct meta_volume *v)
{
	uint32_t epoch = 0, owners = 0;
	unsigned timeout_ms = VACATE_MS;
	struct deadline d = {0};
	int err = GUARD(WAITING_CLIENTS_USE, owner_check_other_clients(o->cl, v));

	while (!err) {
		AUTO(copies) c = {0};

		err = copies_ask(&c, o->cl, o->nodes, v);
		d.timeout_ms = 0;
		if (!err && copies_are_owned(&c)) {
			if (copies_epoch(&c, 0) > epoch && owners++ <= META_STANDBYS_MAX)
				deadline_note_progress(&d);
			epoch = copies_epoch(&c, 0);
			d.timeout_ms = timeout_ms;
			if (take_over_judge(o->cl, o->nodes, &c,
					    OPENER_RECEIVE)) /* not maintenance */
				take_over_request(o->cl, o->nodes, &c, XBD_WANT_VACATE);
			else if (is_scrubbed(o, v))
				d.timeout_ms = timeout_ms = CLAIM_WAIT_MS;
		} else if (!err && (owners || v->standbys.n > 1) && was_just_owned(&c)) {
			/* The stores report a successor before its epoch. */
			d.timeout_ms = timeout_ms = VACATE_MS + SUCCESSOR_MS;
		}
		err = err ?: cluster_wait(o->cl, &d);
	}
	/* Again, because the volume may have been handed over meanwhile. */
	return err == -ETIMEDOUT ? GUARD(WAITING_CLIENTS_USE, owner_check_other_clients(o->cl, v))
				 : err;
}

void owner_release(struct owner *o)
{
	child_stop(o->cl, &o->maintenance);
	if (!uuid_zero(&o->locked))
		claim_release(o->cl, &(struct claim){CLAIM_BOOK, o->locked});
	o->locked = (struct xbd_uuid){0};
	o->holds = false;
}

int owner_find(struct owner *o, const struct meta_volume *v, struct daemon_status **out)
{
	int err = owner_query(o, v, out);

	o->remote = !err && !*out && owner_is_remote(o->cl, o->nodes, v);
	return o->remote ? owner_query(o, v, out) : err;
}
