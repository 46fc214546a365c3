/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How long fragments are: the data of a write or read travels in packets with 1024, 1368, 2048 or
 * 4096 bytes of it. The length is set by the user for all peers, or follows from what gets through
 * to each peer.
 */
#ifndef XBD_NET_FRAG_LEN_H
#define XBD_NET_FRAG_LEN_H

#include "sys/net/peer/peers.h"

struct frag_rule {
	bool fixed;	  /* `usual` is set by the user, for all peers */
	uint32_t usual;	  /* bytes, for peers of which nothing better is known */
	uint32_t longest; /* bytes, that fit the packet path */
};

bool frag_len_is_valid(uint32_t len);
/* fixed: bytes; 0 = not set by the user. mtu: of the interface; 0 = there is none. */
void frag_rule_init(struct frag_rule *r, uint32_t fixed, uint32_t mtu);
/* The longest fragment that all of these peers take, also when one forwards it to the others. */
uint32_t frag_len_for(const struct frag_rule *r, const struct peer *const *to, unsigned count);

#endif
