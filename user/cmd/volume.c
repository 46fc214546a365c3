/* SPDX-License-Identifier: BSD-2-Clause */
/* volume list, volume info */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin/admin.h"
#include "cluster/daemons.h"
#include "cluster/domains.h"
#include "cmd/cli.h"
#include "cmd/cluster_warn.h"
#include "cmd/key.h"
#include "cmd/out.h"
#include "cmd/status.h"
#include "cmd/survey.h"
#include "cmd/warn.h"
#include "core/record.h"

static void date_text(uint64_t seconds, char buf[32])
{
	time_t t = (time_t)seconds;
	struct tm tm;

	if (!localtime_r(&t, &tm) || !strftime(buf, 32, "%Y-%m-%d %H:%M", &tm))
		buf[0] = 0;
}

static json_t *member_json(const struct meta_member *m)
{
	return json_pack("{s:s, s:s}", "node", m->node, "store", cli_uuid(&m->store));
}

static json_t *shard_json(const struct meta_volume *v, uint32_t i)
{
	const struct meta_shard *s = &v->shards[i];
	json_t *members = json_array(), *m;

	META_MEMBERS (s, k) {
		m = member_json(&s->member[k]);
		json_object_set_new(m, "slot", json_integer(k));
		if (meta_move_text(s, k))
			json_object_set_new(m, "move", json_string(meta_move_text(s, k)));
		json_array_append_new(members, m);
	}
	return json_pack("{s:I, s:I, s:o}", "id", (json_int_t)v->shards[i].id, "blocks",
			 (json_int_t)meta_shard_blocks(v, i), "members", members);
}

static json_t *volume_json(const struct meta_volume *v)
{
	json_t *shards = json_array();
	struct xbd_record rec;

	meta_shard_record(v, 0, &rec);
	for (uint32_t i = 0; i < v->nshards; i++)
		json_array_append_new(shards, shard_json(v, i));
	return json_pack("{s:s, s:s, s:I, s:I, s:s, s:I, s:I, s:I, s:b, s:o, s:o, s:o}", "name",
			 v->name, "uuid", cli_uuid(&v->uuid), "size", (json_int_t)v->size,
			 "replicas", (json_int_t)v->replicas, "mode", rec_mode_text(&rec),
			 "min_copies", (json_int_t)rec_least_acks(&rec), "shard_size",
			 (json_int_t)v->shard_blocks * XBD_BLOCK_SIZE, "created",
			 (json_int_t)v->created, "thin", v->thin, "witness",
			 v->witness.node[0] ? member_json(&v->witness) : json_null(), "shards",
			 shards, "standbys", cli_standbys_json(&v->standbys));
}

static int list_json(const struct meta_volume *v, size_t n)
{
	json_t *list = json_array();

	for (size_t i = 0; i < n; i++)
		json_array_append_new(list, volume_json(&v[i]));
	return cli_json(json_pack("{s:o}", "volumes", list));
}

static int list_text(const struct meta_volume *v, size_t n)
{
	static const char *const heads[] = {"NAME",    ">SIZE",	  ">REPLICAS", "MODE",
					    ">SHARDS", "CREATED", NULL};
	struct out *o = out_new(heads);
	struct xbd_record rec;
	char date[32];

	for (size_t i = 0; i < n; i++) {
		meta_shard_record(&v[i], 0, &rec);
		date_text(v[i].created, date);
		out_cell(o, "%s", v[i].name);
		out_cell(o, "%s", cli_cell(v[i].size));
		out_cell(o, "%u", v[i].replicas);
		out_cell(o, "%s", rec_mode_text(&rec));
		out_cell(o, "%u", v[i].nshards);
		out_cell(o, "%s", date);
	}
	out_print(o, stdout);
	if (!n)
		puts("no volumes; create one with \"xbd volume create\"");
	return CMD_OK;
}

/* Volumes with two copies of the same data on one machine. */
static void warn_shared_machines(struct cli *c, const struct meta_volume *v, size_t n)
{
	const struct meta_node *a, *b;
	struct nodes nodes;

	if (nodes_load(&c->cluster, &nodes))
		return;
	for (size_t i = 0; i < n; i++)
		if (domains_find_pair(&nodes, &v[i], &a, &b))
			cli_note("volume %s has replicas of the same shard on nodes %s and %s, "
				 "which are on the same machine: \"xbd rebalance\" separates them "
				 "if possible",
				 v[i].name, a->name, b->name);
	nodes_free(&nodes);
}

int cmd_volume_list(struct cli *c)
{
	struct meta_volume *v;
	size_t n;
	int err = cli_open(c);

	if (err)
		return err;
	if (meta_volume_list(c->cluster.meta, &v, &n))
		return cli_fail_meta(c);
	err = c->line.json ? list_json(v, n) : list_text(v, n);
	if (!c->line.json)
		warn_shared_machines(c, v, n);
	meta_volume_list_free(v, n);
	return err;
}

