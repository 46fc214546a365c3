/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/adopt.h"

#include "base/guard.h"
#include "control/meta/snapshot.h"
#include "control/query/ancestry.h"
#include "control/query/holdings.h"
#include "control/query/revision.h"
#include "ops/host/content.h"
#include "ops/host/inventory.h"
#include "ops/node/node.h"
#include "sys/io/clock.h"

#define PROBE_MS  1000u
#define LISTEN_MS 12000u /* a manager queries every node each 10 s */
#define JOIN_INSTEAD                                                                               \
	"join that cluster with a token from there, after \"xbd cluster recover\" if it has lost " \
	"its majority; see \"After a reinstallation\" in xbd(7)"

struct backup {
	struct xbd_uuid cluster;
	struct nodes nodes;
};

static void backup_free(struct backup *b)
{
	nodes_free(&b->nodes);
}

static int read_backup(struct site *s, const char *path, struct backup *b)
{
	struct meta_cluster record = {0};
	struct meta_count count;
	struct meta *m = NULL;
	int err = meta_snapshot_load(&m, path, s->cl.why, sizeof(s->cl.why));

	if (err)
		return err;
	err = meta_count_records(m, &count) ?: meta_cluster_get(m, &record)
	 ?: meta_node_list(m, &b->nodes.node, &b->nodes.n);
	if (err)
		site_fail(s, err, "%s", meta_why(m));
	b->cluster = record.uuid;
	meta_close(m);
	return err;
}

/* The cluster that all stores and the backup must belong to. */
struct identity {
	struct xbd_uuid uuid;
	const char *source;
};

static int add_source(struct site *s, struct identity *id, const char *source,
		      const struct xbd_uuid *uuid)
{
	if (uuid_zero(&id->uuid))
		*id = (struct identity){*uuid, source};
	if (GUARD(ADOPT_ONE_CLUSTER, !uuid_zero(uuid) && !uuid_equal(&id->uuid, uuid)))
		return site_fail(
			s, -EINVAL,
			"%s belongs to cluster %s, but %s to cluster %s: leave one of them "
			"out",
			source, UUID_TEXT(uuid), id->source, UUID_TEXT(&id->uuid));
	return 0;
}

static void format_address(const struct meta_node *node, char text[SERVER_ADDRESS_MAX])
{
	struct sockaddr_storage sa;

	node_address(node, &sa);
	inventory_address_text((struct sockaddr *)&sa, text);
}

/* The other hosts and the firewalls know this host by it. */
static void recall_address(const struct backup *b, struct newcomer *n)
{
	char text[SERVER_ADDRESS_MAX];

	for (size_t i = 0; i < b->nodes.n && !*n->address; i++) {
		format_address(&b->nodes.node[i], text);
		if (!addresses_find_absent(text, (char[XBD_ADDR_TEXT]){0}))
			snprintf(n->address, sizeof(n->address), "%.*s", INET6_ADDRSTRLEN - 1,
				 text);
	}
}

/* The agent would soon overwrite it with metadata that has no names. */
static bool has_own_backup(struct site *s, const struct xbd_uuid *cluster)
{
	AUTO(backup) b = {0};

	return !read_backup(s, SITE_BACKUP, &b) && uuid_equal(&b.cluster, cluster);
}

int adopt_identify(struct site *s, struct newcomer *n, struct xbd_uuid *uuid)
{
	struct identity id = {*uuid, "the setting \"cluster\""};
	struct content_label label;
	AUTO(backup) b = {0};
	bool has_store = false;
	int err = 0;

	for (unsigned i = 0; !err && i < n->ndisks; i++)
		if (content_read_label(n->disks[i], &label)) {
			has_store = true;
			err = add_source(s, &id, n->disks[i], &label.cluster);
		}
	if (!err && !n->backup && has_own_backup(s, &id.uuid)) {
		n->backup = SITE_BACKUP;
		cluster_note(&s->cl, "using this host's backup " SITE_BACKUP);
	}
	if (!err && n->backup)
		err = read_backup(s, n->backup, &b) ?: add_source(s, &id, n->backup, &b.cluster);
	if (!err && !has_store && !n->backup)
		return site_fail(
			s, -EINVAL,
			"nothing to adopt: name the disks that hold stores, or add --backup");
	recall_address(&b, n);
	*uuid = id.uuid;
	return err;
}

static int take_reply(void *site, struct wire_call *call)
{
	const struct meta_node *node = call->tag.subject;
	struct site *s = site;

	return call->err
		       ? 0
		       : site_fail(s, -ERR_UNSAFE,
				   "a node still runs at %s, the address of node %s: " JOIN_INSTEAD,
				   node->addr, node->name);
}

/* Every node replies to KEYS with the public key. */
static int probe_nodes(struct site *s, const struct nodes *nodes)
{
	struct xbd_keyring none;
	struct ask a = {&s->cl, PROBE_MS, take_reply, s, &none};

	codec_keyring_public(&none);
	for (size_t i = 0; i < nodes->n; i++)
		ask_add(&a, node_call(&nodes->node[i], (struct xbd_send){.type = XBD_T_KEYS},
				      XBD_T_KEYS_R, (struct call_tag){&nodes->node[i]}));
	return ask_finish(&a);
}

static int probe_agents(struct site *s, const struct nodes *nodes, const char *own)
{
	json_auto_t *done = json_pack("{s:b}", own, true);
	char address[SERVER_ADDRESS_MAX];

	for (size_t i = 0; i < nodes->n; i++) {
		struct channel c = {.deadline_ms = clock_now_ms() + PROBE_MS, .fd = -1};
		int err;

		format_address(&nodes->node[i], address);
		if (get_flag(done, address))
			continue;
		SET_FIELDS(done, "{s:b}", address, true);
		err = channel_connect(&c, NULL, address, PORT_AGENT);
		channel_close(&c);
		if (!err)
			return site_fail(s, -ERR_UNSAFE,
					 "xbd runs at %s, the host of node %s: " JOIN_INSTEAD,
					 address, nodes->node[i].name);
	}
	return 0;
}

