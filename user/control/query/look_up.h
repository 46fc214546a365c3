/* SPDX-License-Identifier: BSD-2-Clause */
/* The record by which a volume is opened, also when the cluster's records are gone or old. */
#ifndef XBD_CONTROL_QUERY_LOOK_UP_H
#define XBD_CONTROL_QUERY_LOOK_UP_H

#include "control/query/nodes.h"

/* How long a node may take to answer. Opening does not wait long for one that is down: if too few
 * have answered, the coordinator finds out that the record is old (co_is_outdated). */
#define LOOK_UP_QUICK_MS   200u
#define LOOK_UP_PATIENT_MS 2000u

/*
 * Opens the metadata; if etcd cannot be reached, cl->meta is this host's last copy instead. *v is
 * corrected by what the stores hold, with a note; the caller frees it on success. Fails if they
 * know of copies or shards that cannot be found by these records, or of a later rename.
 */
int volume_look_up(struct cluster *cl, const char *name, unsigned timeout_ms,
		   struct meta_volume *v);

/* Opens the metadata likewise, with all volumes, to find this one and its ancestors by UUID. */
int volume_open_all_records(struct cluster *cl, const struct xbd_uuid *volume);

/* Likewise for a snapshot's reader. cl->meta is a copy only if etcd cannot be reached. */
int volume_open_for_reader(struct cluster *cl, const char *name);
/* After that: all volumes, to find `base` and its ancestors. They are cached too. */
int volume_list_for_reader(struct cluster *cl, const struct xbd_uuid *base,
			   struct meta_volumes *all);

/* Fails if the stores know more of the volume than its record says. */
int volume_check_record(struct cluster *cl, const struct nodes *nodes, const char *name);

/* For the files of this library: cl->why says why reconcile_volume has failed. Returns the error.
 */
struct reconcile_report;
int volume_explain_outcome(struct cluster *cl, const char *name, int outcome,
			   const struct reconcile_report *report);

#endif
