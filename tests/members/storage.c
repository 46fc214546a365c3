/* SPDX-License-Identifier: BSD-2-Clause */
/* Nodes, volumes and standbys: their records and daemons, and what operators do with them. */
#include <unistd.h>

#include "control/commit/commit.h"
#include "control/query/daemons.h"
#include "ops/members/chores.h"
#include "control/query/service.h"
#include "ops/members/standbys.h"
#include "ops/node/node.h"
#include "ops/unit.h"
#include "sys/config/paths.h"
#include "tests/control/seam/replace.h"
#include "world.h"

#define NODE_DIR "/etc/xbd/node"

static const char *name_settings(const struct node *n)
{
	static char path[sizeof(NODE_DIR) + XBD_NAME_MAX + 8];

	snprintf(path, sizeof(path), NODE_DIR "/%s.conf", n->record.name);
	return path;
}

/* A daemon reads its addresses only when it starts. */
static void start_node(struct node *n)
{
	struct sim_host *before = enter(n->host);
	AUTO_TEXT *text = site_read(name_settings(n));
	char list[100];

	XBD_ASSERT(text && sscanf(text, "node.listen = \"%99[^\"]", list) == 1 &&
		   !addresses_split(list, n->listen, n->more, NULL, 0));
	n->starts++;
	enter(before);
}

void storage_boot(struct sim_host *h)
{
	FOR_NODES (n)
		if (n->host == h)
			start_node(n);
	h->standbys_running = h->standbys_enabled;
}

struct node *find_node(const char *name)
{
	FOR_NODES (n)
		if (!strcmp(n->record.name, name))
			return n;
	return NULL;
}

bool node_serves(const struct node *n, const struct meta_node *at)
{
	return n->host->is_up && !strcmp(n->listen, at->addr) && !strcmp(n->more, at->more) &&
	       find_host(at->addr) == n->host;
}

static void add_node(struct sim_host *h, unsigned number, const char *server, bool is_witness)
{
	struct node *n = &world.node[world.nnodes++];
	struct meta_node *r = &n->record;
	struct sim_host *before = enter(h);
	json_auto_t *text = NULL;

	*n = (struct node){.host = h, .server = *server ? server : h->key};
	r->witness = is_witness;
	snprintf(r->name, sizeof(r->name), "%s-%u", h->key, number);
	snprintf(r->addr, sizeof(r->addr), "%.20s:%u", h->address, 7117 + number);
	snprintf(r->more, sizeof(r->more), "198.19.0.%d", 1 + (int)(h - world.host));
	snprintf(r->host, sizeof(r->host), "%s", server);
	text = json_sprintf("node.listen = \"%s,%s\";\n", r->addr, r->more);
	XBD_ASSERT(!path_make_dir(NODE_DIR) &&
		   !site_write(&h->site, name_settings(n), json_string_value(text), SITE_PUBLIC));
	start_node(n);
	enter(before);
}

void place_anywhere(struct meta_volume *v)
{
	v->replicas = 0;
	v->witness = (struct meta_member){0};
	*v->shards = (struct meta_shard){0};
	while (!v->replicas)
		FOR_NODES (n)
			if (!n->record.witness && v->replicas < XBD_REPLICAS_MAX && pick(3))
				memcpy(v->shards->member[v->replicas++].node, n->record.name,
				       sizeof(n->record.name));
	FOR_NODES (n)
		if (n->record.witness && v->replicas == 2 && pick(4))
			memcpy(v->witness.node, n->record.name, sizeof(n->record.name));
}

/* The first host has two disks. The last may be a witness, and a VM on the second's server. */
void storage_found(void)
{
	const bool has_witness = world.n > 2 && !pick(3), has_vms = world.n > 2 && !pick(3);

	FOR_MACHINES (h) {
		const bool is_last = h == world.host + world.n - 1;

		add_node(h, 0, has_vms && (is_last || h == world.host + 1) ? "server" : "",
			 is_last && has_witness);
		if (h == world.host)
			add_node(h, 1, "", false);
	}
	FOR_VOLUMES (v) {
		place_anywhere(v);
		FOR_MACHINES (h) {
			if (!pick(3))
				continue;
			h->standbys_named |= VOLUME_BIT(v);
			memcpy(v->standbys.host[v->standbys.n++], h->key, sizeof(h->key));
		}
	}
}

void storage_mask_service(struct sim_host *h)
{
	struct sim_host *before = enter(h);

	XBD_ASSERT(!path_make_dir(UNITS_DIR) && !symlink("/dev/null", UNITS_DIR "/" SERVICE_UNIT));
	h->is_masked = true;
	h->standbys_running = h->standbys_enabled = h->standbys_named;
	enter(before);
}

void storage_add_volumes(json_t *roster)
{
	for (uint8_t i = 0; i < VOLUMES; i++) {
		world.volume[i] = (struct meta_volume){.name = {'v', (char)('0' + i)},
						       .uuid.b = {1 + i},
						       .nshards = 1,
						       .shards = &world.shard[i]};
		json_array_append_new(json_object_get(roster, "standbys"),
				      json_string(UUID_TEXT(&world.volume[i].uuid)));
	}
}

