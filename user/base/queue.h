/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An intrusive FIFO queue. Items are linked by their member `next`, so an item is in at most one
 * queue. A zeroed queue is empty, and a queue may be moved by assignment. To remove items from the
 * middle, use base/list.h.
 *
 *	QUEUE(struct job) jobs = {0};		or	struct job_queue { QUEUE(struct job); };
 *
 *	QUEUE_PUSH(&jobs, job);
 *	while ((job = QUEUE_POP(&jobs)))
 *		run(job);
 *
 * The macros evaluate `item` once, but `queue` several times.
 */
#ifndef XBD_BASE_QUEUE_H
#define XBD_BASE_QUEUE_H

#include <stddef.h>

/* `first` is NULL if the queue is empty; `last` is then undefined. */
#define QUEUE(type)                                                                                \
	struct {                                                                                   \
		type *first, *last;                                                                \
	}

#define QUEUE_PUSH(queue, item)                                                                    \
	do {                                                                                       \
		typeof((queue)->first) pushed_ = (item);                                           \
		pushed_->next = NULL;                                                              \
		*((queue)->first ? &(queue)->last->next : &(queue)->first) = pushed_;              \
		(queue)->last = pushed_;                                                           \
	} while (0)

/* Moves all items of `from`, which is not empty, to the front of `queue`. */
#define QUEUE_PREPEND_ALL(queue, from)                                                             \
	do {                                                                                       \
		(from)->last->next = (queue)->first;                                               \
		if (!(queue)->first)                                                               \
			(queue)->last = (from)->last;                                              \
		(queue)->first = QUEUE_TAKE_ALL(from);                                             \
	} while (0)

/* Removes and returns the oldest item, or NULL. */
#define QUEUE_POP(queue)                                                                           \
	({                                                                                         \
		typeof((queue)->first) popped_ = (queue)->first;                                   \
		if (popped_)                                                                       \
			(queue)->first = popped_->next;                                            \
		popped_;                                                                           \
	})

/* Empties the queue and returns its items, still linked by `next`, or NULL. */
#define QUEUE_TAKE_ALL(queue)                                                                      \
	({                                                                                         \
		typeof((queue)->first) taken_ = (queue)->first;                                    \
		(queue)->first = NULL;                                                             \
		taken_;                                                                            \
	})

#endif
