/* SPDX-License-Identifier: BSD-2-Clause */
/* volume list, volume info */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin/admin.h"
#include "cluster/ancestry.h"
#include "cluster/daemons.h"
#include "cluster/domains.h"
#include "cmd/cli.h"
#include "cmd/out.h"
#include "cmd/volume_limits.h"
#include "cmd/status.h"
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
	return json_pack("{s:s, s:s, s:I, s:I, s:s, s:I, s:I, s:I, s:b, s:o, s:o, s:o, s:o, s:b}",
			 "name", v->name, "uuid", cli_uuid(&v->uuid), "size", (json_int_t)v->size,
			 "replicas", (json_int_t)v->replicas, "mode", rec_mode_text(&rec),
			 "min_copies", (json_int_t)rec_least_acks(&rec), "shard_size",
			 (json_int_t)v->shard_blocks * XBD_BLOCK_SIZE, "created",
			 (json_int_t)v->created, "thin", v->thin, "witness",
			 v->witness.node[0] ? member_json(&v->witness) : json_null(), "shards",
			 shards, "standbys", cli_standbys_json(&v->standbys), "limits",
			 limits_json(&v->limits), "encrypted", v->encrypted);
}

/* All volumes, in which a clone's parent has its current name. */
struct volume_list {
	struct meta_volume *at;
	size_t n;
};

static const char *name_parent(const struct volume_list *all, const struct meta_volume *v)
{
	const struct meta_volume *parent = ancestry_find(all->at, all->n, &v->origin.volume);

	return parent ? parent->name : cli_uuid(&v->origin.volume);
}

static json_t *add_origin(json_t *o, const struct volume_list *all, const struct meta_volume *v)
{
	json_object_set_new(o, "origin",
			    meta_is_clone(v)
				    ? json_pack("{s:s, s:s, s:s, s:s, s:b}", "volume",
						name_parent(all, v), "uuid",
						cli_uuid(&v->origin.volume), "snapshot",
						v->origin.snapshot, "id", cli_uuid(&v->origin.id),
						"deleted", v->origin.is_deleted)
				    : json_null());
	return o;
}

static int list_json(struct meta_volume *v, const int64_t *used, size_t n)
{
	json_t *list = json_array(), *deleted = json_array();

	for (size_t i = 0; i < n; i++) {
		json_t *o = add_origin(volume_json(&v[i]), &(struct volume_list){v, n}, &v[i]);

		json_object_set_new(o, "used", cli_used_json(used[i]));
		json_array_append_new(meta_is_hidden(&v[i]) ? deleted : list, o);
	}
	return cli_json(json_pack("{s:o, s:o}", "volumes", list, "deleted", deleted));
}

static int list_text(struct meta_volume *v, const int64_t *used, size_t n)
{
	const char *heads[] = {"NAME",	  ">SIZE", ">REPLICAS", "MODE", ">SHARDS",
			       "CREATED", ">USED", NULL,	NULL};
	const char **origin = &heads[sizeof(heads) / sizeof(*heads) - 2];
	struct xbd_record rec;
	char date[32];
	struct out *o;

	for (size_t i = 0; i < n; i++)
		*origin = meta_is_clone(&v[i]) ? "ORIGIN" : *origin;
	o = out_new(heads);
	for (size_t i = 0; i < n; i++) {
		if (meta_is_hidden(&v[i]))
			continue;
		meta_shard_record(&v[i], 0, &rec);
		date_text(v[i].created, date);
		out_cell(o, "%s", v[i].name);
		out_cell(o, "%s", cli_cell(v[i].size));
		out_cell(o, "%u", v[i].replicas);
		out_cell(o, "%s", rec_mode_text(&rec));
		out_cell(o, "%u", v[i].nshards);
		out_cell(o, "%s", date);
		out_cell(o, "%s", used[i] < 0 ? "" : cli_cell((uint64_t)used[i]));
		if (meta_is_clone(&v[i]))
			out_cell(o, "%s@%s%s", name_parent(&(struct volume_list){v, n}, &v[i]),
				 v[i].origin.snapshot, v[i].origin.is_deleted ? "(deleted)" : "");
		else if (*origin)
			out_cell(o, "%s", "");
	}
	out_print(o, stdout);
	for (size_t i = 0; i < n; i++)
		if (meta_is_hidden(&v[i]))
			cli_note("a deleted volume is kept for its clones as %s", v[i].name);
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
			cli_note("volume %s: %s", v[i].name,
				 FINDING_LINE(REPLICAS_SHARE_MACHINE, .node = a->name,
					      .other = b->name));
	nodes_free(&nodes);
}

/* Bytes, by volume; -1 where the nodes do not tell. For free(). */
static int64_t *ask_used(struct cli *c, const struct meta_volume *v, size_t n)
{
	struct copies *copies = calloc(n + 1, sizeof(*copies));
	int64_t *used = calloc(n + 1, sizeof(*used));
	struct nodes nodes = {0};
	bool known = copies && n && !nodes_query(&c->cluster, &nodes) &&
		     !copies_ask_all(copies, &c->cluster, &nodes, v, n);

	for (size_t i = 0; i < n; i++) {
		int64_t blocks = known ? copies_used_in_all(&copies[i]) : -1;

		if (used)
			used[i] = blocks < 0 ? -1 : blocks * XBD_BLOCK_SIZE;
		if (copies)
			copies_free(&copies[i]);
	}
	nodes_free(&nodes);
	free(copies);
	return used;
}

