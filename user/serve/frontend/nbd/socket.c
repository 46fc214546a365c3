/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nbd/socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

#include "base/error.h"
#include "serve/frontend/nbd/server.h"

#define BACKLOG 128

bool nbd_address_is_loopback(const struct sockaddr_storage *addr)
{
	const struct sockaddr_in *in4 = (const struct sockaddr_in *)addr;
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)addr;

	if (addr->ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr))
		return in6->sin6_addr.s6_addr[12] == 127;
	if (addr->ss_family == AF_INET)
		return ntohl(in4->sin_addr.s_addr) >> 24 == 127;
	return IN6_IS_ADDR_LOOPBACK(&in6->sin6_addr);
}

void nbd_address_format(const struct sockaddr_storage *addr, char host[NBD_HOST_TEXT])
{
	const struct sockaddr_in *in4 = (const struct sockaddr_in *)addr;
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)addr;

	if (addr->ss_family == AF_INET)
		inet_ntop(AF_INET, &in4->sin_addr, host, NBD_HOST_TEXT);
	else if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr))
		inet_ntop(AF_INET, in6->sin6_addr.s6_addr + 12, host, NBD_HOST_TEXT);
	else
		inet_ntop(AF_INET6, &in6->sin6_addr, host, NBD_HOST_TEXT);
}

static int bind_tcp(int fd, const struct sockaddr_storage *addr, uint16_t *port, char *why)
{
	bool v4 = addr->ss_family == AF_INET;
	socklen_t len = v4 ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
	struct sockaddr_storage got;
	int one = 1;

	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	if (bind(fd, (const struct sockaddr *)addr, len) || listen(fd, BACKLOG))
		return text_why(why, NBD_WHY, -errno, "cannot listen on the TCP address: %m");
	if (getsockname(fd, (struct sockaddr *)&got, &len))
		return text_why(why, NBD_WHY, -errno, "getsockname: %m");
	/* NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): getsockname() has filled it */
	*port = ntohs(v4 ? ((struct sockaddr_in *)&got)->sin_port
			 : ((struct sockaddr_in6 *)&got)->sin6_port);
	return 0;
}

int nbd_socket_listen_tcp(const struct sockaddr_storage *addr, uint16_t *port, char *why)
{
	int fd, err;

	if (addr->ss_family != AF_INET && addr->ss_family != AF_INET6)
		return text_why(why, NBD_WHY, -EINVAL, "a TCP address must be IPv4 or IPv6");
	fd = socket(addr->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return text_why(why, NBD_WHY, -errno, "socket: %m");
	err = bind_tcp(fd, addr, port, why);
	if (err)
		close(fd);
	return err ? err : fd;
}
