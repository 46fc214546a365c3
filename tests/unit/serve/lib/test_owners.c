/* SPDX-License-Identifier: BSD-2-Clause */
/* Who gets a volume: other handles, other hosts, forked children. See on_loopback. */
#include "volumes.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* On one host the first user is protected from a mistake. */
static void a_second_user_on_this_host_is_refused(void **state)
{
	struct xbd_volume *v = open_volume("v", 0), *second = xbd_new();
	uint8_t data[BLOCK];

	assert_int_equal(xbd_configure(second, getenv("XBD_CONF")), 0);
	for (unsigned tries = 0; tries < 3; tries++)
		assert_int_equal(xbd_open(second, "v", 0), -XBD_EINUSE);
	assert_int_equal(read_now(v, data, BLOCK, 0), 0);
	xbd_close(v);
	assert_int_equal(xbd_open(second, "v", 0), 0); /* the same handle */
	assert_int_equal(read_now(second, data, BLOCK, 0), 0);
	xbd_close(second);
}

/* ... and one with a run directory of its own counts as another host. */
static void a_user_on_another_host_fences_the_first(void **state)
{
	struct xbd_volume *v = open_volume("v", 0), *second = xbd_new();
	uint8_t data[BLOCK] = {3}, got[BLOCK];
	struct xbd_health s;
	struct end e = {0};

	assert_int_equal(write_now(v, data, BLOCK, 0), 0);
	assert_int_equal(xbd_configure(second, getenv("XBD_CONF")), 0);
	assert_int_equal(xbd_set(second, "run_dir", getenv("XBD_OTHER_RUN")), 0);
	assert_int_equal(xbd_set(second, "export.take_over", "always"), 0);
	assert_int_equal(xbd_open(second, "v", 0), 0);
	assert_int_equal(read_now(second, got, BLOCK, 0), 0);
	assert_memory_equal(got, data, BLOCK);
	assert_int_equal(write_now(v, data, BLOCK, 0), -XBD_EFENCED);
	assert_int_equal(read_now(v, data, BLOCK, 0), -XBD_EFENCED);
	assert_int_equal(xbd_flush(v, note_end, &e), 0);
	assert_int_equal(wait_for(v, &e, 1), -XBD_EFENCED);
	xbd_get_health(v, &s);
	assert_int_equal(s.phase, XBD_FENCED);
	xbd_close(v);
	xbd_close(second);
}

static struct xbd_volume *new_if_free(const char *run_dir)
{
	struct xbd_volume *v = xbd_new();

	assert_int_equal(xbd_configure(v, getenv("XBD_CONF")), 0);
	if (run_dir)
		assert_int_equal(xbd_set(v, "run_dir", run_dir), 0);
	return v;
}

/* A process that serves volume v until it is killed. It has forked a worker, which lives until
 * *worker is closed. */
static pid_t start_owner(int *worker)
{
	uint8_t data[BLOCK] = {0};
	int pair[2];
	pid_t pid;

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	pid = fork();
	if (!pid) {
		struct xbd_volume *v = xbd_new();

		close(pair[0]);
		if (xbd_configure(v, getenv("XBD_CONF")) || xbd_open(v, "v", 0) ||
		    write_now(v, data, BLOCK, 0))
			_exit(1);
		if (!fork())
			_exit(write(pair[1], data, 1) != 1 || read(pair[1], data, 1));
		close(pair[1]);
		alarm(60);
		while (!read_now(v, data, BLOCK, 0))
			(void)xbd_run(v, 20);
		_exit(1);
	}
	close(pair[1]);
	assert_int_equal(read(pair[0], data, 1), 1);
	*worker = pair[0];
	return pid;
}

