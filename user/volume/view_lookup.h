/* SPDX-License-Identifier: BSD-2-Clause */
/* One look at the metadata and the books for a reader, in a thread, because it may hang. */
#ifndef XBD_VOLUME_VIEW_LOOKUP_H
#define XBD_VOLUME_VIEW_LOOKUP_H

#include "control/query/view_plan.h"
#include "sys/io/loop_call.h"

/* While the call is busy, all the rest belongs to its thread. */
struct view_lookup {
	struct loop_call call;
	struct view_plan *plan; /* is refreshed; NULL: it is loaded from `base` */
	struct xbd_book_base base;
	int err;
	char why[CLUSTER_WHY_MAX];
	struct xbd_conf conf;
};

/* NULL = no memory. loop_call_free frees it. */
struct view_lookup *view_lookup_new(const struct xbd_conf *conf, struct loop_task *task);

#endif
