/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Requests whose owner may be freed before the kernel has completed them, such as multishot ones.
 * The request is allocated on its own; its last completion frees it.
 */
#ifndef XBD_IO_LOOP_REQUEST_H
#define XBD_IO_LOOP_REQUEST_H

#include "sys/io/loop.h"

struct loop_request {
	struct loop_cb cb; /* first */
	struct loop *l;
	void *owner; /* NULL once closed */
	struct loop_request *next;
};

/*
 * Calls fn whenever fd becomes readable; fn must drain it. Polling ends for good after one of the
 * events in `fatal`. Returns NULL if out of memory.
 */
struct loop_request *loop_request_poll(struct loop *l, int fd, int fatal, void (*fn)(void *owner),
				       void *owner);

/* The owner still gets the completions that remain. */
void loop_request_cancel(struct loop *l, struct loop_request *r);
/* Cancel: from now on the kernel uses no memory of the owner, and callbacks must not touch it. The
 * request itself (from malloc) is freed after its last completion. */
void loop_request_close(struct loop *l, struct loop_request *r);

/* Every callback calls this first. True = the owner is gone: return at once. */
bool loop_request_is_closed(struct loop_request *r, unsigned cqe_flags);

#endif
