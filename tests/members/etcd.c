/* SPDX-License-Identifier: BSD-2-Clause */
/* etcd's membership and majority, and its one key: the roster. */
#include <unistd.h>

#include "control/commit/commit.h"
#include "control/meta/lock.h"
#include "ops/members/solo.h"
#include "ops/node/node.h"
#include "sys/config/paths.h"
#include "tests/control/seam/replace.h"
#include "world.h"

#define FOR_MEMBERS(m, e) for (struct member *m = (e)->member; (m) < (e)->member + (e)->n; (m)++)

static struct member *find_member(struct etcd *e, uint64_t id)
{
	FOR_MEMBERS (m, e)
		if (m->id == id)
			return m;
	return NULL;
}

const struct member *etcd_member_of(const struct sim_host *h)
{
	return h->is_up && h->running ? find_member(h->running->etcd, h->running->id) : NULL;
}

static struct member *add_member(struct etcd *e, const char *peer_url)
{
	struct member *m = &e->member[e->n++];

	XBD_ASSERT(e->n <= ETCD_MEMBERS_MAX);
	*m = (struct member){.id = ++world.last_id};
	snprintf(m->peer_url, sizeof(m->peer_url), "%s", peer_url);
	return m;
}

static const char *name_log(const char *seat)
{
	static char path[128];

	snprintf(path, sizeof(path), SITE_ETCD_DIR "/%s/member/wal", seat);
	return path;
}

/* On the current host. */
static struct data_dir *add_seat(const char *name, struct etcd *e, struct member *m)
{
	struct data_dir *seat = &world.current->seat[world.current->nseats++ % SEATS_MAX];

	*seat = (struct data_dir){.etcd = e, .id = m->id};
	snprintf(seat->name, sizeof(seat->name), "%s", name);
	m->has_started = true;
	XBD_ASSERT(!path_make_dir(name_log(name)));
	return seat;
}

static struct data_dir *find_seat(const char *name)
{
	for (struct data_dir *s = world.current->seat; s < world.current->seat + SEATS_MAX; s++)
		if (!strcmp(s->name, name) && !access(name_log(name), F_OK))
			return s;
	return NULL;
}

static struct etcd *new_etcd(const char *peer_url)
{
	struct etcd *e = &world.etcd[world.netcd++];

	XBD_ASSERT(world.netcd <= SEATS_MAX);
	add_member(e, peer_url);
	return e;
}

struct etcd *etcd_found(struct sim_host *h, const char *seat, const char *peer_url)
{
	struct etcd *e = new_etcd(peer_url);
	struct sim_host *before = enter(h);

	add_seat(seat, e, e->member);
	enter(before);
	return e;
}

static bool listens_at(const struct sim_host *h, const char *url)
{
	char address[INET6_ADDRSTRLEN];

	/* NOLINTNEXTLINE(clang-analyzer-nullability.*): every member has a URL */
	return sscanf(url, "https://%45[^:]", address) == 1 && find_host(address) == h;
}

static bool is_listening(const struct sim_host *h)
{
	return etcd_member_of(h) && listens_at(h, h->listen_url);
}

/* A connection that either of them opens carries both directions. */
static bool are_connected(const struct sim_host *a, const struct sim_host *b)
{
	if (!etcd_member_of(a) || !etcd_member_of(b) || a->running->etcd != b->running->etcd ||
	    !can_connect(a, b))
		return false;
	return a == b || (is_listening(a) && listens_at(a, etcd_member_of(a)->peer_url)) ||
	       (is_listening(b) && listens_at(b, etcd_member_of(b)->peer_url));
}

static bool has_majority(struct etcd *e, const struct sim_host *h)
{
	unsigned voters = 0, reached = 0;

	if (!etcd_member_of(h) || h->running->etcd != e || etcd_member_of(h)->is_learner)
		return false;
	FOR_MEMBERS (m, e)
		voters += !m->is_learner;
	FOR_MACHINES (other)
		reached += are_connected(h, other) && !etcd_member_of(other)->is_learner;
	return 2 * reached > voters;
}

struct sim_host *etcd_leader(struct etcd *e)
{
	struct sim_host *found = NULL;

	FOR_MACHINES (h)
		if (has_majority(e, h) && (!found || h->running->id == e->leader))
			found = h;
	e->leader = found ? found->running->id : e->leader;
	return found;
}

