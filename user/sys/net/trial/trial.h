/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Tests the levels of AF_XDP on a port with traffic to a node on another host. The same traffic by
 * the UDP socket is the control: a fault that it has too is not held against the port. Blocks.
 */
#ifndef XBD_NET_TRIAL_H
#define XBD_NET_TRIAL_H

#include "sys/net/af_xdp/xdp_prog.h"
#include "sys/net/trial/exchange.h"

#define TRIAL_RELEASE_NS (10 * NS_S) /* the daemons' sockets stay closed, from the last step on */

#define TRIAL_LENGTHS 4u
extern const uint32_t trial_lengths[TRIAL_LENGTHS];

enum trial_verdict { TRIAL_UNTESTED, TRIAL_UNSUPPORTED, TRIAL_PASSED, TRIAL_FAILED };

struct trial_result {
	enum trial_verdict verdict;
	char why[160];	       /* unless it has passed */
	uint64_t queues;       /* that were tested, a bit each */
	int64_t bind_down_ms;  /* the longest time without a link at a bind or close */
	uint64_t pinned_bytes; /* of one socket */
	uint64_t cpu_ns;       /* of this thread, to send a PING and receive the longest reply */
	/* By length; sent by the UDP socket and by AF_XDP. */
	struct tally in[TRIAL_LENGTHS], out[TRIAL_LENGTHS];
	struct tally ordinary, unread; /* packets for the stack, while the socket is idle or full */
};

struct trial {
	/* Set by the caller. */
	struct sockaddr_storage node;
	const struct xbd_keyring *keys;
	int64_t end_ms;
	uint32_t frames;
	unsigned queues_max; /* of each port */

	struct sockaddr_storage local; /* the source address of the route to the node */
	struct ifaces tops;	       /* by which that route leaves */
	struct exchange exchange;
	struct trial_result control;
	int control_socket;
	struct xbd_port *state; /* of the port on trial */
};

/* Runs the control. 0, or negative errno and `why`; trial_close() follows in either case. */
int trial_open(struct trial *t, struct reason *why);
void trial_close(struct trial *t);

/* A port on which no daemon has a socket. */
struct trial_port;
/* Finds source ports whose replies arrive on its queues. NULL, with `why`, if there are none. */
struct trial_port *trial_port_open(struct trial *t, struct xdp_prog *prog, struct reason *why);
void trial_port_run(struct trial_port *p, bool zerocopy, struct trial_result *out);
void trial_port_close(struct trial_port *p);

/* Pure: why the tallies of `r` fail it, given those of the control. False = they do not. */
bool trial_find_fault(const struct trial_result *r, const struct trial_result *control, char *why,
		      size_t size);

#endif
