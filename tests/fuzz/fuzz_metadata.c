/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fuzzes the metadata. The input is read as a backup, as a file of a directory, and as a reply of
 * etcd. If it is an object, its members also become the records of a backup with a right checksum.
 */
#include <fcntl.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/json_items.h"
#include "control/meta/addresses.h"
#include "control/meta/backups.h"
#include "control/meta/clients.h"
#include "control/meta/etcd_private.h"
#include "control/meta/etcd_record.h"
#include "control/meta/events.h"
#include "control/meta/intent.h"
#include "control/meta/private.h"
#include "control/meta/relay.h"
#include "control/meta/revision.h"
#include "control/meta/sites.h"
#include "control/meta/snapshot.h"
#include "input.h"
#include "sys/io/file.h"

static void check_volume(struct meta *m, const struct meta_volume *v)
{
	OWNED_TEXT *first = meta_volume_encode(v), *second = NULL, *stored = NULL;
	char key[META_KEY_MAX];
	struct meta_volume again;
	struct xbd_record record;
	uint64_t version, blocks = 0;

	XBD_ASSERT(first && !meta_volume_decode(first, &again, NULL, 0));
	second = meta_volume_encode(&again);
	XBD_ASSERT(!strcmp(first, second) && meta_volume_digest(v) == meta_volume_digest(&again));
	meta_volume_free(&again);
	for (uint32_t i = 0; i < v->nshards; i++) {
		meta_shard_record(v, i, &record);
		blocks += meta_shard_blocks(v, i);
	}
	XBD_ASSERT(blocks * XBD_BLOCK_SIZE == v->size);
	/* With the fields of a later version, it is still valid. */
	snprintf(key, sizeof(key), "volume/%s", v->name);
	XBD_ASSERT(!meta_get(m, key, &stored, &version));
	XBD_ASSERT(!meta_fields_keep(&meta_volume_schema, stored, &second, NULL, 0));
	XBD_ASSERT(!meta_volume_decode(second, &again, NULL, 0));
	meta_volume_free(&again);
}

static void check_node(const struct meta_node *n)
{
	OWNED_TEXT *first = meta_node_encode(n), *second = NULL;
	struct sockaddr_storage addr;
	struct addresses all;
	struct meta_node again;

	XBD_ASSERT(first && !meta_node_decode(first, &again, NULL, 0));
	second = meta_node_encode(&again);
	XBD_ASSERT(!strcmp(first, second) && !text_addr(n->addr, 1, &addr, NULL, NULL, 0));
	addresses_join(&all, &addr, n->more);
}

static void read_lists(struct meta *m)
{
	struct meta_intents intents = {0};
	struct meta_volume *volumes;
	struct meta_node *nodes;
	size_t n;

	if (!meta_volume_list(m, &volumes, &n)) {
		for (size_t i = 0; i < n; i++)
			check_volume(m, &volumes[i]);
		meta_volume_list_free(volumes, n);
	}
	if (!meta_node_list(m, &nodes, &n)) {
		for (size_t i = 0; i < n; i++)
			check_node(&nodes[i]);
		free(nodes);
	}
	if (meta_intents_load(m, &intents))
		intents.n = 0;
	for (size_t i = 0; i < intents.n; i++) {
		OWNED_TEXT *text = meta_intent_encode(&intents.at[i]);
		struct meta_intent again = meta_intent_make(intents.at[i].kind, NULL, NULL);

		XBD_ASSERT(!text || meta_intent_decode(text, &again));
	}
	free(intents.at);
}

static void read_clients(struct meta *m)
{
	struct meta_clients all = {0};

	if (!meta_clients_get(m, &all)) {
		FOR_ITEMS (entry, json_object_get(all.record, "clients"))
			XBD_ASSERT(meta_client_read(entry, &(struct meta_client){0}));
		FOR_ITEMS (grant, json_object_get(all.record, "grants"))
			(void)meta_grant_find_client(grant, "web1");
	}
	meta_clients_free(&all);
}

