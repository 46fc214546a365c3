/* SPDX-License-Identifier: BSD-2-Clause */
/* The library on a living cluster, with the volumes v and w of 64 MiB; see on_loopback. */
#include "volumes.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>
#include <unistd.h>

static void fill(uint8_t *p, size_t len, unsigned seed)
{
	for (size_t i = 0; i < len; i++)
		p[i] = (uint8_t)(seed + i * 7 + i / 251);
}

static void two_volumes_of_one_process_do_not_mix(void **state)
{
	struct xbd_volume *v = open_volume("v", 0), *w = open_volume("w", 0);
	uint8_t a[3000], b[3000], got[3000];

	fill(a, sizeof(a), 1);
	fill(b, sizeof(b), 2);
	assert_int_equal(write_now(v, a, sizeof(a), 5000), 0);
	assert_int_equal(write_now(w, b, sizeof(b), 5000), 0);
	assert_int_equal(read_now(v, got, sizeof(got), 5000), 0);
	assert_memory_equal(got, a, sizeof(got));
	assert_int_equal(read_now(w, got, sizeof(got), 5000), 0);
	assert_memory_equal(got, b, sizeof(got));
	xbd_close(v);
	xbd_close(w);
}

/* Sizes around those of blocks and of the coordinator's requests, aligned and not. */
static void what_was_written_is_read_at_any_offset(void **state)
{
	static const size_t lengths[] = {1, 511, 4096, 4097, 131072, 131073, 1 << 20, 32 << 20};
	static const uint64_t offsets[] = {0, 1, 4095, 4096, 131071, 1048576 + 13};
	struct xbd_volume *v = open_volume("v", 0);
	uint8_t *data = aligned_alloc(BLOCK, 33 << 20), *got = aligned_alloc(BLOCK, 33 << 20);

	assert_non_null(data);
	assert_non_null(got);
	for (unsigned i = 0; i < 8; i++) {
		for (unsigned k = 0; k < 6; k++) {
			fill(data, lengths[i], i * 6 + k);
			memset(got, 0, lengths[i]);
			assert_int_equal(write_now(v, data, lengths[i], offsets[k]), 0);
			assert_int_equal(read_now(v, got, lengths[i], offsets[k]), 0);
			assert_memory_equal(got, data, lengths[i]);
		}
	}
	free(data);
	free(got);
	xbd_close(v);
}

/* The user's memory is free again when a write has ended, though replicas may still miss it. */
static void memory_can_be_changed_after_the_end_of_a_write(void **state)
{
	struct xbd_volume *v = open_volume("v", 0);
	uint8_t data[BLOCK], got[BLOCK], expected[BLOCK];

	for (unsigned i = 0; i < 200; i++) {
		fill(data, BLOCK, i);
		assert_int_equal(write_now(v, data, BLOCK, i * (uint64_t)BLOCK), 0);
		memset(data, 0xee, BLOCK);
	}
	for (unsigned i = 0; i < 200; i++) {
		fill(expected, BLOCK, i);
		assert_int_equal(read_now(v, got, BLOCK, i * (uint64_t)BLOCK), 0);
		assert_memory_equal(got, expected, BLOCK);
	}
	xbd_close(v);
}

static void trimmed_and_zeroed_ranges_read_as_zeroes(void **state)
{
	struct xbd_volume *v = open_volume("v", 0);
	uint8_t data[5 * BLOCK], got[5 * BLOCK];
	struct end e = {0};

	fill(data, sizeof(data), 9);
	assert_int_equal(write_now(v, data, sizeof(data), 0), 0);
	/* whole blocks only: 1 and 2 */
	assert_int_equal(xbd_trim(v, 2 * BLOCK + 200, BLOCK - 100, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 1), 0);
	assert_int_equal(xbd_write_zeroes(v, BLOCK, 3 * BLOCK + 50, 0, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 2), 0);
	memset(data + BLOCK, 0, 2 * BLOCK);
	memset(data + 3 * BLOCK + 50, 0, BLOCK);
	assert_int_equal(read_now(v, got, sizeof(got), 0), 0);
	assert_memory_equal(got, data, sizeof(got));
	assert_int_equal(xbd_write_zeroes(v, 2 * BLOCK, 7, XBD_KEEP_SPACE, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 3), 0);
	memset(data + 7, 0, 2 * BLOCK);
	assert_int_equal(read_now(v, got, sizeof(got), 0), 0);
	assert_memory_equal(got, data, sizeof(got));
	xbd_close(v);
}

