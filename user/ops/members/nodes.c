/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/nodes.h"

#include "base/crc32c.h"
#include "sys/config/addresses.h"
#include "control/commit/commit.h"
#include "control/query/daemons.h"
#include "ops/host/tree.h"
#include "ops/members/record.h"
#include "ops/node/node.h"

#define NODE_DIR "/etc/xbd/node"

/* --- new addresses --- */

static int move_store(struct site *s, const char *file)
{
	json_auto_t *path = json_sprintf(NODE_DIR "/%s", file);
	AUTO_TEXT *text = site_read(json_string_value(path));
	AUTO_TEXT *moved = text ? record_move_addresses(s->self, text) : NULL;

	return moved ? site_write(s, json_string_value(path), moved, SITE_PUBLIC) : 0;
}

static int move_witness(struct site *s, const char *old, const char *new)
{
	json_auto_t *from = json_sprintf("xbd-witness@%s.service", old);
	json_auto_t *to = json_sprintf("xbd-witness@%s.service", new);

	if (SYSTEMCTL(s, "is-enabled", json_string_value(from)))
		return 0;
	if (SYSTEMCTL(s, "stop", json_string_value(from)) ||
	    SYSTEMCTL(s, "enable", "--now", "--no-block", json_string_value(to)) ||
	    SYSTEMCTL(s, "disable", json_string_value(from)))
		return site_fail(s, -EIO, "cannot start %s", json_string_value(to));
	return 0;
}

static int move_settings(struct site *s)
{
	struct tree_names files = tree_list(NODE_DIR);
	const char *old;
	json_t *new;
	int err = 0;

	for (size_t i = 0; !err && i < files.n; i++)
		if (!strcmp(strrchr(files.name[i], '.') ?: "", ".conf"))
			err = move_store(s, files.name[i]);
	tree_free(&files);
	json_object_foreach(json_object_get(s->self, "moves"), old, new)
	{
		err = err ?: move_witness(s, old, json_string_value(new));
	}
	return err;
}

static bool has_settings(const char *name)
{
	return tree_exists(NODE_DIR "/%s.conf", name);
}

/* A daemon that waits for its address, or opens its store, names none. */
static bool may_have_old_address(const struct site *s, const struct report *daemon)
{
	const struct daemon_status *d = daemon->status;
	AUTO_TEXT *moved = NULL;

	if (!d || !*d->listen)
		return true;
	moved = record_move_addresses(s->self,
				      ADDRESSES_TEXT(d->listen, get_text(d->json, "more_listen")));
	return moved;
}

/* The daemon decides, not its file: the agent may have died after it changed that. */
static int restart_node(struct site *s, const struct reports *daemons, const struct meta_node *n)
{
	const struct report *daemon = reports_find(daemons, "node", n->name);
	json_auto_t *unit = json_sprintf("xbdd@%s.service", n->name);
	AUTO_TEXT *moved = record_move_addresses(s->self, ADDRESSES_TEXT(n->addr, n->more));

	if ((daemon && !may_have_old_address(s, daemon)) || !has_settings(n->name) ||
	    SYSTEMCTL(s, "is-enabled", json_string_value(unit)))
		return 0;
	if (SYSTEMCTL(s, "--no-block", moved ? "restart" : "try-restart", json_string_value(unit)))
		return site_fail(s, -EIO, "cannot restart %s", json_string_value(unit));
	return 0;
}

/* Once for each move, as a large store takes long to open. */
static int restart_nodes(struct site *s, const struct nodes *own, uint32_t *restarted)
{
	AUTO_TEXT *moves = json_dumps(json_object_get(s->self, "moves"), JSON_SORT_KEYS);
	AUTO(reports) daemons = {0};
	uint32_t digest;
	int err = 0;

	if (!moves)
		return cluster_fail_memory(&s->cl);
	digest = crc32c(0, moves, strlen(moves));
	if (*restarted == digest)
		return 0;
	(void)daemons_query(&daemons, s->conf.run_dir, NULL, "status");
	for (size_t i = 0; !err && i < own->n; i++)
		err = restart_node(s, &daemons, &own->node[i]);
	*restarted = err ? 0 : digest;
	return err;
}

static int register_moved(struct site *s, const struct meta_node *n, const char *addresses)
{
	json_auto_t *unit = json_sprintf("xbdd@%s.service", n->name);
	struct meta_node moved = {.drops_more = true};
	char first[XBD_ADDR_TEXT];
	struct xbd_info info;
	int err = addresses_split(addresses, first, moved.more, s->cl.why, sizeof(s->cl.why));

	memcpy(moved.name, n->name, sizeof(moved.name));
	if (err || !nodes_parse_address(first, moved.addr))
		return err
			       ?: site_fail(s, -EINVAL, "node %s cannot have the address %s",
					    n->name, first);
	if (!node_query(&s->cl, &moved, &info))
		return node_add(&s->cl, &moved, false);
	return site_fail(s, -EAGAIN,
			 "node %s does not respond at its new address %s: see \"journalctl -u %s\"",
			 n->name, moved.addr,
			 n->witness ? "'xbd-witness@*'" : json_string_value(unit));
}

