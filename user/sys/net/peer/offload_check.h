/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Finds offloads that accept packets and do not deliver them, between this host and one peer. Each
 * round sends a train of probes by each offload. An offload is broken if its trains keep losing
 * packets while those sent without any offload come back whole. Pure: the caller sends the trains
 * and hands over the answers.
 */
#ifndef XBD_NET_OFFLOAD_CHECK_H
#define XBD_NET_OFFLOAD_CHECK_H

#include <stdbool.h>
#include <stdint.h>

/* Enough for one segmented send to be longer than the MTU. */
#define OFFLOAD_TRAIN 3u

/* The numbers are part of the wire protocol. */
enum offload_way {
	OFFLOAD_NONE,	      /* the control */
	OFFLOAD_SEGMENT_OUT,  /* this host's UDP segmentation */
	OFFLOAD_SEGMENT_BACK, /* the peer's */
	OFFLOAD_AF_XDP_BACK,  /* the peer's transmission by AF_XDP */
	OFFLOAD_AF_XDP_OUT,   /* this host's */
	OFFLOAD_WAYS
};

/* Zeroed before its first use. Sets of ways have a bit each. */
struct offload_check {
	uint64_t at;	    /* when offload_check_next() is due; 0 = never */
	uint64_t sent_ns;   /* of the last round */
	uint64_t wanted_ns; /* the last offload_check_want() */
	uint64_t timeout_ns;
	uint64_t rtt_ns; /* of the open round's last answer; 0 = none has come */
	uint8_t sent;	 /* ways of the open round; 0 = none is open */
	uint8_t unused;	 /* ... that the peer has answered without the offload */
	uint8_t broken;
	uint8_t wants; /* calls of offload_check_want() that have started no round yet */
	uint8_t back[OFFLOAD_WAYS]; /* answers of the open round */
	uint8_t lost[OFFLOAD_WAYS]; /* rounds that speak against the way */
	uint8_t unused_rounds[OFFLOAD_WAYS];
};

/* Data flows, or the peer is silent: a round is due unless there has just been one. */
void offload_check_want(struct offload_check *c, uint64_t now);
/* Judges the open round, and returns the ways to send a train by now, with `now` as stamp. */
uint8_t offload_check_next(struct offload_check *c, uint64_t now);
/* This host has not sent the open round's train, because it does not use that offload. */
static inline void offload_check_skip(struct offload_check *c, uint8_t way)
{
	c->unused |= (uint8_t)(1u << way);
}

/* An answer to a train of the open round. as_asked: false if the peer does not use that offload. */
void offload_check_take_answer(struct offload_check *c, uint64_t now, uint8_t way, bool as_asked);

#endif
