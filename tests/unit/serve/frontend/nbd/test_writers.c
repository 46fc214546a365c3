/* SPDX-License-Identifier: BSD-2-Clause */
/* Old writers that reconnect, and late writes of closed sockets, on real sockets. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "served.h"

#define BYTES 4096u

/* Of the only client: this process, or its address. */
static enum nbd_writer record;
static struct nbd_identity recorded;
static bool address_is_old;
static struct sockaddr_storage address;

static void recall(void *ctx, const struct nbd_identity *id, struct blk_channel *ch)
{
	const struct writer_record current = {.volume = {{1}}};

	ch->blk->history = (struct writer_history){.volume = current.volume, .is_known = true};
	if (!strcmp(id->name, recorded.name) && record != NBD_WRITER_NEW)
		blk_channel_adopt_writer(ch, record == NBD_WRITER_CURRENT ? &current : NULL);
}

static void remember(void *ctx, const struct nbd_identity *id, enum nbd_writer writer)
{
	recorded = *id;
	record = writer;
	if (!id->is_process)
		address_is_old = writer == NBD_WRITER_OLD;
}

static void start_server(struct fixture *f)
{
	struct sockaddr_in *in = (struct sockaddr_in *)&address;

	*in = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	assert_int_equal(open_server(f), 0);
	in->sin_port = htons(nbd_server_port(f->server));
}

static struct fixture *start(void **state)
{
	static const struct nbd_writer_ops ops = {recall, remember};
	struct fixture *f = *state;

	record = NBD_WRITER_NEW;
	address_is_old = false;
	f->cfg.tcp = &address;
	f->cfg.callbacks.writers = &ops;
	start_server(f);
	return f;
}

static void restart_server(struct fixture *f, int fd)
{
	close_server(f);
	close(fd);
	start_server(f);
}

static int connect_tcp(struct fixture *f)
{
	return ready_tcp(f, (struct sockaddr_in *)&address);
}

static void send_data(int fd, uint8_t value, size_t bytes)
{
	uint8_t data[BYTES];

	memset(data, value, bytes);
	say(fd, data, bytes);
}

static void send_write(int fd, uint8_t value)
{
	command(fd, NBD_CMD_WRITE, value, 0, BYTES);
	send_data(fd, value, BYTES);
}

static uint32_t write_block(struct fixture *f, int fd, uint8_t value)
{
	uint8_t reply[NBD_SIMPLE_BYTES];

	send_write(fd, value);
	hear(f, fd, reply, sizeof(reply));
	assert_int_equal(nbd_get32(reply), NBD_SIMPLE_MAGIC);
	assert_int_equal(nbd_get64(reply + 8), value);
	return nbd_get32(reply + 4);
}

/* Returns when the server has closed the connection, too. */
static void hang_up(struct fixture *f, int fd)
{
	unsigned before = nbd_server_conns(f->server);
	uint64_t until_ns = loop_now(&f->loop) + 10 * 1000000000ull;

	close(fd);
	while (nbd_server_conns(f->server) == before) {
		assert_true(loop_now(&f->loop) < until_ns);
		turns(f, 1);
		memory_run(&f->memory, 1000);
	}
}

static void a_writer_is_judged_by_its_record_after_a_restart(void **state)
{
	struct fixture *f = start(state);
	int fd = ready(f);

	send_write(fd, 1);
	turns(f, 5);
	assert_int_equal(record, NBD_WRITER_CURRENT); /* before the write completes */
	memory_run(&f->memory, 1000);
	hear_any(f, fd);
	restart_server(f, fd);
	assert_int_equal(record, NBD_WRITER_CURRENT);
	fd = ready(f);
	assert_int_equal(write_block(f, fd, 2), 0);
	restart_server(f, fd);
	record = NBD_WRITER_OLD;
	fd = ready(f);
	assert_int_equal(write_block(f, fd, 3), NBD_ESHUTDOWN);
	assert_int_equal(f->memory.data[0], 2);
	close(fd);
}