bool own_node_lacks_address(const struct site *s, const char *name, char ip[SERVER_ADDRESS_MAX])
{
	struct xbd_conf conf = s->conf;
	struct sockaddr_storage at;
	char why[CONF_WHY_MAX];

	if (conf_load_node(NULL, name, &conf, why, sizeof(why)) ||
	    text_addr(conf.node.listen, XBD_PORT, &at, NULL, NULL, 0))
		return false;
	inventory_address_text((struct sockaddr *)&at, ip);
	return !site_has_address(ip);
}

int own_nodes_check_addresses(struct site *s)
{
	AUTO(reports) configured = {0};
	char ip[SERVER_ADDRESS_MAX];

	daemons_find_absent(&configured, NULL);
	FOR_EACH (name, configured.absent)
		if (own_node_lacks_address(s, *name, ip))
			return site_fail(
				s, -EINVAL,
				"the host has moved, but node %s listens at %s, which this "
				"host does not have: repeat the command with --also "
				"%s=NEW-ADDRESS",
				*name, ip, ip);
	return 0;
}

/* --- the record --- */

static bool runs_here(const struct reports *daemons, const char *name)
{
	FOR_EACH (d, *daemons)
		if (!strcmp(d->kind, "node") && !strcmp(d->name, name))
			return true;
	return false;
}

/* A node whose NIC is down stays, unless another host has taken it over. */
static bool is_own(const struct site *s, const struct reports *daemons, const struct meta_node *n)
{
	AUTO_TEXT *moved = record_move_addresses(s->self, n->addr);
	const bool is_listed = roster_has_text(json_object_get(s->self, "nodes"), n->name);
	const bool is_here =
		has_settings(n->name) || runs_here(daemons, n->name) ||
		(n->witness && !strcmp(get_text(s->self, "role"), role_names[ROLE_WITNESS]));

	if (site_has_address(n->addr) || moved)
		return is_here || is_listed;
	FOR_HOSTS (h, s->roster)
		if (h != s->self && host_has_node(h, "", n->addr))
			return false;
	return is_listed;
}

static int load_own(struct site *s, struct nodes *own)
{
	struct reports daemons;
	size_t kept = 0;
	int err = nodes_load(&s->cl, own);

	(void)daemons_query(&daemons, s->conf.run_dir, NULL, "status");
	for (size_t i = 0; !err && i < own->n; i++)
		if (is_own(s, &daemons, &own->node[i]))
			own->node[kept++] = own->node[i];
	own->n = kept;
	reports_free(&daemons);
	return err;
}

static int claim_nodes(struct site *s, json_t *roster, void *nodes)
{
	const struct nodes *own = nodes;

	record_claim_nodes(roster, roster_find(roster, "key", get_text(s->self, "key")), own->node,
			   own->n);
	return !json_equal(roster, s->roster);
}

static int label_nodes(struct site *s, struct nodes *own)
{
	for (struct meta_node *n = own->node; n < own->node + own->n; n++) {
		struct commit c = {.cl = &s->cl};
		int err;

		if (!record_label_node(s->roster, s->self, n))
			continue;
		commit_put_node(&c, n);
		if ((err = commit_apply(&c)))
			return err;
	}
	return 0;
}

/* `applied`: the record that the nodes follow now. A later change of it is left for the next run.
 */
static int note_progress(struct site *s, json_t *roster, void *applied)
{
	json_t *self = roster_find(roster, "key", get_text(applied, "key"));

	json_object_del(self, "labels");
	if (json_object_get(applied, "labels"))
		json_object_set(self, "labels", json_object_get(applied, "labels"));
	if (json_equal(json_object_get(self, "moves"), json_object_get(applied, "moves")))
		json_object_del(self, "moves");
	return !json_equal(roster, s->roster);
}

static int move_nodes(struct site *s, const struct nodes *own, uint32_t *restarted)
{
	struct failure first = {0};
	int err = move_settings(s) ?: restart_nodes(s, own, restarted);

	for (const struct meta_node *n = own->node; !err && n < own->node + own->n; n++) {
		AUTO_TEXT *moved = record_move_addresses(s->self, ADDRESSES_TEXT(n->addr, n->more));
		int res = moved ? register_moved(s, n, moved) : 0;

		if (res && !first.err)
			first = cluster_save_failure(&s->cl, res);
	}
	if (!first.err)
		*restarted = 0;
	return err || !first.err ? err : cluster_restore_failure(&s->cl, &first);
}

int own_nodes_follow(struct site *s, uint32_t *restarted)
{
	json_auto_t *applied = NULL;
	struct failure moving = {0};
	AUTO(nodes) own = {0};
	int err = load_own(s, &own) ?: site_edit_if_needed(s, claim_nodes, &own);

	if (err || !s->self)
		return err;
	applied = json_deep_copy(s->self);
	err = label_nodes(s, &own);
	if (!err && json_object_get(applied, "moves"))
		moving = cluster_save_failure(&s->cl, move_nodes(s, &own, restarted));
	record_note_labels(applied);
	if (moving.err)
		json_object_del(applied, "moves");
	err = err ?: site_edit_if_needed(s, note_progress, applied);
	return err || !moving.err ? err : cluster_restore_failure(&s->cl, &moving);
}