static void if_free_refuses_a_volume_that_another_host_serves(void **state)
{
	struct xbd_volume *v = new_if_free(getenv("XBD_OTHER_RUN"));
	uint8_t data[BLOCK];
	int worker, status;
	pid_t owner = start_owner(&worker);

	assert_int_equal(xbd_open(v, "v", XBD_READ_ONLY), -XBD_EINUSE);
	assert_non_null(strstr(xbd_why(v), "export.take_over"));
	assert_int_equal(waitpid(owner, NULL, WNOHANG), 0);

	assert_int_equal(xbd_set(v, "export.take_over", "always"), 0);
	assert_int_equal(xbd_open(v, "v", 0), 0);
	assert_int_equal(read_now(v, data, BLOCK, 0), 0);
	assert_int_equal(waitpid(owner, &status, 0), owner);
	assert_true(WIFEXITED(status)); /* it was fenced */
	close(worker);
	xbd_close(v);
}

static void signal_nodes(int signo)
{
	char *pids = getenv("XBD_NODES");

	assert_non_null(pids);
	while (pids && *pids)
		assert_int_equal(kill((pid_t)strtol(pids, &pids, 10), signo), 0);
}

static void if_free_waits_for_the_owner_if_no_node_replied_at_open(void **state)
{
	struct xbd_volume *v = new_if_free(getenv("XBD_OTHER_RUN"));
	uint8_t data[BLOCK];
	struct end e = {0};
	int worker, err;
	pid_t owner = start_owner(&worker);

	signal_nodes(SIGSTOP);
	err = xbd_open(v, "v", 0);
	signal_nodes(SIGCONT);
	assert_int_equal(err, 0);
	assert_int_equal(xbd_read(v, data, BLOCK, 0, note_end, &e), 0);
	assert_int_equal(xbd_run(v, 1500), 0); /* more than two leases */
	assert_int_equal(waitpid(owner, NULL, WNOHANG), 0);

	kill(owner, SIGKILL);
	assert_int_equal(waitpid(owner, NULL, 0), owner);
	assert_int_equal(wait_for(v, &e, 1), 0);
	close(worker);
	xbd_close(v);
}

/* Neither the worker nor the dead owner's lease is in the way. */
static void a_killed_program_with_a_live_child_can_restart_at_once(void **state)
{
	struct xbd_volume *v = new_if_free(NULL);
	uint8_t data[BLOCK];
	int worker;
	pid_t owner = start_owner(&worker);

	assert_int_equal(xbd_open(v, "v", 0), -XBD_EINUSE);
	kill(owner, SIGKILL);
	assert_int_equal(waitpid(owner, NULL, 0), owner);
	assert_int_equal(xbd_set(v, "export.lease_ms", "200"), 0); /* too short to outwait it */
	assert_int_equal(xbd_set(v, "export.lease_every_ms", "20"), 0);
	assert_int_equal(xbd_open(v, "v", 0), 0);
	assert_int_equal(read_now(v, data, BLOCK, 0), 0);
	close(worker);
	xbd_close(v);
}

static void a_child_that_closes_the_handle_does_not_affect_the_parent(void **state)
{
	struct xbd_volume *v = open_volume("v", 0), *second = xbd_new();
	uint8_t data[BLOCK] = {0};
	int status;
	pid_t pid;

	assert_int_equal(write_now(v, data, BLOCK, 0), 0);
	pid = fork();
	if (!pid) {
		bool refused = xbd_write(v, data, BLOCK, 0, NULL, NULL) == -XBD_ECLOSED &&
			       xbd_run(v, 0) == -XBD_ECLOSED && xbd_fd(v) == -XBD_ECLOSED;

		alarm(20);
		xbd_close(v);
		_exit(!refused);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
	assert_int_equal(xbd_configure(second, getenv("XBD_CONF")), 0);
	assert_int_equal(xbd_open(second, "v", 0), -XBD_EINUSE);
	assert_int_equal(write_now(v, data, BLOCK, 0), 0);
	xbd_close(second);
	xbd_close(v);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_second_user_on_this_host_is_refused),
		cmocka_unit_test(a_user_on_another_host_fences_the_first),
		cmocka_unit_test(if_free_refuses_a_volume_that_another_host_serves),
		cmocka_unit_test(if_free_waits_for_the_owner_if_no_node_replied_at_open),
		cmocka_unit_test(a_killed_program_with_a_live_child_can_restart_at_once),
		cmocka_unit_test(a_child_that_closes_the_handle_does_not_affect_the_parent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
