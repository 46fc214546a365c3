/* SPDX-License-Identifier: BSD-2-Clause */
/* The requests to `xbd mirror serve` (proto/mirror.md): one line of JSON each. Sans-I/O. */
#ifndef XBD_OPS_MIRROR_REQUEST_H
#define XBD_OPS_MIRROR_REQUEST_H

#include "ops/mirror/mirror.h"

#define MIRROR_VERSION	1
#define MIRROR_LEVEL	2u /* of the verbs and members that version 1 has gained */
#define MIRROR_LINE_MAX 8192u

enum mirror_verb {
	VERB_PROBE,
	VERB_CREATE,
	VERB_OPEN,
	VERB_BEGIN,
	VERB_STREAM,
	VERB_COMMIT,
	VERB_OFFER,
	VERB_LIST,
	VERB_JOIN,
	VERB_LINK,
	VERB_PREPARE,
	VERB_LABEL,
	VERB_DROP,
	VERB_END,
	VERBS
};

/* The reply to VERB_LINK. The numbers are sent. */
enum link_result { LINK_NEVER, LINK_LATER, LINK_DONE };

/* What a request is about, besides the volume `index`. */
struct mirror_subject {
	struct xbd_uuid snapshot, from, group;
	char name[XBD_NAME_MAX + 1]; /* of the snapshot; VERB_LINK: of the parent */
	bool is_scheduled;
	uint32_t skip; /* VERB_LIST: entries */
	struct rate_limits limits;
	struct meta_schedules schedules;
};

struct mirror_request {
	enum mirror_verb verb;
	/* The sender's, as a record for a new secondary. `index` is the volume of VERB_STREAM. */
	struct xbd_book_mirror state;
	struct mirror_volume {
		struct xbd_uuid uuid; /* at the sender; it tells the sector size and the padding */
		uint64_t size;	      /* with the padding; 0 = the volume is only named */
		uint32_t shard_blocks, replicas;
		bool encrypted, thin, is_clone;
		struct xbd_uuid base; /* for a new copy: a snapshot that both sites have */
	} volume[XBD_GROUP_MAX];
	bool takes_heartbeats;
	struct mirror_subject subject;
};

/* Of the schedules and limits; 0 = there are none. */
uint32_t mirror_settings_digest(const struct mirror_subject *s);
/* The least that the other site accepts, for a request that only names a volume. */
struct xbd_book_mirror mirror_request_state(const struct xbd_uuid *id, const char *volume);
/* A new reference; NULL = out of memory. */
json_t *mirror_request_encode(const struct mirror_request *r);
/* Consumes a request or a reply, and returns the length of its line. */
size_t mirror_format_line(json_t *o, char line[MIRROR_LINE_MAX]);
/* The line is untrusted. 0, -EOPNOTSUPP if its sender is too new, -EPROTONOSUPPORT if too old,
 * or -EPROTO. */
int mirror_request_parse(const char *line, size_t len, struct mirror_request *out);

#endif