static int probe_hosts(struct site *s, const char *backup, const char *own)
{
	AUTO(backup) b = {0};

	return read_backup(s, backup, &b) ?: GUARD(ADOPT_NO_AGENT, probe_agents(s, &b.nodes, own))
	 ?: GUARD(ADOPT_NO_NODE, probe_nodes(s, &b.nodes));
}

int adopt_check_gone(struct site *s, const struct newcomer *n, const struct ports_held *ports)
{
	char caller[INET6_ADDRSTRLEN];
	int err = n->backup ? probe_hosts(s, n->backup, n->address) : 0;

	if (err)
		return err;
	cluster_note(&s->cl, "listening for %u s at %s, in case the cluster still runs",
		     LISTEN_MS / 1000, n->address);
	if (GUARD(ADOPT_NO_CALLER, ports_await_caller(ports, n->address, LISTEN_MS, caller)))
		return site_fail(s, -ERR_UNSAFE,
				 "xbd runs at %s, and still calls this host: " JOIN_INSTEAD,
				 caller);
	cluster_note(
		&s->cl,
		"no other host was found, but %s. Adopt on this host only, and join all others "
		"to it",
		n->backup ? "one that is off, cut off or at a new address cannot be detected"
			  : "stores know no addresses: without a backup, a host is detected "
			    "only if it calls this one");
	return 0;
}

int adopt_begin(struct site *s, const struct newcomer *n, json_t *roster)
{
	AUTO_TEXT *text = n->backup ? site_read(n->backup) : NULL;

	SET_FIELDS(roster, "{s:s}", "adopted", n->backup ? "backup" : "stores");
	return n->backup ? site_write(s, ADOPT_BACKUP, text, SITE_ROOT) : 0;
}

bool adopt_has_backup(const json_t *roster)
{
	return !strcmp(get_text(roster, "adopted"), "backup");
}

/* Any other file may be huge, so it is read whole only if it is a backup. */
static bool has_content(struct site *s, const char *path, const char *text)
{
	AUTO(backup) b = {0};
	AUTO_TEXT *given = read_backup(s, path, &b) ? NULL : site_read(path);

	return given && !strcmp(given, text);
}

int adopt_resume(struct site *s, const struct newcomer *n)
{
	AUTO_TEXT *used = adopt_has_backup(s->roster) ? site_read(ADOPT_BACKUP) : NULL;

	if (n->backup && !(used && has_content(s, n->backup, used)))
		return site_fail(
			s, -XBD_EEXISTS,
			"this host's cluster was founded without that backup: omit --backup, "
			"then see \"Restoring or rebuilding the metadata\" in xbd(7)");
	return used && *get_text(s->roster, "unfinished") ? probe_hosts(s, ADOPT_BACKUP, n->address)
							  : 0;
}

int adopt_restore(struct site *s)
{
	json_t *standbys = json_object_get(s->roster, "standbys");
	AUTO(meta_volumes) all = {0};
	struct meta_count count;
	int err = backup_restore(&s->cl, ADOPT_BACKUP, false, &count)
			  ?: cluster_list_volumes(&s->cl, &all);

	if (err)
		return err;
	FOR_EACH (v, all)
		if (v->standbys.n && !roster_has_text(standbys, UUID_TEXT(&v->uuid)))
			json_array_append_new(standbys, json_string(UUID_TEXT(&v->uuid)));
	cluster_note(&s->cl, "restored the metadata; nodes: %zu, volumes: %zu", count.nodes,
		     count.volumes);
	return 0;
}

/* Stores of older versions keep no revision, and one may have been absent from the last rebuild. */
static int compare_stores(struct cluster *cl, bool *know_more)
{
	AUTO(meta_volumes) all = {0};
	AUTO(holdings) held = {0};
	AUTO(nodes) nodes = {0};
	struct revisions r = {0};
	int err = nodes_query(cl, &nodes) ?: revisions_query(cl, &nodes, &r);

	err = err ?: holdings_ask(&held, cl, &nodes, NULL, WIRE_TIMEOUT_MS);
	err = err ?: cluster_list_volumes(cl, &all);
	*know_more = r.lost.number;
	for (size_t i = 0; !err && i < held.n; i++)
		*know_more |= !held.all[i].retired &&
			      !ancestry_find(all.at, all.n, &held.all[i].rec.volume);
	return err;
}

static void note_volume(void *cl, const struct meta_volume *v, const char *what)
{
	if (!strcmp(what, "found"))
		cluster_note(cl,
			     "found a volume of %s: name it with \"xbd meta rebuild --names "
			     "%s=NAME\"",
			     SIZE_TEXT(v->size), v->name);
}

int adopt_rebuild(struct cluster *cl, const json_t *roster, bool *is_waiting)
{
	const struct rebuild_request request = {
		.awaits_nodes = true, .tell = note_volume, .ctx = cl};
	bool know_more = false;
	int err = *get_text(roster, "adopted") ? compare_stores(cl, &know_more) : 0;

	*is_waiting = false;
	if (err || !know_more)
		return err;
	err = cluster_rebuild(cl, &request);
	*is_waiting = err == -ENOTCONN || err == -XBD_ESTALE;
	if (*is_waiting)
		cluster_note(cl,
			     "the metadata is incomplete until the other hosts have joined with "
			     "their disks; if those are lost, see \"After a reinstallation\" in "
			     "xbd(7)");
	return *is_waiting ? 0 : err;
}