static void a_held_writer_is_judged_after_the_handover(void **state)
{
	struct fixture *f = start(state);
	uint8_t reply[NBD_SIMPLE_BYTES];
	int fd = ready(f);

	assert_int_equal(write_block(f, fd, 1), 0);
	restart_server(f, fd);
	blk_hold(&f->blk);
	fd = ready(f);
	send_write(fd, 2);
	turns(f, 5);
	assert_true(blk_waiters(&f->blk).writer);
	record = NBD_WRITER_OLD;
	blk_resume(&f->blk);
	nbd_server_verify_writers(f->server);
	hear(f, fd, reply, sizeof(reply));
	assert_int_equal(nbd_get32(reply + 4), NBD_ESHUTDOWN);
	close(fd);
}

/* As nbdkit's retry filter does. */
static void a_refused_process_stays_fenced_when_it_disconnects_and_retries(void **state)
{
	struct fixture *f = start(state);
	int fd = ready(f);

	assert_int_equal(write_block(f, fd, 1), 0);
	assert_int_equal(blk_fence_writers(&f->blk), 1);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(write_block(f, fd, 2), NBD_ESHUTDOWN);
		command(fd, NBD_CMD_DISC, 0, 0, 0);
		hang_up(f, fd);
		hang_up(f, ready(f)); /* a connection without requests proves nothing */
		fd = ready(f);
	}
	close(fd);
}

static void a_process_is_new_after_it_has_closed_its_last_connection(void **state)
{
	struct fixture *f = start(state);
	int fd = ready(f), idle = ready(f);

	assert_int_equal(write_block(f, fd, 1), 0);
	hang_up(f, fd);
	assert_int_equal(record, NBD_WRITER_CURRENT);
	hang_up(f, idle);
	assert_int_equal(record, NBD_WRITER_NEW);
}

static void a_process_is_new_if_it_connects_directly_after_closing(void **state)
{
	struct fixture *f = start(state);
	int fd = ready(f);

	assert_int_equal(write_block(f, fd, 1), 0);
	record = NBD_WRITER_OLD;
	close(fd);
	fd = ready(f);
	assert_int_equal(write_block(f, fd, 2), 0);
	close(fd);
}

static void a_process_that_gives_up_on_a_request_keeps_its_record(void **state)
{
	struct fixture *f = start(state);
	int fd = ready(f), other = ready(f);

	assert_int_equal(write_block(f, other, 1), 0);
	send_write(fd, 2);
	assert_int_equal(shutdown(fd, SHUT_WR), 0);
	turns(f, 10);
	hang_up(f, fd);
	hang_up(f, other);
	assert_int_equal(record, NBD_WRITER_CURRENT);
}

static void a_refused_address_stays_fenced_until_its_client_hangs_up(void **state)
{
	struct fixture *f = start(state);
	int fd = connect_tcp(f), other;

	assert_int_equal(write_block(f, fd, 1), 0);
	assert_int_equal(record, NBD_WRITER_NEW);
	assert_int_equal(blk_fence_writers(&f->blk), 1);
	assert_int_equal(write_block(f, fd, 2), NBD_ESHUTDOWN);
	other = connect_tcp(f);
	assert_int_equal(write_block(f, other, 3), 0);
	hang_up(f, other);
	restart_server(f, fd);
	fd = connect_tcp(f);
	assert_int_equal(write_block(f, fd, 4), NBD_ESHUTDOWN);
	hang_up(f, fd);
	fd = connect_tcp(f);
	assert_int_equal(write_block(f, fd, 5), 0);
	close(fd);
}

/* The block layer would take a loopback address for this host. */
static int connect_from_machine(struct fixture *f)
{
	int fd = connect_tcp(f);

	LIST_LAST(struct blk_channel, &f->blk.channels, link)->machine.address[0] = 1;
	return fd;
}

