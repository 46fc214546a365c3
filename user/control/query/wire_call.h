/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Requests to storage nodes that are not part of a volume's traffic: INFO, STATE, BOOK, KEYS,
 * CREATE, RETIRE, and those about snapshots. Blocking, over UDP sockets of their own, repeated
 * until they are answered or the time is over. Many at once. If a node is silent, other source
 * ports and its further addresses are tried.
 */
#ifndef XBD_CONTROL_QUERY_WIRE_CALL_H
#define XBD_CONTROL_QUERY_WIRE_CALL_H

#include <sys/socket.h>

#include "sys/config/addresses.h"
#include "engine/core/codec.h"

#define WIRE_CALLS_MAX	64u
#define WIRE_TIMEOUT_MS 2000u
#define WIRE_PROBES	4u

/* The caller's note of what a call is about. */
struct call_tag {
	void *subject;
	uint32_t index, slot;
};

struct wire_call {
	struct call_tag tag;
	struct sockaddr_storage addr;
	char more[XBD_MORE_TEXT]; /* further addresses, at which only ... */
	struct xbd_uuid store;	  /* ... this store counts; zero = none does */
	struct xbd_send send;	  /* stamp and sender are filled in by wire_call_run */
	uint8_t answer;		  /* type of the answer */

	int err;	/* out: 0 = answered; -ETIMEDOUT, -ECONNREFUSED or another negative errno */
	uint8_t status; /* out: enum xbd_status */
	union {
		struct xbd_info info;			       /* out: body of INFO_R */
		struct xbd_keys keys;			       /* out: body of KEYS_R */
		struct xbd_state state;			       /* out: body of STATE_R */
		struct xbd_revision revision;		       /* out: body of REVISION_R */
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
	/* Of the call that owns the socket: */
	bool is_heard;		   /* the node has replied on it */
	int probe_fd[WIRE_PROBES]; /* other paths that are being tried; -1 = none */
	uint8_t probe_address[WIRE_PROBES];
};

/*
 * Do all of them; n <= WIRE_CALLS_MAX. The outcome of each is in its err. Only answers signed with
 * the key of the question count. INFO fails with -EOPNOTSUPP if the node is too old. The locks held
 * in `locks`, which may be NULL, do not expire. Once stop_fd, which may be NULL, is readable, the
 * calls time out within half a second.
 */
struct meta;
void wire_call_run(const struct xbd_keyring *kr, struct wire_call *calls, unsigned n,
		   unsigned timeout_ms, struct meta *locks, const int *stop_fd);
/*
 * What went wrong with a call, to follow "NAME (ADDR) ": "does not answer: ...". If err is 0, the
 * text of the answer's status.
 */
const char *wire_call_error(const struct wire_call *c);
#endif
