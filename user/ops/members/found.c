/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * init: starts an etcd of one member. The local roster is marked "unfinished" until that etcd has
 * all metadata; the agent leaves such a roster alone.
 */
#include <inttypes.h>
#include <unistd.h>

#include "control/commit/commit.h"
#include "control/meta/copy.h"
#include "ops/members/adopt.h"
#include "ops/members/apply.h"
#include "ops/members/members.h"
#include "ops/node/key_rotation.h"
#include "ops/node/node.h"

#define START_MS 120000u

static int await_own_etcd(struct site *s, uint64_t *id)
{
	struct deadline d = {START_MS};
	struct etcd_members all;
	int err;

	do {
		if (!site_list_etcd(s, &all) && all.n == 1 && all.at[0].leader) {
			*id = all.at[0].id;
			return 0;
		}
	} while (!(err = cluster_wait(&s->cl, &d)));
	return site_fail(s, err, "etcd has not started: see \"journalctl -u " UNIT_ETCD "\"");
}

static int start_alone(struct site *s, uint64_t *id)
{
	int err = apply_files(s) ?: apply_etcd(s);

	if (!err && SYSTEMCTL(s, "enable", "--now", UNIT_ETCD))
		err = site_fail(s, -EIO,
				"cannot start " UNIT_ETCD ": see \"journalctl -u " UNIT_ETCD "\"");
	return err ?: await_own_etcd(s, id);
}

static int finish(struct site *s, uint64_t id)
{
	json_auto_t *roster = json_deep_copy(s->roster);
	int err;

	json_object_del(roster, "unfinished");
	json_object_del(roster, "start");
	SET_FIELDS(roster_find(roster, "name", get_text(s->self, "name")), "{s:o, s:b}", "etcd",
		   json_sprintf("%" PRIx64, id), "voter", true);
	err = site_publish(s, roster);
	if (err == -XBD_ESTALE) /* an earlier attempt came this far */
		err = site_refresh(s);
	return err ?: apply_files(s) ?: apply_etcd(s);
}

/* 1 = the directory holds a cluster, 0 = there is none. */
static int find_directory(struct site *s, const char *location, struct xbd_uuid *uuid)
{
	const struct meta_options o = {.etcd = &s->conf.etcd, .this_place = true};
	struct meta_cluster record;
	struct meta *m = NULL;
	bool is_remote = !strncmp(location, "etcd:", 5);
	int err = is_remote ? 0 : meta_open_with(&m, location, &o, s->cl.why, sizeof(s->cl.why));

	if (!err && (is_remote || (!site_exists() && meta_has_moved(m))))
		err = site_fail(s, -XBD_EEXISTS,
				"the metadata is in an etcd of your own, or has moved: that keeps "
				"working; to convert it, first copy it into a directory with \"xbd "
				"meta copy\" and set meta to that");
	else if (!err && (err = meta_cluster_get(m, &record)))
		site_fail(s, err, "%s", meta_why(m));
	else if (!err)
		*uuid = record.uuid;
	meta_close(m);
	return err == -ENOENT || err == -XBD_ENOTFOUND ? 0 : err ?: 1;
}

/* A running cluster keeps its key. */
static int prepare_key(struct site *s, bool converts)
{
	const char *path = keys_path(s->conf.key_file);
	struct keys_file f = {0};
	int err = keys_read(path, &f, s->cl.why, sizeof(s->cl.why));

	if (err == -ENOENT ? converts : !err && (f.n > 1 || !f.line[0].id))
		return site_fail(s, -ENOKEY,
				 "the cluster has no key, or is changing it: finish with \"xbd key "
				 "rotate\" first");
	if (err != -ENOENT)
		return err;
	f.n = 1;
	if (keys_line_new(&f.line[0], keys_next_id(0, false)))
		return site_fail(s, -EIO, "cannot get random numbers");
	return key_make_directory(&s->cl)
		       ?: keys_write(path, &f, false, s->cl.why, sizeof(s->cl.why));
}

