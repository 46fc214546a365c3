/* SPDX-License-Identifier: BSD-2-Clause */
/* What is known about free space: see write/space.h. */
#ifndef XBD_CO_STATE_SPACE_H
#define XBD_CO_STATE_SPACE_H

#include <stdint.h>

/* Free space of a replica, for blocks that hold no data yet. Owner: write/space.c */
struct co_space {
	uint64_t free_bytes;	 /* as the store said ... */
	uint64_t at;		 /* ... when it was asked then; 0 = never */
	uint64_t counted;	 /* co_writes.new_bytes up to there is certainly counted in it */
	uint64_t request_number; /* of the last question ... */
	uint64_t had;		 /* ... when the store had all writes up to this new_bytes */
	uint64_t reported_at;
	bool has_expendable; /* XBD_LEASED_EXPENDABLE */
	uint64_t full_at;    /* since when it has also been full; 0 = it is not */
	uint64_t reserve;    /* bytes that background copying must leave; 0 = not reported */
	uint64_t taken;	     /* ... and has taken since the report */
	uint64_t paused_at;  /* when it last found no room */
};

/* Space that the caller can free for writes. Owner: write/space.c */
struct co_spare {
	enum { SPARE_NONE, SPARE_OFFERED, SPARE_WANTED } state;
	uint64_t until;	 /* writes that lack space wait for it */
	bool keeps_cuts; /* CO_OFFER_NONE */
};

#endif
