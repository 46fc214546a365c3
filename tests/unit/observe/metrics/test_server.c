/* SPDX-License-Identifier: BSD-2-Clause */
/* Clients of the metrics that come at the same moment. */
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/config/config.h"
#include "observe/metrics/server.h"

static const char request[] = "GET /metrics HTTP/1.1\r\n\r\n";

/* Any port that is free: two sockets cannot both have it. */
static uint16_t find_port(void)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	socklen_t len = sizeof(sa);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&sa, &len), 0);
	close(fd);
	return ntohs(sa.sin_port);
}

static int send_request(uint16_t port)
{
	struct sockaddr_in sa = {.sin_family = AF_INET,
				 .sin_port = htons(port),
				 .sin_addr = {htonl(INADDR_LOOPBACK)}};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	assert_int_equal(write(fd, request, sizeof(request) - 1), sizeof(request) - 1);
	return fd;
}

static void a_client_that_is_gone_takes_nothing_from_the_next(void **state)
{
	static const struct xbd_conf conf = {.run_dir = "/nonexistent", .meta = "/nonexistent"};
	const struct linger reset = {.l_onoff = 1};
	const struct timeval patience = {.tv_sec = 5};
	char listen[32], why[256], answer[4096] = "";
	struct metrics_server *s;
	uint16_t port = find_port();
	int gone, next;

	snprintf(listen, sizeof(listen), "127.0.0.1:%u", port);
	assert_int_equal(metrics_server_open(&s, listen, &conf, "/dev/null", why, sizeof(why)), 0);
	gone = send_request(port);
	next = send_request(port);
	setsockopt(gone, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
	close(gone);
	metrics_server_turn(s);
	setsockopt(next, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	assert_true(recv(next, answer, sizeof(answer) - 1, MSG_WAITALL) > 0);
	assert_non_null(strstr(answer, "200 OK"));
	assert_non_null(strstr(answer, "xbd_daemons 0"));
	close(next);
	metrics_server_close(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_client_that_is_gone_takes_nothing_from_the_next),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
