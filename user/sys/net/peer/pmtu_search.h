/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Searches for the longest packets that get through to a peer and back. A switch on the way may
 * take less than the interfaces at both ends, and then drops longer packets silently; that may
 * change at any time. So probes of each length are sent and their answers compared, as in RFC 8899.
 * Pure: the caller sends the probes that pmtu_search_next_probes() asks for, and hands over the
 * answers.
 *
 * A probe was lost for its length, and not by chance, if shorter ones of the same round came back,
 * in several rounds in a row.
 */
#ifndef XBD_NET_PMTU_SEARCH_H
#define XBD_NET_PMTU_SEARCH_H

#include <stdbool.h>
#include <stdint.h>

/* Steps: no body, which always gets through if anything does, and each length of fragments. */
enum pmtu_step { PMTU_NONE, PMTU_1K, PMTU_THIRD, PMTU_2K, PMTU_4K, PMTU_STEPS };

#define PMTU_ROUNDS 8u

struct pmtu_round {
	uint64_t at;		    /* when it was sent; 0 = never */
	uint8_t sent, back, missed; /* a bit per step */
};

struct pmtu_search {
	bool has_answered;
	uint8_t top; /* step: the route takes no more */
	uint8_t use; /* step: the longest that gets through; PMTU_NONE = no data does */
	uint8_t lost[PMTU_STEPS]; /* rounds in a row in which only smaller ones came back */
	uint8_t missing;	  /* a bit per step that was lost and has not come back since */
	bool waits;		  /* the last probe of the length in use was not answered yet */
	bool thirds;		  /* the peer takes PMTU_THIRD */
	uint32_t silent;	  /* rounds since anything came back */
	uint32_t newest;	  /* round */
	uint64_t at;		  /* when pmtu_search_next_probes() is due */
	uint64_t asked_at;	  /* when the last round was sent */
	uint64_t data_at;	  /* when data was sent last, or the search began */
	uint64_t rtt_ns;	  /* smoothed round trip of the probes */
	uint64_t raised_at, larger_at, retry_ns;
	struct pmtu_round round[PMTU_ROUNDS];
};

/* top: what the route's MTU allows, at least PMTU_1K. */
void pmtu_search_init(struct pmtu_search *p, uint64_t now, uint8_t top);
/* The route's MTU may have changed. */
void pmtu_search_set_max(struct pmtu_search *p, uint64_t now, uint8_t top);
/* Data is being sent: a probe of its length is due soon. */
void pmtu_search_note_data(struct pmtu_search *p, uint64_t now);
/* Steps to send a probe of now (a bit each), all with `now` as their stamp; 0 = nothing is due. */
uint8_t pmtu_search_next_probes(struct pmtu_search *p, uint64_t now);
/* Take the answer to a probe that was sent at `sent`. False = it answers none, or came twice. */
bool pmtu_search_take_answer(struct pmtu_search *p, uint64_t now, uint64_t sent, uint8_t step,
			     bool thirds);
/* Are longer probes lost? Those to a slow peer may only be late, or not sent yet. */
bool pmtu_search_loses_longer(const struct pmtu_search *p);

/* Bytes of a fragment; of the smallest if none gets through. */
uint32_t pmtu_step_bytes(uint8_t step);
/* The longest fragment, or PMTU_NONE, that is no longer. */
uint8_t pmtu_step_of(uint32_t bytes);

#endif
