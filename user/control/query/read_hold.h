/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Keeps retention from deleting snapshots while a process reads them: locks in the metadata, which
 * a thread renews, and takes again if they were lost. See "Holds" in proto/snapshots.md.
 */
#ifndef XBD_CONTROL_QUERY_READ_HOLD_H
#define XBD_CONTROL_QUERY_READ_HOLD_H

#include "control/claim.h"
#include "control/meta/holder.h"

#define READ_HOLD_TTL_S                                                                            \
	(3 * META_LOCK_TTL_S)	  /* an outage that ends a hold ends the manager's lead */
#define READ_HOLD_RETURN_MS 10000 /* after an outage, until all readers have their locks again */

/* The numbers are part of the locks' names. */
enum read_use { READ_SEND = 1, READ_SEND_BASE, READ_EXPORT, READ_LIBRARY, READ_VERIFY, READ_USES };

struct read_target {
	enum read_use use;
	struct xbd_uuid id; /* of the snapshot; zero = all of the volume */
	const char *name;   /* NULL for all */
};

/* As lock_keeper_new, for a process with many holds. */
struct lock_keeper *read_hold_new_keeper(const struct xbd_conf *conf);
/*
 * -XBD_ENOTFOUND: retention was faster. If the metadata accepts no lock, that is only noted, as a
 * restore must not depend on it. lock_holder_free follows in any case. keeper: NULL = one of its
 * own.
 */
int read_hold_take(struct cluster *cl, struct lock_keeper *keeper, const struct meta_volume *v,
		   const struct read_target *targets, unsigned n, struct lock_holder **out);

/*
 * Counts the readers of a snapshot in the result of claims_load. Unless `list` is NULL, appends
 * {"kind", "process", "host"} for each; the host may be missing.
 */
unsigned read_holds_find(const json_t *claims, const struct xbd_uuid *volume,
			 const struct xbd_uuid *snapshot, json_t *list);

#endif
