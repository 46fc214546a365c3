/* SPDX-License-Identifier: BSD-2-Clause */
/* The client's side of the handshake against the server, and against others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include <errno.h>
#include <poll.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "serve/frontend/nbd/client.h"
#include "served.h"

struct outcome {
	int err; /* of the dial */
	struct nbd_offer offer;
	char why[NBD_CLIENT_WHY];
	bool answered; /* a READ on the connection */
	bool patient;  /* the socket has no time limit any more */
};

static bool reads(int fd)
{
	uint8_t reply[NBD_SIMPLE_BYTES + 4096];

	command(fd, NBD_CMD_READ, 7, 0, 4096);
	return recv(fd, reply, sizeof(reply), MSG_WAITALL) == sizeof(reply) &&
	       nbd_get32(reply) == NBD_SIMPLE_MAGIC && nbd_get32(reply + 4) == 0;
}

static bool is_patient(int fd)
{
	struct timeval t = {.tv_sec = 1};
	socklen_t len = sizeof(t);

	return !getsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &t, &len) && !t.tv_sec && !t.tv_usec;
}

/* The dial blocks, so it is another process's, while the server runs in this one. */
static struct outcome try(struct fixture *f, const char *name)
{
	struct outcome o = {0};
	int end[2], fd;
	struct pollfd p;
	pid_t pid;

	assert_int_equal(pipe(end), 0);
	pid = fork();
	if (!pid) {
		fd = nbd_client_dial(path, name, &o.offer, o.why);
		o.err = fd < 0 ? fd : 0;
		o.patient = fd >= 0 && is_patient(fd);
		o.answered = fd >= 0 && reads(fd);
		_exit(write(end[1], &o, sizeof(o)) != sizeof(o));
	}
	p = (struct pollfd){.fd = end[0], .events = POLLIN};
	while (!poll(&p, 1, 1)) {
		turns(f, 10);
		memory_run(&f->memory, 1000);
	}
	assert_int_equal(read(end[0], &o, sizeof(o)), sizeof(o));
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	close(end[0]);
	close(end[1]);
	return o;
}

static void the_kernel_gets_a_connection_that_takes_commands(void **state)
{
	struct fixture *f = *state;
	struct outcome o;

	assert_int_equal(open_server(f), 0);
	o = try(f, f->cfg.export.name);
	assert_int_equal(o.err, 0);
	assert_int_equal(o.offer.size, SIZE);
	assert_int_equal(o.offer.flags & (NBD_SEND_FLUSH | NBD_SEND_FUA | NBD_SEND_TRIM),
			 NBD_SEND_FLUSH | NBD_SEND_FUA | NBD_SEND_TRIM);
	assert_true(o.answered);
	assert_true(o.patient);
}

static void a_name_that_is_not_offered_is_named(void **state)
{
	struct fixture *f = *state;
	struct outcome o;

	assert_int_equal(open_server(f), 0);
	o = try(f, "another");
	assert_int_equal(o.err, -ECONNRESET);
	assert_non_null(strstr(o.why, "another"));
}

static void a_socket_that_nobody_serves_is_named(void **state)
{
	struct nbd_offer offer;
	char why[NBD_CLIENT_WHY];

	assert_int_equal(nbd_client_dial("/nowhere/nbd", "v", &offer, why), -ENOENT);
	assert_non_null(strstr(why, "/nowhere/nbd"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_kernel_gets_a_connection_that_takes_commands),
		TEST(a_name_that_is_not_offered_is_named),
		TEST(a_socket_that_nobody_serves_is_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