static int write_first_roster(struct site *s, const struct newcomer *n, const struct xbd_uuid *uuid)
{
	AUTO_KEY *ca_key = pki_new_ca_key();
	AUTO_CERT *ca = pki_new_ca(ca_key);
	AUTO_TEXT *ca_pem = pki_format(NULL, ca), *pem = NULL;
	json_auto_t *host = NULL, *roster = NULL;
	int err;

	s->key = pki_new_host_key();
	pem = pki_format(s->key, NULL);
	host = json_pack("{s:s, s:s, s:s, s:s, s:b}", "name", n->name, "address", n->address, "key",
			 PKI_PUBLIC(s->key), "role",
			 role_names[preflight_runs_node(s) ? ROLE_STORAGE : n->role], "can_vote",
			 true);
	roster = json_pack("{s:i, s:s, s:i, s:s, s:[O], s:[], s:[], s:[], s:s, s:s}", "format",
			   ROSTER_FORMAT, "uuid", UUID_TEXT(uuid), "version", 1, "ca", ca_pem,
			   "hosts", host, "tokens", "standbys", "shut_out", "unfinished", "init",
			   "start", "new");
	if (!roster || !pki_seal(host, ca_key))
		return site_fail(s, -EIO, "libcrypto cannot make the certificates");
	SET_FIELDS(roster, "{s:b}", "service", true); /* for agents of 0.1.6 */
	SET_FIELDS(host, "{s:s*, s:s*}", "rack", n->rack, "zone", n->zone);
	if (n->adopts && (err = adopt_begin(s, n, roster)))
		return err;
	return site_name_seat(s, host) ?: site_write(s, SITE_HOST_PEM, pem, SITE_DAEMONS)
	 ?: site_adopt(s, roster);
}

static int prepare_adoption(struct site *s, struct newcomer *n, bool converts,
			    struct xbd_uuid *uuid)
{
	if (converts)
		return site_fail(s, -XBD_EEXISTS,
				 "this host has metadata in %s: omit --adopt to keep that",
				 s->conf.meta);
	if (preflight_runs_node(s))
		return site_fail(s, -EBUSY,
				 "nodes run on this host: if their metadata is lost, stop them and "
				 "all others, and repeat the command");
	return adopt_identify(s, n, uuid);
}

static int begin_init(struct site *s, struct newcomer *n)
{
	struct xbd_uuid uuid = s->conf.cluster;
	struct ports_held ports;
	int converts = find_directory(s, s->conf.meta, &uuid), err;

	if (converts < 0)
		return converts;
	if (!n->can_vote)
		return site_fail(s, -ENOENT, "etcd is missing: install the package xbd-cluster");
	if (n->adopts && (err = prepare_adoption(s, n, converts, &uuid)))
		return err;
	if (uuid_zero(&uuid) && xbd_uuid_random(&uuid))
		return site_fail(s, -EIO, "cannot get random numbers");
	err = preflight_disks(s, n, &uuid) ?: *n->address ? 0 : preflight_choose_address(s, n);
	if (err)
		return err;
	err = ports_hold(s, n, &ports) ?: n->adopts ? adopt_check_gone(s, n, &ports) : 0;
	ports_release(&ports);
	return err ?: prepare_key(s, converts) ?: write_first_roster(s, n, &uuid);
}

static int resume_init(struct site *s, struct newcomer *n)
{
	struct xbd_uuid uuid;
	int err = site_load(s);

	if (!err && (!s->self || strcmp(get_text(s->roster, "unfinished"), "init")))
		err = site_load_member(s);
	if (err)
		return err;
	if (*n->address && strcmp(n->address, get_text(s->self, "address")))
		return site_fail(s, -XBD_EEXISTS,
				 "this host is in a cluster already, at %s: change its address "
				 "with \"xbd cluster readdress\"",
				 get_text(s->self, "address"));
	snprintf(n->address, sizeof(n->address), "%s", get_text(s->self, "address"));
	xbd_uuid_parse(get_text(s->roster, "uuid"), &uuid);
	return preflight_disks(s, n, &uuid) ?: adopt_resume(s, n);
}

static int fill_etcd(struct site *s, const char *directory)
{
	struct meta_cluster record = {.next_shard = 1};
	struct meta_count count;
	int err = find_directory(s, directory, &record.uuid);

	if (err > 0) {
		err = meta_copy(directory, s->conf.meta, &s->conf.etcd, false, &count, s->cl.why,
				sizeof(s->cl.why));
		if (!err)
			cluster_note(&s->cl, "moved the metadata to etcd; nodes: %zu, volumes: %zu",
				     count.nodes, count.volumes);
	} else if (!err && adopt_has_backup(s->roster)) {
		err = adopt_restore(s);
	} else if (!err) {
		struct commit c = {.cl = &s->cl};

		xbd_uuid_parse(get_text(s->roster, "uuid"), &record.uuid);
		commit_put_cluster(&c, &record);
		err = commit_apply(&c);
		err = err == -XBD_EEXISTS ? 0 : err;
	}
	return err;
}

int members_init(struct site *s, struct newcomer *n)
{
	char directory[CONF_PATH_MAX];
	uint64_t id = 0;
	int err = preflight_host(s, n);

	memcpy(directory, s->conf.meta, sizeof(directory));
	err = err ?: site_exists() ? resume_init(s, n) : begin_init(s, n);
	if (err)
		return err;
	if (!*get_text(s->roster, "unfinished"))
		return apply_files(s) ?: apply_etcd(s);
	return start_alone(s, &id) ?: fill_etcd(s, directory) ?: finish(s, id);
}
