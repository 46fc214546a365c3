/* SPDX-License-Identifier: BSD-2-Clause */
/* Blocking netlink requests. Callers add and read attributes with libmnl. */
#ifndef XBD_IO_NETLINK_H
#define XBD_IO_NETLINK_H

#include <libmnl/libmnl.h>

/* libmnl does not check for room: all requests are far shorter. */
union netlink_request {
	struct nlmsghdr h;
	char bytes[4096];
};
/* Starts a request. Returns the zeroed header of its family, which has `header` bytes. */
void *netlink_start(union netlink_request *r, uint16_t type, uint16_t flags, size_t header);

/*
 * Sends a request on the socket fd and passes each reply to fn, which may be NULL. Returns 0 or a
 * negative errno, which may be the kernel's reply.
 */
typedef void netlink_fn(void *ctx, const struct nlmsghdr *reply);
int netlink_call(int fd, const union netlink_request *r, netlink_fn *fn, void *ctx);
/* Likewise on a temporary rtnetlink socket, so fn may send requests of its own. */
int netlink_call_route(const union netlink_request *r, netlink_fn *fn, void *ctx);

/* These return NULL if there is no such attribute, or no `nest`. */
const struct nlattr *netlink_attr(const struct nlmsghdr *h, size_t header, uint16_t type);
const struct nlattr *netlink_nested(const struct nlattr *nest, uint16_t type);
/* Copies up to `size` bytes of the payload and returns their number; 0 if `a` is NULL. */
size_t netlink_copy(void *to, size_t size, const struct nlattr *a);

#endif
