/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/error.h"
#include "io/clofork.h"
#include "net/peer/address.h"
#include "net/udp/udp_private.h"

#define SEND_BUFFER    (8 << 20)
#define RECEIVE_BUFFER (16 << 20)
/* Sending waits that long for a congested interface; after that the message is lost. */
#define SEND_WAIT_US 10000

static void set_buffer(int fd, int force, int plain, int bytes)
{
	if (setsockopt(fd, SOL_SOCKET, force, &bytes, sizeof(bytes)))
		(void)setsockopt(fd, SOL_SOCKET, plain, &bytes, sizeof(bytes));
}

/* All of these only improve speed: if the kernel refuses one, nothing else changes. */
static void set_socket_options(int fd, int family)
{
	struct timeval wait = {.tv_usec = SEND_WAIT_US};
	int one = 1, never = IP_PMTUDISC_DONT;

	set_buffer(fd, SO_SNDBUFFORCE, SO_SNDBUF, SEND_BUFFER);
	set_buffer(fd, SO_RCVBUFFORCE, SO_RCVBUF, RECEIVE_BUFFER);
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof(wait));
	(void)setsockopt(fd, IPPROTO_UDP, UDP_GRO, &one, sizeof(one));
	/* Fragment sizes follow the MTU; where that was wrong, IP fragments are better than
	 * nothing. */
	(void)setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &never, sizeof(never));
	if (family == AF_INET6)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, &never, sizeof(never));
}

static int open_socket(struct udp *u, int family, const struct sockaddr *sa, socklen_t len)
{
	struct sockaddr_in6 *v6 = (void *)sa;
	int both = 0, one = 1, fd;

	fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	if (family == AF_INET6) {
		int *only = IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr) ? &both : &one;

		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, only, sizeof(*only));
	}
	set_socket_options(fd, family);
	if (bind(fd, sa, len)) {
		int err = -errno;

		close(fd);
		return err;
	}
	u->fd = clofork_set(fd);
	u->family = family;
	return 0;
}

/* Any address: both families if the host has IPv6. */
static int open_any(struct udp *u)
{
	struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
	struct sockaddr_in v4 = {.sin_family = AF_INET};
	int err = open_socket(u, AF_INET6, (void *)&v6, sizeof(v6));

	return err ? open_socket(u, AF_INET, (void *)&v4, sizeof(v4)) : 0;
}

static int explain_bind_failure(int err, const struct sockaddr_storage *listen, char *why)
{
	char text[XBD_ADDR_TEXT] = "any port";

	if (listen->ss_family != AF_UNSPEC)
		text_addr_format((const struct sockaddr *)listen, text, sizeof(text));
	if (err == -EADDRINUSE)
		snprintf(why, NET_WHY, "UDP %s is in use by another process", text);
	else if (err == -EADDRNOTAVAIL)
		snprintf(why, NET_WHY, "no interface of this host has the address %s", text);
	else
		snprintf(why, NET_WHY, "cannot open UDP %s: %s", text, xbd_strerror(err));
	return err;
}

static int open_listen(struct udp *u, const struct sockaddr_storage *listen, char *why)
{
	int err;

	if (listen->ss_family == AF_UNSPEC)
		err = open_any(u);
	else if (listen->ss_family == AF_INET)
		err = open_socket(u, AF_INET, (void *)listen, sizeof(struct sockaddr_in));
	else if (listen->ss_family == AF_INET6)
		err = open_socket(u, AF_INET6, (void *)listen, sizeof(struct sockaddr_in6));
	else
		err = -EAFNOSUPPORT;
	return err ? explain_bind_failure(err, listen, why) : 0;
}

int udp_open(struct udp **out, struct loop *l, const struct sockaddr_storage *listen,
	     const struct udp_ops *ops, void *ctx, struct net_counters *count, char *why)
{
	struct udp *u = calloc(1, sizeof(*u));
	int err;

	if (!u)
		return -ENOMEM;
	u->l = l;
	u->ops = ops;
	u->ctx = ctx;
	u->count = count;
	u->fd = -1;
	err = open_listen(u, listen, why);
	if (!err) {
		err = udp_tx_init(u);
		if (!err)
			err = udp_rx_start(u);
		if (err)
			snprintf(why, NET_WHY, "cannot receive UDP through io_uring: %s",
				 xbd_strerror(err));
	}
	if (err) {
		udp_close(u);
		return err;
	}
	*out = u;
	return 0;
}

void udp_close(struct udp *u)
{
	if (!u)
		return;
	udp_rx_stop(u);
	udp_tx_free(u);
	clofork_close(u->fd);
	free(u);
}

void udp_merge(struct udp *u, bool on)
{
	int value = on;

	(void)setsockopt(u->fd, IPPROTO_UDP, UDP_GRO, &value, sizeof(value));
}

void udp_report_arrival(struct udp *u, bool replies)
{
	struct sockaddr_storage sa;
	int one = 1;

	if (u->family == AF_INET)
		(void)setsockopt(u->fd, IPPROTO_IP, IP_PKTINFO, &one, sizeof(one));
	else
		(void)setsockopt(u->fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &one, sizeof(one));
	udp_address(u, &sa);
	u->tx.names_source = replies && address_is_any(&sa);
}

void udp_set_sealer(struct udp *u, struct sealer *s)
{
	u->tx.sealer = s;
}

int udp_family(const struct udp *u)
{
	return u->family;
}

void udp_address(const struct udp *u, struct sockaddr_storage *sa)
{
	socklen_t len = sizeof(*sa);

	memset(sa, 0, sizeof(*sa));
	(void)getsockname(u->fd, (struct sockaddr *)sa, &len);
}

int udp_fd(const struct udp *u)
{
	return u->fd;
}

uint64_t udp_backlog(const struct udp *u)
{
	int bytes = 0;

	return ioctl(u->fd, SIOCOUTQ, &bytes) || bytes < 0 ? 0 : (uint64_t)bytes;
}

uint64_t udp_cookie(const struct udp *u)
{
	uint64_t cookie = 0;
	socklen_t len = sizeof(cookie);

	return getsockopt(u->fd, SOL_SOCKET, SO_COOKIE, &cookie, &len) ? 0 : cookie;
}