static void vectors_are_gathered_and_scattered(void **state)
{
	static _Alignas(BLOCK) uint8_t data[300000], got[300000];
	const struct iovec out[] = {
		{data, 1}, {NULL, 0}, {data + 1, 140000}, {data + 140001, 159999}};
	const struct iovec in[] = {{got, 131072}, {got + 131072, 7}, {got + 131079, 168921}};
	const struct iovec huge[] = {{data, SIZE_MAX}, {data, 2}};
	struct xbd_volume *v = open_volume("v", 0);
	struct end e = {0};

	fill(data, sizeof(data), 3);
	assert_int_equal(xbd_writev(v, out, 4, 0, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 1), 0);
	assert_int_equal(xbd_readv(v, in, 3, 0, note_end, &e), 0);
	assert_int_equal(xbd_readv(v, NULL, 0, 0, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 3), 0);
	assert_memory_equal(got, data, sizeof(got));
	assert_int_equal(xbd_writev(v, huge, 2, 0, note_end, &e), -EINVAL);
	assert_int_equal(xbd_writev(v, out, -1, 0, note_end, &e), -EINVAL);
	xbd_close(v);
}

static void extents_show_where_data_is(void **state)
{
	struct xbd_volume *v = open_volume("w", 0);
	struct xbd_extent extents[4];
	struct end e = {0};
	size_t count = 4;

	assert_int_equal(xbd_trim(v, SIZE, 0, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 1), 0);
	assert_int_equal(write_now(v, "x", 1, 1 << 20), 0);
	assert_int_equal(xbd_get_extents(v, extents, &count, SIZE, 0, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 2), 0);
	assert_int_equal(count, 3);
	assert_int_equal(extents[0].length, 1 << 20);
	assert_int_equal(extents[0].flags, XBD_EXTENT_HOLE | XBD_EXTENT_ZERO);
	assert_int_equal(extents[1].length, BLOCK);
	assert_int_equal(extents[1].flags, 0);
	assert_int_equal(extents[2].length, SIZE - (1 << 20) - BLOCK);
	assert_int_equal(xbd_get_extents(v, extents, &count, 0, 0, note_end, &e), -EINVAL);
	count = 0;
	assert_int_equal(xbd_get_extents(v, extents, &count, SIZE, 0, note_end, &e), -EINVAL);
	xbd_close(v);
}

static void note_size(void *arg, uint64_t size)
{
	*(uint64_t *)arg = size;
}

static void an_open_volume_grows(void **state)
{
	char *argv[] = {getenv("XBD"), "--config", getenv("XBD_CONF"),
			"volume",      "resize",   "w",
			"--size",      "192M",	   NULL};
	struct xbd_volume *v = open_volume("w", 0);
	uint64_t size = 0, deadline = now_ms(CLOCK_MONOTONIC) + 30000;
	struct xbd_limits limits;
	posix_spawn_file_actions_t files;
	char got = 0;
	int status;
	pid_t pid;

	xbd_set_resize(v, note_size, &size);
	assert_int_equal(write_now(v, "x", 1, 0), 0);
	assert_int_equal(write_now(v, "x", 1, 3 * SIZE - 1), -EINVAL);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
	assert_int_equal(posix_spawn(&pid, argv[0], &files, NULL, argv, environ), 0);
	posix_spawn_file_actions_destroy(&files);
	while (!waitpid(pid, &status, WNOHANG) && now_ms(CLOCK_MONOTONIC) < deadline)
		assert_true(xbd_run(v, 20) >= 0);
	assert_int_equal(size, 3 * SIZE);
	assert_int_equal(status, 0);
	xbd_get_limits(v, &limits);
	assert_int_equal(limits.size, size);
	assert_int_equal(write_now(v, "x", 1, size - 1), 0);
	assert_int_equal(read_now(v, &got, 1, size - 1), 0);
	assert_int_equal(got, 'x');
	xbd_close(v);
}

