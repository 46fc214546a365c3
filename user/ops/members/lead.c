/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/lead.h"

#include <inttypes.h>

#include "base/guard.h"
#include "control/query/key_survey.h"
#include "sys/io/clock.h"
#include "ops/members/plan.h"

#define DEFRAG_MIN_BYTES (64u << 20)
#define DEFRAG_EVERY_MS	 60000
#define FORGET_MS	 1800000 /* failed attempts to make a host a voter */
#define DEFRAG_MS	 60000u
#define PLACES_MAX	 (ROSTER_HOSTS_MAX + ETCD_MEMBERS_MAX)

#define WHY(s) (s)->cl.why, sizeof((s)->cl.why)

/* One step. The three arrays correspond; a stranger has no host. */
struct round {
	struct site *s;
	struct lead *l;
	json_t *roster; /* a copy, to be changed */
	struct etcd_members etcd;
	struct plan_input in;
	struct plan_host plan[PLACES_MAX];
	json_t *host[PLACES_MAX];
	const struct etcd_member *member[PLACES_MAX];
	json_t *replies;
};

void lead_free(struct lead *l)
{
	json_decref(l->hosts);
	*l = (struct lead){0};
}

/* A host that is replaced under its name starts anew, so the key identifies it. */
static json_t *recall(struct lead *l, const json_t *host)
{
	l->hosts = l->hosts ?: json_object();
	if (!json_object_get(l->hosts, get_text(host, "key")))
		json_object_set_new(l->hosts, get_text(host, "key"), json_object());
	return json_object_get(l->hosts, get_text(host, "key"));
}

/* For how many seconds the condition has held. */
static unsigned measure(json_t *memory, const char *what, bool holds)
{
	json_int_t now_ms = clock_now_ms(), since_ms = get_number(memory, what) ?: now_ms;

	SET_FIELDS(memory, "{s:I}", what, holds ? since_ms : 0);
	return holds ? (unsigned)((now_ms - since_ms) / 1000) : 0;
}

/* The index of the first host with the same zone, and with_rack the same rack. */
static unsigned number_domain(const json_t *roster, const json_t *host, bool with_rack)
{
	unsigned n = 0;

	FOR_HOSTS (h, roster) {
		if (!strcmp(get_text(h, "zone"), get_text(host, "zone")) &&
		    (!with_rack || !strcmp(get_text(h, "rack"), get_text(host, "rack"))))
			return n;
		n++;
	}
	return n;
}

static void add_place(struct round *r, json_t *host, const struct etcd_member *m)
{
	json_t *memory = host ? recall(r->l, host) : NULL;
	bool healthy = m && m->responds && !GUARD(LEAD_VOTER_WORKS, !m->has_leader);

	if ((healthy && !m->learner) ||
	    clock_now_ms() - get_number(memory, "attempted") > FORGET_MS)
		json_object_del(memory, "attempts");
	r->host[r->in.n] = host;
	r->member[r->in.n] = m;
	r->plan[r->in.n++] = (struct plan_host){
		.can_vote = get_flag(host, "can_vote"),
		.leaving = !host || get_flag(host, "leaving"),
		.stores = strcmp(get_text(host, "role"), role_names[ROLE_CLIENT]),
		.attempts = (unsigned)get_number(memory, "attempts"),
		.rack = number_domain(r->roster, host, true),
		.zone = number_domain(r->roster, host, false),
		.has_turn = host && !strcmp(get_text(r->roster, "turn"), get_text(host, "name")),
		.seat = !m	     ? SEAT_NONE
			: m->learner ? SEAT_LEARNER
				     : SEAT_VOTER,
		.healthy = healthy,
		.leader = m && m->leader,
		.down_s = measure(memory, "down", m && !healthy),
	};
}

