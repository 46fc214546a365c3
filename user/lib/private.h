/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The library's side of a volume. include/xbd/xbd.h says what users may expect; the work is done by
 * user/volume.
 *
 *   volume     settings, begin and end
 *   request    a request of the user is cut into those of the coordinator, and ended
 *   turn       xbd_run: all that happens, in order
 *   poll       xbd_fd: the descriptor that tells when there is something to do
 *   state      what is said of a volume
 *   why        what went wrong
 */
#ifndef XBD_LIB_PRIVATE_H
#define XBD_LIB_PRIVATE_H

#include <pthread.h>

#include "volume/plan.h"
#include "io/clofork.h"
#include "frontend/nbd/pool.h"
#include "xbd/xbd.h"

#define LIB_REQUESTS   1024u
#define LIB_LENGTH_MAX (32u << 20)

/* One request of the user, until its end has been told. */
struct request {
	struct request *next; /* in the free list, or in a queue */
	enum co_kind kind;
	bool keep_space;
	bool streams; /* it waits in `stalled`, or is being cut there */
	uint8_t *data;
	uint64_t offset, end;
	uint64_t issued_to;   /* the coordinator was given the range up to here */
	uint32_t outstanding; /* its requests at the coordinator */
	int result;
	xbd_done_fn *done;
	void *arg;
};

struct request_list {
	struct request *first, **last;
};

/* The descriptor of xbd_fd. */
struct lib_poll {
	bool open;	/* the user has asked for it */
	bool signalled; /* `event` was written since the last xbd_run began */
	int epoll, event, timer;
	uint64_t timer_ns; /* when `timer` expires */
};

struct xbd_volume {
	char why[VOLUME_WHY_MAX];
	struct xbd_conf conf;
	bool has_conf; /* the file was read */
	xbd_log_fn *log;
	void *log_arg;

	/* from xbd_open on */
	bool open, has_loop, read_only, running, closing;
	pthread_t thread;
	unsigned generation; /* clofork_generation() of the process that opened it */
	struct volume_plan plan;
	struct volume_config config;
	struct loop loop;
	struct volume vol;
	struct loop_timer wake_timer, patience_timer, trim_timer;
	struct lib_poll poll;

	/* Requests and buffers for the coordinator. It is the pool of the NBD server, of which this
	 * is the only user. */
	struct nbd_pool pool;
	struct nbd_share share;
	bool has_buffers; /* some have come back for those that wait */

	struct request *requests, *free;
	uint32_t used;		     /* requests under way */
	struct request_list stalled; /* not given to the coordinator in whole: no buffer is free */
	struct request_list ended;   /* the user is to be told */
};

/* This is a forked child's copy of an open volume: its descriptors and threads are gone. */
static inline bool lib_is_inherited(const struct xbd_volume *v)
{
	return v->open && v->generation != clofork_generation();
}

/* why.c: put one line into v->why and return err */
__attribute__((format(printf, 3, 4))) int lib_fail(struct xbd_volume *v, int err, const char *fmt,
						   ...);
/* 0 if the volume is open and belongs to the calling thread; else as lib_fail. */
int lib_check_caller(struct xbd_volume *v);

/* request.c */
int lib_requests_init(struct xbd_volume *v);
/* Give the coordinator what has waited for buffers. */
void lib_requests_go_on(struct xbd_volume *v);
/* Tell the user what has ended. Returns how many that were. */
int lib_requests_tell(struct xbd_volume *v);
/* The coordinator is gone: all that has not ended does so with this error. */
void lib_requests_fail(struct xbd_volume *v, int err);

/* poll.c: the descriptor is not needed while a turn runs ... */
void lib_poll_pause(struct xbd_volume *v);
/* ... and from now on it is readable at this time, or when something comes. 0 or an error of the
 * loop. */
int lib_poll_resume(struct xbd_volume *v, uint64_t deadline_ns);
/* Makes it readable now. */
void lib_poll_signal(struct xbd_volume *v);
void lib_poll_close(struct xbd_volume *v);

#endif