/* More at once than there are buffers: they wait, and all end. */
static void more_requests_than_there_are_places_are_refused(void **state)
{
	static uint8_t data[128 * 1024];
	struct xbd_volume *v = open_volume("v", 0);
	struct xbd_limits limits;
	struct end e = {0};

	xbd_get_limits(v, &limits);
	assert_int_equal(limits.size, SIZE);
	for (unsigned i = 0; i < limits.requests_max; i++)
		assert_int_equal(
			xbd_write(v, data, sizeof(data), i * 65536ull % (SIZE / 2), note_end, &e),
			0);
	assert_int_equal(xbd_flush(v, note_end, &e), -EAGAIN);
	assert_non_null(strstr(xbd_why(v), "in flight"));
	assert_int_equal(wait_for(v, &e, limits.requests_max), 0);
	assert_int_equal(xbd_flush(v, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, limits.requests_max + 1), 0);
	xbd_close(v);
}

/* A program that waits for the descriptor alone is woken for answers, and for leases: after a
 * second the volume is still served. It sleeps in between. */
static void a_program_can_wait_for_the_descriptor(void **state)
{
	struct xbd_volume *v = open_volume("v", 0);
	struct pollfd p = {.fd = xbd_fd(v), .events = POLLIN};
	uint64_t until, cpu = 0;
	uint8_t data[BLOCK] = {1};
	struct xbd_health s;
	struct end e = {0};
	unsigned turns = 0;

	assert_true(p.fd >= 0);
	for (unsigned n = 1; n <= 50; n++) {
		assert_int_equal(xbd_write(v, data, BLOCK, 0, note_end, &e), 0);
		while (assert_true(xbd_run(v, 0) >= 0), e.ended < n)
			assert_int_equal(poll(&p, 1, 10000), 1);
	}
	assert_int_equal(e.result, 0);
	/* On a busy machine a replica may have fallen behind, and is repaired first. */
	for (unsigned tries = 0; tries < 10 && (!turns || turns > 1000); tries++) {
		until = now_ms(CLOCK_MONOTONIC) + 1500;
		cpu = now_ms(CLOCK_THREAD_CPUTIME_ID);
		for (turns = 0; now_ms(CLOCK_MONOTONIC) < until; turns++) {
			assert_true(poll(&p, 1, 1000) >= 0);
			assert_true(xbd_run(v, 0) >= 0);
		}
	}
	assert_in_range(turns, 5, 1000);
	assert_true(now_ms(CLOCK_THREAD_CPUTIME_ID) - cpu < 500);
	xbd_get_health(v, &s);
	assert_int_equal(s.phase, XBD_SERVING);
	assert_int_equal(s.replicas, 3);
	assert_int_equal(s.replicas_down, 0);
	xbd_close(v);
}

/* Reads that are 5 ms slower than one just before that waited in xbd_run, on the same busy machine.
 */
static unsigned count_slow_reads(bool edge_triggered)
{
	struct xbd_volume *v = open_volume("v", 0);
	struct pollfd p = {.fd = xbd_fd(v), .events = POLLIN};
	struct epoll_event event = {.events = EPOLLIN | EPOLLET};
	int set = epoll_create1(0);
	uint8_t data[BLOCK];
	struct end e = {0};
	unsigned slow = 0;

	assert_int_equal(epoll_ctl(set, EPOLL_CTL_ADD, p.fd, &event), 0);
	for (unsigned n = 1; n <= 200; n++) {
		uint64_t before = now_ms(CLOCK_MONOTONIC), start;

		assert_int_equal(read_now(v, data, BLOCK, 0), 0);
		start = now_ms(CLOCK_MONOTONIC);
		assert_int_equal(xbd_read(v, data, BLOCK, 0, note_end, &e), 0);
		assert_int_equal(poll(&p, 1, 0), 1);
		while (e.ended < n) {
			assert_int_equal(edge_triggered ? epoll_wait(set, &event, 1, 10000)
							: poll(&p, 1, 10000),
					 1);
			assert_true(xbd_run(v, 0) >= 0);
		}
		slow += now_ms(CLOCK_MONOTONIC) - start > start - before + 5;
	}
	assert_int_equal(e.result, 0);
	close(set);
	xbd_close(v);
	return slow;
}