static void read_backups(struct meta *m)
{
	struct meta_backups all = {0};
	char *text = NULL;

	if (!meta_backups_get(m, &all)) {
		for (size_t i = 0; i < all.n; i++)
			XBD_ASSERT(all.at[i].every_s && all.at[i].retain && all.at[i].n);
		(void)meta_backups_encode(m, &all, &text);
	}
	free(text);
	meta_backups_free(&all);
}

static void read_records(struct meta *m)
{
	static struct meta_sites sites;
	struct meta_address addresses[META_ADDRESSES_MAX];
	struct meta_relayed relayed = {0};
	json_auto_t *events = NULL;
	OWNED_TEXT *text = NULL;
	uint32_t next;
	uint64_t version;

	read_lists(m);
	read_clients(m);
	read_backups(m);
	(void)meta_cluster_get(m, &(struct meta_cluster){0});
	(void)meta_forward_get(m, &(struct meta_forward){0});
	(void)meta_revision_get(m, &(struct meta_revision){0});
	(void)meta_addresses_get(m, addresses);
	(void)meta_events_load(m, META_EVENTS_MAX, &events);
	(void)meta_relay_read(m, "vol0", &relayed);
	json_decref(relayed.request);
	if (!meta_get(m, "again", &text, &version))
		(void)meta_again_decode(text, &next, NULL, 0);
	if (!meta_sites_get(m, &sites)) {
		OWNED_TEXT *again = NULL;

		XBD_ASSERT(!meta_sites_encode(m, &sites, &again));
	}
}

static int read_backup(const char *text, size_t size)
{
	char why[META_WHY_MAX] = "";
	struct meta *m;
	int err = meta_snapshot_load(&m, input_file(text, size), why, sizeof(why));

	XBD_ASSERT(!err || *why);
	if (!err) {
		read_records(m);
		meta_close(m);
	}
	return err;
}

static void read_as_records(json_t *input)
{
	json_t *records = json_object(), *value;
	json_auto_t *file = NULL;
	OWNED_TEXT *text = NULL;
	const char *key;
	uint32_t crc = 0;

	json_object_foreach(input, key, value)
	{
		OWNED_TEXT *record = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

		crc = crc32c(crc32c(crc, key, strlen(key) + 1), record, strlen(record) + 1);
		json_object_set_new(records, key, json_string(record));
	}
	file = json_pack("{s:i, s:o, s:I}", "xbd-records", 1, "records", records, "crc32c",
			 (json_int_t)crc);
	text = json_dumps(file, JSON_COMPACT);
	XBD_ASSERT(!read_backup(text, strlen(text)));
}

static void read_as_file(const char *text, size_t size)
{
	char path[CONF_PATH_MAX];
	struct meta *m;
	int fd;

	snprintf(path, sizeof(path), "%s/cluster", input_dir());
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	XBD_ASSERT(!file_write_all(fd, text, size) && !close(fd));
	XBD_ASSERT(!meta_open_with(&m, input_dir(), &(struct meta_options){0}, NULL, 0));
	(void)meta_cluster_get(m, &(struct meta_cluster){0});
	meta_close(m);
}

static void read_as_reply(const char *text, long status)
{
	static struct etcd_client client;
	struct etcd_call call = {0};

	if (etcd_take_reply(&client, &call, 0, &(struct http_answer){0, status, text}))
		return;
	(void)revision_of(call.answer);
	FOR_ITEMS (pair, json_object_get(call.answer, "kvs"))
		free(unpack_value(pair, &(struct header){0}));
	json_decref(call.answer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	OWNED_TEXT *text = input_text(data, size);
	json_auto_t *input = json_loads(text, 0, NULL);

	(void)read_backup(text, size);
	read_as_reply(text, 200);
	read_as_reply(text, 503);
	if (json_is_object(input))
		read_as_records(input);
	else if (*text == 'x')
		read_as_file(text, size);
	return 0;
}
