/* SPDX-License-Identifier: BSD-2-Clause */
/* How a replica answers: whether it is there, and how long an answer takes. */
#ifndef XBD_CO_LINK_H
#define XBD_CO_LINK_H

#include "engine/coordinator/state/state.h"

/* Forget all but how long answers take. */
void co_link_clear(struct co_link *l);
/* A question was sent to these slots. */
void co_link_note_questions(struct co_shard *sh, uint8_t slots);
/* Any message from the node. True = it was unreachable until now. */
bool co_link_note_reply(struct co *co, uint32_t node, const struct xbd_msg *m);
/* The time since the first question that it has not answered, 0 = it has answered all. */
uint64_t co_link_silent_ns(const struct co *co, const struct co_link *l);
/* When to repeat a question that makes the disks of these slots work: not before they usually
 * answer, or the repetitions would make them slower still. last_ns = 0 the first time. */
uint64_t co_link_next_wait_ns(const struct co_shard *sh, uint8_t slots, uint64_t last_ns);
void co_link_set_alive(struct co_link *l, bool alive);
/* The replica reported a disk error, or behaves as if it had one: do not use it for FAILED_NS. */
void co_link_fail(struct co_shard *sh, uint8_t slot, uint8_t status);
void co_link_end_failure(struct co_link *l);

/* Learn the round-trip time from an answer. */
void co_link_measure(struct co_shard *sh, uint8_t slot, const struct xbd_hdr *answer);
/* The path to the node is another one from now on. */
void co_link_restart_path(struct co *co, uint32_t node);
/* ... or may be, as far as this volume can tell. */
void co_link_suspect_path(struct co *co, uint32_t node);
/* When a question was sent, from the 56 bits of its stamp that the answer brings back. */
static inline uint64_t co_stamp_time(uint64_t now, uint64_t stamp)
{
	return now - ((now - stamp) & XBD_STAMP_MASK);
}

static inline struct congestion *co_writes_to(const struct co *co, uint32_t node)
{
	return window_congestion(&co->path[node].writes);
}

static inline struct congestion *co_reads_from(const struct co *co, uint32_t node)
{
	return window_congestion(&co->read_paths.node[node].share);
}

/* The node has replied to nothing for a while. It may still receive what this host sends. */
static inline bool co_link_is_unreachable(const struct co *co, uint32_t node)
{
	return co->node[node].unanswered_at && co->now - co->node[node].unanswered_at >= DOWN_NS;
}

/* The replica has answered something, so it is not silent. */
static inline void co_link_note_answer(struct co_link *l)
{
	l->asked_at = 0;
}

#endif
