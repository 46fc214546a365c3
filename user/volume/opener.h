/* SPDX-License-Identifier: BSD-2-Clause */
/* The ways to open a volume, and the rules of each. */
#ifndef XBD_VOLUME_OPENER_H
#define XBD_VOLUME_OPENER_H

#include "control/query/take_over.h"

enum volume_opener {
	OPEN_IF_FREE,	/* an export or a program */
	OPEN_FORCED,	/* --take-over, --lost */
	OPEN_DEFERRED,	/* a program, while too few nodes can tell whether the volume is free */
	OPEN_STANDBY,	/* --standby, --wait */
	OPEN_ON_DEMAND, /* the export service */
	OPEN_PARKED,	/* ... for the clients of an earlier worker */
	OPEN_SUMMONED,	/* ... for "xbd map --take-over" */
	/* For moves and repairs only. Every other user goes first, which ends it by -XBD_EFENCED.
	 */
	OPEN_MAINTENANCE,
	VOLUME_OPENERS
};

enum opener_start {
	START_AT_ONCE,
	START_WHEN_FREE, /* without handovers: requests wait in the coordinator */
	START_AS_STANDBY /* it accepts clients before it owns the volume */
};

/* Does a host that has not owned the volume yet request it for its clients? */
enum opener_asks { ASKS_IF_NAMED, ASKS_UNLESS_EXCLUDED, ASKS_ALWAYS };

struct opener_rules {
	enum opener check; /* of the last owner, during the look-up */
	enum opener_start start;
	enum opener_asks asks;
	bool may_vacate; /* for a command, while it has no clients */
};

static inline struct opener_rules opener_rules(enum volume_opener o)
{
	static const struct opener_rules table[VOLUME_OPENERS] = {
		[OPEN_IF_FREE] = {OPENER_IF_FREE, START_AT_ONCE, ASKS_IF_NAMED, false},
		[OPEN_FORCED] = {OPENER_FORCED, START_AT_ONCE, ASKS_IF_NAMED, false},
		[OPEN_DEFERRED] = {OPENER_IF_FREE, START_WHEN_FREE, ASKS_IF_NAMED, false},
		[OPEN_STANDBY] = {OPENER_FORCED, START_AS_STANDBY, ASKS_IF_NAMED, true},
		[OPEN_ON_DEMAND] = {OPENER_FORCED, START_AS_STANDBY, ASKS_UNLESS_EXCLUDED, true},
		[OPEN_PARKED] = {OPENER_FORCED, START_AS_STANDBY, ASKS_ALWAYS, true},
		[OPEN_SUMMONED] = {OPENER_FORCED, START_AS_STANDBY, ASKS_UNLESS_EXCLUDED, true},
		[OPEN_MAINTENANCE] = {OPENER_MAINTENANCE, START_AT_ONCE, ASKS_IF_NAMED, false},
	};

	return table[o];
}

/* To the export service, a volume without named standbys names every host. */
static inline bool opener_is_on_demand(enum volume_opener o)
{
	return opener_rules(o).asks != ASKS_IF_NAMED;
}

#endif
