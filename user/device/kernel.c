/* SPDX-License-Identifier: BSD-2-Clause */
#include "device/kernel.h"

#include <errno.h>
#include <linux/genetlink.h>
#include <linux/nbd-netlink.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>

#include "base/assert.h"

/* Requests wait that long for a server that went away: until it is back, or the device is taken
 * away. */
#define WAIT_SECONDS (10ull * 365 * 86400)

union message {
	struct nlmsghdr head;
	char bytes[4096];
};

static void begin(union message *m, uint16_t family, uint8_t command)
{
	struct genlmsghdr *generic = NLMSG_DATA(&m->head);

	memset(m, 0, sizeof(*m));
	m->head = (struct nlmsghdr){.nlmsg_len = NLMSG_LENGTH(GENL_HDRLEN),
				    .nlmsg_type = family,
				    .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK};
	generic->cmd = command;
	generic->version = 1;
}

static struct nlattr *add(union message *m, uint16_t type, const void *value, size_t bytes)
{
	struct nlattr *a = (struct nlattr *)(m->bytes + m->head.nlmsg_len);

	XBD_ASSERT(m->head.nlmsg_len + NLA_HDRLEN + NLA_ALIGN(bytes) <= sizeof(*m));
	a->nla_type = type;
	a->nla_len = (uint16_t)(NLA_HDRLEN + bytes);
	if (bytes)
		memcpy((char *)a + NLA_HDRLEN, value, bytes);
	m->head.nlmsg_len += NLA_ALIGN(a->nla_len);
	return a;
}

static void add_u64(union message *m, uint16_t type, uint64_t value)
{
	add(m, type, &value, sizeof(value));
}

/* What was added since belongs to this attribute. */
static void enclose(union message *m, struct nlattr *a)
{
	a->nla_len = (uint16_t)(m->bytes + m->head.nlmsg_len - (char *)a);
}

static void add_socket(union message *m, int fd)
{
	struct nlattr *all = add(m, NBD_ATTR_SOCKETS | NLA_F_NESTED, NULL, 0);
	struct nlattr *one = add(m, NBD_SOCK_ITEM | NLA_F_NESTED, NULL, 0);

	add(m, NBD_SOCK_FD, &fd, sizeof(fd));
	enclose(m, one);
	enclose(m, all);
}

/* The attribute of an answer, copied to `to` if it is there. */
static bool take(const union message *m, uint16_t type, void *to, size_t bytes)
{
	size_t at = NLMSG_LENGTH(GENL_HDRLEN), end = m->head.nlmsg_len;
	struct nlattr a;

	while (at + NLA_HDRLEN <= end) {
		memcpy(&a, m->bytes + at, sizeof(a));
		if (a.nla_len < NLA_HDRLEN || at + a.nla_len > end)
			return false;
		if ((a.nla_type & NLA_TYPE_MASK) == type && a.nla_len >= NLA_HDRLEN + bytes) {
			memcpy(to, m->bytes + at + NLA_HDRLEN, bytes);
			return true;
		}
		at += NLA_ALIGN(a.nla_len);
	}
	return false;
}

/*
 * Send the message and wait for its end: an error number, 0 for none. What was asked for comes
 * before it; the attribute `type` of that goes to `to`, and has to be there unless `to` is NULL.
 */
static int ask(int fd, union message *m, uint16_t type, void *to, size_t bytes)
{
	bool found = !to;
	int err;

	if (send(fd, m, m->head.nlmsg_len, 0) < 0)
		return -errno;
	for (;;) {
		ssize_t n = recv(fd, m, sizeof(*m), 0);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		if ((size_t)n < sizeof(m->head) || m->head.nlmsg_len > (size_t)n)
			return -EPROTO;
		if (m->head.nlmsg_type == NLMSG_ERROR)
			break;
		if (to)
			found |= take(m, type, to, bytes);
	}
	if (m->head.nlmsg_len < NLMSG_LENGTH(sizeof(err)))
		return -EPROTO;
	memcpy(&err, NLMSG_DATA(&m->head), sizeof(err));
	return err || found ? err : -EPROTO;
}

int nbd_kernel_find(struct nbd_kernel *k)
{
	union message m;

	begin(&m, GENL_ID_CTRL, CTRL_CMD_GETFAMILY);
	add(&m, CTRL_ATTR_FAMILY_NAME, NBD_GENL_FAMILY_NAME, sizeof(NBD_GENL_FAMILY_NAME));
	return ask(k->fd, &m, CTRL_ATTR_FAMILY_ID, &k->family, sizeof(k->family));
}

int nbd_kernel_connect(struct nbd_kernel *k, int fd, const struct nbd_offer *offer,
		       const char *backend, uint32_t *index)
{
	union message m;

	begin(&m, k->family, NBD_CMD_CONNECT);
	add_u64(&m, NBD_ATTR_SIZE_BYTES, offer->size);
	add_u64(&m, NBD_ATTR_BLOCK_SIZE_BYTES, NBD_KERNEL_BLOCK_BYTES);
	add_u64(&m, NBD_ATTR_SERVER_FLAGS, offer->flags);
	add_u64(&m, NBD_ATTR_TIMEOUT, 0); /* no request waits too long */
	add_u64(&m, NBD_ATTR_DEAD_CONN_TIMEOUT, WAIT_SECONDS);
	add(&m, NBD_ATTR_BACKEND_IDENTIFIER, backend, strlen(backend) + 1);
	add_socket(&m, fd);
	return ask(k->fd, &m, NBD_ATTR_INDEX, index, sizeof(*index));
}

/* A message about a device that exists. */
static void begin_change(union message *m, const struct nbd_kernel *k, uint32_t index,
			 const char *backend)
{
	begin(m, k->family, NBD_CMD_RECONFIGURE);
	add(m, NBD_ATTR_INDEX, &index, sizeof(index));
	add(m, NBD_ATTR_BACKEND_IDENTIFIER, backend, strlen(backend) + 1);
}

int nbd_kernel_reconnect(struct nbd_kernel *k, uint32_t index, const char *backend, int fd)
{
	union message m;

	begin_change(&m, k, index, backend);
	add_socket(&m, fd);
	return ask(k->fd, &m, 0, NULL, 0);
}

int nbd_kernel_resize(struct nbd_kernel *k, uint32_t index, const char *backend, uint64_t size)
{
	union message m;

	begin_change(&m, k, index, backend);
	add_u64(&m, NBD_ATTR_SIZE_BYTES, size);
	add_u64(&m, NBD_ATTR_BLOCK_SIZE_BYTES, NBD_KERNEL_BLOCK_BYTES);
	return ask(k->fd, &m, 0, NULL, 0);
}

int nbd_kernel_disconnect(struct nbd_kernel *k, uint32_t index)
{
	union message m;

	begin(&m, k->family, NBD_CMD_DISCONNECT);
	add(&m, NBD_ATTR_INDEX, &index, sizeof(index));
	return ask(k->fd, &m, 0, NULL, 0);
}
