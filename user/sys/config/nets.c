/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/nets.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "sys/config/text.h"

#define V4_BITS 96u /* of a mapped address that say "IPv4" */

static void map_v4(uint8_t addr[16], const void *v4)
{
	memset(addr, 0, 10);
	addr[10] = addr[11] = 0xff;
	memcpy(addr + 12, v4, 4);
}

static int add_range(char *text, void *arg, char *why, size_t why_size)
{
	struct nets *nets = arg;
	struct nets_range *r = &nets->range[nets->n];
	char *slash = strchr(text, '/');
	struct in_addr v4;
	uint64_t bits;
	bool is_v4;

	if (nets->n++ == NETS_MAX)
		return text_why(why, why_size, -EINVAL, "more than %u ranges", NETS_MAX);
	if (slash)
		*slash = 0;
	is_v4 = inet_pton(AF_INET, text, &v4) == 1;
	if (is_v4)
		map_v4(r->addr, &v4);
	else if (inet_pton(AF_INET6, text, r->addr) != 1)
		return text_why(why, why_size, -EINVAL,
				"\"%s\" is not an IPv4 or IPv6 address; specify ranges as "
				"10.0.0.0/24 or fd00::/64",
				text);
	bits = is_v4 ? 32 : 128;
	if (slash && text_number(slash + 1, 0, bits, &bits, NULL, 0))
		return text_why(why, why_size, -EINVAL, "%s/%s: the prefix length must be 0 to %d",
				text, slash + 1, is_v4 ? 32 : 128);
	r->bits = (uint8_t)(is_v4 ? V4_BITS + bits : bits);
	return 0;
}

int nets_parse(const char *text, struct nets *out, char *why, size_t why_size)
{
	struct nets nets = {0};
	int err = text_list(text, add_range, &nets, why, why_size);

	if (!err)
		*out = nets;
	return err;
}

static bool bits_agree(const uint8_t *a, const uint8_t *b, unsigned bits)
{
	unsigned rest = bits % 8;

	if (memcmp(a, b, bits / 8))
		return false;
	return !rest || !((a[bits / 8] ^ b[bits / 8]) >> (8 - rest));
}

bool nets_have(const struct nets *n, const struct sockaddr *sa)
{
	uint8_t addr[16];
	bool mapped;

	if (sa->sa_family == AF_INET)
		map_v4(addr, &((const struct sockaddr_in *)sa)->sin_addr);
	else if (sa->sa_family == AF_INET6)
		memcpy(addr, &((const struct sockaddr_in6 *)sa)->sin6_addr, sizeof(addr));
	else
		return false;
	/* ::/0 means all IPv6 clients, not IPv4 ones that connect to an IPv6 socket. */
	mapped = IN6_IS_ADDR_V4MAPPED((const struct in6_addr *)addr);
	for (uint32_t i = 0; i < n->n; i++)
		if ((!mapped || n->range[i].bits >= V4_BITS) &&
		    bits_agree(addr, n->range[i].addr, n->range[i].bits))
			return true;
	return false;
}

/* A socket can only be bound to an address of this host. */
bool is_own_address(const struct sockaddr_storage *addr, socklen_t len)
{
	struct sockaddr_storage any_port = *addr;
	int fd = socket(addr->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool own;

	addr_set_port(&any_port, 0);
	own = fd >= 0 && !bind(fd, (const struct sockaddr *)&any_port, len);
	if (fd >= 0)
		close(fd);
	return own;
}

void addr_set_port(struct sockaddr_storage *a, uint16_t port)
{
	if (a->ss_family == AF_INET6)
		((struct sockaddr_in6 *)a)->sin6_port = htons(port);
	else
		((struct sockaddr_in *)a)->sin_port = htons(port);
}
