/* SPDX-License-Identifier: BSD-2-Clause */
/* The agents, the operators' commands, and the state in which a cluster should end. */
#include <fcntl.h>
#include <unistd.h>

#include "base/minmax.h"
#include "ops/members/apply.h"
#include "ops/members/plan.h"
#include "sys/config/paths.h"
#include "tests/control/seam/replace.h"
#include "world.h"

static unsigned addresses_given;

unsigned pick(unsigned n)
{
	return (unsigned)prng_below(&world.prng, n);
}

static void note(void *ctx, const char *text)
{
	trace("%s", text);
}

void open_site(struct site *s)
{
	static struct xbd_conf conf;

	if (!conf.manager.replace_after_s)
		conf_defaults(&conf);
	site_init(s, &(struct cluster){.conf = &conf, .note = note}, run_systemctl);
	EVP_PKEY_up_ref(s->key = any_key);
}

static void stop_agent(struct sim_host *h)
{
	lead_free(&h->agent.lead);
	site_free(&h->site);
	h->site = (struct site){0};
}

/* As members_run_agent begins. */
void start_agent(struct sim_host *h)
{
	stop_agent(h);
	open_site(&h->site);
	h->agent = (struct agent){.s = &h->site, .stage = -1, .has_news = true};
	h->wants_etcd = true;
}

void run_agent(struct sim_host *h, bool may_die)
{
	struct sim_host *before = enter(h);
	const unsigned fuse = world.fuse;

	world.fuse = may_die && !pick(4) ? 1 + pick(4) : 0;
	if (h->is_up && !h->lacks_agent && agent_iterate(&h->agent))
		trace("agent: %s", h->site.cl.why);
	if (world.is_dead)
		start_agent(h);
	world.is_dead = false;
	world.fuse = fuse;
	enter(before);
}

void run_round(bool may_die)
{
	const unsigned first = pick(world.n);

	world.now_ms += pick(4) ? 1000 : 200000;
	for (unsigned i = 0; i < world.n; i++) {
		etcd_tick();
		run_agent(&world.host[(first + i) % world.n], may_die);
		check_health();
	}
}

void set_power(struct sim_host *h, bool is_up)
{
	trace("%s is %s", h->key, is_up ? "on" : "off");
	if (is_up && !h->is_up) {
		start_agent(h);
		storage_boot(h);
	}
	h->is_up = is_up;
	etcd_tick();
}

void renumber(struct sim_host *h)
{
	addresses_given++;
	snprintf(h->address, sizeof(h->address), "198.18.%u.%u", addresses_given / 200,
		 addresses_given % 200 + 1);
	trace("%s has %s", h->key, h->address);
}

struct sim_host *add_host(void)
{
	struct sim_host *h = &world.host[world.n++];
	json_auto_t *root = json_sprintf("%s/%d", scratch_directory, (int)(h - world.host));