/* An empty directory can only join as a member that has not started yet. */
static struct data_dir *join(struct sim_host *h, const char *seat)
{
	for (struct etcd *e = world.etcd; e < world.etcd + world.netcd; e++)
		FOR_MEMBERS (m, e)
			if (!m->has_started && !strcmp(m->peer_url, h->listen_url) &&
			    etcd_leader(e) && can_connect(h, etcd_leader(e)))
				return add_seat(seat, e, m);
	return NULL;
}

static void start_member(struct sim_host *h)
{
	AUTO_TEXT *text = site_read(SITE_ETCD_ENV);
	char seat[XBD_NAME_MAX + 1];

	if (!text)
		return;
	if (strstr(text, "FORCE_NEW_CLUSTER") || !strstr(text, "CLUSTER_STATE=existing"))
		violation("the unit of %s may found a cluster", h->key);
	XBD_ASSERT(sscanf(strstr(text, "ETCD_DATA_DIR"),
			  "ETCD_DATA_DIR=" SITE_ETCD_DIR "/%63s ETCD_LISTEN_PEER_URLS=%71s", seat,
			  h->listen_url) == 2);
	if (listens_at(h, h->listen_url))
		h->running = find_seat(seat) ?: join(h, seat);
}

void etcd_tick(void)
{
	struct sim_host *before = world.current;

	FOR_MACHINES (h) {
		if (!etcd_member_of(h))
			h->running = NULL;
		if (h->is_up && h->wants_etcd && !h->running) {
			enter(h);
			start_member(h);
		}
	}
	enter(before);
}

/* --- clients --- */

/* A connection is its location. */
REPLACE(int, meta_open_with, struct meta **out, const char *location, const struct meta_options *o,
	char *why, size_t why_size)
{
	*out = (void *)strdup(location);
	return 0;
}

REPLACE(void, meta_close, struct meta *m)
{
	free(m);
}

REPLACE(int, etcd_client_open, struct etcd_client **out, const char *urls,
	const struct meta_options *o, char *why, size_t why_size)
{
	*out = (void *)strdup(urls);
	return 0;
}

REPLACE(void, etcd_client_close, struct etcd_client *c)
{
	free(c);
}

static bool has_leader(const struct sim_host *h)
{
	const struct sim_host *leader = etcd_member_of(h) ? etcd_leader(h->running->etcd) : NULL;

	return leader && are_connected(h, leader);
}

static bool responds(const struct sim_host *h)
{
	return is_listening(h) && can_connect(world.current, h);
}

/* The first member of the location that serves. */
static struct etcd *reach(const void *location, bool needs_leader)
{
	if (strstr(location, "solo"))
		return world.solo;
	for (const char *at = location; (at = strstr(at, "https://")); at++) {
		char address[INET6_ADDRSTRLEN] = "";
		const struct sim_host *h;

		(void)sscanf(at, "https://%45[^:]", address);
		h = find_host(address);
		if (h && responds(h) && !etcd_member_of(h)->is_learner &&
		    (!needs_leader || has_leader(h)))
			return h->running->etcd;
	}
	return NULL;
}

STUB(const char *, meta_why, "etcd does not respond", const struct meta *m)

STUB(bool, meta_is_remote, true, const struct meta *m)
STUB(int, meta_renew_locks, 0, struct meta *m)

REPLACE(int, meta_cluster_get, struct meta *m, struct meta_cluster *out)
{
	*out = (struct meta_cluster){.uuid.b = {1}};
	if (!reach(m, true))
		return META_EUNREACHABLE;
	return world.lacks_record ? -XBD_ENOTFOUND : 0;
}

REPLACE(void, meta_check_server, struct meta *m, struct meta_server *out)
{
	*out = (struct meta_server){0};
}

REPLACE(int, meta_get_optional, struct meta *m, const char *key, char **text, uint64_t *version)
{
	const struct etcd *e = reach(m, true);

	*text = e && *e->roster ? strdup(e->roster) : NULL;
	*version = e ? e->revision : 0;
	return e ? 0 : META_EUNREACHABLE;
}

REPLACE(int, commit_apply, struct commit *c)
{
	struct etcd *e = take_step() ? reach(c->cl->meta, true) : NULL;

	if (e && c->at->kind != ENTRY_PUT_TEXT) {
		storage_commit(c->at);
		return 0;
	}
	if (!e || e->revision != c->at->raw.version)
		return e ? -XBD_ESTALE : META_EUNREACHABLE;
	XBD_ASSERT(strlen(c->at->raw.text) < sizeof(e->roster));
	memcpy(e->roster, c->at->raw.text, strlen(c->at->raw.text) + 1);
	e->revision++;
	return 0;
}

