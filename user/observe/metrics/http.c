/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/http.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "sys/config/lists.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"
#define PAGE_HEADERS                                                                               \
	"Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "       \
	"connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; "                \
	"frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'\r\n"     \
	"Cross-Origin-Resource-Policy: same-origin\r\n"                                            \
	"X-Content-Type-Options: nosniff\r\n"                                                      \
	"Cache-Control: no-store\r\n"

static const struct status {
	unsigned code;
	const char *reason, *text;
} statuses[] = {
	{200, "OK", ""},
	{400, "Bad Request", "not an HTTP request\n"},
	{403, "Forbidden",
	 "the status page is served only as localhost, on this machine or through \"ssh -L\", "
	 "and under the names in metrics.page_hosts; the metrics are at /metrics\n"},
	{404, "Not Found", "the metrics are at /metrics\n"},
	{405, "Method Not Allowed", "only GET is supported\n"},
	{431, "Request Header Fields Too Large", "the request is too long\n"},
	{500, "Internal Server Error",
	 "out of memory, or xbd metrics has no permission to query the daemons\n"},
	{503, "Service Unavailable", "there is no copy yet: see /state.json\n"},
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

static void copy_text(char *to, size_t size, const char *from, size_t len)
{
	snprintf(to, size, "%.*s", len < size ? (int)len : 0, from);
}

/* value: "name", "name:port" or "[address]:port", up to the end of its line. */
static void read_host(struct http_target *t, const char *value)
{
	bool has_brackets;
	const char *rest;
	size_t len;

	value += strspn(value, " \t");
	has_brackets = *value == '[';
	value += has_brackets;
	len = strcspn(value, has_brackets ? "]\n" : ": \t\r\n");
	rest = value + len + (value[len] == ']');
	if (*rest == ':')
		rest += 1 + strspn(rest + 1, "0123456789");
	if (rest[strspn(rest, " \t\r")] == '\n')
		copy_text(t->host, sizeof(t->host), value, len);
}

struct http_target http_find_target(const char *request, size_t len)
{
	char text[HTTP_REQUEST_MAX + 1];
	struct http_target t = {0};
	const char *at;
	unsigned hosts = 0;

	copy_text(text, sizeof(text), request, len);
	at = strchr(text, ' ');
	if (at)
		copy_text(t.path, sizeof(t.path), at + 1, strcspn(at + 1, " ?"));
	for (at = text; (at = strchr(at, '\n')) && at[1] != '\r' && at[1] != '\n'; at++)
		if (!strncasecmp(at + 1, "host:", 5) && !hosts++)
			read_host(&t, at + 6);
	if (hosts > 1)
		*t.host = 0;
	return t;
}

bool http_is_loopback(const struct sockaddr_storage *addr)
{
	const struct in6_addr *six = &((const struct sockaddr_in6 *)addr)->sin6_addr;
	const struct in_addr *four = &((const struct sockaddr_in *)addr)->sin_addr;

	if (addr->ss_family == AF_INET)
		return ntohl(four->s_addr) >> 24 == IN_LOOPBACKNET;
	return addr->ss_family == AF_INET6 &&
	       (IN6_IS_ADDR_LOOPBACK(six) ||
		(IN6_IS_ADDR_V4MAPPED(six) && six->s6_addr[12] == IN_LOOPBACKNET));
}

static bool names_loopback(const char *host)
{
	struct in_addr four;

	return !strcasecmp(host, "localhost") || !strcmp(host, "::1") ||
	       (inet_pton(AF_INET, host, &four) == 1 && ntohl(four.s_addr) >> 24 == IN_LOOPBACKNET);
}

bool http_may_see_page(const char *host, bool from_loopback, const char *hosts)
{
	return host_names_have(hosts, host) || (from_loopback && names_loopback(host));
}

struct http_body *http_body_adopt(char *text, size_t len)
{
	struct http_body *b = malloc(sizeof(*b));

	if (b)
		*b = (struct http_body){text, len, 1};
	else
		free(text);
	return b;
}

void http_body_release(struct http_body *b)
{
	if (!b || --b->users)
		return;
	free(b->text);
	free(b);
}

struct http_answer http_share(struct http_body *b, const char *type)
{
	b->users++;
	return (struct http_answer){200, type, b->text, b->len, b};
}

struct http_answer http_refuse(unsigned status)
{
	const char *text = find_status(status)->text;

	return (struct http_answer){status, NULL, text, strlen(text)};
}

size_t http_write_head(char buf[HTTP_HEAD_MAX], const struct http_answer *a)
{
	int n = snprintf(buf, HTTP_HEAD_MAX,
			 "HTTP/1.1 %u %s\r\n"
			 "Content-Type: %s\r\n"
			 "Content-Length: %zu\r\n%s%s"
			 "Connection: close\r\n\r\n",
			 a->status, find_status(a->status)->reason, a->type ?: METRICS_TYPE, a->len,
			 a->status == 405 ? "Allow: GET, HEAD\r\n" : "",
			 a->type ? PAGE_HEADERS : "");

	return (size_t)n;
}
