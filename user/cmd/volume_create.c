/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "cluster/encryption.h"
#include "cluster/node.h"
#include "cluster/pending.h"
#include "cluster/volume.h"
#include "cmd/unit.h"
#include "cmd/volume_create.h"
#include "placement/placement.h"
#include "proto/book.h"

static int check_options(const struct cli *c, uint64_t size, uint64_t shard_size)
{
	bool names_key = cmd_opt(&c->line, "volume-key") || cmd_opt(&c->line, "volume-key-command");

	if (!size || size % XBD_BLOCK_SIZE)
		return cli_usage(c, "--size: must be a multiple of 4 KiB and not 0");
	if (size > INT64_MAX)
		return cli_usage(c, "--size: larger than 8 EiB");
	if (names_key && !cmd_opt(&c->line, "encrypt"))
		return cli_usage(c, "a key needs --encrypt");
	if (names_key && cmd_opt(&c->line, "export"))
		return cli_usage(
			c, "--export: the unit would not find this key; put it into "
			   "/etc/xbd/volume-keys/, or set export.volume_key_command in xbd.conf");
	if (!shard_size || shard_size % PLACE_SHARD_UNIT || shard_size > PLACE_SHARD_MAX)
		return cli_usage(c, "--shard-size: must be a multiple of 128M, at most 64G");
	return 0;
}

static int set_min_copies(const struct cli *c, struct meta_volume *v, bool in_sync)
{
	unsigned least = (v->replicas + 1) / 2;
	unsigned want = (unsigned)cmd_opt_number(&c->line, "min-copies", in_sync ? least : 0);

	if (want && !in_sync)
		return cli_usage(c, "--min-copies: requires --mode in-sync; in majority mode every "
				    "write needs a majority of the replicas");
	if (want > v->replicas)
		return cli_usage(c, "--min-copies: the volume has only %u replica%s", v->replicas,
				 v->replicas == 1 ? "" : "s");
	if (in_sync && want < least)
		return cli_usage(c,
				 "--min-copies: %u replicas need at least %u: otherwise losing a "
				 "minority of the disks could lose acknowledged writes",
				 v->replicas, least);
	v->min_copies = (uint8_t)want;
	return 0;
}

static int set_mode(const struct cli *c, struct meta_volume *v)
{
	const char *mode = cmd_opt(&c->line, "mode");
	bool pair = v->replicas == 2 && cmd_opt(&c->line, "witness");
	bool in_sync = mode && !strcmp(mode, "in-sync");

	if (mode && !in_sync && strcmp(mode, "majority"))
		return cli_usage(c, "--mode: must be majority or in-sync");
	if (mode && !in_sync && pair)
		return cli_usage(c, "--mode: two replicas with a witness always use in-sync mode, "
				    "so that either can continue without the other");
	if (in_sync && v->replicas == 1)
		return cli_usage(c, "--mode: in-sync needs more than one replica");
	if (in_sync && v->replicas == 2 && !pair)
		return cli_usage(c, "--mode: in-sync with two replicas needs a --witness; without "
				    "one, every write needs both replicas");
	v->mode = in_sync || pair ? XBD_MODE_IN_SYNC : XBD_MODE_MAJORITY;
	return set_min_copies(c, v, v->mode == XBD_MODE_IN_SYNC);
}

int create_read_options(struct cli *c, struct meta_volume *v, const char *name,
			const struct meta_volume *like)
{
	uint64_t shard_size =
		cmd_opt_size(&c->line, "shard-size", (uint64_t)like->shard_blocks * XBD_BLOCK_SIZE);
	int err;

	*v = (struct meta_volume){
		.size = cmd_opt_size(&c->line, "size", like->size),
		.replicas = (uint32_t)cmd_opt_number(&c->line, "replicas", like->replicas),
		.table_no = 1,
		.thin = cmd_opt(&c->line, "thin") != NULL,
		.encrypted = cmd_opt(&c->line, "encrypt") != NULL,
		.has_book = cmd_opt(&c->line, "encrypt") != NULL,
		.created = (uint64_t)time(NULL),
	};
	if (cli_check_name(c, name, "volume name"))
		return CMD_USAGE;
	snprintf(v->name, sizeof(v->name), "%s", name);
	err = check_options(c, v->size, shard_size);
	if (!err)
		err = set_mode(c, v);
	if (err)
		return err;
	v->shard_blocks = (uint32_t)(shard_size / XBD_BLOCK_SIZE);
	err = xbd_uuid_random(&v->uuid);
	if (!err)
		err = xbd_random(&v->gen, sizeof(v->gen));
	return err ? cli_fail(c, "cannot get random numbers: %s", xbd_strerror(err)) : 0;
}

static int set_witness(struct cli *c, const struct nodes *nodes, struct meta_volume *v)
{
	const char *name = cmd_opt(&c->line, "witness");
	const struct meta_node *n;

	if (!name)
		return 0;
	n = nodes_find(nodes, name);
	if (!n)
		return cli_fail(c, "--witness: no node \"%s\"; see \"xbd node list\"", name);
	if (!n->witness)
		return cli_fail(c,
				"--witness: node %s is not a witness: start one with \"xbd witness "
				"run\" and add it",
				name);
	v->witness = node_member(n);
	return 0;
}

static bool lacks_keys(struct cli *c, const struct meta_volume *v)
{
	struct nodes nodes;
	bool lacks;

	if (!v->encrypted || nodes_load(&c->cluster, &nodes))
		return false;
	lacks = encryption_lacks_keys(&c->cluster, &nodes, v) == 1;
	nodes_free(&nodes);
	return lacks;
}