/* The roster follows etcd's list, so a step that was interrupted leaves nothing behind. */
static void describe(struct round *r)
{
	AUTO_CERT *ca = pki_parse_cert(get_text(r->roster, "ca"));
	bool is_known[ETCD_MEMBERS_MAX] = {false};

	r->in = (struct plan_input){
		.at = r->plan,
		.replace_after_s = r->s->conf.manager.replace_after_s,
		.phase = (enum phase)get_number(r->roster, "phase"),
		.rotate = get_flag(r->roster, "rotate") || pki_is_due(ca),
		.force = get_flag(r->roster, "force"),
	};
	FOR_HOSTS (h, r->roster) {
		const struct etcd_member *m = site_find_member(&r->etcd, h);

		if (m) {
			is_known[m - r->etcd.at] = true;
			SET_FIELDS(h, "{s:b}", "voter", !m->learner);
		} else {
			host_clear_seat(h);
		}
		add_place(r, h, m);
	}
	for (size_t i = 0; i < r->etcd.n; i++)
		if (!is_known[i])
			add_place(r, NULL, &r->etcd.at[i]);
}

static void ask_agents(struct round *r)
{
	r->replies = site_ask_agents(r->s, NULL, NULL);
	for (size_t i = 0; i < r->in.n && r->host[i]; i++) {
		const json_t *reply = json_object_get(r->replies, get_text(r->host[i], "name"));
		struct plan_host *p = &r->plan[i];

		p->alive = get_flag(reply, "alive");
		p->current = p->alive &&
			     !GUARD(LEAD_AGENT_CURRENT,
				    get_number(reply, "stage") != get_number(r->roster, "stage"));
		p->absent_s = measure(recall(r->l, r->host[i]), "absent", !p->alive);
	}
}

static int add_learner(struct round *r, json_t *host)
{
	const char *url = HOST_URL(host, PORT_PEER);
	json_t *memory = recall(r->l, host);
	const struct etcd_member *m;
	struct etcd_members after;
	int err = etcd_member_add_learner(r->s->etcd, url, &after, WHY(r->s));

	m = err ? NULL : etcd_members_find(&after, url);
	if (!m)
		return err;
	SET_FIELDS(memory, "{s:I, s:I}", "attempts", get_number(memory, "attempts") + 1,
		   "attempted", (json_int_t)clock_now_ms());
	SET_FIELDS(host, "{s:o, s:o, s:b}", "etcd", json_sprintf("%" PRIx64, m->id), "seat",
		   json_sprintf(SITE_SEAT "%" PRIx64, m->id), "voter", false);
	return 0;
}

static int begin_rotation(struct round *r)
{
	const char *level = get_text(r->roster, "level");
	AUTO_KEY *key = pki_new_ca_key();
	AUTO_CERT *ca = pki_new_ca(key);
	AUTO_TEXT *pem = pki_format(NULL, ca);
	struct keys_file f;
	int err = keys_read(keys_path(r->s->conf.key_file), &f, WHY(r->s));
	bool ok = pem;
	uint8_t id;

	if (err)
		return err;
	id = f.line[0].id;
	id = keys_next_id(id, *level ? !strcmp(level, "aead") : id & XBD_KEY_SEALS);
	FOR_HOSTS (h, r->roster)
		ok = ok && pki_seal(h, key);
	if (!ok)
		return site_fail(r->s, -EIO, "libcrypto cannot make a new CA");
	SET_FIELDS(r->roster, "{s:s, s:s, s:i, s:b, s:s, s:[]}", "old_ca",
		   get_text(r->roster, "ca"), "ca", pem, "key_id", (int)id, "rotate", false,
		   "level", "", "tokens");
	return 0;
}

