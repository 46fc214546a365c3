/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd store info: what a store that is not in use holds. Nothing is written. */
#include <stdlib.h>

#include "base/uuid.h"
#include "cmd/cli.h"
#include "cmd/offline.h"
#include "cmd/out.h"

struct shards {
	uint32_t *id;
	size_t n;
};

static int by_id(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return x < y ? -1 : x > y;
}

static int list_shards(const struct store *st, struct shards *s)
{
	s->n = store_list_shards(st, NULL, 0);
	s->id = calloc(s->n + 1, sizeof(*s->id));
	if (!s->id)
		return -1;
	store_list_shards(st, s->id, s->n);
	qsort(s->id, s->n, sizeof(*s->id), by_id);
	return 0;
}

static json_t *info_json(const struct store *st, const char *path, const struct shards *s)
{
	struct store_info i;
	json_t *list = json_array();

	store_info(st, &i);
	for (size_t k = 0; k < s->n; k++) {
		const struct xbd_state *state = store_state(st, s->id[k]);
		struct store_usage u;

		store_usage(st, s->id[k], &u);
		json_array_append_new(
			list,
			json_pack("{s:I,s:I,s:I,s:b,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "shard",
				  (json_int_t)s->id[k], "promised", (json_int_t)state->prom,
				  "synced", (json_int_t)state->synced, "retired", state->retired,
				  "data_bytes", (json_int_t)(u.data * XBD_BLOCK_SIZE),
				  "zero_blocks", (json_int_t)u.zeroes, "damaged_blocks",
				  (json_int_t)u.bad, "table_bytes", (json_int_t)u.tables,
				  "end_bytes", (json_int_t)(u.highest * XBD_BLOCK_SIZE),
				  "snapshots", (json_int_t)u.cuts, "snapshot_bytes",
				  (json_int_t)(u.kept * XBD_BLOCK_SIZE), "history_bytes",
				  (json_int_t)u.history));
	}
	return json_pack("{s:s,s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:b,s:I,s:I,s:I,s:o}", "path", path,
			 "uuid", cli_uuid(&i.uuid), "cluster", cli_uuid(&i.cluster), "format",
			 (json_int_t)i.format, "disk_bytes", (json_int_t)i.disk_bytes, "data_bytes",
			 (json_int_t)(i.slots * XBD_BLOCK_SIZE), "free_bytes",
			 (json_int_t)(i.slots_free * XBD_BLOCK_SIZE), "journal_bytes",
			 (json_int_t)i.journal_bytes, "starts", (json_int_t)i.boot, "clean",
			 i.recovery.clean, "shards", (json_int_t)i.shards, "shards_max",
			 (json_int_t)i.shards_max, "mem_bytes", (json_int_t)i.mem_bytes, "held",
			 list);
}

static void print_shards(const struct store *st, const struct shards *s)
{
	static const char *const heads[] = {">SHARD",	">EPOCH",  ">SYNCED", ">DATA",
					    ">DAMAGED", ">TABLES", "",	      NULL};
	struct out *o = out_new(heads);

	for (size_t k = 0; k < s->n; k++) {
		const struct xbd_state *state = store_state(st, s->id[k]);
		struct store_usage u;

		store_usage(st, s->id[k], &u);
		out_cell(o, "%u", s->id[k]);
		out_cell(o, "%u", state->prom);
		out_cell(o, "%u", state->synced);
		out_cell(o, "%s", cli_cell(u.data * XBD_BLOCK_SIZE));
		out_cell(o, "%.0llu", (unsigned long long)u.bad); /* nothing if there are none */
		out_cell(o, "%s", cli_cell(u.tables));
		out_cell(o, "%s", state->retired ? "retired" : " ");
	}
	out_print(o, stdout);
}

static void print_history(const struct store *st, const struct shards *s)
{
	for (size_t k = 0; k < s->n; k++) {
		struct store_usage u;

		store_usage(st, s->id[k], &u);
		if (u.cuts)
			printf("shard %u: %llu %s %s of overwritten data, with %s of tables\n",
			       s->id[k], (unsigned long long)u.cuts,
			       u.cuts == 1 ? "snapshot keeps" : "snapshots keep",
			       cli_size(u.kept * XBD_BLOCK_SIZE), cli_size(u.history));
	}
}

static void print_info(const struct store *st, const char *path)
{
	struct store_info i;

	store_info(st, &i);
	printf("%s: store %s, format %u\n", path, cli_uuid(&i.uuid), i.format);
	if (!uuid_zero(&i.cluster))
		printf("cluster: %s\n", cli_uuid(&i.cluster));
	printf("size: %s, of which %s for data\n", cli_size(i.disk_bytes),
	       cli_size(i.slots * XBD_BLOCK_SIZE));
	printf("used: %s, free: %s\n", cli_size((i.slots - i.slots_free) * XBD_BLOCK_SIZE),
	       cli_size(i.slots_free * XBD_BLOCK_SIZE));
	printf("journal: %s; %s\n", cli_size(i.journal_bytes),
	       i.recovery.clean ? "clean shutdown" : "unclean shutdown, will be replayed");
	printf("shards: %u of %u\n", i.shards, i.shards_max);
	printf("daemon memory: up to %s\n", cli_size(i.mem_bytes));
}

int cmd_store_info(struct cli *c)
{
	const char *path = c->line.arg[0], *why;
	struct shards s = {0};
	struct offline o;
	int err = CMD_OK;

	if (offline_open(&o, path, true, &why))
		err = cli_fail(c, "%s", why);
	else if (list_shards(o.store, &s))
		err = cli_fail(c, "out of memory");
	else if (c->line.json)
		err = cli_json(info_json(o.store, path, &s));
	else {
		print_info(o.store, path);
		print_shards(o.store, &s);
		print_history(o.store, &s);
	}
	free(s.id);
	offline_free(&o);
	return err;
}
