/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/registry.h"

#include <netinet/in.h>
#include <unistd.h>

#include "base/guard.h"
#include "control/query/daemons.h"
#include "ops/host/content.h"
#include "ops/host/settings.h"
#include "ops/members/preflight.h"

int registry_load(struct cluster *cl, struct registry *r)
{
	struct meta_cluster record;
	int err = meta_cluster_get(cl->meta, &record);

	if (err)
		return err == -XBD_ENOTFOUND ? 0 : cluster_result(cl, err);
	r->cluster = record.uuid;
	return cluster_hosts_load(cl, &r->hosts) ?: nodes_query(cl, &r->nodes);
}

void registry_free(struct registry *r)
{
	nodes_free(&r->nodes);
	cluster_hosts_free(&r->hosts);
	*r = (struct registry){0};
}

const struct meta_node *registry_find_store(const struct registry *r, const struct xbd_uuid *store)
{
	for (size_t i = 0; i < r->nodes.n; i++)
		if (uuid_same_store(&r->nodes.node[i].store, store))
			return &r->nodes.node[i];
	return NULL;
}

static bool is_remote(const char *address)
{
	return addresses_find_absent(address, (char[XBD_ADDR_TEXT]){0});
}

const struct cluster_host *registry_find_elsewhere(const struct registry *r, const char *node)
{
	const struct meta_node *n = nodes_find(&r->nodes, node);
	const struct cluster_host *host = n ? hosts_find_node(&r->hosts, n) : NULL;

	return host && is_remote(host->address) && is_remote(n->addr) ? host : NULL;
}

/* Does this host's daemon of that name serve a store? except: NULL, or a disk that does not count.
 */
static bool serves_here(struct cluster *cl, const char *name, const char *except)
{
	AUTO(reports) daemons = {0};
	bool serves = false;

	(void)daemons_query(&daemons, cl->conf->run_dir, name, "status");
	FOR_EACH (d, daemons) {
		const struct daemon_status *s = d->export ? NULL : d->status;

		serves |= s && *s->store.uuid && !s->store.failed &&
			  (!except || (!access(s->store.path, F_OK) &&
				       !preflight_is_same_disk(s->store.path, except)));
	}
	return serves;
}

static int check_original(struct cluster *cl, const struct registry *r, const struct meta_node *n,
			  const char *path)
{
	const struct node_live *live = &r->nodes.live[n - r->nodes.node];
	bool is_away = is_remote(n->addr);

	if (node_works(live) && (is_away || serves_here(cl, n->name, path)))
		return cluster_fail(cl, -XBD_EEXISTS,
				    "%s is a clone of the store of node %s, which runs at %s: see "
				    "\"Cloned disks\" in xbd(7)",
				    path, n->name, n->addr);
	if (is_away && (live->here || live->err == -EINPROGRESS))
		return cluster_fail(cl, -EBUSY,
				    "%s holds the store of node %s, whose daemon still runs at %s: "
				    "run \"systemctl stop xbdd@%s\" there first",
				    path, n->name, n->addr, n->name);
	return 0;
}

int registry_check_disk(struct cluster *cl, const struct registry *r, const char *path,
			const char *name)
{
	const struct cluster_host *host = name ? registry_find_elsewhere(r, name) : NULL;
	struct content_label label = {0};
	const struct meta_node *n = path && content_read_label(path, &label)
					    ? registry_find_store(r, &label.store)
					    : NULL;

	if (!uuid_zero(&r->cluster) && !uuid_zero(&label.cluster) &&
	    !uuid_equal(&r->cluster, &label.cluster))
		return cluster_fail(cl, -ERR_UNSAFE, PREFLIGHT_FOREIGN_STORE, path,
				    UUID_TEXT(&label.cluster));
	if (n && name && strcmp(n->name, name))
		return cluster_fail(cl, -XBD_EEXISTS,
				    "%s holds the store of node %s, which keeps its name: omit "
				    "--name and --replaces",
				    path, n->name);
	if (!n && host)
		return cluster_fail(cl, -XBD_EEXISTS,
				    "node %s is on host %s: omit --name and --replaces, to add the "
				    "disk as a new node",
				    name, host->name);
	return n ? GUARD(JOIN_NO_CLONE, check_original(cl, r, n, path)) : 0;
}