/* Only nodes can tell of machines that have the key but are not in the roster. */
static int check_node(struct round *r, const struct key_survey *survey, const struct key_node *n,
		      uint8_t old)
{
	uint8_t id = (uint8_t)get_number(r->roster, "key_id");
	bool is_excused = false;
	bool uses_old = !n->why && n->keys.heard >> old & 1;
	char user[INET6_ADDRSTRLEN];

	/* One that is stopped will read the file that its agent has written. */
	FOR_HOSTS (h, r->roster)
		is_excused |= n->why && host_has_node(h, n->node->name, n->node->addr);
	FOR_ITEMS (h, json_object_get(r->roster, "shut_out")) {
		is_excused |= host_has_node(h, n->node->name, n->node->addr);
		uses_old = uses_old && strcmp(get_text(h, "address"), key_user(n, old, user));
	}
	if (is_excused)
		return 0;
	if (r->in.phase == PHASE_TRUST &&
	    GUARD(LEAD_KEY_EVERYWHERE, n->why || !key_is_known(survey, n, id)))
		return site_fail(r->s, -EAGAIN,
				 "node %s (%s) does not have the new key: if its machine has not "
				 "joined the cluster, run \"xbd cluster join\" there",
				 n->node->name, n->node->addr);
	if (r->in.phase == PHASE_USE && GUARD(LEAD_KEY_UNUSED, uses_old))
		return site_fail(r->s, -EAGAIN, "the old key was recently used by %s",
				 key_user(n, old, user));
	return 0;
}

static int check_nodes(struct round *r)
{
	AUTO(key_survey) survey = {0};
	struct keys_file f;
	int err = keys_read(keys_path(r->s->conf.key_file), &f, WHY(r->s));

	if (err || f.n < 2)
		return err;
	err = key_survey(&r->s->cl, &f, &survey);
	for (size_t i = 0; !err && i < survey.nodes.n; i++)
		err = check_node(r, &survey, &survey.node[i], f.line[1].id);
	return err;
}

static int enter_next_phase(struct round *r)
{
	enum phase next = r->in.phase == PHASE_RETIRE ? PHASE_IDLE : r->in.phase + 1;
	int err = 0;

	if (next == PHASE_TRUST)
		err = begin_rotation(r);
	else if (next != PHASE_IDLE && !r->in.force)
		err = check_nodes(r);
	if (err)
		return err;
	if (next == PHASE_RETIRE)
		json_object_del(r->roster, "old_ca");
	if (next == PHASE_IDLE && !get_flag(r->roster, "rotate"))
		SET_FIELDS(r->roster, "{s:b}", "force", false);
	SET_FIELDS(r->roster, "{s:i, s:I, s:s}", "phase", (int)next, "stage",
		   get_number(r->roster, "stage") + 1, "turn", "");
	return 0;
}

static int explain_wait(struct round *r, struct plan_step step, const char *name)
{
	const char *problem = get_text(json_object_get(r->replies, name), "problem");

	if (step.action == PLAN_AWAIT_SUCCESSOR)
		return site_fail(r->s, -EAGAIN,
				 "%s is the only voter, and no other host with etcd responds",
				 name);
	if (step.action == PLAN_AWAIT_ETCD)
		return site_fail(r->s, -EAGAIN, "etcd on %s does not respond", name);
	if (!r->plan[step.host].alive)
		return site_fail(r->s, -EAGAIN, "xbd-agent on %s does not respond", name);
	return site_fail(r->s, -EAGAIN, "%s is applying the new credentials%s%s", name,
			 *problem ? ": " : "", problem);
}

/* -EAGAIN: it has to wait. */
static int take_step(struct round *r, struct plan_step step)
{
	static const char *const done[] = {[PLAN_ADD] = "was added to etcd as a learner",
					   [PLAN_PROMOTE] = "is now a voter",
					   [PLAN_UNSEAT] = "was removed from etcd",
					   [PLAN_SHUT_OUT] = "is being shut out",
					   [PLAN_GIVE_TURN] = "may restart its etcd"};
	const struct etcd_member *m = r->member[step.host];
	json_t *host = r->host[step.host];
	char name[ETCD_URL_MAX];
	int err = 0;

	snprintf(name, sizeof(name), "%s", host ? get_text(host, "name") : m->peer_url);
	switch (step.action) {
	case PLAN_NOTHING:
		return 0;
	case PLAN_NEXT_PHASE:
		err = enter_next_phase(r);
		if (!err)
			cluster_note(&r->s->cl, "key rotation: step %d of 4", (int)r->in.phase + 1);
		return err;
	case PLAN_ADD:
		err = add_learner(r, host);
		break;
	case PLAN_PROMOTE:
		err = etcd_member_promote(r->s->etcd, m->id, WHY(r->s));
		break;
	case PLAN_UNSEAT:
		err = etcd_member_remove(r->s->etcd, m->id, WHY(r->s));
		break;
	case PLAN_SHUT_OUT:
		roster_shut_out(r->roster, name);
		break;
	case PLAN_GIVE_TURN:
		SET_FIELDS(r->roster, "{s:s}", "turn", name);
		break;
	default:
		return explain_wait(r, step, name);
	}
	if (!err)
		cluster_note(&r->s->cl, "%s %s", name, done[step.action]);
	return err;
}

