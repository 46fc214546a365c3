/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/netlink/netlink_watch.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "io/clofork.h"
#include "io/loop_request.h"
#include "net/netlink/netlink.h"

#define READ_BYTES 8192u /* more than the kernel puts into one datagram of notices */
#define READS_MAX  64u	 /* in one turn of the loop: it has other work */

struct netlink_watch {
	struct loop *l;
	struct loop_request *poll;
	struct loop_timer timer;
	struct list watchers;
	uint64_t quiet_until_ns;
	unsigned what; /* changes that were not reported yet: bits */
	int fd;
};

static void call_watchers(struct netlink_watch *n)
{
	unsigned what = n->what;

	n->what = 0;
	n->quiet_until_ns = loop_now(n->l) + NETLINK_WATCH_GATHER_NS;
	LIST_FOR_EACH_SAFE (struct netlink_watcher, w, &n->watchers, link)
		w->fn(w, what);
}

static void on_timer(struct loop_timer *t)
{
	call_watchers(container_of(t, struct netlink_watch, timer));
}

static void report_changes(struct netlink_watch *n)
{
	if (!n->what || n->timer.heap_index)
		return;
	if (loop_now(n->l) >= n->quiet_until_ns)
		call_watchers(n);
	else
		loop_timer_set(n->l, &n->timer, n->quiet_until_ns);
}

static unsigned notice_kind(unsigned type)
{
	switch (type) {
	case RTM_NEWLINK:
	case RTM_DELLINK:
		return NETLINK_WATCH_LINK;
	case RTM_NEWADDR:
	case RTM_DELADDR:
		return NETLINK_WATCH_ADDRESS;
	case RTM_NEWROUTE:
	case RTM_DELROUTE:
	case RTM_NEWRULE:
	case RTM_DELRULE:
		return NETLINK_WATCH_ROUTE;
	default:
		return 0;
	}
}

static unsigned notice_kinds(const struct nlmsghdr *h, int len)
{
	unsigned what = 0;

	for (; NLMSG_OK(h, len); h = NLMSG_NEXT(h, len))
		what |= notice_kind(h->nlmsg_type);
	return what;
}

/* If notices did not fit the socket's buffer, the kernel has dropped them: anything may have
 * changed. */
static void read_notices(struct netlink_watch *n)
{
	_Alignas(struct nlmsghdr) char buf[READ_BYTES];

	for (unsigned i = 0; i < READS_MAX; i++) {
		ssize_t len = recv(n->fd, buf, sizeof(buf), MSG_DONTWAIT);

		if (len < 0 && errno != ENOBUFS)
			return;
		n->what |= len < 0 ? NETLINK_WATCH_ALL
				   : notice_kinds((const struct nlmsghdr *)buf, (int)len);
	}
}

static void start_poll(struct netlink_watch *n)
{
	struct io_uring_sqe *sqe = loop_sqe(n->l, &n->poll->cb);

	io_uring_prep_poll_add(sqe, n->fd, POLLIN);
}

/* Each poll wakes once. What a full turn has left unread wakes the next poll at once. */
static void on_readable(struct loop_cb *cb, int res, unsigned flags)
{
	struct loop_request *op = (struct loop_request *)cb;
	struct netlink_watch *n = op->owner;

	if (loop_request_is_closed(op, flags))
		return;
	read_notices(n);
	if (res >= 0)
		start_poll(n);
	report_changes(n);
}

#define GROUPS                                                                                     \
	(RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE |               \
	 RTMGRP_IPV6_ROUTE | RTMGRP_IPV4_RULE | 1u << (RTNLGRP_IPV6_RULE - 1))

int netlink_watch_open(struct netlink_watch **out, struct loop *l)
{
	struct netlink_watch *n = calloc(1, sizeof(*n));
	int err;

	if (!n)
		return -ENOMEM;
	n->l = l;
	list_init(&n->watchers);
	n->timer.fn = on_timer;
	n->fd = netlink_open(GROUPS);
	err = n->fd < 0 ? n->fd : 0;
	n->poll = err ? NULL : calloc(1, sizeof(*n->poll));
	if (!n->poll) {
		if (n->fd >= 0)
			close(n->fd);
		free(n);
		return err ? err : -ENOMEM;
	}
	clofork_set(n->fd);
	n->poll->cb.fn = on_readable;
	n->poll->owner = n;
	start_poll(n);
	*out = n;
	return 0;
}

void netlink_watch_close(struct netlink_watch *n)
{
	if (!n)
		return;
	XBD_ASSERT(list_is_empty(&n->watchers));
	loop_timer_cancel(n->l, &n->timer);
	loop_request_close(n->l, n->poll);
	clofork_close(n->fd);
	free(n);
}

void netlink_watch_add(struct netlink_watch *n, struct netlink_watcher *w)
{
	XBD_ASSERT(w->fn);
	list_prepend(&n->watchers, &w->link);
}

void netlink_watch_remove(struct netlink_watch *n, struct netlink_watcher *w)
{
	list_remove(&w->link);
}
