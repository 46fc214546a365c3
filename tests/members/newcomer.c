/* SPDX-License-Identifier: BSD-2-Clause */
/* The machine of a host that joins: its units and daemons, and the agent that admits it. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "control/query/daemons.h"
#include "ops/host/content.h"
#include "ops/host/nics.h"
#include "ops/members/prerequisites.h"
#include "ops/node/node.h"
#include "ops/setup/setup.h"
#include "sys/config/nets.h"
#include "tests/control/seam/replace.h"
#include "joins.h"

#define UNITS_MAX    16u
#define FOR_UNITS(u) for (struct unit *u = units; (u) < units + UNITS_MAX && *(u)->name; (u)++)

static struct unit {
	char name[96];
	bool is_enabled, is_running;
	bool is_waiting; /* for its address: it does not read its settings again */
	bool is_opening; /* its store */
	unsigned stops;
	/* Of a running node. */
	char node[XBD_NAME_MAX + 1], listen[XBD_ADDR_TEXT], path[CONF_PATH_MAX];
	struct xbd_uuid store;
} units[UNITS_MAX];

static const char *failed_path = "none";
struct machine_faults faults;

bool disk_is_in_use(const char *path)
{
	FOR_UNITS (u)
		if (u->is_running && !strcmp(u->path, path))
			return true;
	return false;
}

/* --- units --- */

static struct unit *get_unit(const char *name)
{
	struct unit *u = units;

	while (*u->name && strcmp(u->name, name))
		XBD_ASSERT(++u < units + UNITS_MAX);
	snprintf(u->name, sizeof(u->name), "%s", name);
	return u;
}

static bool start_daemon(struct unit *u)
{
	char address[INET6_ADDRSTRLEN];
	struct content_label label = {.store.b = {0xff}};
	struct xbd_conf conf;

	conf_defaults(&conf);
	if (sscanf(u->name, "xbd-witness@%45[0-9.]", address) == 1) {
		address[strlen(address) - 1] = 0;
		snprintf(u->node, sizeof(u->node), SITE_WITNESS);
		nodes_parse_address(address, u->listen);
	} else if (sscanf(u->name, "xbdd@%63[^.]", u->node) == 1) {
		if (conf_load_node(NULL, u->node, &conf, NULL, 0) ||
		    !content_read_label(conf.node.store, &label))
			return false;
		nodes_parse_address(conf.node.listen, u->listen);
		memcpy(u->path, conf.node.store, sizeof(u->path));
	} else {
		return true;
	}
	u->store = label.store;
	u->is_waiting = find_host(u->listen) != world.newcomer;
	return !u->is_waiting;
}

static void set_running(struct unit *u, bool is_running)
{
	const bool is_agent = !strcmp(u->name, UNIT_AGENT);
	struct node *n;

	u->stops += u->is_running;
	u->is_waiting = false;
	u->is_running = is_running && start_daemon(u);
	n = find_node(u->node);
	if (n)
		snprintf(n->listen, sizeof(n->listen), "%s", u->is_running ? u->listen : "");
	if (is_agent)
		world.newcomer->lacks_agent = !is_running;
	if (is_agent && is_running) {
		start_agent(world.newcomer);
		XBD_ASSERT(!close(open(SITE_REPORT, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)));
	}
}

int newcomer_run_unit(const char *verb, const char *unit)
{
	struct unit *u = get_unit(unit);

	if (!strcmp(verb, "is-enabled"))
		return !u->is_enabled;
	trace("systemctl %s %s", verb, unit);
	if (!strcmp(unit, "xbd-manager.service") && !strcmp(verb, "enable") &&
	    !get_unit("xbd-metrics.service")->is_enabled)
		violation("the manager, which marks a complete join, is not the last unit");
	if (faults.failing_verb && !strcmp(unit, UNIT_AGENT) && strstr(verb, faults.failing_verb))
		return 1;
	if (!strcmp(verb, "enable") || !strcmp(verb, "disable")) {
		u->is_enabled = !strcmp(verb, "enable");
		return 0;
	}
	u->is_opening = false;
	if (strcmp(verb, u->is_running || u->is_waiting ? "start" : "try-restart"))
		set_running(u, strcmp(verb, "stop"));
	return strstr(verb, "start") && !u->is_running;
}

