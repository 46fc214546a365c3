/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/udp/port_unreachable.h"

#include <errno.h>
#include <linux/icmp.h>
#include <linux/icmpv6.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "sys/io/clofork.h"
#include "sys/io/loop_request.h"
#include "kern/parse.h"

#define NOTICE_MAX 256u /* bytes of one that are looked at */

struct icmp_socket {
	struct port_unreachable *u;
	struct loop_request *poll;
	int fd, family;
};

struct port_unreachable {
	struct loop *l;
	struct port_unreachable_config cfg;
	struct icmp_socket socket[2]; /* IPv4, IPv6 */
	unsigned n;
};

static int filter_unreachable(int fd, int family)
{
	struct icmp_filter v4 = {.data = ~(1u << ICMP_DEST_UNREACH)};
	struct icmp6_filter v6;

	if (family == AF_INET)
		return setsockopt(fd, SOL_RAW, ICMP_FILTER, &v4, sizeof(v4));
	memset(&v6, 0xff, sizeof(v6)); /* a bit that is set blocks a type */
	v6.data[0] &= ~(1u << ICMPV6_DEST_UNREACH);
	return setsockopt(fd, IPPROTO_ICMPV6, ICMPV6_FILTER, &v6, sizeof(v6));
}

/* c: at the ICMP header, which is followed by the start of the refused packet. */
static int parse_refused_packet(struct xbd_cursor *c, int family, struct xbd_frame *f)
{
	const struct icmphdr *h = XBD_TAKE(c, struct icmphdr); /* as long as that of ICMPv6 */
	bool v4 = family == AF_INET;
	int v;

	if (!h || h->type != (v4 ? ICMP_DEST_UNREACH : ICMPV6_DEST_UNREACH) ||
	    h->code != (v4 ? ICMP_PORT_UNREACH : ICMPV6_PORT_UNREACH))
		return XBD_V_NOT_OURS;
	v = v4 ? xbd_parse_ip4(c, f) : xbd_parse_ip6(c, f);
	return v == XBD_V_ACCEPTED ? xbd_parse_udp(c, f) : v;
}

static void handle_notice(struct icmp_socket *e, const uint8_t *buf, size_t len)
{
	struct xbd_cursor c = {buf, buf + len};
	struct port_unreachable *u = e->u;
	struct peer_key to = {0};
	struct xbd_frame f;

	/* a raw IPv4 socket also hands over the IP header; the low four bits are its length in
	 * words of 32 bits */
	if (e->family == AF_INET && len)
		c.pos = buf + (buf[0] & 15) * 4u;
	if (parse_refused_packet(&c, e->family, &f) != XBD_V_ACCEPTED)
		return;
	memcpy(&to.addr, &f.dst, sizeof(to.addr));
	to.port = f.dst_port;
	u->cfg.fn(u->cfg.ctx, f.src_port, &to);
}

static void on_readable(void *owner)
{
	struct icmp_socket *e = owner;
	uint8_t buf[NOTICE_MAX];
	ssize_t n;

	while ((n = recv(e->fd, buf, sizeof(buf), MSG_DONTWAIT)) >= 0)
		handle_notice(e, buf, (size_t)n);
}

static int open_icmp_socket(struct port_unreachable *u, int family)
{
	struct icmp_socket *e = &u->socket[u->n];
	int protocol = family == AF_INET ? IPPROTO_ICMP : IPPROTO_ICMPV6;

	e->fd = socket(family, SOCK_RAW | SOCK_CLOEXEC, protocol);
	if (e->fd < 0)
		return -errno;
	if (!filter_unreachable(e->fd, family))
		e->poll = loop_request_poll(u->l, e->fd, 0, on_readable, e);
	if (!e->poll) {
		int err = -errno;

		close(e->fd);
		return err;
	}
	clofork_set(e->fd);
	e->u = u;
	e->family = family;
	u->n++;
	return 0;
}

int port_unreachable_open(struct port_unreachable **out, struct loop *l,
			  const struct port_unreachable_config *cfg)
{
	struct port_unreachable *u = calloc(1, sizeof(*u));
	int err;

	if (!u)
		return -ENOMEM;
	u->l = l;
	u->cfg = *cfg;
	err = open_icmp_socket(u, AF_INET);
	if (cfg->family == AF_INET6 && !err)
		err = open_icmp_socket(u, AF_INET6);
	if (err) {
		port_unreachable_close(u);
		return err;
	}
	*out = u;
	return 0;
}

void port_unreachable_close(struct port_unreachable *u)
{
	if (!u)
		return;
	while (u->n) {
		struct icmp_socket *e = &u->socket[--u->n];

		loop_request_close(u->l, e->poll);
		clofork_close(e->fd);
	}
	free(u);
}