static void a_displaced_address_stays_fenced_without_a_refusal(void **state)
{
	struct fixture *f = start(state);
	int fd = connect_from_machine(f), next;

	assert_int_equal(write_block(f, fd, 1), 0);
	next = ready(f);
	assert_int_equal(write_block(f, next, 2), 0);
	close(next);
	restart_server(f, fd);
	assert_true(address_is_old);
}

static void a_write_of_a_closed_socket_does_not_undo_a_later_one(void **state)
{
	struct fixture *f = start(state);

	for (size_t early = 0; early < BYTES; early += BYTES / 2) {
		int old = connect_tcp(f), next;

		assert_int_equal(write_block(f, old, 1), 0);
		if (early) {
			command(old, NBD_CMD_WRITE, 2, 0, BYTES);
			send_data(old, 2, early);
		}
		next = connect_tcp(f);
		assert_int_equal(write_block(f, next, 3), 0);
		if (!early)
			command(old, NBD_CMD_WRITE, 2, 0, BYTES);
		send_data(old, 2, BYTES - early);
		assert_int_equal(shutdown(old, SHUT_RDWR), 0);
		hang_up(f, old);
		assert_int_equal(f->memory.data[0], 3);
		hang_up(f, next);
	}
}

static void connections_of_one_client_write_whenever_they_were_opened(void **state)
{
	struct fixture *f = start(state);
	int fd[3];

	for (unsigned n = 0; n < 3; n++) {
		fd[n] = connect_tcp(f);
		for (unsigned i = n + 1; i--;)
			assert_int_equal(write_block(f, fd[i], (uint8_t)(i + 1)), 0);
	}
	hang_up(f, fd[2]);
	fd[2] = connect_tcp(f);
	send_write(fd[2], 9);
	assert_int_equal(shutdown(fd[2], SHUT_WR), 0); /* it still waits for its reply */
	hear_simple(f, fd[2], 9);
	for (unsigned i = 0; i < 3; i++)
		close(fd[i]);
}

static void a_reused_pid_is_another_process(void **state)
{
	struct sockaddr_storage local = {.ss_family = AF_UNIX};
	struct nbd_process earlier;
	struct nbd_identity id;
	int pair[2];
	pid_t child;

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	nbd_identify(pair[0], &local, &id);
	close(pair[0]);
	close(pair[1]);
	assert_true(id.is_process && id.process.start && id.process.pid == (uint64_t)getpid());
	assert_false(nbd_process_has_ended(&id.process));
	earlier = id.process;
	earlier.serial -= earlier.serial != 0;
	earlier.start--;
	assert_true(nbd_process_has_ended(&earlier));
	earlier.serial = 0;
	assert_true(nbd_process_has_ended(&earlier));
	earlier.pid_ns++; /* its PID means nothing here */
	assert_false(nbd_process_has_ended(&earlier));
	earlier.boot[0] ^= 1;
	assert_true(nbd_process_has_ended(&earlier));
	child = fork();
	if (!child)
		_exit(0);
	assert_int_equal(waitpid(child, NULL, 0), child);
	id.process.pid = (uint64_t)child;
	assert_true(nbd_process_has_ended(&id.process));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_writer_is_judged_by_its_record_after_a_restart),
		TEST(a_held_writer_is_judged_after_the_handover),
		TEST(a_refused_process_stays_fenced_when_it_disconnects_and_retries),
		TEST(a_process_is_new_after_it_has_closed_its_last_connection),
		TEST(a_process_is_new_if_it_connects_directly_after_closing),
		TEST(a_process_that_gives_up_on_a_request_keeps_its_record),
		TEST(a_refused_address_stays_fenced_until_its_client_hangs_up),
		TEST(a_displaced_address_stays_fenced_without_a_refusal),
		TEST(a_write_of_a_closed_socket_does_not_undo_a_later_one),
		TEST(connections_of_one_client_write_whenever_they_were_opened),
		cmocka_unit_test(a_reused_pid_is_another_process),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
