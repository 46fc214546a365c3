/* SPDX-License-Identifier: BSD-2-Clause */
/* invite, remove, set and key rotate: each records a wish in the roster, and waits. */
#include <time.h>
#include <unistd.h>

#include "base/guard.h"
#include "control/query/backups.h"
#include "control/query/copies.h"
#include "control/query/host_reports.h"
#include "engine/health/keys.h"
#include "sys/io/clock.h"
#include "ops/members/members.h"
#include "ops/members/plan.h"
#include "ops/node/node.h"

#define STALL_MS   120000u /* without a change of the roster */
#define VOTERS_MS  60000u
#define PAUSE_MS   500u
#define EXPLAIN_MS 5000
#define FORCE_REMEDY                                                                               \
	"the agents keep trying. Remove a host that is lost, or continue without it by \"xbd key " \
	"rotate --force\""

/* Notes what the leader waits for, when that changes. */
static void explain_wait(struct site *s, char said[CLUSTER_WHY_MAX])
{
	json_auto_t *replies = site_ask_agents(s, NULL, NULL);
	const char *name;
	json_t *reply;

	json_object_foreach(replies, name, reply)
	{
		const char *text =
			get_text(reply, *get_text(reply, "waiting") ? "waiting" : "problem");

		if (*text && strcmp(text, said)) {
			cluster_note(&s->cl, "waiting: %s", text);
			snprintf(said, CLUSTER_WHY_MAX, "%s", text);
		}
	}
}

/* etcd restarts meanwhile, so failures to read it are expected. */
static int await_roster(struct site *s, bool (*is_done)(struct site *s, const void *arg),
			const void *arg, unsigned stall_ms, const char *remedy)
{
	struct deadline d = {stall_ms, PAUSE_MS};
	char said[CLUSTER_WHY_MAX] = "";
	struct failure last;
	int64_t quiet_ms = clock_now_ms();
	int err, unread;

	do {
		json_int_t version = get_number(s->roster, "version");

		unread = site_load(s) ?: site_refresh(s);
		last = cluster_save_failure(&s->cl, unread);
		if (unread)
			site_disconnect(s);
		else if (is_done(s, arg))
			return 0;
		if (get_number(s->roster, "version") != version) {
			deadline_note_progress(&d);
			quiet_ms = clock_now_ms();
			said[0] = 0;
		} else if (clock_now_ms() - quiet_ms > EXPLAIN_MS) {
			explain_wait(s, said);
			quiet_ms = clock_now_ms();
		}
	} while (!(err = cluster_wait(&s->cl, &d)));
	if (err != -ETIMEDOUT)
		return err;
	return site_fail(s, -ERR_STALLED, "no progress for %u s: %s; %s", stall_ms / 1000,
			 unread	 ? last.why
			 : *said ? said
				 : "xbd-agent does not run on etcd's leader",
			 remedy);
}

/* Hosts that do not respond are not waited for. */
static bool has_voters(struct site *s, const void *arg)
{
	AUTO_TEXT *report = foreign_read(SITE_REPORT, AGENT_REPORT_MAX);
	json_auto_t *replies = NULL;
	unsigned voters = 0, able = 0;

	FOR_HOSTS (h, s->roster)
		voters += get_flag(h, "voter");
	if (!report) /* this host's agent has not started */
		return false;
	if (voters >= PLAN_VOTERS)
		return true;
	replies = site_ask_agents(s, NULL, NULL);
	FOR_HOSTS (h, s->roster)
		able += get_flag(h, "can_vote") && !get_flag(h, "leaving") &&
			(h == s->self || json_object_get(replies, get_text(h, "name")));
	return able < PLAN_VOTERS;
}

int members_await_voters(struct site *s)
{
	return await_roster(s, has_voters, NULL, VOTERS_MS,
			    "the agents keep trying; see \"xbd cluster list\"");
}

struct invitation {
	struct token token;
	unsigned uses, valid_s;
};

static int add_token(struct site *s, json_t *roster, void *invitation)
{
	struct invitation *i = invitation;
	AUTO_CERT *ca = pki_parse_cert(get_text(roster, "ca"));
	AUTO_CERT *old = pki_parse_cert(get_text(roster, "old_ca"));
	time_t now = time(NULL);

	if (!pki_pin(pki_is_issuer(old, s->cert) ? old : ca, i->token.pin) ||
	    xbd_random(i->token.secret, TOKEN_SECRET))
		return site_fail(s, -EIO, "libcrypto cannot make a token");
	token_add(roster, i->token.secret, now, now + i->valid_s, i->uses);
	return 1;
}

int members_invite(struct site *s, unsigned uses, unsigned valid_s, char text[TOKEN_TEXT_MAX])
{
	struct invitation i = {.uses = uses, .valid_s = valid_s};
	int err = site_load_member(s);

	if (err)
		return err;
	snprintf(i.token.address, sizeof(i.token.address), "%s", get_text(s->self, "address"));
	err = site_edit(s, add_token, &i);
	if (!err)
		token_format(&i.token, text);
	return err;
}

