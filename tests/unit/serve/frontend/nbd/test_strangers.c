/* SPDX-License-Identifier: BSD-2-Clause */
/* Connections that prove nothing, beside the clients of a full NBD server. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

#include "served.h"

#define CONNS 4u

static struct sockaddr_storage tcp;
static struct sockaddr_in to;

static void open_with_tcp(struct fixture *f)
{
	to = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	*(struct sockaddr_in *)&tcp = to;
	f->cfg.tcp = &tcp;
	f->cfg.conns_max = CONNS;
	assert_int_equal(open_server(f), 0);
	to.sin_port = htons(nbd_server_port(f->server));
}

/* From 127.0.0.1 + `offset`. */
static int dial_from(unsigned offset)
{
	struct sockaddr_in from = {.sin_family = AF_INET,
				   .sin_addr.s_addr = htonl(INADDR_LOOPBACK + offset)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_false(bind(fd, (struct sockaddr *)&from, sizeof(from)) ||
		     connect(fd, (struct sockaddr *)&to, sizeof(to)));
	return fd;
}

static int greeted(struct fixture *f, int fd)
{
	uint8_t greeting[NBD_GREETING_BYTES];

	hear(f, fd, greeting, sizeof(greeting));
	return fd;
}

static void flush_and_close(struct fixture *f, int fd)
{
	command(fd, NBD_CMD_FLUSH, 1, 0, 0);
	hear_simple(f, fd, 1);
	close(fd);
}

static void the_oldest_handshake_makes_room_for_a_client(void **state)
{
	struct fixture *f = *state;
	int idle[CONNS], remote;

	open_with_tcp(f);
	for (unsigned i = 0; i < CONNS; i++)
		idle[i] = greeted(f, dial_from(0));
	assert_int_equal(nbd_server_conns(f->server), 0);
	assert_int_equal(blk_count_clients(&f->blk, CONNS), 0);
	remote = ready_tcp(f, &to);
	hear_end(f, idle[0]);
	assert_int_equal(nbd_server_conns(f->server), 1);
	assert_int_equal(blk_count_clients(&f->blk, CONNS), 1);
	assert_int_equal(nbd_server_counters(f->server)->e_handshake_evicted, 1);
	flush_and_close(f, remote);
	for (unsigned i = 1; i < CONNS; i++)
		close(idle[i]);
}

static void a_flood_displaces_only_its_own_connections(void **state)
{
	struct fixture *f = *state;
	int slow[2], flood[100];
	uint8_t reply[10];

	open_with_tcp(f);
	slow[0] = greeted(f, dial_from(0));
	slow[1] = greeted(f, dial());
	for (unsigned i = 0; i < 100; i++)
		flood[i] = dial_from(1);
	greeted(f, flood[99]);
	for (unsigned i = 0; i < 2; i++) {
		say(slow[i], "\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0\0", 20);
		hear(f, slow[i], reply, sizeof(reply));
		flush_and_close(f, slow[i]);
	}
	for (unsigned i = 0; i < 100; i++)
		close(flood[i]);
}

static void remote_clients_stay_and_leave_room_for_local_ones(void **state)
{
	struct fixture *f = *state;
	int fd[CONNS + NBD_UNIX_RESERVE];

	open_with_tcp(f);
	for (unsigned i = 0; i < CONNS; i++)
		fd[i] = ready_tcp(f, &to);
	hear_end(f, dial_from(1));
	for (unsigned i = CONNS; i < CONNS + NBD_UNIX_RESERVE; i++)
		fd[i] = ready(f);
	hear_end(f, dial());
	assert_int_equal(nbd_server_counters(f->server)->refused, 2);
	for (unsigned i = 0; i < CONNS + NBD_UNIX_RESERVE; i++)
		flush_and_close(f, fd[i]);
}

/* As when a mirror's primary is demoted, which a handshake does not prevent. */
static void a_client_that_finishes_late_is_refused_like_a_new_one(void **state)
{
	struct fixture *f = *state;
	uint8_t reply[16];
	int fd;

	open_with_tcp(f);
	fd = greeted(f, dial());
	f->blk.fences_new = true;
	say(fd, "\0\0\0\3IHAVEOPT\0\0\0\1\0\0\0\0", 20);
	hear(f, fd, reply, 10);
	command(fd, NBD_CMD_WRITE_ZEROES, 1, 0, 4096);
	hear(f, fd, reply, sizeof(reply));
	assert_int_not_equal(nbd_get32(reply + 4), 0);
	close(fd);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(the_oldest_handshake_makes_room_for_a_client),
		TEST(a_flood_displaces_only_its_own_connections),
		TEST(remote_clients_stay_and_leave_room_for_local_ones),
		TEST(a_client_that_finishes_late_is_refused_like_a_new_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