/* The port may be taken if the disk comes from another machine. */
static int name_store(struct host *h, const char *path, const struct meta_node *n,
		      const char *listen, char why[CONF_WHY_MAX])
{
	char with_port[SERVER_ADDRESS_MAX + 8], reason[CONF_WHY_MAX];
	struct known_wish wish = {.name = n->name};
	struct server_seat at = {0};
	struct sockaddr_storage sa;

	if (!text_addr(listen, XBD_PORT, &sa, NULL, NULL, 0)) {
		inventory_address_text((struct sockaddr *)&sa, at.address);
		node_address(n, &sa);
		at.port = ntohs(((struct sockaddr_in *)&sa)->sin_port);
		wish.listen = at.address;
	}
	for (size_t i = 0; i < h->known.takens; i++)
		at.port = h->known.taken[i] == at.port ? 0 : at.port;
	settings_listen(&at, with_port, sizeof(with_port));
	if (at.port && !known_wish_store(&h->known, &h->inv, path,
					 &(struct known_wish){n->name, with_port}, NULL, 0))
		return 1;
	if (!known_wish_store(&h->known, &h->inv, path, &wish, reason, sizeof(reason)))
		return 1;
	return text_why(why, CONF_WHY_MAX, -XBD_EEXISTS, "%s holds the store of node %s: %s", path,
			n->name, reason);
}

int registry_name_stores(const struct registry *r, struct host *h, const char *listen,
			 char why[CONF_WHY_MAX])
{
	int res = 0;

	for (size_t i = 0; res >= 0 && i < h->inv.disks; i++) {
		const struct server_disk d = h->inv.disk[i];
		const struct meta_node *n = registry_find_store(r, &d.store);

		if (d.kind == SERVER_STORE && n && !known_has_seat(&h->known, &d.store))
			res = name_store(h, d.path, n, listen, why);
	}
	return res;
}

static bool is_name_used(const struct registry *r, const struct server_plan *p, const char *name)
{
	for (size_t i = 0; i < p->seats; i++)
		if (!strcmp(p->seat[i].name, name))
			return true;
	return nodes_find(&r->nodes, name);
}

int registry_avoid_name(const struct registry *r, struct host *h, char why[CONF_WHY_MAX])
{
	for (const struct server_seat *s = h->plan.seat; s < h->plan.seat + h->plan.seats; s++) {
		char name[XBD_NAME_MAX + 1];
		unsigned number = 0;

		if (s->disk < 0 || known_has_seat(&h->known, &s->store) ||
		    !registry_find_elsewhere(r, s->name))
			continue;
		do
			snprintf(name, sizeof(name), "%.*s-%hu", XBD_NAME_MAX - 6, h->inv.name,
				 (unsigned short)number++);
		while (is_name_used(r, &h->plan, name));
		if (known_wish_store(&h->known, &h->inv, h->inv.disk[s->disk].path,
				     &(struct known_wish){name}, why, CONF_WHY_MAX))
			return -XBD_EEXISTS;
		return known_has_seat(&h->known, &s->store);
	}
	return 0;
}

/* The file goes last, so that an interrupted release is repeated. */
static bool release_seat(const char *dir, const char *name, systemctl_fn *systemctl)
{
	char path[CONF_PATH_MAX + XBD_NAME_MAX + 8], unit[XBD_NAME_MAX + 16];

	snprintf(unit, sizeof(unit), "xbdd@%s.service", name);
	snprintf(path, sizeof(path), "%s/%s.conf", dir, name);
	if (access(path, F_OK))
		return false;
	(void)systemctl((const char *[]){"disable", "--now", unit, NULL});
	return !unlink(path);
}

static bool has_disk(const struct inventory *inv, const struct xbd_uuid *store)
{
	for (size_t i = 0; i < inv->disks; i++)
		if (inv->disk[i].kind == SERVER_STORE && uuid_equal(&inv->disk[i].store, store))
			return true;
	return false;
}

static void note_move(struct cluster *cl, const char *node, const struct cluster_host *host)
{
	cluster_note(cl, "node %s is on host %s: removed its unit and settings from this host",
		     node, host->name);
}

bool registry_release_seats(struct cluster *cl, const struct registry *r, const struct host *h,
			    systemctl_fn *systemctl)
{
	bool has_released = false;

	for (const struct server_seat *s = h->known.seat; s < h->known.seat + h->known.seats; s++) {
		const struct cluster_host *host = registry_find_elsewhere(r, s->name);
		const struct meta_node *n =
			has_disk(&h->inv, &s->store) ? registry_find_store(r, &s->store) : NULL;

		if ((n ? !strcmp(n->name, s->name) : !host) ||
		    !release_seat(h->dir, s->name, systemctl))
			continue;
		has_released = true;
		if (n)
			cluster_note(cl, "the store of %s is registered as node %s: renaming it",
				     s->name, n->name);
		else
			note_move(cl, s->name, host);
	}
	return has_released;
}

void registry_release_moved(struct cluster *cl, const struct registry *r, systemctl_fn *systemctl)
{
	char dir[CONF_PATH_MAX];

	if (conf_node_dir(NULL, dir, sizeof(dir)))
		return;
	for (size_t i = 0; i < r->nodes.n; i++) {
		const char *name = r->nodes.node[i].name;
		const struct cluster_host *host =
			node_works(&r->nodes.live[i]) ? registry_find_elsewhere(r, name) : NULL;

		if (host && !serves_here(cl, name, NULL) && release_seat(dir, name, systemctl))
			note_move(cl, name, host);
	}
}
