/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd store info: what a store that is not in use holds. Nothing is written. */
#include <stdlib.h>

#include "base/uuid.h"
#include "cmd/cli.h"
#include "ops/setup/offline.h"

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

static json_t *show_shards(struct cli *c, const struct store *st, const struct shards *s)
{
	struct out *table =
		OUT_NEW(">SHARD", ">EPOCH", ">SYNCED", ">DATA", ">DAMAGED", ">TABLES", "");
	json_t *list = json_array();

	for (size_t k = 0; k < s->n; k++) {
		const struct xbd_state *state = store_state(st, s->id[k]);
		struct store_usage u;

		store_usage(st, s->id[k], &u);
		PACK_ITEM(list, "{s:I,s:I,s:I,s:b,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "shard",
			  (json_int_t)s->id[k], "promised", (json_int_t)state->prom, "synced",
			  (json_int_t)state->synced, "retired", state->retired, "data_bytes",
			  BYTES(u.data), "zero_blocks", (json_int_t)u.zeroes, "damaged_blocks",
			  (json_int_t)u.bad, "table_bytes", (json_int_t)u.tables, "end_bytes",
			  BYTES(u.highest), "snapshots", (json_int_t)u.cuts, "snapshot_bytes",
			  BYTES(u.kept), "history_bytes", (json_int_t)u.history);
		OUT_ROW(table, NUMBER(s->id[k]), NUMBER(state->prom), NUMBER(state->synced),
			SIZE_CELL(BYTES(u.data)), u.bad ? NUMBER(u.bad) : "", SIZE_CELL(u.tables),
			state->retired ? "retired" : " ");
	}
	cli_table(c, table);
	return list;
}

static void print_history(struct cli *c, const struct store *st, const struct shards *s)
{
	for (size_t k = 0; k < s->n; k++) {
		struct store_usage u;

		store_usage(st, s->id[k], &u);
		if (u.cuts)
			cli_print(c,
				  "shard %u: %llu %s %s of overwritten data, with %s of tables\n",
				  s->id[k], (unsigned long long)u.cuts,
				  PLURAL_OF(u.cuts, "snapshot keeps", "snapshots keep"),
				  SIZE_TEXT(u.kept * XBD_BLOCK_SIZE), SIZE_TEXT(u.history));
	}
}

static int show_store(struct cli *c, const struct store *st, const struct shards *s)
{
	const char *path = c->line.arg[0];
	struct store_info i;
	json_t *list;

	store_info(st, &i);
	cli_print(c, "%s: store %s, format %u\n", path, UUID_TEXT(&i.uuid), i.format);
	if (!uuid_zero(&i.cluster))
		cli_print(c, "cluster: %s\n", UUID_TEXT(&i.cluster));
	cli_print(c, "size: %s, of which %s for data\n", SIZE_TEXT(i.disk_bytes),
		  SIZE_TEXT(i.slots * XBD_BLOCK_SIZE));
	cli_print(c, "used: %s, free: %s\n", SIZE_TEXT((i.slots - i.slots_free) * XBD_BLOCK_SIZE),
		  SIZE_TEXT(i.slots_free * XBD_BLOCK_SIZE));
	cli_print(c, "journal: %s; %s\n", SIZE_TEXT(i.journal_bytes),
		  i.recovery.clean     ? "clean shutdown"
		  : i.recovery.stopped ? "clean shutdown, will be replayed"
				       : "unclean shutdown, will be replayed");
	cli_print(c, "shards: %u of %u\n", i.shards, i.shards_max);
	cli_print(c, "daemon memory: up to %s\n", SIZE_TEXT(i.mem_bytes));
	list = show_shards(c, st, s);
	print_history(c, st, s);
	return cli_pack(c, "{s:s,s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:b,s:I,s:I,s:I,s:o}", "path",
			path, "uuid", UUID_TEXT(&i.uuid), "cluster", UUID_TEXT(&i.cluster),
			"format", (json_int_t)i.format, "disk_bytes", (json_int_t)i.disk_bytes,
			"data_bytes", BYTES(i.slots), "free_bytes", BYTES(i.slots_free),
			"journal_bytes", (json_int_t)i.journal_bytes, "starts", (json_int_t)i.boot,
			"clean", i.recovery.clean, "shards", (json_int_t)i.shards, "shards_max",
			(json_int_t)i.shards_max, "mem_bytes", (json_int_t)i.mem_bytes, "held",
			list);
}

int cmd_store_info(struct cli *c)
{
	const char *path = c->line.arg[0], *why;
	struct shards s = {0};
	struct offline o;
	int err = offline_open(&o, path, true, &why);

	if (err)
		err = cli_error(c, err, "%s", why);
	else if (list_shards(o.store, &s))
		err = cli_error(c, -ENOMEM, "out of memory");
	else
		err = show_store(c, o.store, &s);
	free(s.id);
	offline_free(&o);
	return err;
}
