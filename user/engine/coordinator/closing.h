/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Decides when co_close is due. A write completes with a majority, and only an owner resyncs, so a
 * replica that lags at the close would leave the volume degraded without any failure.
 */
#ifndef XBD_CO_CLOSING_H
#define XBD_CO_CLOSING_H

#include "base/time.h"
#include "engine/coordinator/coordinator.h"

#define CO_CLOSING_POLL_NS   (10 * NS_MS)
#define CO_CLOSING_PROBE_NS  (250 * NS_MS) /* a replica that is marked down may have returned */
#define CO_CLOSING_WINDOW_NS (3 * NS_S)	   /* between checks of the progress */

enum co_closing_state {
	CO_CLOSING_WAITS,
	CO_CLOSING_DONE,     /* every replica that can catch up has done so */
	CO_CLOSING_STALLED,  /* no progress for a whole window */
	CO_CLOSING_TOO_SLOW, /* the timeout has passed, or would at the measured rate */
};

struct co_closing {
	uint64_t nodes; /* out: those with a backlog (bits) */

	/* private */
	uint64_t since, until, window_until;
	uint64_t backlog, repairs; /* at the last step */
	uint64_t peak;		   /* of the backlog */
	bool has_changed;	   /* in this window */
};

/* Would co_closing_step wait for more than the probe of a replica that is marked down? */
bool co_has_backlog(const struct co *co, bool is_book_busy);
/* Clients submit nothing from now on. Stops flattening, which the next owner resumes. */
void co_closing_begin(struct co_closing *c, struct co *co, uint64_t now_ns, uint64_t timeout_ns);
/* At once, and then after each co_tick, at least every CO_CLOSING_POLL_NS. */
enum co_closing_state co_closing_step(struct co_closing *c, struct co *co, uint64_t now_ns,
				      bool is_book_busy);
/*
 * After co_close or in its place, if clients wait for this host's next process. The stores then
 * report an idle owner: the volume stays in use for a while, but no opening waits for a lease.
 */
void co_pause(struct co *co);

#endif
