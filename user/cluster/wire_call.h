/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Requests to storage nodes that are not part of a volume's traffic: INFO, STATE, BOOK, KEYS,
 * CREATE, RETIRE, and those about snapshots. Blocking, over UDP sockets of their own, repeated
 * until they are answered or the time is over. Many at once.
 */
#ifndef XBD_CLUSTER_WIRE_CALL_H
#define XBD_CLUSTER_WIRE_CALL_H

#include <sys/socket.h>

#include "core/codec.h"

#define WIRE_CALLS_MAX	64u
#define WIRE_TIMEOUT_MS 2000u

struct wire_call {
	struct sockaddr_storage addr;
	struct xbd_send send; /* stamp and sender are filled in by wire_call_run */
	uint8_t answer;	      /* type of the answer */

	int err;	/* out: 0 = answered; -ETIMEDOUT, -ECONNREFUSED or another negative errno */
	uint8_t status; /* out: enum xbd_status */
	struct xbd_info info; /* out: body of INFO_R */
	struct xbd_keys keys; /* out: body of KEYS_R */
	union {
		struct xbd_state state;			       /* out: body of STATE_R */
		uint8_t book[XBD_BOOK_PART];		       /* out: body of BOOK_R */
		struct xbd_cut cuts[XBD_CUTS_MAX];	       /* out: body of CUTS_R */
		uint32_t regions[XBD_REGIONS_MAX];	       /* out: body of REGIONS_R */
		struct xbd_list_entry list[XBD_REGION_BLOCKS]; /* out: body of LIST_R */
	};
	uint16_t count, flags; /* out: of the answer's header */
	uint32_t block;	       /* out: of the answer's header */
	uint64_t ver2, commit; /* out: of the answer's header */
	const char *why;       /* out: more than err says, or NULL */

	int fd; /* private */
	unsigned refusals, sends;
	bool owns_fd;
};

/*
 * Do all of them; n <= WIRE_CALLS_MAX. The outcome of each is in its err. Only answers signed with
 * the key of the question count.
 */
void wire_call_run(const struct xbd_keyring *kr, struct wire_call *calls, unsigned n,
		   unsigned timeout_ms);
/* The same, and the locks held in this metadata do not expire meanwhile. */
struct meta;
void wire_call_run_locked(const struct xbd_keyring *kr, struct wire_call *calls, unsigned n,
			  unsigned timeout_ms, struct meta *locks);
/*
 * What went wrong with a call, to follow "NAME (ADDR) ": "does not answer: ...". If err is 0, the
 * text of the answer's status.
 */
const char *wire_call_error(const struct wire_call *c);
#endif