static bool is_rotated(struct site *s, const void *removed)
{
	return !get_number(s->roster, "phase") && !get_flag(s->roster, "rotate") &&
	       (!removed || !roster_find(s->roster, "name", removed));
}

struct rotation_wish {
	const char *level;
	bool force;
};

/* A rotation that is in progress is finished, and no second one started. */
static int request_rotation(struct site *s, json_t *roster, void *wish)
{
	const struct rotation_wish *w = wish;

	if (w->level && get_number(roster, "phase"))
		return site_fail(s, -EINVAL,
				 "--level: a rotation is in progress; omit --level to finish it");
	if (!get_number(roster, "phase"))
		SET_FIELDS(roster, "{s:b}", "rotate", true);
	if (w->level)
		SET_FIELDS(roster, "{s:s}", "level", w->level);
	if (w->force)
		SET_FIELDS(roster, "{s:b}", "force", true);
	return !json_equal(roster, s->roster);
}

int members_rotate(struct site *s, const char *level, bool force)
{
	struct rotation_wish wish = {level, force};
	int err = site_load_member(s) ?: site_edit(s, request_rotation, &wish);

	return err ?: await_roster(s, is_rotated, NULL, STALL_MS, FORCE_REMEDY);
}

static int check_quorum_without(struct site *s, const json_t *host)
{
	const struct etcd_member *own, *down = NULL;
	struct etcd_members all;
	unsigned voters = 0, healthy = 0, able = 0;
	int err = site_list_etcd(s, &all);

	if (err)
		return err;
	own = site_find_member(&all, host);
	for (const struct etcd_member *m = all.at; m < all.at + all.n; m++) {
		if (m == own || m->learner)
			continue;
		voters++;
		healthy += m->responds;
		down = m->responds ? down : m;
	}
	FOR_HOSTS (h, s->roster)
		able += h != host && get_flag(h, "can_vote") && !get_flag(h, "leaving");
	if (!able)
		return site_fail(s, -ERR_UNSAFE,
				 "no other host can run etcd; to end the cluster, see \"Starting "
				 "over\" in xbd(7)");
	if (own && down && 2 * healthy <= voters)
		return site_fail(
			s, -ERR_UNSAFE,
			"etcd would lose its majority, because %s is down: repair or remove "
			"that host first",
			down->name);
	return 0;
}

/* Nothing is removed unless all of its nodes are empty. With force, the others stay registered. */
static int remove_nodes(struct site *s, const json_t *host, bool force)
{
	AUTO(meta_volumes) all = {0};
	AUTO(nodes) nodes = {0};
	int err = nodes_load(&s->cl, &nodes) ?: cluster_list_volumes(&s->cl, &all);

	for (const struct meta_node *n = nodes.node; !err && n < nodes.node + nodes.n; n++)
		if (GUARD(HOST_HOLDS_NOTHING, !force) && host_keeps_node(s->roster, host, n) &&
		    node_count_shards(n->name, all.at, all.n))
			err = site_fail(s, -ERR_UNSAFE,
					"node %s still holds replicas: run \"xbd node drain %s\" "
					"first, or add --force to give them up",
					n->name, n->name);
	for (const struct meta_node *n = nodes.node; !err && n < nodes.node + nodes.n; n++) {
		if (!host_keeps_node(s->roster, host, n))
			continue;
		if (node_count_shards(n->name, all.at, all.n))
			cluster_note(&s->cl, "node %s stays registered: drain and remove it",
				     n->name);
		else
			err = node_remove(&s->cl, n->name, force);
	}
	return err;
}

static int check_not_owner(struct site *s, const json_t *host, const struct meta_volumes *all)
{
	AUTO(nodes) nodes = {0};
	int err = nodes_query(&s->cl, &nodes);

	FOR_EACH (v, *all) {
		AUTO(copies) c = {0};

		err = err ?: copies_ask(&c, &s->cl, &nodes, v);
		if (!err && copies_are_owned(&c) && !strcmp(c.owner, get_text(host, "address")))
			err = site_fail(s, -ERR_UNSAFE,
					"%s still serves volume %s: move its clients and stop that "
					"export, or add --force to end their I/O",
					get_text(host, "name"), v->name);
	}
	return err;
}

/* volume: NULL = the pattern for all. */
static int check_schedule(struct site *s, const struct meta_backup *b, const char *volume,
			  const char *host)
{
	if (strcmp(b->host, host))
		return 0;
	return site_fail(s, -ERR_UNSAFE,
			 "%s writes the backups of %s%s: run \"xbd backup add %s\" on another host "
			 "that has %s, or add --force to end them",
			 host, volume ? "volume " : "all volumes", volume ?: "", volume ?: "--all",
			 BACKUP_DIRECTORY(b));
}

