/* SPDX-License-Identifier: BSD-2-Clause */
/* Which stores are given up, and which are waited for. Pure. */
#ifndef XBD_PLACEMENT_OUTAGE_H
#define XBD_PLACEMENT_OUTAGE_H

#include "engine/placement/spread.h"

enum place_sign {
	PLACE_WORKS,
	PLACE_SILENT,
	PLACE_HUNG,	/* its daemon responds, its disk does not */
	PLACE_FAILED,	/* its daemon says so */
	PLACE_UNUSABLE, /* it may be healthy: opening, wrong keys, another store at its address */
};

struct place_sighting {
	enum place_sign sign;
	bool maintenance;
	bool given_up;	 /* earlier, and it has not worked since */
	uint64_t down_s; /* SILENT and HUNG: for how long, outside an outage */
};

/*
 * Sets the `state` of all stores; their host, rack and zone numbers are below `count`. Returns 1 if
 * there is an outage, else 0 or -ENOMEM. In an outage, over a quarter of the hosts or a whole rack
 * or zone are silent: that is more likely the network or the power, so none of them is given up.
 */
int place_judge_stores(struct place_store *stores, const struct place_sighting *seen,
		       uint32_t count, uint64_t wait_s);

#endif
