/* SPDX-License-Identifier: BSD-2-Clause */
/* Requests for the metrics, whole, in pieces and broken. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "observe/metrics/page.h"

static unsigned judge(const char *request)
{
	bool head;

	return http_judge(request, strlen(request), &head);
}

static void metrics_are_at_one_place(void **state)
{
	assert_int_equal(judge("GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n"), 200);
	assert_int_equal(judge("GET /metrics?a=b HTTP/1.0\n\n"), 200);
	assert_int_equal(judge("HEAD /metrics HTTP/1.1\r\n\r\n"), 200);
	assert_int_equal(judge("GET / HTTP/1.1\r\n\r\n"), 404);
	assert_int_equal(judge("GET /metricsandmore HTTP/1.1\r\n\r\n"), 404);
	assert_int_equal(judge("POST /metrics HTTP/1.1\r\n\r\n"), 405);
}

/* Whatever the network cuts a request into: the answer comes with its last byte, not before. */
static void a_request_may_come_byte_by_byte(void **state)
{
	static const char request[] = "GET /metrics HTTP/1.1\r\nHost: a\r\nAccept: */*\r\n\r\n";
	bool head;

	for (size_t len = 0; len < sizeof(request) - 1; len++)
		assert_int_equal(http_judge(request, len, &head), 0);
	assert_int_equal(http_judge(request, sizeof(request) - 1, &head), 200);
	assert_false(head);
}

static void garbage_is_refused_at_once(void **state)
{
	static const char tls[] = "\x16\x03\x01\x02";
	static char endless[HTTP_REQUEST_MAX];
	bool head;

	assert_int_equal(judge(tls), 400);
	assert_int_equal(judge("get /metrics HTTP/1.1\r\n\r\n"), 400);
	assert_int_equal(judge("GET\r\n\r\n"), 400);
	assert_int_equal(judge("GET /metrics\r\n\r\n"), 400);
	assert_int_equal(judge("GET /metrics HTTP/2\r\n\r\n"), 400);
	assert_int_equal(judge("GET /metrics \r\n\r\n"), 400);
	memset(endless, 'A', sizeof(endless));
	assert_int_equal(http_judge(endless, sizeof(endless) - 1, &head), 0);
	assert_int_equal(http_judge(endless, sizeof(endless), &head), 431);
}

static void an_answer_says_its_length(void **state)
{
	static const unsigned statuses[] = {200, 400, 403, 404, 405, 431, 500, 503};
	char head[HTTP_HEAD_MAX];

	for (unsigned i = 0; i < sizeof(statuses) / sizeof(statuses[0]); i++) {
		struct http_answer a = http_refuse(statuses[i]);
		size_t len;

		assert_true(statuses[i] == 200 || a.len);
		a.len = 1234567;
		a.type = statuses[i] == 200 ? "text/javascript; charset=utf-8" : NULL;
		len = http_write_head(head, &a);
		assert_int_equal(len, strlen(head));
		assert_non_null(strstr(head, "\r\nContent-Length: 1234567\r\n"));
		assert_string_equal(head + len - 4, "\r\n\r\n");
	}
}

static struct http_target find_target(const char *headers)
{
	char request[HTTP_REQUEST_MAX];
	int len = snprintf(request, sizeof(request), "GET /a.js?b HTTP/1.1\r\n%s\r\n\r\n", headers);

	return http_find_target(request, (size_t)len);
}

static bool may_see(const char *headers, bool from_loopback, const char *hosts)
{
	struct http_target t = find_target(headers);

	assert_string_equal(t.path, "/a.js");
	return http_may_see_page(t.host, from_loopback, hosts);
}

static void the_page_needs_a_loopback_peer_and_name(void **state)
{
	static const char *const good[] = {"Host: localhost", "A: b\r\nhOST:LocalHost:8000 ",
					   "Host: 127.0.0.2:7117", "Host: [::1]:7117"};
	static const char *const bad[] = {"Host: example.com",
					  "Host: localhost.example.com",
					  "Host: 127.0.0.1.example.com",
					  "Host: localhost:1@example.com",
					  "Host: 10.0.0.1",
					  "Host:",
					  "X-Host: localhost",
					  "Host: localhost\r\nHost: example.com",
					  "A: b\r\n\r\nHost: localhost"};

	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		assert_true(may_see(good[i], true, ""));
		assert_false(may_see(good[i], false, ""));
	}
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_false(may_see(bad[i], true, ","));
}

static void listed_hosts_publish_the_page(void **state)
{
	static const char hosts[] = "10.0.0.1, host1.example.com,[fd00::1]";

	assert_true(may_see("Host: 10.0.0.1:7117", false, hosts));
	assert_true(may_see("Host: HOST1.example.com", false, hosts));
	assert_true(may_see("Host: [fd00::1]:7117", false, hosts));
	assert_true(may_see("Host: a:7117", false, "http://a:7117/"));
	assert_false(may_see("Host: host1", false, hosts));
	assert_false(may_see("Host: 10.0.0.11", false, hosts));
}

static bool is_loopback(const char *text)
{
	struct sockaddr_storage addr;

	assert_int_equal(text_addr(text, 1, &addr, NULL, NULL, 0), 0);
	return http_is_loopback(&addr);
}

static void loopback_is_known_in_both_families(void **state)
{
	assert_true(is_loopback("127.0.0.1") && is_loopback("[::1]"));
	assert_true(is_loopback("[::ffff:127.0.0.1]"));
	assert_false(is_loopback("10.0.0.127") || is_loopback("[fd00::7f00:1]"));
	assert_false(is_loopback("[::ffff:10.0.0.1]"));
}

static void costly_and_slow_queries_run_less_often(void **state)
{
	assert_int_equal(page_next_query_ms(5000, 1000, 1100, 10), 6000);
	assert_int_equal(page_next_query_ms(5000, 1000, 2000, 1000), 26000);
	assert_int_equal(page_next_query_ms(5000, 1000, 21000, 10), 23500);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(metrics_are_at_one_place),
		cmocka_unit_test(a_request_may_come_byte_by_byte),
		cmocka_unit_test(garbage_is_refused_at_once),
		cmocka_unit_test(an_answer_says_its_length),
		cmocka_unit_test(the_page_needs_a_loopback_peer_and_name),
		cmocka_unit_test(listed_hosts_publish_the_page),
		cmocka_unit_test(loopback_is_known_in_both_families),
		cmocka_unit_test(costly_and_slow_queries_run_less_often),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
