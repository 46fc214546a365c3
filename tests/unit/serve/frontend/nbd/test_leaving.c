/* SPDX-License-Identifier: BSD-2-Clause */
/* Clients that close their sending side, on real sockets. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "served.h"

/* Sends more writes than there are buffers for, and a last command without a reply. */
static void send_all(struct fixture *f, int fd, unsigned writes, bool disc)
{
	static uint8_t data[CO_CHUNK];

	for (unsigned i = 0; i < writes; i++) {
		memset(data, (int)i + 1, sizeof(data));
		command(fd, NBD_CMD_WRITE, i, i * CO_CHUNK, CO_CHUNK);
		for (unsigned part = 0; part < 4; part++) {
			say(fd, data + part * CO_CHUNK / 4, CO_CHUNK / 4);
			turns(f, 3);
		}
	}
	if (disc)
		command(fd, NBD_CMD_DISC, 0, 0, 0);
	assert_int_equal(shutdown(fd, SHUT_WR), 0);
}

/* A client that said goodbye, or only closed its sending side, still gets all answers. */
static void a_client_that_sends_no_more_loses_nothing(void **state)
{
	struct fixture *f = *state;
	struct sockaddr_storage addr = {.ss_family = AF_INET};
	struct sockaddr_in *in = (struct sockaddr_in *)&addr;

	in->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	f->cfg.tcp = &addr;
	f->blk_cfg.mem_bytes = 4 << 20; /* 21 large buffers, 11 for one */
	f->cfg.conns_max = 4;
	assert_int_equal(open_server(f), 0);
	in->sin_port = htons(nbd_server_port(f->server));
	for (unsigned round = 0; round < 4; round++) {
		int fd = round < 2 ? ready(f) : ready_tcp(f, in), other = ready(f);

		memset(f->memory.data, 0, SIZE);
		send_all(f, fd, 12, round % 2);
		assert_true(f->memory.n > 0 && f->memory.n < 12);
		command(other, NBD_CMD_FLUSH, 99, 0, 0); /* another client is no reason either */
		turns(f, 10);
		for (unsigned i = 0; i < 12; i++)
			hear_any(f, fd);
		for (unsigned i = 0; i < 12; i++)
			assert_int_equal(f->memory.data[i * CO_CHUNK + CO_CHUNK - 1], i + 1);
		hear_end(f, fd);
		hear_simple(f, other, 99);
		close(other);
		turns(f, 5);
	}
	assert_int_equal(nbd_server_counters(f->server)->dropped, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_client_that_sends_no_more_loses_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
