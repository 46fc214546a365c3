/* SPDX-License-Identifier: BSD-2-Clause */
#include "metrics/http.h"

#include <stdio.h>
#include <string.h>

static const struct status {
	unsigned code;
	const char *reason, *text;
} statuses[] = {
	{200, "OK", ""},
	{400, "Bad Request", "not an HTTP request\n"},
	{404, "Not Found", "the metrics are at /metrics\n"},
	{405, "Method Not Allowed", "only GET is supported\n"},
	{431, "Request Header Fields Too Large", "the request is too long\n"},
	{500, "Internal Server Error",
	 "out of memory, or xbd metrics has no permission to query the daemons\n"},
};

static const struct status *find_status(unsigned code)
{
	const struct status *s = statuses;

	while (s->code != code)
		s++;
	return s;
}

/* An empty line ends the headers. */
static bool is_complete(const char *request, size_t len)
{
	for (size_t i = 0; i + 1 < len; i++)
		if (request[i] == '\n' &&
		    (request[i + 1] == '\n' ||
		     (i + 2 < len && request[i + 1] == '\r' && request[i + 2] == '\n')))
			return true;
	return false;
}

/* TLS, or whatever else a client has sent here by mistake, may never send a line. */
static bool is_text(const char *request, size_t len)
{
	for (size_t i = 0; i < len && i < 4; i++)
		if (request[i] < 'A' || request[i] > 'Z')
			return i > 0 && request[i] == ' ';
	return true;
}

/* The word at `at` up to a space; false = it is another one. */
static bool is_word(const char *at, size_t len, const char *word)
{
	size_t n = strlen(word);

	return len > n && !memcmp(at, word, n) && (at[n] == ' ' || at[n] == '?');
}

/* "GET /metrics HTTP/1.1" without its end of line. */
static unsigned judge_line(const char *line, size_t len, bool head)
{
	const char *target = memchr(line, ' ', len), *version;
	size_t rest;

	if (!target)
		return 400;
	rest = len - (size_t)(++target - line);
	version = memchr(target, ' ', rest);
	if (!version || len - (size_t)(version - line) < 9 || memcmp(version, " HTTP/1.", 8))
		return 400;
	if (!head && !is_word(line, len, "GET"))
		return 405;
	return is_word(target, rest, "/metrics") ? 200 : 404;
}

unsigned http_judge(const char *request, size_t len, bool *head)
{
	const char *end = memchr(request, '\n', len);

	*head = is_word(request, len, "HEAD");
	if (!is_text(request, len))
		return 400;
	if (!end || !is_complete(request, len))
		return len < HTTP_REQUEST_MAX ? 0 : 431;
	return judge_line(request, (size_t)(end - request), *head);
}

const char *http_text(unsigned status)
{
	return find_status(status)->text;
}

size_t http_write_head(char buf[HTTP_HEAD_MAX], unsigned status, size_t length)
{
	int n = snprintf(buf, HTTP_HEAD_MAX,
			 "HTTP/1.1 %u %s\r\n"
			 "Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n"
			 "Content-Length: %zu\r\n%s"
			 "Connection: close\r\n\r\n",
			 status, find_status(status)->reason, length,
			 status == 405 ? "Allow: GET, HEAD\r\n" : "");

	return (size_t)n;
}
