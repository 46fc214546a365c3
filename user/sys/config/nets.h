/* SPDX-License-Identifier: BSD-2-Clause */
/* Ranges of addresses as people write them: "10.0.0.0/24, fd00:1::/64, 192.168.1.7". */
#ifndef XBD_NETS_H
#define XBD_NETS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#define NETS_MAX 64u

struct nets {
	uint32_t n;
	struct nets_range {
		uint8_t addr[16]; /* IPv4 as ::ffff:A.B.C.D */
		uint8_t bits;	  /* that have to agree */
	} range[NETS_MAX];
};

/* Separated by commas or blanks; an address without a length is that one address. 0 or -EINVAL,
 * with one line in `why` that quotes what is wrong. */
int nets_parse(const char *text, struct nets *out, char *why, size_t why_size);
/* IPv4 clients of an IPv6 socket count as IPv4. False for other families. */
bool nets_have(const struct nets *n, const struct sockaddr *addr);

/* Does an interface of this host have the address? */
bool is_own_address(const struct sockaddr_storage *addr, socklen_t len);
/* `port` is in host byte order. */
void addr_set_port(struct sockaddr_storage *a, uint16_t port);

#endif