	REAL(site_remove_tree)(json_string_value(root));
	XBD_ASSERT(!path_make_dir(json_string_value(root)));
	h->root = open(json_string_value(root), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	snprintf(h->key, sizeof(h->key), "host%d", (int)(h - world.host));
	renumber(h);
	return h;
}

void found_cluster(uint64_t seed, unsigned n)
{
	json_auto_t *roster =
		json_pack("{s:i, s:s, s:i, s:s, s:[], s:[], s:[], s:[]}", "format", ROSTER_FORMAT,
			  "uuid", "01000000-0000-0000-0000-000000000000", "version", 1, "ca", "x",
			  "hosts", "tokens", "standbys", "shut_out");
	json_t *hosts = json_object_get(roster, "hosts");
	struct etcd *e;

	world = (struct world){.now_ms = 1000,
			       .kills = world.kills,
			       .recoveries = world.recoveries,
			       .healthy = world.healthy,
			       .healthy_volumes = world.healthy_volumes};
	world.prng = prng_make(seed, 0);
	n = n ?: 1 + pick(HOSTS_MAX);
	addresses_given = 0;
	while (world.n < n) {
		const struct sim_host *h = add_host();

		json_array_append_new(hosts, json_pack("{s:s, s:s, s:s, s:s, s:b}", "name", h->key,
						       "key", h->key, "address", h->address, "role",
						       "storage", "can_vote", true));
	}
	storage_add_volumes(roster);
	if (seed % 2) /* the roster of an older founder lacks it */
		SET_FIELDS(roster, "{s:b}", "service", true);
	e = etcd_found(world.host, "seat-0", HOST_URL(json_array_get(hosts, 0), PORT_PEER));
	SET_FIELDS(json_array_get(hosts, 0), "{s:s, s:s, s:b}", "seat", "seat-0", "etcd", "1",
		   "voter", true);
	json_dumpb(roster, e->roster, sizeof(e->roster) - 1, JSON_COMPACT);
	FOR_MACHINES (h) {
		enter(h);
		set_power(h, true);
		XBD_ASSERT(!site_adopt(&h->site, roster) &&
			   !site_write(&h->site, SITE_BACKUP, "x", SITE_ROOT));
	}
	enter(NULL);
	storage_found();
	FOR_MACHINES (h)
		if (seed % 3 == 1 || (seed % 3 == 2 && h == world.host))
			storage_mask_service(h);
}

/* --- commands --- */

/* What a failed recovery must not change. It may learn a newer roster, which has no new seat. */
static char *describe_host(const struct sim_host *h)
{
	AUTO_TEXT *environment = site_read(SITE_ETCD_ENV);
	char *text;

	XBD_ASSERT(asprintf(&text, "%s %d %p", environment ?: "", h->wants_etcd,
			    (void *)h->running) > 0);
	return text;
}

int run_command(struct sim_host *h, enum command command, const struct sim_host *peer,
		unsigned fuse)
{
	struct sim_host *outer = enter(h);
	const struct host_move move = {.address = world.omits_listen ? NULL : h->address,
				       .others = world.also};
	AUTO_TEXT *before = describe_host(h), *after = NULL;
	const unsigned recoveries = world.recoveries;
	bool flag = world.from_backup;
	AUTO(site) s = {0};
	int err;

	open_site(&s);
	world.fuse = fuse;
	trace("%s, peer %s", command == RECOVER ? "recover" : "readdress",
	      peer ? peer->key : "none");
	err = command == RECOVER ? members_recover(&s, &move, &flag)
				 : members_readdress(&s, &move, peer ? peer->address : NULL, &flag);
	snprintf(world.why, sizeof(world.why), "%.255s", err ? s.cl.why : "done");
	trace("%s", world.why);
	world.fuse = 0;
	world.is_dead = false;
	after = describe_host(h);
	if (command == RECOVER && recoveries == world.recoveries && !world.meanwhile &&
	    strcmp(before, after))
		violation("a failed recovery has changed %s", h->key);
	if (!err && strcmp(get_text(s.self, "address"), h->address))
		violation("%s has succeeded without its address", h->key);
	enter(outer);
	return err;
}

static int set_labels(struct site *s, json_t *roster, void *key)
{
	json_auto_t *name = pick(3) ? NULL : json_sprintf("%s.%u", (char *)key, pick(3));
	const struct host_change change = {.rack = (const char *[]){"a", "b", "c"}[pick(3)],
					   .name = json_string_value(name)};

	return record_change(roster, roster_find(roster, "key", key), &change, NULL, 0) ?: 1;
}

void relabel(struct sim_host *h)
{
	struct sim_host *outer = enter(h);
	AUTO(site) s = {0};

	open_site(&s);
	(void)(site_load_member(&s) ?: site_edit(&s, set_labels, world.host[pick(world.n)].key));
	enter(outer);
}

void return_all(void)
{
	FOR_MACHINES (h) {
		h->link = LINK_UP;
		set_power(h, true);
	}
	run_round(false);
}

static unsigned count_racks(const json_t *roster, bool only_voters)
{
	json_auto_t *racks = json_object();

	FOR_HOSTS (h, roster)
		if (!only_voters || get_flag(h, "voter"))
			json_object_set(racks, get_text(h, "rack"), json_true());
	return (unsigned)min_u64(json_object_size(racks), PLAN_VOTERS);
}

const char *find_fault(void)
{
	json_auto_t *first = read_roster(world.host);
	const unsigned wanted = world.n >= PLAN_VOTERS ? PLAN_VOTERS : 1;
	unsigned clusters = 0, voters = 0;

	for (struct etcd *e = world.etcd; e < world.etcd + world.netcd; e++) {
		clusters += etcd_leader(e) != NULL;
		if (etcd_leader(e) && e->n != wanted)
			return "etcd has the wrong number of members";
	}
	if (clusters != 1)
		return clusters ? "there are two clusters" : "there is no majority";
	FOR_MACHINES (h) {
		json_auto_t *own = read_roster(h);

		if (!json_equal(own, first))
			return "the rosters differ";
		if (strcmp(get_text(roster_find(own, "key", h->key), "address"), h->address))
			return "a host lacks its address";
		voters += etcd_member_of(h) && !etcd_member_of(h)->is_learner;
	}
	if (voters != wanted)
		return "a voter does not run";
	return wanted > 1 && count_racks(first, true) != count_racks(first, false)
		       ? "the voters share a rack"
		       : storage_find_fault(first);
}

void end_cluster(void)
{
	FOR_MACHINES (h) {
		stop_agent(h);
		close(h->root);
	}
}
