/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which flushes are sent to the disk. Pure.
 *
 * Only a flush makes a write durable: some devices ignore FUA, which is what RWF_DSYNC and O_DSYNC
 * become, also in a file. But io_uring gives each flush to a thread, even one that the kernel then
 * drops because the device has no write cache. So there a flush is replaced by a read of the
 * kernel's setting, which needs no thread. The setting can change at any time, so each flush reads
 * it again.
 */
#ifndef XBD_IO_DISK_FLUSH_H
#define XBD_IO_DISK_FLUSH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/minmax.h"

struct flush_state {
	bool may_skip;	     /* a block device with direct I/O: only its cache can hold a write */
	bool seems_uncached; /* a hint, which may be set at any time */
	uint64_t writes;     /* that have ended, + 1 for those of earlier processes */
	uint64_t flushed;    /* so many of them are durable */
};

enum flush_step {
	FLUSH_SKIP,  /* all writes that have ended are durable */
	FLUSH_QUERY, /* read the setting: it succeeds if the device has no write cache */
	FLUSH_SEND,
};

struct flush {
	enum flush_step step;
	uint64_t covers; /* flush_state.writes when it began */
};

static inline struct flush_state flush_init(bool may_skip)
{
	return (struct flush_state){.may_skip = may_skip, .writes = 1};
}

/* Also a write that has failed: a part of it may be in the cache. */
static inline void flush_note_write(struct flush_state *s)
{
	s->writes++;
}

static inline struct flush flush_begin(const struct flush_state *s)
{
	struct flush f = {.step = FLUSH_SEND, .covers = s->writes};

	if (s->may_skip && s->flushed == s->writes)
		f.step = FLUSH_SKIP;
	else if (s->may_skip && s->seems_uncached)
		f.step = FLUSH_QUERY;
	return f;
}

/* True = the flush has ended, with the result of this step. False = it has another step. */
static inline bool flush_end_step(struct flush_state *s, struct flush *f, bool has_succeeded)
{
	XBD_ASSERT(f->covers <= s->writes);
	if (f->step == FLUSH_QUERY && !has_succeeded) {
		s->seems_uncached = false;
		f->step = FLUSH_SEND;
		return false;
	}
	if (has_succeeded)
		s->flushed = max_u64(s->flushed, f->covers);
	return true;
}

#endif
