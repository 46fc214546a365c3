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
#include "base/minmax.h"
#include "sys/config/nets.h"
#include "sys/io/clofork.h"
#include "sys/net/netlink/iface.h"
#include "sys/net/peer/address.h"
#include "sys/net/udp/udp_private.h"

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
	int never = IP_PMTUDISC_DONT;

	set_buffer(fd, SO_SNDBUFFORCE, SO_SNDBUF, SEND_BUFFER);
	set_buffer(fd, SO_RCVBUFFORCE, SO_RCVBUF, RECEIVE_BUFFER);
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof(wait));
	/* Fragment sizes follow the MTU; where that was wrong, IP fragments are better than
	 * nothing. */
	(void)setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &never, sizeof(never));
	if (family == AF_INET6)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, &never, sizeof(never));
}

static void apply_options(const struct udp *u, int fd)
{
	int merges = !u->splits, reports = u->reports_arrival;

	(void)setsockopt(fd, IPPROTO_UDP, UDP_GRO, &merges, sizeof(merges));
	if (u->family == AF_INET)
		(void)setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &reports, sizeof(reports));
	else
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &reports, sizeof(reports));
}

static int open_socket(struct udp *u, uint8_t index, const struct sockaddr_storage *sa)
{
	int family = sa->ss_family, only = !address_is_any(sa), one = 1, fd;

	if (family != AF_INET && family != AF_INET6)
		return -EAFNOSUPPORT;
	fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	if (family == AF_INET6)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof(only));
	if (u->listen.n > 1) /* a NIC that is dead at boot must not stop the others */
		(void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one));
	u->family = family;
	set_socket_options(fd, family);
	apply_options(u, fd);
	if (bind(fd, (const struct sockaddr *)sa,
		 family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6))) {
		int err = -errno;

		close(fd);
		return err;
	}
	u->fd[index] = clofork_set(fd);
	u->sockets = (uint8_t)max_u64(u->sockets, index + 1u);
	return 0;
}

/* Any address: both families if the host has IPv6. */
static int open_any(struct udp *u)
{
	u->listen.at->ss_family = AF_INET6;
	if (!open_socket(u, 0, u->listen.at))
		return 0;
	u->listen.at->ss_family = AF_INET;
	return open_socket(u, 0, u->listen.at);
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

static bool has_any(const struct addresses *listen)
{
	struct iface found;

	for (unsigned i = 0; i < listen->n; i++)
		if (!iface_find(&found, NULL, (const struct sockaddr *)&listen->at[i]))
			return true;
	return false;
}

static int open_listen(struct udp *u, const struct addresses *listen, char *why)
{
	if (listen->n > 1 && !has_any(listen))
		return explain_bind_failure(-EADDRNOTAVAIL, listen->at, why);
	for (unsigned i = 0; i < listen->n; i++) {
		int err = listen->at[i].ss_family == AF_UNSPEC ? open_any(u)
							       : open_socket(u, i, &listen->at[i]);

		if (err)
			return explain_bind_failure(err, &listen->at[i], why);
	}
	return 0;
}

static int start_sockets(struct udp *u, char *why)
{
	int err = udp_tx_init(u) ?: udp_rx_start(u);

	for (uint8_t i = 0; i < u->sockets && !err; i++)
		err = udp_rx_add(u, i);
	if (err)
		snprintf(why, NET_WHY, "cannot receive UDP through io_uring: %s",
			 xbd_strerror(err));
	return err;
}

int udp_open(struct udp **out, struct loop *l, const struct addresses *listen,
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
	u->listen = *listen;
	memset(u->fd, -1, sizeof(u->fd));
	err = open_listen(u, listen, why) ?: start_sockets(u, why);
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
	for (unsigned i = 0; i < u->sockets; i++)
		clofork_close(u->fd[i]);
	free(u);
}

int udp_open_port(struct udp *u, uint8_t socket)
{
	int err = open_socket(u, socket, u->listen.at) ?: udp_rx_add(u, socket);

	if (err)
		udp_close_socket(u, socket);
	return err;
}

void udp_close_socket(struct udp *u, uint8_t socket)
{
	if (u->fd[socket] < 0)
		return;
	udp_flush(u);
	udp_rx_remove(u, socket);
	clofork_close(u->fd[socket]);
	u->fd[socket] = -1;
	while (u->fd[u->sockets - 1] < 0)
		u->sockets--;
}

uint8_t udp_find_nearest(const struct udp *u, const struct peer_key *to)
{
	unsigned most = 0;
	uint8_t best = 0;

	for (uint8_t i = 0; u->listen.n > 1 && i < u->listen.n; i++) {
		struct peer_key own;

		if (!peer_key_of(&own, (const struct sockaddr *)&u->listen.at[i]) &&
		    peer_key_common_bits(&own, to) > most) {
			most = peer_key_common_bits(&own, to);
			best = i;
		}
	}
	return best;
}

static void update_options(const struct udp *u)
{
	for (unsigned i = 0; i < u->sockets; i++)
		if (u->fd[i] >= 0)
			apply_options(u, u->fd[i]);
}

void udp_merge(struct udp *u, bool on)
{
	u->splits = !on;
	update_options(u);
}

void udp_report_arrival(struct udp *u, bool replies)
{
	u->reports_arrival = true;
	update_options(u);
	u->tx.names_source = replies && address_is_any(u->listen.at);
}

void udp_set_sealer(struct udp *u, struct sealer *s)
{
	u->tx.sealer = s;
}

int udp_family(const struct udp *u)
{
	return u->family;
}

void udp_address(const struct udp *u, uint8_t socket, struct sockaddr_storage *sa)
{
	socklen_t len = sizeof(*sa);

	memset(sa, 0, sizeof(*sa));
	(void)getsockname(u->fd[socket], (struct sockaddr *)sa, &len);
}

int udp_fd(const struct udp *u, uint8_t socket)
{
	return u->fd[socket];
}

uint64_t udp_backlog(const struct udp *u)
{
	uint64_t sum = 0;
	int bytes;

	for (unsigned i = 0; i < u->sockets; i++)
		if (u->fd[i] >= 0 && !ioctl(u->fd[i], SIOCOUTQ, &bytes) && bytes > 0)
			sum += (uint64_t)bytes;
	return sum;
}

uint64_t udp_cookie(const struct udp *u, uint8_t socket)
{
	uint64_t cookie = 0;
	socklen_t len = sizeof(cookie);

	return getsockopt(u->fd[socket], SOL_SOCKET, SO_COOKIE, &cookie, &len) ? 0 : cookie;
}

void udp_avoid_segmentation(struct udp *u, bool avoid)
{
	u->tx.gso = !avoid && !u->tx.gso_refused;
}

bool udp_segmentation_refused(const struct udp *u)
{
	return u->tx.gso_refused;
}

bool udp_set_mark(struct udp *u, uint32_t mark)
{
	uint32_t none = 0;

	if (mark && setsockopt(u->fd[0], SOL_SOCKET, SO_MARK, &none, sizeof(none)))
		return false;
	u->tx.mark = mark;
	return true;
}

bool udp_shared_refused(const struct udp *u)
{
	return u->tx.shared_refused;
}

void udp_shared_again(struct udp *u)
{
	u->tx.shared_refused = false;
}
