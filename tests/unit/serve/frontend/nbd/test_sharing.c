/* SPDX-License-Identifier: BSD-2-Clause */
/* The NBD server as one of several users of a loop: its wake-ups, its turns and its memory. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/time.h"
#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/server_private.h"
#include "served.h"

static struct loop_tasks tasks;
static struct loop_task task;
static struct blk_group group;
static uint8_t data[CO_CHUNK];

static void use_task(struct fixture *f)
{
	loop_tasks_init(&tasks, &f->loop);
	loop_task_init(&task, &tasks, NULL);
	f->cfg.task = &task;
}

/* One iteration. True: it has woken the task, which has then run. */
static bool is_woken(struct fixture *f, bool may_sleep)
{
	loop_task_cancel(&task);
	assert_int_equal(loop_receive(&f->loop, may_sleep), 0);
	if (!loop_tasks_are_ready(&tasks))
		return false;
	blk_run(&f->blk);
	nbd_server_run(f->server);
	return true;
}

static void a_request_wakes_the_task_once(void **state)
{
	struct fixture *f = *state;
	uint64_t cqes;
	int fd;

	use_task(f);
	assert_int_equal(open_server(f), 0);
	fd = ready(f);
	turns(f, 3);
	cqes = f->loop.stats.cqes;
	command(fd, NBD_CMD_WRITE, 1, 0, 4096);
	say(fd, data, 4096);
	assert_true(is_woken(f, false));
	assert_int_equal(memory_run(&f->memory, 1), 1);
	nbd_server_run(f->server);
	assert_false(is_woken(f, false));
	assert_int_equal(recv(fd, data, sizeof(data), MSG_DONTWAIT), NBD_SIMPLE_BYTES);
	assert_int_equal(f->loop.stats.cqes - cqes, 2);
	close(fd);
	assert_true(is_woken(f, false));
}

static void connections_and_timeouts_wake_the_task(void **state)
{
	struct fixture *f = *state;
	int fd;

	use_task(f);
	f->cfg.handshake_ms = 100;
	assert_int_equal(open_server(f), 0);
	assert_false(is_woken(f, false));
	fd = dial();
	nbd_server_take(f->server, accept(f->listener, NULL, NULL));
	nbd_server_run(f->server);
	while (!f->server->count.e_handshake_timeout)
		assert_true(is_woken(f, true));
	close(fd);
}

static void closing_takes_steps_and_does_not_turn_the_loop(void **state)
{
	struct fixture *f = *state;
	uint64_t before;
	int fd;

	use_task(f);
	assert_int_equal(open_server(f), 0);
	fd = ready(f);
	command(fd, NBD_CMD_READ, 1, 0, SIZE); /* the client never reads it */
	turns(f, 2);
	memory_run(&f->memory, 1000);
	turns(f, 2);
	before = f->loop.stats.turns;
	assert_false(nbd_server_disconnect(f->server));
	assert_int_equal(f->loop.stats.turns, before);
	while (!nbd_server_disconnect(f->server))
		assert_true(is_woken(f, true));
	close(fd);
}

static void listening_does_not_wait_for_the_directory(void **state)
{
	struct fixture *f = *state;
	int fd = open(dir, O_RDONLY);

	close(f->listener);
	assert_int_equal(flock(fd, LOCK_EX), 0);
	assert_int_equal(unix_try_listen(path, NULL, &(struct unix_file){0}, f->why), -EADDRINUSE);
	close(fd);
	f->listener = unix_try_listen(path, NULL, &(struct unix_file){0}, f->why);
	assert_true(f->listener >= 0);
}

static int connect_beside_a_busy_volume(struct fixture *f)
{
	group = (struct blk_group){.last = &f->blk, .shared_until = UINT64_MAX};
	f->blk_cfg.group = &group;
	assert_int_equal(open_server(f), 0);
	return ready(f);
}

static void a_deep_queue_is_issued_over_several_turns(void **state)
{
	struct fixture *f = *state;
	int fd = connect_beside_a_busy_volume(f);

	for (unsigned i = 0; i < 200; i++)
		command(fd, NBD_CMD_READ, i, 0, 4096);
	for (size_t before = 0; before < 200; before = f->memory.n) {
		turns(f, 1);
		assert_in_range(f->memory.n - before, 1, 16);
	}
	assert_int_equal(nbd_server_counters(f->server)->stalls, 0);
	for (unsigned i = 0; i < 200; i++) {
		hear_simple(f, fd, i);
		hear(f, fd, data, 4096);
	}
	close(fd);
}

