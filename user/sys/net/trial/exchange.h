/* SPDX-License-Identifier: BSD-2-Clause */
/* Patterned PINGs to a node and its PONGs, by a UDP socket and optionally an AF_XDP socket. Blocks.
 */
#ifndef XBD_NET_TRIAL_EXCHANGE_H
#define XBD_NET_TRIAL_EXCHANGE_H

#include "sys/keys/seal.h"
#include "sys/net/af_xdp/xsk.h"

struct tally {
	uint32_t sent, lost;
	uint32_t by_xdp;		  /* replies that came so */
	uint32_t damaged_in, damaged_out; /* of the replies, and of the PINGs as the node reports */
};

struct exchange {
	const struct xbd_keyring *keys;
	struct sealer *sealer;
	struct peer node; /* its link is that of the last reply by AF_XDP */
	uint16_t port;	  /* of `socket`, network byte order */
	int socket;
	struct xskq *xsk; /* NULL = none, or it is not read */
	uint64_t stamp;	  /* of the last PING */
};

/* False = it could not be sent. */
bool exchange_send(struct exchange *e, uint32_t len, bool by_xdp);
/* Adds `count` round trips with bodies of `len` bytes to *t. Stops early if all are lost. */
void exchange_run(struct exchange *e, uint32_t len, bool by_xdp, uint32_t count, struct tally *t);
/* Drops what the sockets hold. */
void exchange_drain(struct exchange *e);

#endif
