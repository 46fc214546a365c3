/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/setup/member.h"

#include <unistd.h>

#include "control/query/daemons.h"
#include "ops/host/content.h"
#include "ops/members/adopt.h"
#include "ops/members/offering.h"
#include "ops/setup/join.h"
#include "ops/unit.h"

struct start {
	struct member_setup *m;
	struct setup u;
	struct registry registry;
};

static int register_node(struct start *t, struct meta_node *node, const struct xbd_uuid *store)
{
	struct site *s = t->m->s;
	int err = site_load(s) ?: site_connect(s);

	err = err ?: join_register(&s->cl, node, store, t->m->n->replace);
	if (err)
		return err;
	setup_tell(&t->u, "node %s runs at %s and is registered", node->name, node->addr);
	if (!roster_has_text(t->m->nodes, node->name))
		json_array_append_new(t->m->nodes, json_string(node->name));
	return 0;
}

static int start_node(struct start *t, const struct store_request *store, const char *listen,
		      const char *class)
{
	const struct join_request r = {
		.store = *store, .listen = listen, .class = class, .registry = &t->registry};
	struct meta_node node = {.drops_more = listen};
	struct host_seat seat;
	int err = join_start(&t->u, &r, &seat);

	if (err)
		return err;
	memcpy(node.name, seat.name, sizeof(node.name));
	nodes_parse_address(seat.listen, node.addr);
	memcpy(node.more, seat.more, sizeof(node.more));
	join_set_class(&t->u, &r, &node);
	return register_node(t, &node, &seat.store);
}

/* With --replace, a daemon at such an address follows the host. */
static bool is_left_behind(const struct newcomer *n, const char *listen)
{
	char address[SERVER_ADDRESS_MAX];
	struct sockaddr_storage sa;

	if (!n->replace || text_addr(listen, XBD_PORT, &sa, NULL, NULL, 0))
		return false;
	inventory_address_text((struct sockaddr *)&sa, address);
	return strcmp(address, n->address) &&
	       (!strcmp(address, n->former) ||
		addresses_find_absent(address, (char[XBD_ADDR_TEXT]){0}));
}

/* Its settings change first, and then its record, so a repeat looks at both. */
static int move_node(struct start *t, const char *name)
{
	const struct newcomer *n = t->m->n;
	struct xbd_conf conf = *t->u.conf;
	const struct meta_node *node;
	struct content_label label;
	bool moves;

	if (conf_load_node(NULL, name, &conf, NULL, 0) ||
	    !content_read_label(conf.node.store, &label))
		return 0;
	node = registry_find_store(&t->registry, &label.store);
	moves = is_left_behind(n, conf.node.listen);
	if (!node || registry_find_elsewhere(&t->registry, node->name) ||
	    (!moves && !is_left_behind(n, node->addr)))
		return 0;
	if (moves) /* it may be waiting for its address */
		unit_stop("xbdd", name);
	return start_node(t, &(struct store_request){.path = conf.node.store},
			  moves ? ADDRESSES_TEXT(n->address, n->more) : NULL, NULL);
}

/* All nodes of the host, whether or not their disks are listed. */
static int move_nodes(struct start *t)
{
	AUTO(reports) configured = {0};
	int err = 0;

	daemons_find_absent(&configured, NULL);
	FOR_EACH (name, configured.absent)
		err = err ?: move_node(t, *name);
	return err;
}

static int start_witness(struct start *t)
{
	const struct meta_node *old = nodes_find(&t->registry.nodes, SITE_WITNESS);
	struct meta_node node = {.name = SITE_WITNESS};
	const struct newcomer *n = t->m->n;
	char address[SERVER_ADDRESS_MAX], unit[SERVER_ADDRESS_MAX + 24];
	struct sockaddr_storage sa;

	if (old && is_left_behind(n, old->addr)) { /* its unit would keep the store */
		node_address(old, &sa);
		inventory_address_text((struct sockaddr *)&sa, address);
		snprintf(unit, sizeof(unit), "xbd-witness@%s.service", address);
		(void)SYSTEMCTL(t->m->s, "disable", "--now", unit);
	}
	nodes_parse_address(n->address, node.addr);
	return unit_start(t->u.cl, "start", "xbd-witness", n->address)
		       ?: register_node(t, &node, &(struct xbd_uuid){0});
}

static int read_registry(struct start *t)
{
	const struct newcomer *n = t->m->n;
	struct site *s = t->m->s;
	int err = site_load(s) ?: site_connect(s) ?: registry_load(&s->cl, &t->registry);

	for (unsigned i = 0; !err && i < n->ndisks; i++)
		if (!n->overwrites[i])
			err = registry_check_disk(&s->cl, &t->registry, n->disks[i], NULL);
	return err;
}

static int start_nodes(struct member_setup *m)
{
	const struct newcomer *n = m->n;
	struct xbd_conf conf = m->s->conf;
	struct start t = {
		.m = m,
		.u = {&m->s->cl, &conf, .is_managed = true, .tell = m->tell, .ctx = m->ctx}};
	int err;

	/* The settings were read before this host was a member. */
	snprintf(conf.node.listen, sizeof(conf.node.listen), "%s", n->address);
	memcpy(conf.node.more_listen, n->more, sizeof(n->more));
	err = read_registry(&t) ?: move_nodes(&t);
	if (!err && n->ndisks)
		err = seat_registered(&t.u, &t.registry, n->disks, n->ndisks);
	for (unsigned i = 0; !err && i < n->ndisks; i++) {
		const bool is_new = access(n->disks[i], F_OK) ||
				    content_is_unfinished(n->disks[i], n->file_size);
		const struct store_request store = {.path = n->disks[i],
						    .file_size = is_new ? n->file_size : 0,
						    .force = n->overwrites[i],
						    .quick = n->quick};

		err = start_node(&t, &store, NULL, n->class);
	}
	if (!err && n->role == ROLE_WITNESS)
		err = start_witness(&t);
	registry_free(&t.registry);
	return err;
}

int member_start(struct member_setup *m)
{
	struct site *s = m->s;
	int err;

	XBD_ASSERT(s->self);
	if (SYSTEMCTL(s, "enable", UNIT_ETCD, UNIT_AGENT) ||
	    SYSTEMCTL(s, s->cl.has_changed || m->n->adopts ? "restart" : "start", UNIT_AGENT))
		return site_fail(s, -EIO,
				 UNIT_AGENT " failed to start: see \"journalctl -u xbd-agent\"");
	err = start_nodes(m);
	if (err)
		return err;
	unit_start_optional(&s->cl, "xbd-metrics");
	if (offering_is_expected(s))
		unit_start_optional(&s->cl, "xbd-volumes");
	unit_start_optional(&s->cl,
			    "xbd-manager"); /* last: it shows scripts/deploy a complete join */
	if (m->n->role == ROLE_CLIENT)
		return members_await_voters(s);
	if (!m->n->can_vote)
		cluster_note(&s->cl, "this host cannot vote in etcd: install the package "
				     "xbd-cluster, and repeat the command");
	return members_await_voters(s) ?: site_connect(s)
	 ?: adopt_rebuild(&s->cl, s->roster, &m->awaits_disks);
}
