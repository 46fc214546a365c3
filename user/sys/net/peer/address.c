/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/peer/address.h"

void peer_text(char text[XBD_ADDR_TEXT], const struct peer_key *key)
{
	struct sockaddr_storage sa;

	peer_sockaddr(key, &sa);
	text_addr_format((struct sockaddr *)&sa, text, XBD_ADDR_TEXT);
}

struct xbd_endpoint address_endpoint(const struct sockaddr_storage *sa)
{
	struct peer_key key = {0};

	(void)peer_key_of(&key, (const struct sockaddr *)sa);
	return peer_endpoint(&key);
}

bool address_is_any(const struct sockaddr_storage *sa)
{
	const struct sockaddr_in *v4 = (const void *)sa;
	const struct sockaddr_in6 *v6 = (const void *)sa;

	if (sa->ss_family == AF_INET)
		return v4->sin_addr.s_addr == htonl(INADDR_ANY);
	return sa->ss_family != AF_INET6 || IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr);
}
