/* SPDX-License-Identifier: BSD-2-Clause */
/* The hosts' files, units, clocks and connections. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "control/query/ask.h"
#include "ops/members/apply.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "tests/control/seam/replace.h"
#include "world.h"

struct sim_host *enter(struct sim_host *h)
{
	static int outside = -1;
	struct sim_host *before = world.current;

	if (outside < 0)
		outside = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (h != before && (fchdir(h ? h->root : outside) || chroot(".")))
		violation("cannot change the root: %s", strerror(errno));
	world.current = h;
	return before;
}

bool take_step(void)
{
	if (world.fuse && !--world.fuse) {
		trace("killed");
		world.is_dead = true;
		world.kills++;
	}
	return !world.is_dead;
}

REPLACE(int, file_commit, struct new_file *f, enum file_flags flags)
{
	if (take_step())
		return REAL(file_commit)(f, flags);
	file_abort(f);
	return -EINTR;
}

REPLACE(int, unlink, const char *path)
{
	return take_step() ? REAL(unlink)(path) : 0;
}

REPLACE(void, site_remove_tree, const char *path)
{
	if (take_step())
		REAL(site_remove_tree)(path);
}

static int run_unit(const char *verb, const char *unit)
{
	struct sim_host *h = world.current;

	if (strcmp(unit, UNIT_ETCD))
		return (h == world.newcomer ? newcomer_run_unit : storage_run_unit)(verb, unit);
	if (!strcmp(verb, "enable"))
		return 0;
	h->wants_etcd = !strcmp(verb, "start") && !access(SITE_ETCD_ENV, F_OK);
	if (!h->wants_etcd)
		h->running = NULL;
	etcd_tick();
	return 0;
}

int run_systemctl(const char *const *words)
{
	const char *verb = NULL, *now = NULL;
	int status = 0;

	if (!take_step())
		return 1;
	for (; *words; words++) {
		if (!verb && **words != '-')
			verb = *words;
		else if (verb && !strcmp(*words, "--now"))
			now = strcmp(verb, "enable") ? "stop" : "start";
		else if (**words != '-')
			status |= run_unit(verb, *words) || (now && run_unit(now, *words));
	}
	return status;
}

json_t *read_roster(struct sim_host *h)
{
	struct sim_host *before = enter(h);
	json_t *roster = json_load_file(SITE_ROSTER, 0, NULL);

	enter(before);
	return roster;
}

bool can_connect(const struct sim_host *a, const struct sim_host *b)
{
	return a->is_up && b->is_up && (a == b || (a->link == LINK_UP && b->link == LINK_UP));
}

struct sim_host *find_host(const char *address)
{
	char ip[INET6_ADDRSTRLEN];

	snprintf(ip, sizeof(ip), "%.*s", (int)strcspn(address, ":"), address);
	FOR_MACHINES (h)
		if (!strcmp(h->address, ip) || !strcmp(h->second_address, ip))
			return h;
	return NULL;
}

/* As server.c replies. Its server listens at the address in its own roster. */
static json_t *ask_agent(struct sim_host *to, json_int_t version)
{
	json_auto_t *roster =
		to && !to->lacks_agent && can_connect(world.current, to) ? read_roster(to) : NULL;

	if (!roster || find_host(get_text(roster_find(roster, "key", to->key), "address")) != to)
		return NULL;
	return json_pack("{s:b, s:I, s:I, s:O*}", "alive", true, "version",
			 get_number(roster, "version"), "stage", to->agent.stage, "roster",
			 get_number(roster, "version") > version ? roster : NULL);
}

REPLACE(json_t *, site_ask_agents, struct site *s, const char *only, const char *volume)
{
	json_t *replies = json_object();

	FOR_HOSTS (h, s->roster) {
		struct sim_host *to = find_host(get_text(h, "address"));

		if (to && !strcmp(to->key, get_text(h, "key")))
			json_object_set_new(replies, get_text(h, "name"),
					    ask_agent(to, get_number(s->roster, "version")));
	}
	return replies;
}

REPLACE(json_t *, site_ask_address, struct site *s, const char *address)
{
	return find_host(address) == world.current ? NULL : ask_agent(find_host(address), 0);
}

REPLACE(int, channel_connect, struct channel *c, const char *from, const char *to, uint16_t port)
{
	const struct sim_host *h = find_host(to);

	if (!h || !can_connect(world.current, h))
		return -ETIMEDOUT;
	return h->running || port == PORT_AGENT ? 0 : -ECONNREFUSED;
}

REPLACE(void, ask_quickly, struct cluster *cl, struct wire_call *calls, size_t n)
{
	char address[INET6_ADDRSTRLEN];
	const struct sim_host *h;

	inet_ntop(AF_INET, &((struct sockaddr_in *)&calls->addr)->sin_addr, address,
		  sizeof(address));
	h = find_host(address);
	calls->err = h && h->is_up && h->link != LINK_CUT && world.current->link != LINK_CUT
			     ? 0
			     : -ETIMEDOUT;
}

REPLACE(const char *, pki_public_text, const EVP_PKEY *key, char text[PKI_KEY_TEXT])
{
	return world.current->key;
}

REPLACE(time_t, time, time_t *out)
{
	return 1800000000 + world.now_ms / 1000;
}

STUB(bool, site_has_address, find_host(address) == world.current, const char *address)
STUB(int, clock_gettime,
     (*ts = (struct timespec){world.now_ms / 1000, world.now_ms % 1000 * 1000000}, 0), clockid_t id,
     struct timespec *ts)
STUB(bool, process_is_stopping, world.is_dead, void)
STUB(int, apply_files, site_load(s), struct site *s)
STUB(X509 *, pki_parse_cert, NULL, const char *pem)
STUB(bool, pki_is_due, false, X509 *cert)
STUB(bool, preflight_has_etcd, true, void)
