/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/netlink_watch.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/container.h"
#include "sys/io/clofork.h"
#include "sys/io/loop_request.h"

#define GROUPS                                                                                     \
	(RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE |               \
	 RTMGRP_IPV6_ROUTE | RTMGRP_IPV4_RULE | 1u << (RTNLGRP_IPV6_RULE - 1))

struct netlink_watch {
	struct loop *l;
	struct loop_request *poll;
	struct loop_timer timer;
	void (*changed)(void *ctx);
	void *ctx;
	uint64_t quiet_until_ns;
	int fd;
};

static void report(struct loop_timer *t)
{
	struct netlink_watch *w = container_of(t, struct netlink_watch, timer);

	w->quiet_until_ns = loop_now(w->l) + NETLINK_WATCH_GATHER_NS;
	w->changed(w->ctx);
}

static void on_readable(void *owner)
{
	struct netlink_watch *w = owner;
	bool changed = false;
	char byte;

	/* ENOBUFS: the kernel has dropped notifications */
	while (recv(w->fd, &byte, 1, MSG_DONTWAIT) >= 0 || errno == ENOBUFS)
		changed = true;
	if (!changed || w->timer.heap_index)
		return;
	if (loop_now(w->l) >= w->quiet_until_ns)
		report(&w->timer);
	else
		loop_timer_set(w->l, &w->timer, w->quiet_until_ns);
}

struct netlink_watch *netlink_watch_open(struct loop *l, void (*changed)(void *ctx), void *ctx)
{
	struct sockaddr_nl sa = {.nl_family = AF_NETLINK, .nl_groups = GROUPS};
	struct netlink_watch *w = malloc(sizeof(*w));

	if (!w)
		return NULL;
	*w = (struct netlink_watch){.l = l, .timer.fn = report, .changed = changed, .ctx = ctx};
	w->fd = clofork_set(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
	if (w->fd >= 0 && !bind(w->fd, (struct sockaddr *)&sa, sizeof(sa)))
		w->poll = loop_request_poll(l, w->fd, 0, on_readable, w);
	if (w->poll)
		return w;
	clofork_close(w->fd);
	free(w);
	return NULL;
}

void netlink_watch_close(struct netlink_watch *w)
{
	if (!w)
		return;
	loop_timer_cancel(w->l, &w->timer);
	loop_request_close(w->l, w->poll);
	clofork_close(w->fd);
	free(w);
}
