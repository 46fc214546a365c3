/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * libxbd, a front end of the block layer with one channel. include/xbd/xbd.h is its contract.
 *
 *   volume     settings, open and close
 *   request    submission and completion callbacks
 *   turn       xbd_run: the loop iteration
 *   poll       xbd_fd
 *   group      several handles on one loop, for xbd bench
 *   state      limits, health and error text
 */
#ifndef XBD_LIB_PRIVATE_H
#define XBD_LIB_PRIVATE_H

#include <pthread.h>

#include "base/error.h"
#include "volume/plan.h"
#include "sys/io/clofork.h"
#include "xbd/xbd.h"

#define LIB_REQUESTS   1024u
#define LIB_LENGTH_MAX (32u << 20)
#define LIB_TIMERS     16u

struct request {
	struct blk_request req;
	struct list_node link; /* in one of the volume's three lists */
	struct iovec iov;      /* of xbd_read and xbd_write */
	struct blk_extent_list list;
	size_t *count; /* of xbd_get_extents */
	xbd_done_fn *done;
	void *arg;
};

/* The descriptor of xbd_fd. */
struct lib_poll {
	bool open;	/* the user has asked for it */
	bool signalled; /* `event` was written since the last xbd_run began */
	int epoll, event, timer;
	uint64_t timer_ns; /* when `timer` expires */
};

struct lib_group {
	struct loop loop;
	struct loop_tasks tasks;
	struct hub hub;
	struct loop_timer timer;
	int completed; /* requests, in this lib_group_run */
	int err;
};

struct xbd_volume {
	char why[VOLUME_WHY_MAX];
	struct xbd_conf conf;
	bool has_conf; /* the file was read */
	bool is_scratch;
	struct lib_group *group; /* NULL = it has its own loop */
	struct loop_task task;
	xbd_log_fn *log;
	void *log_arg;
	xbd_resize_fn *resized;
	void *resize_arg;

	/* from xbd_open on */
	bool open, has_loop, read_only, running, closing;
	pthread_t thread;
	unsigned generation; /* clofork_generation() of the process that opened it */
	struct volume_plan plan;
	struct volume_config config;
	struct loop loop;
	struct volume vol;
	struct loop_timer wake_timer, timeout_timer;
	struct lib_poll poll;

	struct blk_channel channel;
	struct request *requests;
	struct list free, active, completed; /* completed: the callback is due */
	uint32_t used;			     /* active or completed */
};

/* This is a forked child's copy of an open volume: its descriptors and threads are gone. */
static inline bool lib_is_inherited(const struct xbd_volume *v)
{
	return v->open && v->generation != clofork_generation();
}

/* state.c: put one line into v->why and return err */
#define lib_fail(v, err, ...) SET_WHY((v)->why, err, __VA_ARGS__)
/* 0 if the volume is open and belongs to the calling thread; else as lib_fail. */
int lib_check_caller(struct xbd_volume *v);

/* turn.c: the steps of a handle in a group */
void lib_run_task(struct loop_task *t);

/* request.c */
int lib_requests_init(struct xbd_volume *v);
/* Runs the callbacks that are due, and returns their number. */
int lib_requests_complete(struct xbd_volume *v);
/* The volume is stopped: active requests fail with this error. */
void lib_requests_fail(struct xbd_volume *v, int err);

/* poll.c: the descriptor is not needed while a turn runs ... */
void lib_poll_pause(struct xbd_volume *v);
/* ... and from now on it is readable at this time, or when something comes. 0 or an error of the
 * loop. */
int lib_poll_resume(struct xbd_volume *v, uint64_t deadline_ns);
/* Makes it readable now; in a group, wakes the task. */
void lib_poll_signal(struct xbd_volume *v);
void lib_poll_close(struct xbd_volume *v);

#endif
