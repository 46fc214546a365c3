/* SPDX-License-Identifier: BSD-2-Clause */
/* Why a datapath mode is not used: a code that selects the remedy, and a line with the details. */
#ifndef XBD_NET_REASON_H
#define XBD_NET_REASON_H

#include <stdio.h>

#include "engine/health/table.h"

#define NET_WHY 256 /* bytes of a `why` line */

struct reason {
	enum finding_code code; /* FINDING_NONE = no specific remedy */
	char text[NET_WHY];	/* "" = the mode is used */
};

#define EXPLAIN(reason, finding, ...)                                                              \
	((reason)->code = FINDING_##finding, (void)snprintf((reason)->text, NET_WHY, __VA_ARGS__))
/* For a failure that has no specific remedy. Yields err. */
#define FAIL_WITH(reason, err, ...) (EXPLAIN(reason, NONE, __VA_ARGS__), (err))

#endif
