/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/device/kernel.h"

#include <errno.h>
#include <linux/genetlink.h>
#include <linux/nbd-netlink.h>
#include <stdbool.h>
#include <string.h>

#include "base/assert.h"
#include "sys/io/netlink.h"

/* Requests wait that long for a server that went away: until it is back, or the device is taken
 * away. */
#define WAIT_SECONDS (10ull * 365 * 86400)

/* One attribute of a reply. */
struct result {
	uint16_t type;
	void *to;
	size_t bytes;
	bool found;
};

static void begin(union netlink_request *m, uint16_t family, uint8_t command)
{
	struct genlmsghdr *generic = netlink_start(m, family, 0, sizeof(*generic));

	generic->cmd = command;
	generic->version = 1;
}

static void add_backend(union netlink_request *m, const char *backend)
{
	XBD_ASSERT(strlen(backend) < sizeof(*m) / 2);
	mnl_attr_put_strz(&m->h, NBD_ATTR_BACKEND_IDENTIFIER, backend);
}

static void add_socket(union netlink_request *m, int fd)
{
	struct nlattr *all = mnl_attr_nest_start(&m->h, NBD_ATTR_SOCKETS);
	struct nlattr *one = mnl_attr_nest_start(&m->h, NBD_SOCK_ITEM);

	mnl_attr_put_u32(&m->h, NBD_SOCK_FD, (uint32_t)fd);
	mnl_attr_nest_end(&m->h, one);
	mnl_attr_nest_end(&m->h, all);
}

static void read_result(void *ctx, const struct nlmsghdr *h)
{
	struct result *r = ctx;

	r->found |=
		netlink_copy(r->to, r->bytes, netlink_attr(h, GENL_HDRLEN, r->type)) == r->bytes;
}

static int query(int fd, const union netlink_request *m, uint16_t type, void *to, size_t bytes)
{
	struct result r = {type, to, bytes};

	return netlink_call(fd, m, read_result, &r) ?: r.found ? 0 : -EPROTO;
}

int nbd_kernel_find(struct nbd_kernel *k)
{
	union netlink_request m;

	begin(&m, GENL_ID_CTRL, CTRL_CMD_GETFAMILY);
	mnl_attr_put_strz(&m.h, CTRL_ATTR_FAMILY_NAME, NBD_GENL_FAMILY_NAME);
	return query(k->fd, &m, CTRL_ATTR_FAMILY_ID, &k->family, sizeof(k->family));
}

int nbd_kernel_connect(struct nbd_kernel *k, int fd, const struct nbd_offer *offer,
		       uint32_t sector_size, const char *backend, uint32_t *index)
{
	union netlink_request m;

	begin(&m, k->family, NBD_CMD_CONNECT);
	mnl_attr_put_u64(&m.h, NBD_ATTR_SIZE_BYTES, offer->size);
	mnl_attr_put_u64(&m.h, NBD_ATTR_BLOCK_SIZE_BYTES, sector_size);
	mnl_attr_put_u64(&m.h, NBD_ATTR_SERVER_FLAGS, offer->flags);
	mnl_attr_put_u64(&m.h, NBD_ATTR_TIMEOUT, 0); /* no request waits too long */
	mnl_attr_put_u64(&m.h, NBD_ATTR_DEAD_CONN_TIMEOUT, WAIT_SECONDS);
	add_backend(&m, backend);
	add_socket(&m, fd);
	return query(k->fd, &m, NBD_ATTR_INDEX, index, sizeof(*index));
}

/* A message about a device that exists. */
static void begin_change(union netlink_request *m, const struct nbd_kernel *k, uint32_t index,
			 const char *backend)
{
	begin(m, k->family, NBD_CMD_RECONFIGURE);
	mnl_attr_put_u32(&m->h, NBD_ATTR_INDEX, index);
	add_backend(m, backend);
}

int nbd_kernel_reconnect(struct nbd_kernel *k, uint32_t index, const char *backend, int fd)
{
	union netlink_request m;

	begin_change(&m, k, index, backend);
	add_socket(&m, fd);
	return netlink_call(k->fd, &m, NULL, NULL);
}

int nbd_kernel_resize(struct nbd_kernel *k, uint32_t index, const char *backend, uint64_t size)
{
	union netlink_request m;

	begin_change(&m, k, index, backend);
	mnl_attr_put_u64(&m.h, NBD_ATTR_SIZE_BYTES, size);
	return netlink_call(k->fd, &m, NULL, NULL);
}

int nbd_kernel_disconnect(struct nbd_kernel *k, uint32_t index)
{
	union netlink_request m;

	begin(&m, k->family, NBD_CMD_DISCONNECT);
	mnl_attr_put_u32(&m.h, NBD_ATTR_INDEX, index);
	return netlink_call(k->fd, &m, NULL, NULL);
}
