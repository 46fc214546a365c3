/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the two daemons (xbdd, xbd export) have in common: an event loop, an end by signal, and a
 * limited time to finish what was begun. What a daemon does in a turn is a function of its own,
 * which lists all of it in order and begins with loop_receive.
 */
#ifndef XBD_IO_DAEMON_H
#define XBD_IO_DAEMON_H

#include "sys/io/loop.h"
#include "sys/io/signals.h"

struct daemon {
	struct loop loop;
	/* One turn. May sleep until an event or a timer, if `may_sleep`. 0 or negative errno: the
	 * loop cannot be used any more. */
	int (*turn)(struct daemon *d, bool may_sleep);
	uint64_t start_ns;
	bool stopping;	     /* SIGTERM or SIGINT came, or daemon_stop was called */
	bool is_interrupted; /* the first signal was SIGINT */
	bool hurry;	     /* time is up, or a second signal came: end now */

	/* private */
	struct loop_signals signals;
	struct loop_timer wake_timer, stop_timer, watchdog_timer;
	uint64_t watchdog_ns; /* how often the service manager hears of us; 0 = never */
	bool signalled;
	int flusher_err; /* of PR_SET_IO_FLUSHER */
};

/* d is zeroed except `turn`. The first thing to start: no other thread may run yet. An error is
 * logged. */
int daemon_start(struct daemon *d, unsigned spin_us);
/* To its hard limit. */
void daemon_raise_file_limit(void);
/* Part of daemon_run. `with_future`: also what is allocated later. A refusal is logged. */
void daemon_lock_memory(struct daemon *d, bool with_future);
/* Turns until daemon_stop or a signal, which may have come already. An error is logged. */
int daemon_run(struct daemon *d);
/* To be called within a turn: it is the last one of daemon_run. */
void daemon_stop(struct daemon *d);
/* Turns until `is_done` says so, for at most `ms`; a further signal ends it as well. 0, -ETIMEDOUT,
 * or an error of the loop. */
int daemon_finish(struct daemon *d, bool (*is_done)(struct daemon *d), unsigned ms);
/* The next turn begins at this time at the latest; UINT64_MAX = only an event begins it. */
void daemon_wake_at(struct daemon *d, uint64_t deadline_ns);
/* After the last turn. Also if daemon_start has failed. */
void daemon_free(struct daemon *d);

static inline uint64_t daemon_now(const struct daemon *d)
{
	return loop_now(&d->loop);
}

#endif