static void shard_row(struct out *o, const struct meta_volume *v, uint32_t i)
{
	char nodes[XBD_REPLICAS_MAX * (XBD_NAME_MAX + 13) + 1] = "";
	const struct meta_shard *s = &v->shards[i];
	size_t at = 0;

	META_MEMBERS (s, k) {
		const char *move = meta_move_text(s, k);

		at += (size_t)snprintf(nodes + at, sizeof(nodes) - at, "%s%s%s%s%s", at ? ", " : "",
				       s->member[k].node, move ? " (" : "", move ? move : "",
				       move ? ")" : "");
	}
	out_cell(o, "%u", v->shards[i].id);
	out_cell(o, "%s", cli_cell((uint64_t)i * v->shard_blocks * XBD_BLOCK_SIZE));
	out_cell(o, "%s", cli_cell((uint64_t)meta_shard_blocks(v, i) * XBD_BLOCK_SIZE));
	out_cell(o, "%s", nodes);
}

static int info_text(const struct meta_volume *v, const json_t *live)
{
	static const char *const heads[] = {">SHARD", ">AT", ">SIZE", "NODES", NULL};
	struct out *o = out_new(heads);
	struct xbd_record rec;
	char date[32];

	meta_shard_record(v, 0, &rec);
	date_text(v->created, date);
	printf("volume      %s\n", v->name);
	printf("UUID        %s\n", cli_uuid(&v->uuid));
	if (live)
		printf("state       %s, %s: %lld of %u replicas in sync\n",
		       daemon_text(live, "health"), daemon_text(live, "state"),
		       daemon_number(live, "copies"), v->replicas);
	printf("size        %s (%llu bytes)%s\n", cli_size(v->size), (unsigned long long)v->size,
	       v->thin ? ", thin: may be larger than its stores" : "");
	printf("replicas    %u\n", v->replicas);
	printf("mode        %s, a write needs at least %u cop%s\n", rec_mode_text(&rec),
	       rec_least_acks(&rec), rec_least_acks(&rec) == 1 ? "y" : "ies");
	printf("witness     %s\n", v->witness.node[0] ? v->witness.node : "-");
	if (v->standbys.n)
		printf("standbys    %s\n", cli_standbys(&v->standbys));
	printf("shard size  %s\n", cli_size((uint64_t)v->shard_blocks * XBD_BLOCK_SIZE));
	printf("created     %s\n\n", date);
	for (uint32_t i = 0; i < v->nshards; i++)
		shard_row(o, v, i);
	out_print(o, stdout);
	return CMD_OK;
}

/* Only of those that have copies of it. */
static void warn_of_nodes(const struct nodes *nodes, const struct meta_volume *v, json_t *live,
			  json_t *warnings)
{
	json_t *list = json_pack("[O]", live);
	struct nodes own = {.node = calloc(nodes->n + 1, sizeof(*own.node)),
			    .live = calloc(nodes->n + 1, sizeof(*own.live))};

	for (size_t i = 0; own.node && own.live && i < nodes->n; i++) {
		if (!node_count_shards(nodes->node[i].name, v, 1))
			continue;
		own.node[own.n] = nodes->node[i];
		own.live[own.n++] = nodes->live[i];
	}
	survey_warn_nodes(&own, v, list, warnings);
	nodes_free(&own);
	json_decref(list);
}

/*
 * How its copies are: {"state","health","copies"}, and what is wrong goes to `warnings`. NULL if
 * nobody can be asked.
 */
static json_t *look_at(struct cli *c, const struct meta_volume *v, json_t *warnings)
{
	const char *problem;
	json_t *daemons = daemons_ask(c->conf.run_dir, "status", v->name, &problem), *o = NULL;
	json_t *said;
	struct nodes nodes;

	key_explain(c, daemons);
	said = warn_all(daemons);
	json_array_extend(warnings, said);
	json_decref(said);
	if (!nodes_load(&c->cluster, &nodes)) {
		if (!nodes_ask(&c->cluster, &nodes)) {
			o = survey_volume(c, &nodes, v, daemons, warnings);
			warn_of_nodes(&nodes, v, o, warnings);
			cluster_warn_full(c, &nodes, v, warnings);
		}
		nodes_free(&nodes);
	}
	json_decref(daemons);
	return o;
}

int cmd_volume_info(struct cli *c)
{
	json_t *warnings = json_array(), *live, *o;
	struct meta_volume v;
	int err = cli_open(c);

	if (!err && meta_volume_get(c->cluster.meta, c->line.arg[0], &v))
		err = cli_fail_meta(c);
	if (err) {
		json_decref(warnings);
		return err;
	}
	live = look_at(c, &v, warnings);
	if (c->line.json) {
		o = volume_json(&v);
		for (const char *const *key =
			     (const char *const[]){"state", "health", "copies", NULL};
		     *key; key++)
			json_object_set(o, *key, json_object_get(live, *key));
		err = cli_json(o);
	} else {
		err = info_text(&v, live);
		warn_shared_machines(c, &v, 1);
		status_print_warnings(warnings);
	}
	json_decref(live);
	json_decref(warnings);
	meta_volume_free(&v);
	return err;
}