static void list_members(struct etcd *e, struct etcd_members *out)
{
	out->n = 0;
	FOR_MEMBERS (m, e) {
		struct etcd_member *o = &out->at[out->n++];

		*o = (struct etcd_member){
			.id = m->id, .learner = m->is_learner, .started = m->has_started};
		memcpy(o->peer_url, m->peer_url, sizeof(m->peer_url));
		FOR_MACHINES (h) {
			if (etcd_member_of(h) != m || !responds(h))
				continue;
			o->responds = true;
			o->has_leader = has_leader(h);
			o->leader = etcd_leader(e) == h;
		}
	}
}

REPLACE(int, etcd_members_list, struct etcd_client *c, unsigned timeout_ms,
	struct etcd_members *out, char *why, size_t why_size)
{
	struct etcd *e = reach(c, false);

	if (e)
		list_members(e, out);
	return e ? 0 : META_EUNREACHABLE;
}

REPLACE(int, etcd_member_add_learner, struct etcd_client *c, const char *peer_url,
	struct etcd_members *out, char *why, size_t why_size)
{
	struct etcd *e = take_step() ? reach(c, true) : NULL;

	if (!e)
		return META_EUNREACHABLE;
	list_members(e, out);
	if (etcd_members_find(out, peer_url))
		return 0;
	for (size_t i = 0; i < out->n; i++)
		if (out->at[i].learner || !out->at[i].has_leader)
			return out->at[i].learner ? -EBUSY : -EAGAIN;
	add_member(e, peer_url)->is_learner = true;
	list_members(e, out);
	return 0;
}

/* NULL = there is no majority, or no such member. */
static struct member *change_member(struct etcd_client *c, uint64_t id, struct etcd **e)
{
	*e = take_step() ? reach(c, true) : NULL;
	return *e ? find_member(*e, id) : NULL;
}

REPLACE(int, etcd_member_promote, struct etcd_client *c, uint64_t id, char *why, size_t why_size)
{
	struct etcd *e;
	struct member *m = change_member(c, id, &e);

	if (!m || !m->has_started)
		return -EAGAIN;
	m->is_learner = false;
	if (!etcd_leader(e))
		violation("a promotion has ended the majority");
	return 0;
}

REPLACE(int, etcd_member_remove, struct etcd_client *c, uint64_t id, char *why, size_t why_size)
{
	struct etcd *e;
	struct member *m = change_member(c, id, &e);

	if (!m)
		return -EAGAIN;
	*m = e->member[--e->n];
	if (!etcd_leader(e))
		violation("a removal has ended the majority");
	return 0;
}

REPLACE(int, etcd_member_move, struct etcd_client *c, uint64_t id, const char *peer_url, char *why,
	size_t why_size)
{
	struct etcd *e;
	struct member *m = change_member(c, id, &e);

	if (m)
		snprintf(m->peer_url, sizeof(m->peer_url), "%s", peer_url);
	return m ? 0 : -EAGAIN;
}

/* --- a recovery's own etcd --- */

REPLACE(int, solo_start, struct site *s, struct solo *e, const json_t *host, const char *from)
{
	*e = (struct solo){0};
	if (!take_step() || world.fails_solo)
		return site_fail(s, -EIO, "etcd has failed");
	XBD_ASSERT(!from || find_seat(from));
	world.solo = new_etcd(HOST_URL(host, PORT_PEER));
	e->member = world.solo->member->id;
	s->location = "etcd:solo";
	return 0;
}

REPLACE(int, solo_stop, struct site *s, struct solo *e)
{
	site_disconnect(s);
	s->location = NULL;
	if (world.meanwhile && !world.is_dead)
		world.meanwhile();
	return 0;
}

REPLACE(int, solo_install, struct site *s, const json_t *host)
{
	if (!take_step())
		return -EINTR;
	for (struct etcd *e = world.etcd; e < world.etcd + world.netcd; e++) {
		const struct sim_host *leader = etcd_leader(e);

		if (leader && leader != world.current && leader->link != LINK_CUT &&
		    world.current->link != LINK_CUT &&
		    roster_find(s->roster, "address", leader->address) &&
		    get_flag(roster_find(s->roster, "key", leader->key), "voter"))
			violation("%s recovers beside the majority that %s leads",
				  world.current->key, leader->key);
	}
	world.recoveries++;
	add_seat(get_text(host, "seat"), world.solo, world.solo->member);
	return 0;
}

REPLACE(void, solo_discard, void)
{
}

STUB(int, backup_restore, take_step() ? 0 : -EINTR, struct cluster *cl, const char *path,
     bool force, struct meta_count *n)
