/* SPDX-License-Identifier: BSD-2-Clause */
/* When a node opens its store again after an error, and when its disk counts as failed. Pure. */
#ifndef XBD_HEALTH_REOPEN_H
#define XBD_HEALTH_REOPEN_H

#include <stdbool.h>

#include "base/time.h"

#define REOPEN_FIRST_NS	  (100 * NS_MS) /* backoff: the first ... */
#define REOPEN_LONGEST_NS (5 * NS_S)	/* ... the longest ... */
#define REOPEN_FAILED_NS  (30 * NS_S)	/* ... and the longest for a disk that counts as failed */
#define REOPEN_STABLE_NS  (60 * NS_S)	/* service that resets the backoff */
#define REOPEN_END_NS	  NS_HOUR	/* after the limit; then attempts end */
#define REOPEN_OUTAGES	  16u		/* tolerated in a row, and one more each hour */

/* Starts zeroed, except `limit_ns`. */
struct reopen {
	uint64_t limit_ns; /* an outage this long is a failure; 0 = the store is never reopened */
	uint32_t errors;   /* in this outage; 0 = there is none */
	bool has_failed;   /* the disk should be replaced */
	uint64_t retry_at; /* UINT64_MAX = never */
	uint64_t since;	   /* start of the outage, or of the service */
	uint64_t backoff_ns;
	uint64_t forgiven_at; /* each outage adds an hour */
};

/* The store has gone out of service, or an attempt to open it has failed. */
void reopen_note_error(struct reopen *r, uint64_t now_ns);
/* Time has passed without progress. An opening that advances may take longer than the limit. */
void reopen_note_stall(struct reopen *r, uint64_t now_ns);
void reopen_note_success(struct reopen *r, uint64_t now_ns);

#endif