/* A recovery may discard a rename from the roster, which the records of this model keep. */
const char *storage_find_fault(const json_t *roster)
{
	const bool has_all_names = world.netcd == 1;

	FOR_NODES (n) {
		const json_t *host = roster_find(roster, "key", n->host->key);
		const char *label = n->server == n->host->key ? get_text(host, "name") : n->server;

		if (!node_serves(n, &n->record))
			return "a node does not serve at its registered addresses";
		if (strcmp(n->record.rack, get_text(host, "rack")) ||
		    (has_all_names && strcmp(n->record.host, label)))
			return "a node lacks the labels of its host";
	}
	FOR_MACHINES (h) {
		const json_t *host = roster_find(roster, "key", h->key);
		const bool has_service = !h->is_masked && strcmp(get_text(host, "role"), "witness");

		if (json_object_get(host, "moves") || json_object_get(host, "former_name"))
			return "a move or a rename does not end";
		if (has_service &&
		    !(h == world.newcomer ? newcomer_runs(SERVICE_UNIT) : h->has_service))
			return "a host lacks the export service";
		if (h->is_masked && h->has_service)
			return "a host has the export service, although that is masked";
	}
	return NULL;
}

/* --- systemd --- */

static struct meta_volume *find_volume(const char *name)
{
	FOR_VOLUMES (v)
		if (!strcmp(v->name, name))
			return v;
	violation("there is no volume %s", name);
}

static int run_service_unit(struct sim_host *h, const char *verb)
{
	if (!strcmp(verb, "is-enabled"))
		return !h->has_service;
	trace("systemctl %s " SERVICE_UNIT, verb);
	if (!strcmp(verb, "enable") || !strcmp(verb, "disable"))
		h->has_service = !strcmp(verb, "enable");
	else if (strcmp(verb, "start"))
		violation("an agent runs \"systemctl %s\" on the export service", verb);
	return 0;
}

/* Only the units of nodes are enabled from the start. */
int storage_run_unit(const char *verb, const char *unit)
{
	char name[XBD_NAME_MAX + 1];

	if (!strcmp(unit, SERVICE_UNIT))
		return run_service_unit(world.current, verb);
	if (!strcmp(verb, "is-enabled"))
		return strncmp(unit, "xbdd@", strlen("xbdd@")) != 0;
	trace("systemctl %s %s", verb, unit);
	if (sscanf(unit, "xbdd@%20[^.]", name) == 1 && strstr(verb, "restart"))
		start_node(find_node(name));
	else
		violation("an agent runs \"systemctl %s %s\"", verb, unit);
	return 0;
}

/* A daemon that waits for its address names none. */
REPLACE(int, daemons_query, struct reports *out, const char *dir, const char *name, const char *cmd)
{
	*out = (struct reports){.at = calloc(NODES_MAX, sizeof(*out->at))};
	if (world.current == world.newcomer) {
		newcomer_query(out, name);
		return 0;
	}
	FOR_NODES (n) {
		struct report r = {.kind = "node"};
		json_t *status;

		if (name || n->host != world.current)
			continue;
		status = json_pack("{s:s, s:s}", "listen",
				   find_host(n->listen) == n->host ? n->listen : "", "more_listen",
				   n->more);
		memcpy(r.name, n->record.name, sizeof(r.name));
		r.status = status_decode(status);
		out->at[out->n++] = r;
	}
	return 0;
}

/* --- the metadata --- */

REPLACE(int, nodes_load, struct cluster *cl, struct nodes *nodes)
{
	*nodes = (struct nodes){.node = calloc(NODES_MAX, sizeof(*nodes->node))};
	FOR_NODES (n)
		nodes->node[nodes->n++] = n->record;
	return 0;
}

REPLACE(int, nodes_query, struct cluster *cl, struct nodes *nodes)
{
	XBD_ASSERT(!__wrap_nodes_load(cl, nodes));
	nodes->live = calloc(NODES_MAX, sizeof(*nodes->live));
	FOR_NODES (n) {
		const bool serves = node_serves(n, &n->record);

		nodes->live[n - world.node] = (struct node_live){.answers = serves, .here = serves};
	}
	return 0;
}

REPLACE(int, meta_node_get, struct meta *m, const char *name, struct meta_node *out)
{
	const struct node *n = find_node(name);

	if (n)
		*out = n->record;
	return n ? 0 : -XBD_ENOTFOUND;
}

REPLACE(int, cluster_get_volume, struct cluster *cl, const char *name, struct meta_volume *v)
{
	*v = *find_volume(name);
	v->shards = NULL;
	return 0;
}

REPLACE(int, cluster_list_volumes, struct cluster *cl, struct meta_volumes *out)
{
	*out = (struct meta_volumes){.at = calloc(VOLUMES, sizeof(*out->at))};
	FOR_VOLUMES (v)
		(void)cluster_get_volume(cl, v->name, &out->at[out->n++]);
	return 0;
}

void storage_commit(const struct commit_entry *e)
{
	if (e->kind == ENTRY_PUT_NODE)
		find_node(e->node->name)->record = *e->node;
	else
		find_volume(e->volume->name)->standbys = e->volume->standbys;
}

REPLACE(int, node_query, struct cluster *cl, const struct meta_node *at, struct xbd_info *info)
{
	const struct node *n = find_node(at->name);

	return !strcmp(n->listen, at->addr) && find_host(at->addr) == n->host ? 0 : -ETIMEDOUT;
}

REPLACE(int, node_add, struct cluster *cl, struct meta_node *at, bool replace)
{
	struct node *n = find_node(at->name);

	if (world.current == world.newcomer)
		return newcomer_register(cl, at, replace);
	if (!node_serves(n, at) || !take_step())
		return cluster_fail(cl, -ETIMEDOUT, "node %s lacks an address", at->name);
	memcpy(n->record.addr, at->addr, sizeof(at->addr));
	memcpy(n->record.more, at->more, sizeof(at->more));
	return 0;
}

REPLACE(int, chores_run, struct site *s, bool is_leader)
{
	AUTO(meta_volumes) all = {0};

	return __wrap_cluster_list_volumes(&s->cl, &all) ?: standbys_follow(s, &all);
}