void newcomer_reboot(void)
{
	struct sim_host *before = enter(world.newcomer);

	trace("reboot");
	world.newcomer->running = NULL;
	(void)REAL(unlink)(SITE_REPORT);
	FOR_UNITS (u)
		set_running(u, false);
	FOR_UNITS (u)
		if (u->is_enabled)
			set_running(u, true);
	enter(before);
}

void newcomer_remove_units(void)
{
	FOR_UNITS (u)
		u->is_enabled = false;
	newcomer_reboot();
	memset(units, 0, sizeof(units));
	failed_path = "none";
	faults = (struct machine_faults){0};
}

bool newcomer_runs(const char *unit)
{
	return get_unit(unit)->is_enabled && get_unit(unit)->is_running;
}

unsigned newcomer_count_stops(const char *unit)
{
	return get_unit(unit)->stops;
}

void newcomer_set_opening(const char *unit)
{
	get_unit(unit)->is_opening = true;
}

void newcomer_fail_disk(const char *path)
{
	failed_path = path;
}

void newcomer_query(struct reports *out, const char *name)
{
	FOR_UNITS (u) {
		struct report r = {.kind = "node"};

		if (!u->is_running || !*u->node || (name && strcmp(name, u->node)))
			continue;
		memcpy(r.name, u->node, sizeof(r.name));
		r.status = status_decode(
			json_pack("{s:s, s:s, s:b, s:{s:s, s:s, s:b}}", "name", u->node, "listen",
				  u->listen, "witness", !*u->path, "store", "uuid",
				  u->is_opening ? "" : UUID_TEXT(&u->store), "path", u->path,
				  "failed", !strcmp(u->path, failed_path)));
		out->at[out->n++] = r;
	}
}

/* As node_add(). */
int newcomer_register(struct cluster *cl, struct meta_node *at, bool replace)
{
	const struct unit *daemon = NULL;
	struct node *n = find_node(at->name);

	FOR_UNITS (u)
		if (u->is_running && !strcmp(u->node, at->name) && !strcmp(u->listen, at->addr))
			daemon = u;
	if (faults.register_error)
		return cluster_fail(cl, faults.register_error, "the metadata has failed");
	if (!daemon || !take_step())
		return cluster_fail(cl, -EIO, "node %s does not respond at %s", at->name, at->addr);
	FOR_NODES (other)
		if (other != n && uuid_equal(&other->record.store, &daemon->store))
			violation("the store of %s is offered as %s", other->record.name, at->name);
	if (n && !uuid_equal(&n->record.store, &daemon->store) && !replace)
		return cluster_fail(cl, -XBD_EEXISTS, "node %s has another store", at->name);
	if (!n) {
		XBD_ASSERT(world.nnodes < NODES_MAX);
		n = &world.node[world.nnodes++];
		*n = (struct node){*at, world.newcomer, world.newcomer->key};
	}
	n->record.store = daemon->store;
	n->record.witness = !*daemon->path;
	if (*at->class)
		memcpy(n->record.class, at->class, sizeof(at->class));
	memcpy(n->record.addr, at->addr, sizeof(at->addr));
	memcpy(n->listen, at->addr, sizeof(at->addr));
	return 0;
}

REPLACE(int, program_start, struct program *p)
{
	XBD_ASSERT(!strcmp(p->words[0], "systemctl"));
	p->status = run_systemctl(p->words + 2);
	return 0;
}

STUB(int, program_run, __wrap_program_start(p), struct program *p, unsigned timeout_ms)
STUB(bool, program_wait, true, struct program *p, unsigned timeout_ms)
STUB(int, setup_check_xbdd, 0, struct cluster *cl)

/* --- its name and address --- */

/* A reinstalled host has a longer key. */
REPLACE(int, gethostname, char *name, size_t len)
{
	snprintf(name, len, "%.5s", world.current ? world.current->key : "-");
	return 0;
}

REPLACE(int, preflight_host, struct site *s, struct newcomer *n)
{
	n->can_vote = !faults.lacks_etcd;
	return __wrap_gethostname(n->name, sizeof(n->name));
}