static void large_replies_are_sent_over_several_turns(void **state)
{
	struct fixture *f = *state;
	int fd = connect_beside_a_busy_volume(f);

	for (unsigned i = 0; i < 32; i++)
		memset(f->memory.data + i * CO_CHUNK, (int)i, CO_CHUNK);
	command(fd, NBD_CMD_READ, 1, 0, 32 * CO_CHUNK);
	turns(f, 40);
	assert_int_equal(memory_run(&f->memory, 100), 32);
	hear_simple(f, fd, 1);
	for (unsigned i = 0; i < 32; i++) {
		hear(f, fd, data, CO_CHUNK);
		assert_memory_equal(data, f->memory.data + i * CO_CHUNK, CO_CHUNK);
	}
	assert_true(nbd_server_counters(f->server)->sends > 16);
	close(fd);
}

static size_t count_resident(const struct fixture *f)
{
	return memory_count_resident(f->server->sessions,
				     f->server->sessions_max * sizeof(struct nbd_session));
}

static void write_burst(struct fixture *f, int fd)
{
	for (unsigned i = 0; i < 32; i++) {
		command(fd, NBD_CMD_WRITE, i, 0, 4096);
		say(fd, data, 4096);
	}
	for (unsigned i = 0; i < 32; i++)
		hear_simple(f, fd, i);
}

static void idle_and_closed_connections_return_their_memory(void **state)
{
	const size_t little = (8u << 10) + 3 * (size_t)getpagesize();
	struct fixture *f = *state;
	int fd;

	assert_int_equal(open_server(f), 0);
	assert_int_equal(count_resident(f), 0);
	fd = ready(f);
	write_burst(f, fd);
	assert_true(count_resident(f) > 128u << 10);
	turns(f, 2);
	memory_idle(&f->blk, &f->loop.now_ns);
	turns(f, 3);
	assert_true(count_resident(f) <= little);
	write_burst(f, fd);
	close(fd);
	turns(f, 4);
	assert_true(count_resident(f) <= little);
}

/* The first half of its header is buffered, and the kernel has delivered the rest unnoticed. */
static void a_request_that_arrives_during_a_trim_is_intact(void **state)
{
	struct fixture *f = *state;
	uint8_t header[NBD_REQUEST_BYTES] = {0};
	int fd;

	assert_int_equal(open_server(f), 0);
	fd = ready(f);
	write_burst(f, fd);
	nbd_put16(nbd_put16(nbd_put32(header, NBD_REQUEST_MAGIC), 0), NBD_CMD_WRITE);
	nbd_put32(header + 24, 65536);
	say(fd, header, 10);
	turns(f, 3);
	memory_idle(&f->blk, &f->loop.now_ns);
	turns(f, 3);
	memset(data, 9, 65536);
	say(fd, header + 10, sizeof(header) - 10);
	say(fd, data, 65536);
	assert_int_equal(io_uring_get_events(&f->loop.ring), 0);
	nbd_session_trim(&f->server->env, &f->server->sessions->conn);
	hear_simple(f, fd, 0);
	assert_memory_equal(f->memory.data, data, 65536);
	close(fd);
}

static void write_keys(const char *file, const char *text)
{
	int fd = open(file, O_WRONLY | O_CREAT | O_TRUNC, 0600);

	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	close(fd);
}

static void tls_files_are_reloaded_beside_the_loop(void **state)
{
	struct fixture *f = *state;
	struct nbd_ticket first = {0}, second = {0};
	struct loop_calls calls;
	char file[128];

	snprintf(file, sizeof(file), "%s/psk", dir);
	write_keys(file, "a:000102030405060708090a0b0c0d0e0f\n");
	assert_int_equal(nbd_credentials_open(&f->cfg.credentials,
					      &(struct nbd_credentials_config){.psk = file},
					      f->why),
			 0);
	use_task(f);
	loop_calls_init(&calls, &f->loop);
	f->cfg.calls = &calls;
	assert_int_equal(open_server(f), 0);
	assert_false(nbd_server_renew_credentials(f->server, &first));
	write_keys(file, "damaged\n"); /* the first reload may have missed it */
	assert_false(nbd_server_renew_credentials(f->server, &second));
	while (f->server->renewal)
		(void)is_woken(f, true);
	assert_true(nbd_server_renew_credentials(f->server, &second));
	assert_non_null(nbd_credentials_error(f->cfg.credentials));

	first = (struct nbd_ticket){0};
	assert_false(nbd_server_renew_credentials(f->server, &first));
	f->loop.now_ns += 3 * NS_S; /* it hangs */
	assert_true(nbd_server_renew_credentials(f->server, &first));
	close_server(f);
	nbd_credentials_close(f->cfg.credentials);
	loop_calls_free(&calls);
	unlink(file);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_request_wakes_the_task_once),
		TEST(connections_and_timeouts_wake_the_task),
		TEST(closing_takes_steps_and_does_not_turn_the_loop),
		TEST(listening_does_not_wait_for_the_directory),
		TEST(a_deep_queue_is_issued_over_several_turns),
		TEST(large_replies_are_sent_over_several_turns),
		TEST(idle_and_closed_connections_return_their_memory),
		TEST(a_request_that_arrives_during_a_trim_is_intact),
		TEST(tls_files_are_reloaded_beside_the_loop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