static int list_names(const struct cli *c, const struct meta_volume *v, size_t n)
{
	json_t *list;

	if (!c->line.json) {
		for (size_t i = 0; i < n; i++)
			puts(v[i].name);
		return CMD_OK;
	}
	list = json_array();
	for (size_t i = 0; i < n; i++)
		json_array_append_new(list, json_pack("{s:s}", "name", v[i].name));
	return cli_json(json_pack("{s:o}", "volumes", list));
}

static int list_details(struct cli *c, struct meta_volume *v, size_t n)
{
	int64_t *used;
	int err;

	ancestry_mark_deleted(&c->cluster, v, n, NULL);
	used = ask_used(c, v, n);
	if (!used)
		err = cli_fail(c, "out of memory");
	else
		err = c->line.json ? list_json(v, used, n) : list_text(v, used, n);
	free(used);
	if (!c->line.json)
		warn_shared_machines(c, v, n);
	return err;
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
	err = cmd_opt(&c->line, "brief") ? list_names(c, v, n) : list_details(c, v, n);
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

static int info_text(const struct meta_volume *v, const struct volume_view *live,
		     const struct volume_list *all)
{
	static const char *const heads[] = {">SHARD", ">AT", ">SIZE", "NODES", NULL};
	struct out *o = out_new(heads);
	struct xbd_record rec;
	char date[32];

	meta_shard_record(v, 0, &rec);
	date_text(v->created, date);
	printf("volume      %s\n", v->name);
	printf("UUID        %s\n", cli_uuid(&v->uuid));
	if (!live || live->state == VOLUME_UNKNOWN)
		puts("state       unknown");
	else
		printf("state       %s, %s: %u of %u replicas in sync\n",
		       health_words[live->health], volume_state_words[live->state], live->complete,
		       v->replicas);
	if (live && *live->owner)
		printf("owner       %s\n", live->owner);
	printf("size        %s (%llu bytes)%s\n", cli_size(v->size), (unsigned long long)v->size,
	       v->thin ? ", thin: may be larger than its stores" : "");
	if (live && live->used >= 0)
		printf("used        %s in each replica\n", cli_size((uint64_t)live->used));
	if (meta_is_clone(v))
		printf("origin      %s@%s%s\n", name_parent(all, v), v->origin.snapshot,
		       v->origin.is_deleted ? " (deleted)" : "");
	printf("replicas    %u\n", v->replicas);
	printf("mode        %s, a write needs at least %u cop%s\n", rec_mode_text(&rec),
	       rec_least_acks(&rec), rec_least_acks(&rec) == 1 ? "y" : "ies");
	printf("witness     %s\n", v->witness.node[0] ? v->witness.node : "-");
	if (v->standbys.n)
		printf("standbys    %s\n", cli_standbys(&v->standbys));
	if (rate_limits_are_set(&v->limits))
		printf("limits      %s\n", limits_text(&v->limits));
	if (v->encrypted)
		puts("encryption  AES-256-XTS");
	printf("shard size  %s\n", cli_size((uint64_t)v->shard_blocks * XBD_BLOCK_SIZE));
	printf("created     %s\n\n", date);
	for (uint32_t i = 0; i < v->nshards; i++)
		shard_row(o, v, i);
	out_print(o, stdout);
	return CMD_OK;
}

static json_t *info_json(const struct meta_volume *v, const struct survey *s)
{
	const struct volume_view *live = s->volumes.at;
	json_t *o = volume_json(v);

	if (live)
		json_object_update_new(o, json_pack("{s:s, s:s, s:i, s:s}", "state",
						    volume_state_words[live->state], "health",
						    health_words[live->health], "copies",
						    (int)live->complete, "owner", live->owner));
	json_object_set_new(o, "used", cli_used_json(live ? live->used : -1));
	json_object_set_new(o, "warnings", findings_json(&s->findings));
	return o;
}

static void find_origin(struct cli *c, struct meta_volume *v, struct volume_list *all)
{
	const struct meta_volume *listed;

	if (meta_volume_list(c->cluster.meta, &all->at, &all->n))
		*all = (struct volume_list){0};
	ancestry_mark_deleted(&c->cluster, all->at, all->n, &v->origin.volume);
	listed = ancestry_find(all->at, all->n, &v->uuid);
	v->origin.is_deleted = listed && listed->origin.is_deleted;
}

int cmd_volume_info(struct cli *c)
{
	struct survey s = {.cl = &c->cluster};
	struct volume_list all = {0};
	struct meta_volume v;
	int err = cli_open(c);

	if (err)
		return err;
	if (meta_volume_get(c->cluster.meta, c->line.arg[0], &v))
		return cli_fail_meta(c);
	if (meta_is_clone(&v))
		find_origin(c, &v, &all);
	(void)daemons_query(&s.daemons, c->conf.run_dir, v.name, "status");
	survey_daemons(&s);
	if (survey_query_nodes(&s)) {
		FINDINGS_ADD(survey_about_host(&s), METADATA_UNAVAILABLE, .reason = c->cluster.why);
	} else {
		survey_volume(&s, &v);
		survey_check_nodes(&s, &v, false);
	}
	if (c->line.json) {
		err = cli_json(add_origin(info_json(&v, &s), &all, &v));
	} else {
		err = info_text(&v, s.volumes.at, &all);
		warn_shared_machines(c, &v, 1);
		status_print_findings(&s.findings);
	}
	survey_free(&s);
	meta_volume_list_free(all.at, all.n);
	meta_volume_free(&v);
	return err;
}
