/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/etcd_dump.h"

#include "control/meta/etcd_record.h"

/* Also makes the range begin after the pair. False = no memory. */
static bool add_pair(json_t *dump, const json_t *pair, json_t *range)
{
	json_t *key = json_object_get(pair, "key");
	size_t len;
	char *name = etcd_unpack_bytes(key, &len);
	bool ok = name && !json_object_set_new(range, "key", etcd_pack_bytes(name, len + 1));

	free(name);
	if (!ok || etcd_unpack_number(json_object_get(pair, "lease")))
		return ok;
	return !json_array_append_new(dump, json_pack("{s:{s:O, s:O*}}", "request_put", "key", key,
						      "value", json_object_get(pair, "value")));
}

int etcd_dump(struct etcd_client *c, json_t *dump, char *why, size_t why_size)
{
	json_auto_t *range =
		json_pack("{s:o, s:o, s:o}", "key", etcd_pack_bytes("", 1), "range_end",
			  etcd_pack_bytes("", 1), "limit", etcd_pack_number(SCAN_KEYS));
	int err = 0;

	for (bool more = true; more && !err;) {
		struct etcd_call call = {.method = "kv/range", .request = json_incref(range)};
		const json_t *pairs;

		err = etcd_client_call(c, &call, why, why_size);
		more = json_is_true(json_object_get(call.answer, "more"));
		pairs = json_object_get(call.answer, "kvs");
		if (!err && !json_object_get(range, "revision") &&
		    json_object_set_new(range, "revision",
					etcd_pack_number(revision_of(call.answer))))
			err = text_why(why, why_size, -ENOMEM, "out of memory");
		for (size_t i = 0; !err && i < json_array_size(pairs); i++)
			if (!add_pair(dump, json_array_get(pairs, i), range))
				err = text_why(why, why_size, -ENOMEM, "out of memory");
		json_decref(call.answer);
	}
	return err;
}

/* A transaction within etcd's limits of 128 operations and 1.5 MiB. NULL = no memory. */
static json_t *pack_batch(const json_t *dump, size_t *next)
{
	json_auto_t *batch = json_array();
	size_t bytes = 0;

	for (unsigned n = 0; n < SCAN_KEYS && *next < json_array_size(dump); n++, ++*next) {
		json_t *put = json_array_get(dump, *next);

		bytes += json_dumpb(put, NULL, 0, JSON_COMPACT);
		if (n && bytes > PART_BYTES)
			break;
		if (json_array_append(batch, put))
			return NULL;
	}
	return json_pack("{s:O}", "success", batch);
}

int etcd_load(struct etcd_client *c, const json_t *dump, char *why, size_t why_size)
{
	int err = 0;

	for (size_t next = 0; !err && next < json_array_size(dump);) {
		struct etcd_call call = {.method = "kv/txn", .request = pack_batch(dump, &next)};

		err = etcd_client_call(c, &call, why, why_size);
		json_decref(call.answer);
	}
	return err;
}
