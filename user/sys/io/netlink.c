/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/netlink.h"

#include <errno.h>
#include <string.h>

#define REPLY_BYTES (32u << 10) /* the kernel's limit for one datagram */

void *netlink_start(union netlink_request *r, uint16_t type, uint16_t flags, size_t header)
{
	memset(r, 0, sizeof(*r)); /* libmnl 1.0.4 does not clear padding */
	mnl_nlmsg_put_header(r)->nlmsg_type = type;
	r->h.nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags;
	return mnl_nlmsg_put_extra_header(&r->h, header);
}

/*
 * Returns 1 if more datagrams follow. Unlike mnl_cb_run(), this accepts a dump during which the
 * table has changed, as it often does on a host that starts containers.
 */
static int read_replies(const struct nlmsghdr *h, int len, netlink_fn *fn, void *ctx)
{
	for (; mnl_nlmsg_ok(h, len); h = mnl_nlmsg_next(h, &len)) {
		const struct nlmsgerr *ack = mnl_nlmsg_get_payload(h);

		if (h->nlmsg_type == NLMSG_DONE)
			return 0;
		if (h->nlmsg_type == NLMSG_ERROR)
			return mnl_nlmsg_get_payload_len(h) < sizeof(*ack) ? -EPROTO : ack->error;
		if (fn)
			fn(ctx, h);
	}
	return len > 0 ? -EPROTO : 1;
}

int netlink_call(int fd, const union netlink_request *r, netlink_fn *fn, void *ctx)
{
	struct nlmsghdr reply[REPLY_BYTES / sizeof(struct nlmsghdr)];
	int more = send(fd, r, r->h.nlmsg_len, 0) < 0 ? -errno : 1;

	while (more > 0) {
		ssize_t len = TEMP_FAILURE_RETRY(recv(fd, reply, sizeof(reply), 0));

		if (len <= 0)
			return len ? -errno : -EPROTO;
		more = read_replies(reply, (int)len, fn, ctx);
	}
	return more;
}

int netlink_call_route(const union netlink_request *r, netlink_fn *fn, void *ctx)
{
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE), err;

	if (fd < 0)
		return -errno;
	err = netlink_call(fd, r, fn, ctx);
	close(fd);
	return err;
}

static const struct nlattr *find_attr(const struct nlattr *a, const char *end, uint16_t type)
{
	for (; mnl_attr_ok(a, (int)(end - (const char *)a)); a = mnl_attr_next(a))
		if (mnl_attr_get_type(a) == type)
			return a;
	return NULL;
}

const struct nlattr *netlink_attr(const struct nlmsghdr *h, size_t header, uint16_t type)
{
	return find_attr(mnl_nlmsg_get_payload_offset(h, header), mnl_nlmsg_get_payload_tail(h),
			 type);
}

const struct nlattr *netlink_nested(const struct nlattr *nest, uint16_t type)
{
	return nest ? find_attr(mnl_attr_get_payload(nest), (const char *)nest + nest->nla_len,
				type)
		    : NULL;
}

size_t netlink_copy(void *to, size_t size, const struct nlattr *a)
{
	if (!a)
		return 0;
	if (size > mnl_attr_get_payload_len(a))
		size = mnl_attr_get_payload_len(a);
	memcpy(to, mnl_attr_get_payload(a), size);
	return size;
}
