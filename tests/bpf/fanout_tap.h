/* SPDX-License-Identifier: BSD-2-Clause */
/* An exporting host's network with a tap where the storage nodes are. */
#ifndef XBD_TEST_FANOUT_TAP_H
#define XBD_TEST_FANOUT_TAP_H

#include <linux/if_packet.h>

#include "xdp_pair.h"

#include "kern/parse.h"

#define SHARD 7u

struct caught {
	uint32_t len;
	uint8_t b[9000];
};

static struct caught caught[16];
static int tap; /* sees what arrives on the nodes' interface */

static inline int open_tap(const char *dev)
{
	struct sockaddr_ll at = {.sll_family = AF_PACKET,
				 .sll_protocol = htons(ETH_P_ALL),
				 .sll_ifindex = (int)if_nametoindex(dev)};
	int fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK, htons(ETH_P_ALL)), bytes = 64 << 20;

	assert_true(fd >= 0);
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes));
	assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof(at)), 0);
	return fd;
}

typedef struct xbd_hdr XBD_IN_FRAME hdr_in_frame;

/* The xbd packet in a frame that came in; NULL = something else. */
static inline const hdr_in_frame *packet_in(const struct caught *c, struct xbd_frame *f)
{
	struct xbd_cursor at = {c->b, c->b + c->len};

	if (xbd_parse(&at, f) != XBD_V_ACCEPTED)
		return NULL;
	return XBD_TAKE(&at, hdr_in_frame);
}

static inline bool next_frame(struct caught *c)
{
	struct sockaddr_ll from;
	socklen_t len = sizeof(from);
	ssize_t n = recvfrom(tap, c->b, sizeof(c->b), 0, (struct sockaddr *)&from, &len);

	c->len = n > 0 ? (uint32_t)n : 0;
	return n > 0;
}

static inline struct sockaddr_storage address(bool ip6, unsigned host, uint16_t port)
{
	struct sockaddr_storage sa = {.ss_family = AF_INET6};
	struct sockaddr_in6 *six = (void *)&sa;
	char text[32];

	snprintf(text, sizeof(text), ip6 ? "fd77::%u" : "10.77.0.%u", host);
	if (!ip6)
		return v4(text, port);
	inet_pton(AF_INET6, text, &six->sin6_addr);
	six->sin6_port = htons(port);
	return sa;
}

/* Namespaces with the nodes' addresses .2, .3 and .4 on one interface, and the tap. */
static inline bool fan_set_up(void)
{
	netns_enter_new();
	if (sh("tc qdisc add dev lo clsact")) {
		printf("skipped: this kernel has no clsact qdisc\n");
		exit(SKIP);
	}
	if (!set_up() ||
	    sh("ip link set s0 mtu 9000; for i in 3 4; do ip addr add 10.77.0.$i/24 dev s0; "
	       "ip addr add fd77::$i/64 dev s0 nodad; done") ||
	    sh("nsenter --net=/proc/%d/ns/net ip link set c0 mtu 9000", (int)holder))
		return false;
	tap = open_tap("s0");
	return true;
}

#endif