static void the_descriptor_adds_under_5_ms_to_most_reads(void **state)
{
	assert_in_range(count_slow_reads(false), 0, 99);
	assert_in_range(count_slow_reads(true), 0, 99);
}

struct flush_after {
	struct xbd_volume *v;
	struct end read, flush;
};

static void start_flush(void *arg, int result)
{
	struct flush_after *f = arg;

	note_end(&f->read, result);
	assert_int_equal(xbd_flush(f->v, note_end, &f->flush), 0);
}

/* Nothing comes from the nodes for it, and the next timer is far away. */
static void the_descriptor_tells_of_a_flush_that_ends_at_once(void **state)
{
	struct flush_after f = {.v = open_volume("v", 0)};
	struct pollfd p = {.fd = xbd_fd(f.v), .events = POLLIN};
	uint8_t data[BLOCK];
	unsigned late = 0;

	for (unsigned n = 1; n <= 20; n++) {
		uint64_t read_at = 0;

		assert_int_equal(xbd_read(f.v, data, BLOCK, 0, start_flush, &f), 0);
		while (assert_true(xbd_run(f.v, 0) >= 0), f.flush.ended < n) {
			if (f.read.ended == n && !read_at)
				read_at = now_ms(CLOCK_MONOTONIC);
			assert_int_equal(poll(&p, 1, 10000), 1);
		}
		late += read_at && now_ms(CLOCK_MONOTONIC) - read_at > 10;
	}
	assert_int_equal(f.read.result | f.flush.result, 0);
	assert_in_range(late, 0, 5); /* the machine may be busy */
	xbd_close(f.v);
}

/* Leases end meanwhile. */
static void a_program_may_stay_away(void **state)
{
	const struct timespec long_time = {.tv_sec = 2};
	struct xbd_volume *v = open_volume("v", 0);
	uint8_t data[BLOCK], got[BLOCK];

	fill(data, BLOCK, 77);
	assert_int_equal(write_now(v, data, BLOCK, 0), 0);
	nanosleep(&long_time, NULL);
	assert_int_equal(read_now(v, got, BLOCK, 0), 0);
	assert_memory_equal(got, data, BLOCK);
	nanosleep(&long_time, NULL);
	assert_int_equal(write_now(v, data, BLOCK, BLOCK), 0);
	xbd_close(v);
}

struct chain {
	struct xbd_volume *v;
	unsigned left;
	uint8_t data[BLOCK];
	int nested; /* what xbd_run says when it is called from `done` */
};

static void start_next(void *arg, int result)
{
	struct chain *c = arg;

	assert_int_equal(result, 0);
	c->nested = xbd_run(c->v, 0);
	if (c->left-- > 0)
		assert_int_equal(xbd_write(c->v, c->data, BLOCK, 0, start_next, c), 0);
}

static void a_request_can_be_started_when_another_ends(void **state)
{
	struct chain c = {.v = open_volume("v", 0), .left = 30};
	struct xbd_health s;

	start_next(&c, 0);
	assert_int_equal(c.nested, 0);
	do {
		assert_true(xbd_run(c.v, 10000) > 0);
		xbd_get_health(c.v, &s);
	} while (s.requests);
	assert_int_equal(c.nested, -EDEADLK);
	assert_int_equal(c.left, UINT32_MAX);
	xbd_close(c.v);
}

static void requests_that_have_not_ended_do_so_at_the_close(void **state)
{
	static uint8_t data[1 << 20];
	struct xbd_volume *v = open_volume("v", 0);
	struct end e = {0};

	for (unsigned i = 0; i < 40; i++)
		assert_int_equal(xbd_read(v, data, sizeof(data), 0, note_end, &e), 0);
	xbd_close(v);
	assert_int_equal(e.ended, 40);
	assert_int_equal(e.result, -XBD_ECLOSED);
	xbd_close(NULL);
}

static void *use_from_another_thread(void *arg)
{
	assert_int_equal(xbd_flush(arg, NULL, NULL), -EPERM);
	assert_int_equal(xbd_run(arg, 0), -EPERM);
	return NULL;
}

