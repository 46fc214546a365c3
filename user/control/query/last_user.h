/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether a volume's last user has closed it: see "Closing" in proto/replication.md. */
#ifndef XBD_CONTROL_QUERY_LAST_USER_H
#define XBD_CONTROL_QUERY_LAST_USER_H

#include "control/query/copies.h"

/*
 * -EHOSTDOWN: it has not, and cl->why names the host and the remedy; -ENOTCONN: too few nodes
 * respond. trusts_owner: the caller asks the present owner about its clients, so only an earlier
 * user counts.
 */
int last_user_check(struct cluster *cl, const struct nodes *nodes, const struct copies *c,
		    bool trusts_owner);
/* The same after a query of the nodes. It trusts only an owner that they report. */
int last_user_query(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		    bool trusts_owner);

#endif