static int store_key(struct cli *c, const struct meta_volume *v, const struct wrapping_key *key)
{
	struct nodes nodes = {0};
	struct stepper r = cli_stepper(c, &nodes);
	int err = cli_load_nodes(c, &nodes, false);

	if (err)
		return err;
	if (encryption_init(&r, v, key))
		err = cli_fail(c, "volume %s has no key yet; repeat the command: %s", v->name,
			       c->cluster.why);
	nodes_free(&nodes);
	return err;
}

/* A key file for a plain volume would keep it from being exported. */
static int load_key(struct cli *c, const struct meta_volume *v, struct wrapping_key *key)
{
	const struct key_source source = encryption_key_source(&c->cluster, v);
	struct cluster *cl = &c->cluster;

	if (v->encrypted)
		return cli_result(c, wrapping_key_load(key, &source, cl->why, sizeof(cl->why)));
	if (wrapping_key_has_file(&source))
		return cli_fail(c, "volume %s has a key in %s: add --encrypt, or remove the key",
				v->name, source.path);
	return 0;
}

/*
 * The name is free? Asked first, so that nothing is done in vain. *made: with --export or --encrypt
 * the command has more to do than to make the volume, and may have been interrupted after that.
 * Then v is the existing one.
 */
static int check_name(struct cli *c, struct meta_volume *v, bool *made)
{
	struct meta_volume old;
	int err = meta_volume_get(c->cluster.meta, v->name, &old);

	*made = false;
	if (err == -XBD_ENOTFOUND)
		return 0;
	if (err)
		return cli_fail_meta(c);
	*made = old.size == v->size && old.replicas == v->replicas &&
		old.encrypted == v->encrypted && !meta_is_clone(&old) &&
		(cmd_opt(&c->line, "export") || lacks_keys(c, &old));
	*v = old;
	if (!*made)
		return cli_fail(c, "volume %s already exists", v->name);
	cli_note("keeping the existing volume %s", v->name);
	return 0;
}

static int print_volume(const struct cli *c, const struct meta_volume *v)
{
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s, s:I, s:I, s:I}", "name", v->name, "uuid",
					  cli_uuid(&v->uuid), "size", (json_int_t)v->size,
					  "replicas", (json_int_t)v->replicas, "shards",
					  (json_int_t)v->nshards));
	printf("volume %s: %s, %u replica%s, %u shard%s, UUID %s\n", v->name, cli_size(v->size),
	       v->replicas, v->replicas == 1 ? "" : "s", v->nshards, v->nshards == 1 ? "" : "s",
	       cli_uuid(&v->uuid));
	return CMD_OK;
}

int create_load_nodes(struct cli *c, struct meta_volume *v, struct nodes *nodes)
{
	const char *among = cmd_opt(&c->line, "nodes");
	int err = among ? cli_result(c, node_add_listed(&c->cluster, among, false)) : 0;

	if (!err)
		err = cli_load_nodes(c, nodes, true);
	if (err)
		return err;
	err = set_witness(c, nodes, v);
	if (err)
		nodes_free(nodes);
	return err;
}

static int make_volume(struct cli *c, struct meta_volume *v)
{
	struct nodes nodes;
	int err = create_load_nodes(c, v, &nodes);

	if (err)
		return err;
	err = cli_result(c, volume_create(&c->cluster, &nodes, v, cmd_opt(&c->line, "nodes")));
	nodes_free(&nodes);
	return err;
}

int create_export(struct cli *c, const char *name)
{
	int err = unit_start(c, "start", "xbd-export", name);

	if (!err)
		unit_start_manager();
	if (!err && !c->line.json)
		printf("volume %s is served at nbd+unix:///%s?socket=%s/%s.nbd\n", name, name,
		       c->conf.run_dir, name);
	return err;
}

static const struct meta_volume defaults = {.replicas = 3,
					    .shard_blocks = PLACE_SHARD_MAX / XBD_BLOCK_SIZE};

int create_for_stream(struct cli *c, uint64_t size, bool encrypted)
{
	struct meta_volume like = defaults, v;
	int err;

	like.size = size;
	err = create_read_options(c, &v, c->line.arg[0], &like);
	if (!err && size > (uint64_t)XBD_BOOK_SHARDS * v.shard_blocks * XBD_BLOCK_SIZE)
		err = cli_fail(c, "--shard-size: a volume with snapshots has at most %u shards",
			       XBD_BOOK_SHARDS);
	v.encrypted = encrypted;
	v.has_book = true;
	err = err ?: make_volume(c, &v);
	meta_volume_free(&v);
	return err;
}

int cmd_volume_create(struct cli *c)
{
	struct wrapping_key key;
	struct meta_volume v = {0};
	bool made = false;
	int err = create_read_options(c, &v, c->line.arg[0], &defaults);

	if (!err)
		err = cli_result(c, cluster_open(&c->cluster, true));
	if (!err) {
		pending_settle(&c->cluster, NULL);
		err = check_name(c, &v, &made);
	}
	if (!err)
		err = load_key(c, &v, &key);
	if (!err && !made)
		err = make_volume(c, &v);
	if (!err && v.encrypted && (!made || lacks_keys(c, &v)))
		err = store_key(c, &v, &key);
	wrapping_key_wipe(&key);
	if (!err && !made)
		err = print_volume(c, &v);
	if (!err && cmd_opt(&c->line, "export"))
		err = create_export(c, v.name);
	meta_volume_free(&v);
	return err;
}
