/* SPDX-License-Identifier: BSD-2-Clause */
/* The little of HTTP/1.1 that scrapes and the page need: GET, one request a connection. Pure. */
#ifndef XBD_METRICS_HTTP_H
#define XBD_METRICS_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#define HTTP_REQUEST_MAX 8192 /* bytes of a request's line and headers */
#define HTTP_HEAD_MAX	 1024

/*
 * The status to answer a request with, of which `len` bytes are here: 200 = the metrics; 0 = there
 * is more to come. *head: the client wants no body.
 */
unsigned http_judge(const char *request, size_t len, bool *head);

/* Both are "" if they are absent, ambiguous or too long. */
struct http_target {
	char path[32];	/* without the query */
	char host[256]; /* of the Host header, without port and brackets */
};

/* Of a request that http_judge() has found well formed. */
struct http_target http_find_target(const char *request, size_t len);
bool http_is_loopback(const struct sockaddr_storage *addr);
/*
 * hosts: metrics.page_hosts. Any other name may be one that a foreign web site has pointed at this
 * machine (DNS rebinding), or that of a proxy which was set up for the metrics.
 */
bool http_may_see_page(const char *host, bool from_loopback, const char *hosts);

/* Text that several clients get. */
struct http_body {
	char *text;
	size_t len;
	unsigned users;
};

/* The caller is the first user. NULL = out of memory; the text is freed then. */
struct http_body *http_body_adopt(char *text, size_t len);
void http_body_release(struct http_body *b);

struct http_answer {
	unsigned status;
	const char *type; /* of a part of the page; NULL = the metrics, or a refusal */
	const char *text;
	size_t len;
	struct http_body *shared; /* that has the text and counts this user, or NULL */
};

struct http_answer http_share(struct http_body *b, const char *type);
/* Its text explains the status. */
struct http_answer http_refuse(unsigned status);
/* Writes the status line and the headers. Returns their length. */
size_t http_write_head(char buf[HTTP_HEAD_MAX], const struct http_answer *a);

#endif