/* etcd compacts by itself, but never shrinks its file. A member serves nothing meanwhile. */
static int defragment(struct round *r)
{
	const struct etcd_member *found = NULL;
	struct meta_server server;

	if (r->l->defrag_ms && clock_now_ms() - r->l->defrag_ms < DEFRAG_EVERY_MS)
		return 0;
	r->l->defrag_ms = clock_now_ms();
	for (const struct etcd_member *m = r->etcd.at; m < r->etcd.at + r->etcd.n; m++)
		if (m->db_size > DEFRAG_MIN_BYTES && m->db_size / 2 > m->db_in_use &&
		    (!found || found->leader))
			found = m;
	if (found) {
		cluster_note(&r->s->cl, "defragmenting etcd on %s", found->name);
		return etcd_member_defragment(r->s->etcd, found, DEFRAG_MS, WHY(r->s));
	}
	meta_check_server(r->s->cl.meta, &server);
	if (strcmp(server.alarm, "NOSPACE"))
		return 0;
	/* etcd raises the alarm again if it is still full. */
	return etcd_compact(r->s->etcd, 0, WHY(r->s))
		       ?: etcd_disarm(r->s->etcd, server.alarm, WHY(r->s));
}

/* The member of a host that has a new address. */
static size_t find_moved(const struct round *r)
{
	size_t i = 0;

	while (i < r->in.n && !(r->host[i] && r->member[i] &&
				strcmp(r->member[i]->peer_url, HOST_URL(r->host[i], PORT_PEER))))
		i++;
	return i;
}

static int run_round(struct round *r)
{
	struct plan_step step;
	size_t moved;
	int err;

	describe(r);
	if (!json_equal(r->roster, r->s->roster)) {
		r->l->is_busy = true;
		return site_publish(r->s, r->roster);
	}
	moved = find_moved(r);
	if (moved < r->in.n) {
		r->l->is_busy = true;
		return etcd_member_move(r->s->etcd, r->member[moved]->id,
					HOST_URL(r->host[moved], PORT_PEER), WHY(r->s));
	}
	if (plan_is_settled(&r->in))
		return defragment(r);
	ask_agents(r);
	step = plan_next(&r->in);
	r->l->is_busy = step.action != PLAN_NOTHING;
	err = take_step(r, step);
	return err || json_equal(r->roster, r->s->roster) ? err : site_publish(r->s, r->roster);
}

int lead_step(struct site *s, struct lead *l)
{
	struct round *r = calloc(1, sizeof(*r));
	const struct etcd_member *own;
	int err;

	if (!r)
		return cluster_fail_memory(&s->cl);
	r->s = s;
	r->l = l;
	r->roster = json_deep_copy(s->roster);
	err = site_list_etcd(s, &r->etcd);
	own = err ? NULL : site_find_member(&r->etcd, s->self);
	if (own && !GUARD(LEAD_ONLY_LEADER, !own->leader))
		err = run_round(r);
	else if (!err)
		lead_free(l);
	l->is_leader = own && own->leader;
	if (err == -EAGAIN || err == -XBD_ESTALE) {
		memcpy(l->waiting, s->cl.why, sizeof(l->waiting));
		err = 0;
	}
	json_decref(r->roster);
	json_decref(r->replies);
	free(r);
	return err;
}
