/* SPDX-License-Identifier: BSD-2-Clause */
/* Messages to the kernel's NBD client, with a socket in the kernel's place that answers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <linux/genetlink.h>
#include <linux/nbd-netlink.h>
#include <linux/netlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "serve/device/kernel.h"

#define FAMILY	31
#define BACKEND "xbd:vol0:0123456789abcdef"

static struct nbd_kernel k;
static int kernel; /* the other end */
static union {
	struct nlmsghdr head;
	char bytes[4096];
} asked;

static int setup(void **state)
{
	int fd[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fd))
		return -1;
	k = (struct nbd_kernel){.fd = fd[0], .family = FAMILY};
	kernel = fd[1];
	return 0;
}

static int teardown(void **state)
{
	close(k.fd);
	close(kernel);
	return 0;
}

/* What the kernel will say: an attribute as the answer, then how it went. */
static void answer(uint16_t type, const void *value, size_t bytes)
{
	struct {
		struct nlmsghdr head;
		struct genlmsghdr generic;
		struct nlattr a;
		char value[8];
	} m = {.a = {.nla_len = (uint16_t)(NLA_HDRLEN + bytes), .nla_type = type}};

	memcpy(m.value, value, bytes);
	m.head.nlmsg_len = (uint32_t)(NLMSG_LENGTH(GENL_HDRLEN) + NLA_ALIGN(NLA_HDRLEN + bytes));
	m.head.nlmsg_type = FAMILY;
	assert_int_equal(send(kernel, &m, m.head.nlmsg_len, 0), m.head.nlmsg_len);
}

static void end(int error)
{
	struct {
		struct nlmsghdr head;
		struct nlmsgerr e;
	} m = {.head = {.nlmsg_len = sizeof(m), .nlmsg_type = NLMSG_ERROR}, .e.error = error};

	assert_int_equal(send(kernel, &m, sizeof(m), 0), sizeof(m));
}

/* The command that the kernel got. */
static int command(void)
{
	ssize_t n = recv(kernel, &asked, sizeof(asked), MSG_DONTWAIT);
	const struct genlmsghdr *generic = NLMSG_DATA(&asked.head);

	assert_int_equal(n, asked.head.nlmsg_len);
	return generic->cmd;
}

/* The value of an attribute between two places of the message; NULL if it is not there. */
static const char *find_in(const char *at, const char *stop, uint16_t type, size_t *len)
{
	while (at < stop) {
		struct nlattr a;

		memcpy(&a, at, sizeof(a));
		assert_true(a.nla_len >= NLA_HDRLEN && at + a.nla_len <= stop);
		*len = a.nla_len - NLA_HDRLEN;
		if ((a.nla_type & NLA_TYPE_MASK) == type)
			return at + NLA_HDRLEN;
		at += NLA_ALIGN(a.nla_len);
	}
	return NULL;
}

static const char *find(uint16_t type, size_t *len)
{
	return find_in(asked.bytes + NLMSG_LENGTH(GENL_HDRLEN), asked.bytes + asked.head.nlmsg_len,
		       type, len);
}

static uint64_t number(uint16_t type)
{
	size_t len = 0;
	const char *value = find(type, &len);
	uint64_t v = 0;

	assert_non_null(value);
	assert_true(len <= sizeof(v));
	memcpy(&v, value, len);
	return v;
}

static int socket_in_message(void)
{
	size_t len;
	const char *all = find(NBD_ATTR_SOCKETS, &len), *one, *fd;
	int value;

	assert_non_null(all);
	one = find_in(all, all + len, NBD_SOCK_ITEM, &len);
	assert_non_null(one);
	fd = find_in(one, one + len, NBD_SOCK_FD, &len);
	assert_non_null(fd);
	assert_int_equal(len, sizeof(value));
	memcpy(&value, fd, sizeof(value));
	return value;
}