static void mistakes_are_refused_with_a_reason(void **state)
{
	struct xbd_volume *v = xbd_new();
	uint8_t data[BLOCK] = {0};
	uint64_t size = 0;
	pthread_t t;

	assert_int_equal(xbd_configure(v, "/nonexistent/xbd.conf"), -ENOENT);
	assert_int_equal(xbd_configure(v, getenv("XBD_CONF")), 0);
	assert_true(xbd_set(v, "export.lease", "1") < 0);
	assert_non_null(strstr(xbd_why(v), "lease"));
	assert_int_equal(xbd_read(v, data, BLOCK, 0, NULL, NULL), -XBD_ECLOSED);
	assert_int_equal(xbd_open(v, "nothing", 0), -XBD_ENOTFOUND);
	assert_non_null(strstr(xbd_why(v), "nothing"));
	assert_int_equal(xbd_open(v, "v", 0x80), -EINVAL);
	assert_int_equal(xbd_look_up(v, "v", &size), 0);
	assert_int_equal(size, SIZE);
	assert_int_equal(xbd_open(v, "v", XBD_READ_ONLY), 0);
	assert_int_equal(xbd_open(v, "v", 0), -EBUSY);
	assert_int_equal(xbd_set(v, "export.lease_ms", "100"), -EBUSY);
	assert_int_equal(xbd_write(v, data, BLOCK, 0, NULL, NULL), -EROFS);
	assert_int_equal(xbd_trim(v, BLOCK, 0, NULL, NULL), -EROFS);
	assert_int_equal(xbd_read(v, data, BLOCK, SIZE - 1, NULL, NULL), -EINVAL);
	assert_int_equal(xbd_read(v, data, 33 << 20, 0, NULL, NULL), -EINVAL);
	assert_int_equal(xbd_read(v, data, BLOCK, UINT64_MAX - 5, NULL, NULL), -EINVAL);
	assert_int_equal(pthread_create(&t, NULL, use_from_another_thread, v), 0);
	pthread_join(t, NULL);
	assert_int_equal(read_now(v, data, BLOCK, SIZE - BLOCK), 0);
	xbd_close(v);
}

static void count_lines(void *arg, enum xbd_log_level level, const char *text)
{
	assert_null(strchr(text, '\n'));
	++*(unsigned *)arg;
}

static void signals_and_output_stay_the_programs(void **state)
{
	struct xbd_volume *v = xbd_new();
	struct sigaction pipe_action;
	sigset_t mask;
	unsigned lines = 0;

	xbd_set_log(v, count_lines, &lines);
	assert_int_equal(xbd_configure(v, getenv("XBD_CONF")), 0);
	assert_int_equal(xbd_open(v, "v", 0), 0);
	assert_int_equal(xbd_run(v, 300), 0);
	assert_true(lines > 0);
	assert_int_equal(sigaction(SIGPIPE, NULL, &pipe_action), 0);
	assert_ptr_equal(pipe_action.sa_handler, SIG_DFL);
	assert_int_equal(pthread_sigmask(SIG_BLOCK, NULL, &mask), 0);
	for (int signo = 1; signo < SIGRTMIN; signo++)
		assert_int_equal(sigismember(&mask, signo) > 0, false);
	xbd_close(v);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(two_volumes_of_one_process_do_not_mix),
		cmocka_unit_test(what_was_written_is_read_at_any_offset),
		cmocka_unit_test(memory_can_be_changed_after_the_end_of_a_write),
		cmocka_unit_test(trimmed_and_zeroed_ranges_read_as_zeroes),
		cmocka_unit_test(vectors_are_gathered_and_scattered),
		cmocka_unit_test(extents_show_where_data_is),
		cmocka_unit_test(more_requests_than_there_are_places_are_refused),
		cmocka_unit_test(a_program_can_wait_for_the_descriptor),
		cmocka_unit_test(the_descriptor_adds_under_5_ms_to_most_reads),
		cmocka_unit_test(the_descriptor_tells_of_a_flush_that_ends_at_once),
		cmocka_unit_test(a_program_may_stay_away),
		cmocka_unit_test(a_request_can_be_started_when_another_ends),
		cmocka_unit_test(requests_that_have_not_ended_do_so_at_the_close),
		cmocka_unit_test(mistakes_are_refused_with_a_reason),
		cmocka_unit_test(signals_and_output_stay_the_programs),
		cmocka_unit_test(an_open_volume_grows),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
