/* SPDX-License-Identifier: BSD-2-Clause */
/* A standby's look at the metadata and the stores, in a thread, because it may hang. */
#ifndef XBD_VOLUME_STANDBY_QUERY_H
#define XBD_VOLUME_STANDBY_QUERY_H

#include "volume/plan.h"

enum standby_query_kind {
	QUERY_PLAN,	 /* the current members, size and standbys */
	QUERY_NAME,	 /* -ERR_METADATA_OUTDATED: the name may belong to another volume by now */
	QUERY_RECORD,	 /* is there a record of this name? */
	QUERY_EXISTENCE, /* ... or, after a rename, of another one? */
};

/* While the call is busy, the results belong to its thread. */
struct standby_query {
	struct loop_call call;
	enum standby_query_kind kind;
	uint32_t digest; /* the caller's */
	struct xbd_conf conf;
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid uuid;

	int err;
	char why[CLUSTER_WHY_MAX];
	bool is_replaced;	     /* without an error: the record is another volume's */
	json_t *notes;		     /* for the log; may be NULL */
	struct volume_plan *plan;    /* QUERY_PLAN; the caller may take it */
	struct volume_config config; /* of that plan */
};

/* Its end wakes the volume's task. loop_call_free frees it. NULL = it could not start. */
struct standby_query *standby_query_start(struct volume *vol, enum standby_query_kind kind);

#endif
