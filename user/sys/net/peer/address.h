/* SPDX-License-Identifier: BSD-2-Clause */
/* Addresses: as text, and which are wildcards. */
#ifndef XBD_NET_ADDRESS_H
#define XBD_NET_ADDRESS_H

#include "sys/config/text.h"
#include "sys/net/peer/peers.h"
#include "sys/net/reason.h"

void peer_text(char text[XBD_ADDR_TEXT], const struct peer_key *key);
/* In the format of the BPF programs; zero if it is neither IPv4 nor IPv6. */
struct xbd_endpoint address_endpoint(const struct sockaddr_storage *sa);

/* Is it a wildcard, which stands for all addresses of the host? */
bool address_is_any(const struct sockaddr_storage *sa);

#endif
