/* SPDX-License-Identifier: BSD-2-Clause */
/* The memory of UDP receive buffers, with any page size. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/net/udp/udp_private.h"

static struct loop loop;
static uint8_t datagram[200];
static unsigned received;
static const uint8_t *last_seen[UDP_RX_BUFFERS];

static void check_datagrams(void *ctx, const struct udp_arrival *a, const struct xbd_packet *p,
			    unsigned count)
{
	assert_int_equal(count, 1);
	assert_int_equal(p->len, sizeof(datagram));
	assert_memory_equal(p->bytes, datagram, sizeof(datagram));
	last_seen[received++ % UDP_RX_BUFFERS] = p->bytes;
}

/* All are in their buffers before the first buffer is returned. */
static void send_burst(int fd, unsigned count)
{
	unsigned expected = received + count;

	while (count--)
		assert_int_equal(write(fd, datagram, sizeof(datagram)), sizeof(datagram));
	while (received < expected)
		assert_int_equal(loop_turn(&loop, true), 0);
}

static void idle_buffers_are_freed_without_their_neighbors(void **state)
{
	static const struct udp_ops ops = {.rx = check_datagrams};
	struct net_counters counters = {0};
	struct addresses listen = {.n = 1};
	struct sockaddr_storage to;
	int fd = socket(AF_INET, SOCK_DGRAM, 0);
	unsigned surplus;
	struct udp *u;
	char why[256];

	memset(datagram, 'x', sizeof(datagram));
	*(struct sockaddr_in *)&listen.at[0] = (struct sockaddr_in){
		.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	assert_int_equal(loop_init(&loop, 256, 8), 0);
	assert_int_equal(udp_open(&u, &loop, &listen, &ops, NULL, &counters, why), 0);
	udp_address(u, 0, &to);
	assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
	send_burst(fd, 2 * UDP_RX_FEW);
	surplus = UDP_RX_BUFFERS - u->rx.nspare - UDP_RX_FEW;
	assert_true(surplus >= UDP_RX_FEW);

	u->rx.busy_ns -= 60 * NS_S;
	for (received = 0; received < surplus;)
		send_burst(fd, 4);
	assert_int_equal(u->rx.nspare, UDP_RX_BUFFERS - UDP_RX_FEW);
	for (unsigned i = 0; i < surplus; i++)
		assert_int_equal(*last_seen[i], 0);

	close(fd);
	udp_close(u);
	for (int i = 0; i < 4; i++)
		assert_int_equal(loop_turn(&loop, false), 0);
	loop_free(&loop);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(idle_buffers_are_freed_without_their_neighbors),
	};

	return cmocka_run_group_tests_name("net-udp-buffers", tests, NULL, NULL);
}