static int check_no_backups(struct site *s, const char *host, const struct meta_volumes *all)
{
	AUTO(meta_backups) schedules = {0};
	int err = backups_load(&s->cl, &schedules)
			  ?: check_schedule(s, &schedules.for_all, NULL, host);

	FOR_EACH (b, schedules) {
		const struct backup_volumes volumes = backup_find_volumes(b, all);

		if (!err && volumes.n)
			err = check_schedule(s, b, volumes.at[0]->name, host);
	}
	return err;
}

static int check_no_last_key(struct site *s, const char *host, const struct meta_volumes *all)
{
	AUTO(cluster_hosts) roster = {0};
	AUTO(host_views) hosts = {0};
	int err = host_views_load(&s->cl, &roster, &hosts);

	FOR_EACH (v, *all) {
		if (!err && v->encrypted && keys_depend_on(&hosts, v->name, host))
			err = site_fail(
				s, -ERR_UNSAFE,
				"%s may have the only key of volume %s: copy it to another host, "
				"or add --force",
				host, v->name);
	}
	return err;
}

static int check_dispensable(struct site *s, const json_t *host)
{
	const char *name = get_text(host, "name");
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(&s->cl, &all);

	err = err ?: check_no_last_key(s, name, &all) ?: check_no_backups(s, name, &all);
	return err ?: GUARD(HOST_SERVES_NOTHING, check_not_owner(s, host, &all));
}

static int mark_leaving(struct site *s, json_t *roster, void *name)
{
	SET_FIELDS(roster_find(roster, "name", name), "{s:b}", "leaving", true);
	return !json_equal(roster, s->roster);
}

int members_remove(struct site *s, const char *name, bool force)
{
	int err = site_load_member(s) ?: site_refresh(s);
	bool is_leaving = false;
	const json_t *host;

	if (err)
		return err;
	host = roster_find(s->roster, "name", name);
	FOR_ITEMS (h, json_object_get(s->roster, "shut_out"))
		is_leaving |= !strcmp(get_text(h, "name"), name);
	if (!host && !is_leaving)
		return site_fail(s, -XBD_ENOTFOUND,
				 "the cluster has no host %s: see \"xbd cluster list\"", name);
	if (host && host == s->self)
		return site_fail(s, -EINVAL,
				 "a host cannot remove itself: run this on another one, or to end "
				 "the cluster, see \"Starting over\" in xbd(7)");
	if (host && !get_flag(host, "leaving"))
		err = GUARD(HOST_SPARES_ETCD, check_quorum_without(s, host))
			      ?: force ? 0
				       : check_dispensable(s, host);
	if (!err && host && !get_flag(host, "leaving"))
		err = remove_nodes(s, host, force) ?: site_edit(s, mark_leaving, (void *)name);
	return err ?: await_roster(s, is_rotated, name, STALL_MS, FORCE_REMEDY);
}

struct named_change {
	const char *name;
	const struct host_change *change;
	char key[PKI_KEY_TEXT]; /* out: of that host */
};

/* A repeated rename finds the host by its former name. */
static int change_host(struct site *s, json_t *roster, void *arg)
{
	struct named_change *c = arg;
	json_t *host =
		roster_find(roster, "name", c->name) ?: roster_find(roster, "former_name", c->name);

	if (!host)
		return site_fail(s, -XBD_ENOTFOUND,
				 "the cluster has no host %s: see \"xbd cluster list\"", c->name);
	if (!json_object_get(host, "nodes"))
		return site_fail(s, -EOPNOTSUPP,
				 "the agent of %s has not run yet: start xbd-agent there", c->name);
	snprintf(c->key, sizeof(c->key), "%s", get_text(host, "key"));
	return record_change(roster, host, c->change, s->cl.why, sizeof(s->cl.why))
		       ?: !json_equal(roster, s->roster);
}

static bool has_followed(struct site *s, const void *key)
{
	const json_t *host = roster_find(s->roster, "key", key);
	const json_t *labels = json_object_get(host, "labels");

	return !strcmp(get_text(host, "rack"), get_text(labels, "rack")) &&
	       !strcmp(get_text(host, "zone"), get_text(labels, "zone")) &&
	       !strcmp(get_text(host, "name"), get_text(host, "applied_name"));
}

int members_change_host(struct site *s, const char *name, const struct host_change *change)
{
	struct named_change c = {.name = name, .change = change};
	json_auto_t *replies = NULL;
	int err = site_load_member(s) ?: site_edit(s, change_host, &c);

	if (err)
		return err;
	name = get_text(roster_find(s->roster, "key", c.key), "name");
	replies = site_ask_agents(s, name, NULL);
	if (json_object_size(replies))
		return await_roster(s, has_followed, c.key, VOTERS_MS,
				    "its agent keeps trying; see \"xbd cluster list\"");
	cluster_note(&s->cl, "%s does not respond: its nodes and standbys follow when it is back",
		     name);
	return 0;
}

static bool has_moved(struct site *s, const void *unused)
{
	return !json_object_size(json_object_get(s->self, "moves"));
}

int members_await_move(struct site *s)
{
	return await_roster(s, has_moved, NULL, STALL_MS,
			    "the agent keeps trying; see \"xbd cluster list\"");
}
