/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/netlink/netlink_watch.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/rtnetlink.h>
#include <stddef.h>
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
	netlink_watch_fn *changed;
	void *ctx;
	uint64_t quiet_until_ns;
	bool has_links; /* among the changes that are not reported yet */
	int fd;
};

static void report(struct loop_timer *t)
{
	struct netlink_watch *w = container_of(t, struct netlink_watch, timer);
	bool only_routes = !w->has_links;

	w->has_links = false;
	w->quiet_until_ns = loop_now(w->l) + NETLINK_WATCH_GATHER_NS;
	w->changed(w->ctx, only_routes);
}

static void on_readable(void *owner)
{
	struct netlink_watch *w = owner;
	bool changed = false;
	struct nlmsghdr h;
	ssize_t len;

	/* ENOBUFS: the kernel has dropped notifications */
	while ((len = recv(w->fd, &h, sizeof(h), MSG_DONTWAIT)) >= 0 || errno == ENOBUFS) {
		changed = true;
		w->has_links |= len != sizeof(h) || h.nlmsg_type < RTM_NEWROUTE;
	}
	if (!changed || w->timer.heap_index)
		return;
	if (loop_now(w->l) >= w->quiet_until_ns)
		report(&w->timer);
	else
		loop_timer_set(w->l, &w->timer, w->quiet_until_ns);
}

struct netlink_watch *netlink_watch_open(struct loop *l, netlink_watch_fn *changed, void *ctx)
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

void watched_add(struct watched *set, unsigned index, bool has_members)
{
	for (unsigned i = 0; i < set->n && set->n <= WATCHED_MAX; i++)
		if (set->at[i].index == index && set->at[i].has_members >= has_members)
			return;
	if (set->n < WATCHED_MAX) {
		set->at[set->n].index = index;
		set->at[set->n].has_members = has_members;
	}
	set->n += set->n <= WATCHED_MAX;
}

/* A classic BPF program. Its loads are big-endian, while netlink has the host's byte order. */
struct filter {
	unsigned short n;
	struct sock_filter at[6 * WATCHED_MAX + 48];
};

#define KEEP UINT32_MAX
#define DROP 0u

static void emit(struct filter *f, uint16_t code, uint32_t k)
{
	f->at[f->n++] = (struct sock_filter){.code = code, .k = k};
}

static void end_if(struct filter *f, bool is_equal, uint32_t value, uint32_t verdict)
{
	f->at[f->n++] = (struct sock_filter){
		.code = BPF_JMP | BPF_JEQ | BPF_K, .jt = !is_equal, .jf = is_equal, .k = value};
	emit(f, BPF_RET | BPF_K, verdict);
}

static void keep_watched(struct filter *f, const struct watched *set, bool as_masters)
{
	for (unsigned i = 0; i < set->n; i++)
		if (!as_masters || set->at[i].has_members)
			end_if(f, true, htonl(set->at[i].index), KEEP);
}

static void load_attribute(struct filter *f, size_t header, uint16_t type, uint16_t width,
			   uint32_t if_missing)
{
	emit(f, BPF_LD | BPF_IMM, (uint32_t)NLMSG_SPACE(header));
	emit(f, BPF_LDX | BPF_IMM, type);
	emit(f, BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_NLATTR));
	end_if(f, true, 0, if_missing);
	emit(f, BPF_MISC | BPF_TAX, 0);
	emit(f, BPF_LD | width | BPF_IND, NLA_HDRLEN);
}

static void filter_links(struct filter *f, const struct watched *set)
{
	emit(f, BPF_LD | BPF_W | BPF_ABS, NLMSG_HDRLEN + offsetof(struct ifinfomsg, ifi_index));
	keep_watched(f, set, false);
	load_attribute(f, sizeof(struct ifinfomsg), IFLA_MASTER, BPF_W, DROP);
	keep_watched(f, set, true);
	emit(f, BPF_RET | BPF_K, DROP);
}

static void filter_addresses(struct filter *f, const struct watched *set)
{
	emit(f, BPF_LD | BPF_B | BPF_ABS, NLMSG_HDRLEN + offsetof(struct ifaddrmsg, ifa_scope));
	end_if(f, false, RT_SCOPE_LINK, KEEP);
	emit(f, BPF_LD | BPF_W | BPF_ABS, NLMSG_HDRLEN + offsetof(struct ifaddrmsg, ifa_index));
	keep_watched(f, set, false);
	emit(f, BPF_RET | BPF_K, DROP);
}

/* Link-local and multicast routes change only together with their link. */
static void filter_routes(struct filter *f, const struct watched *set)
{
	emit(f, BPF_LD | BPF_B | BPF_ABS, NLMSG_HDRLEN + offsetof(struct rtmsg, rtm_family));
	end_if(f, false, AF_INET6, KEEP);
	load_attribute(f, sizeof(struct rtmsg), RTA_DST, BPF_H, KEEP);
	end_if(f, true, 0xfe80, DROP);
	end_if(f, true, 0xff00, DROP);
	emit(f, BPF_RET | BPF_K, KEEP);
}

/* For the message RTM_NEW... and the RTM_DEL... that follows it. */
static void add_section(struct filter *f, uint16_t type, const struct watched *set,
			void (*body)(struct filter *f, const struct watched *set))
{
	unsigned short jump;

	emit(f, BPF_LD | BPF_H | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_type));
	emit(f, BPF_ALU | BPF_OR | BPF_K, htons(1));
	jump = f->n;
	emit(f, BPF_JMP | BPF_JEQ | BPF_K, htons(type | 1));
	body(f, set);
	f->at[jump].jf = (uint8_t)(f->n - jump - 1);
}

void netlink_watch_limit(struct netlink_watch *w, const struct watched *set)
{
	struct filter f = {0};

	if (!w)
		return;
	if (set->n <= WATCHED_MAX) {
		add_section(&f, RTM_NEWLINK, set, filter_links);
		add_section(&f, RTM_NEWADDR, set, filter_addresses);
		add_section(&f, RTM_NEWROUTE, set, filter_routes);
	}
	emit(&f, BPF_RET | BPF_K, KEEP);
	/* An outdated filter would hide changes. */
	if (setsockopt(w->fd, SOL_SOCKET, SO_ATTACH_FILTER,
		       &(struct sock_fprog){.len = f.n, .filter = f.at}, sizeof(struct sock_fprog)))
		(void)setsockopt(w->fd, SOL_SOCKET, SO_DETACH_FILTER, &(int){0}, sizeof(int));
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
