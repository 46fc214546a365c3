/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which worker has a volume, as the supervisor's sans-I/O state machine. Orders and news cross, so
 * a volume is closed only if its worker had got all orders to open it by then.
 *
 *	CLOSED -> OPEN		an order to open it was sent
 *	OPEN -> LEAVING		... or one to give it up; further orders wait for the reply
 *	LEAVING -> OPEN		it stays, or has closed before an order that opens it again
 *	any -> CLOSED		it has closed, or its worker has ended
 */
#ifndef XBD_SERVICE_ASSIGNMENT_H
#define XBD_SERVICE_ASSIGNMENT_H

#include <stdbool.h>
#include <stdint.h>

enum assignment_state { ASSIGNMENT_CLOSED, ASSIGNMENT_OPEN, ASSIGNMENT_LEAVING };

/* Starts zeroed. Workers have numbers from 1. */
struct assignment {
	enum assignment_state state;
	unsigned worker;      /* 0 = it is closed */
	unsigned next_worker; /* that it moves to; 0 = none */
	uint64_t serial;      /* of the last order to open it */
	uint64_t open_at;     /* after a failure, it is not opened before this time */
	uint64_t stayed_ns;   /* when its worker last kept it */
};

struct assignment_event {
	enum {
		ASSIGNMENT_SENT_OPEN,
		ASSIGNMENT_SENT_LEAVE, /* `worker` is the one that it moves to, or 0 */
		ASSIGNMENT_REDIRECTED, /* likewise, because its worker was told to end */
		ASSIGNMENT_STAYS,
		ASSIGNMENT_HAS_CLOSED,
		ASSIGNMENT_WORKER_ENDED,
	} kind;
	unsigned worker;
	uint64_t serial;
	bool has_failed, is_left_open, has_lost_close, has_device;
};

struct assignment_effects {
	enum { MARK_KEEP, MARK_SET, MARK_CLEAR } mark; /* see offer_mark_open */
	enum { REOPEN_NO, REOPEN_FOR_DEVICE, REOPEN_TO_RECOVER } reopen;
};

/* News of a worker that does not have the volume change nothing. */
struct assignment_effects assignment_step(struct assignment *a, const struct assignment_event *e,
					  uint64_t now_ns);
/* An order to open it may be sent now. */
bool assignment_may_send(const struct assignment *a, uint64_t now_ns);

#endif