static void the_interface_is_found_by_its_name(void **state)
{
	uint16_t family = 77;
	size_t len;

	answer(CTRL_ATTR_FAMILY_ID, &family, sizeof(family));
	end(0);
	assert_int_equal(nbd_kernel_find(&k), 0);
	assert_int_equal(k.family, 77);
	assert_int_equal(command(), CTRL_CMD_GETFAMILY);
	assert_string_equal(find(CTRL_ATTR_FAMILY_NAME, &len), "nbd");
	end(-ENOENT);
	assert_int_equal(nbd_kernel_find(&k), -ENOENT);
}

static void a_device_waits_for_its_server_and_never_gives_up_a_connection(void **state)
{
	const struct nbd_offer offer = {.size = 1 << 30, .flags = 0x16d};
	uint32_t index = 5, got = 0;
	size_t len;

	answer(NBD_ATTR_INDEX, &index, sizeof(index));
	end(0);
	assert_int_equal(nbd_kernel_connect(&k, 42, &offer, 512, BACKEND, &got), 0);
	assert_int_equal(got, 5);
	assert_int_equal(command(), NBD_CMD_CONNECT);
	assert_int_equal(asked.head.nlmsg_type, FAMILY);
	assert_null(find(NBD_ATTR_INDEX, &len)); /* the kernel chooses */
	assert_int_equal(number(NBD_ATTR_SIZE_BYTES), 1 << 30);
	assert_int_equal(number(NBD_ATTR_BLOCK_SIZE_BYTES), 512);
	assert_int_equal(number(NBD_ATTR_SERVER_FLAGS), 0x16d);
	assert_int_equal(number(NBD_ATTR_TIMEOUT), 0);
	assert_true(number(NBD_ATTR_DEAD_CONN_TIMEOUT) > 86400);
	assert_string_equal(find(NBD_ATTR_BACKEND_IDENTIFIER, &len), BACKEND);
	assert_int_equal(socket_in_message(), 42);
}

static void a_refusal_is_told(void **state)
{
	const struct nbd_offer offer = {.size = 4096};
	uint32_t index;

	end(-EPERM);
	assert_int_equal(nbd_kernel_connect(&k, 42, &offer, 512, BACKEND, &index), -EPERM);
	end(0); /* without the number of the device */
	assert_int_equal(nbd_kernel_connect(&k, 42, &offer, 512, BACKEND, &index), -EPROTO);
	end(-EINVAL);
	assert_int_equal(nbd_kernel_reconnect(&k, 1, BACKEND, 3), -EINVAL);
}

static void changes_name_the_device_and_its_identifier(void **state)
{
	size_t len;

	end(0);
	assert_int_equal(nbd_kernel_reconnect(&k, 3, BACKEND, 9), 0);
	assert_int_equal(command(), NBD_CMD_RECONFIGURE);
	assert_int_equal(number(NBD_ATTR_INDEX), 3);
	assert_string_equal(find(NBD_ATTR_BACKEND_IDENTIFIER, &len), BACKEND);
	assert_int_equal(socket_in_message(), 9);
	assert_null(find(NBD_ATTR_SIZE_BYTES, &len)); /* that would wait for requests */

	end(0);
	assert_int_equal(nbd_kernel_resize(&k, 3, BACKEND, 1 << 20), 0);
	assert_int_equal(command(), NBD_CMD_RECONFIGURE);
	assert_int_equal(number(NBD_ATTR_SIZE_BYTES), 1 << 20);
	assert_null(find(NBD_ATTR_BLOCK_SIZE_BYTES, &len)); /* the device keeps its own */
	assert_null(find(NBD_ATTR_SOCKETS, &len));

	end(0);
	assert_int_equal(nbd_kernel_disconnect(&k, 3), 0);
	assert_int_equal(command(), NBD_CMD_DISCONNECT);
	assert_int_equal(number(NBD_ATTR_INDEX), 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_interface_is_found_by_its_name),
		TEST(a_device_waits_for_its_server_and_never_gives_up_a_connection),
		TEST(a_refusal_is_told),
		TEST(changes_name_the_device_and_its_identifier),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
