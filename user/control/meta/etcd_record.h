/* SPDX-License-Identifier: BSD-2-Clause */
/* The keys and values of one record in etcd: see etcd.c. */
#ifndef XBD_META_ETCD_RECORD_H
#define XBD_META_ETCD_RECORD_H

#include <inttypes.h>
#include <string.h>

#include "control/meta/etcd_request.h"

#define PART_BYTES    ((size_t)512 << 10)
#define SCAN_KEYS     80 /* in the first reply, which must fit even if all have PART_BYTES */
#define SCAN_KEYS_MAX 2000
#define SCAN_BYTES    ((size_t)2 << 20) /* that later replies aim at */
#define HEADER_FORMAT "xbd-meta 1 write=%016" PRIx64 " crc32c=%08x len=%zu\n"
#define HEADER_MAX    80
#define CHANGED	      "changed"
#define RELAYED	      CHANGED "/relay"

struct header {
	uint64_t id;
	unsigned crc;
	size_t len;
};

/* What the keys of a record's pieces begin with: of all, of one put, and the key of one piece. */
static inline struct key name_parts(const char *key)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), "part/%.*s", (int)META_KEY_MAX, key);
	return k;
}

static inline struct key name_parts_of(const char *key, uint64_t id)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), "part/%.*s/%016" PRIx64, (int)META_KEY_MAX, key, id);
	return k;
}

static inline struct key name_part(const char *key, uint64_t id, size_t offset)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), "part/%.*s/%016" PRIx64 "/%03zu", (int)META_KEY_MAX, key,
		 id, offset / PART_BYTES);
	return k;
}

static inline uint64_t revision_of(const json_t *answer)
{
	return etcd_unpack_number(json_object_get(json_object_get(answer, "header"), "revision"));
}

static inline uint64_t version_of(const json_t *pair)
{
	return etcd_unpack_number(json_object_get(pair, "mod_revision"));
}

/* revision 0: the newest. */
static inline int read_key(struct etcd *e, const char *key, uint64_t revision, json_t **answer)
{
	return call_etcd(e, "kv/range",
			 json_pack("{s:o, s:o}", "key", pack_key(e, key, ""), "revision",
				   etcd_pack_number(revision)),
			 answer);
}

/* What follows the first line of a pair's value, for free(). NULL = it is no record. */
static inline char *unpack_value(const json_t *pair, struct header *h)
{
	char want[HEADER_MAX];
	size_t len, n;
	char *value = etcd_unpack_bytes(json_object_get(pair, "value"), &len);

	if (value && sscanf(value, "xbd-meta 1 write=%16" SCNx64 " crc32c=%8x len=%9zu", &h->id,
			    &h->crc, &h->len) == 3) {
		n = (size_t)snprintf(want, sizeof(want), HEADER_FORMAT, h->id, h->crc, h->len);
		if (!strncmp(value, want, n) && h->len <= META_RECORD_MAX &&
		    len == n + (h->len > PART_BYTES ? 0 : h->len))
			return memmove(value, value + n, len - n + 1);
	}
	free(value);
	return NULL;
}

static inline size_t part_length(const struct header *h, size_t offset)
{
	return h->len - offset < PART_BYTES ? h->len - offset : PART_BYTES;
}

/* etcd_txn.c */
int etcd_transact(void *ctx, struct meta_txn *t, char *why, size_t why_size);

#endif