REPLACE(void, inventory_add_address, struct inventory *inv, const char *address)
{
	for (size_t i = 0; i < inv->addresses; i++)
		if (!strcmp(inv->address[i].text, address))
			return;
	if (!*address)
		return;
	inv->address = inventory_grow(inv->address, inv->addresses, sizeof(*inv->address));
	snprintf(inv->address[inv->addresses++].text, sizeof(inv->address->text), "%s", address);
}

REPLACE(void, inventory_read_addresses, struct inventory *inv, const char *only)
{
	__wrap_inventory_add_address(inv, world.current->address);
}

REPLACE(bool, addresses_find_absent, const char *list, char absent[XBD_ADDR_TEXT])
{
	snprintf(absent, XBD_ADDR_TEXT, "%s", list);
	return *list && find_host(list) != world.current;
}

REPLACE(int, route_query, const char *to, char from[INET6_ADDRSTRLEN], unsigned *mtu)
{
	if (!*from)
		memcpy(from, world.current->address, INET6_ADDRSTRLEN);
	*mtu = 1500;
	return find_host(from) == world.current ? 0 : -EADDRNOTAVAIL;
}

REPLACE(int, ports_hold, struct site *s, const struct newcomer *n, struct ports_held *p)
{
	memset(p, -1, sizeof(*p));
	return 0;
}

STUB(int, ports_check_udp, 0, struct site *s, const struct ports_held *p, const char *from,
     unsigned mtu)
STUB(bool, is_own_address, true, const struct sockaddr_storage *sa, socklen_t len)
STUB(int, nics_attach, 0, struct nics *n, bool is_requested)
STUB(int, prerequisites_check_etcd, 0, struct site *s, const char *version)

/* --- the first host's agent, as in server.c --- */

static int admit(struct site *s, json_t *roster, void *request)
{
	const struct applicant a = {world.newcomer->address, world.newcomer->key, time(NULL), 1500};
	const struct request *r = request;

	return request_admit(roster, r, &a, s->cl.why, sizeof(s->cl.why)) ?: r->op == REQUEST_JOIN;
}

static json_t *serve_join(struct request *r)
{
	struct site *s = &world.host->site;
	int err = site_edit(s, admit, r);
	AUTO_TEXT *keys = site_read(keys_path(""));

	if (err)
		return json_pack("{s:i, s:s}", "errno", -err, "error", s->cl.why);
	return json_pack("{s:s, s:b, s:O, s:s, s:s, s:s*}", "uuid", get_text(s->roster, "uuid"),
			 "member", !!roster_find(s->roster, "key", world.newcomer->key), "roster",
			 s->roster, "keys", keys, "ca_key", "x", "etcd",
			 faults.has_old_inviter ? NULL : "");
}

/* The newcomer may die before its request is sent, or before the reply arrives. */
REPLACE(int, channel_call, struct channel *c, const json_t *request, json_t **reply)
{
	AUTO_TEXT *line = json_dumps(request, 0);
	struct request r;
	unsigned fuse;

	XBD_ASSERT(world.current == world.newcomer && !request_parse(line, strlen(line), &r));
	if (!take_step())
		return -EINTR;
	if (r.op == REQUEST_JOIN && access(SITE_HOST_PEM, F_OK))
		violation("a host joins with a key that it has not stored");
	fuse = world.fuse;
	world.fuse = 0;
	enter(world.host);
	*reply = serve_join(&r);
	enter(world.newcomer);
	world.fuse = fuse;
	return take_step() ? 0 : -EINTR;
}

STUB(X509 *, pki_issue, NULL, EVP_PKEY *key, const char *name, const char *address, X509 *ca,
     EVP_PKEY *ca_key)
STUB(SSL_CTX *, channel_context, NULL, EVP_PKEY *key, X509 *cert, const char *const *cas)
STUB(int, channel_start_tls, 0, struct channel *c, SSL_CTX *context, bool is_server)
STUB(bool, channel_peer_has_pin, true, const struct channel *c, const uint8_t pin[TOKEN_PIN])
STUB(EVP_PKEY *, pki_parse_key, pem &&EVP_PKEY_up_ref(any_key) ? any_key : NULL, const char *pem)
