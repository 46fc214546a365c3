/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * POST requests by libcurl, which is loaded when the first one is made: it brings some thirty
 * libraries, and processes that do not talk to etcd shall neither need them nor pay for them.
 * A struct http has one request at a time in each slot; its connections are kept for the next.
 */
#ifndef XBD_META_HTTP_H
#define XBD_META_HTTP_H

#include "sys/config/config.h"

#define HTTP_SLOTS 32u

struct http;

struct http_request {
	const char *url, *body; /* both are copied */
	const char *token;	/* for the header Authorization; NULL = none */
	unsigned timeout_ms;	/* 0 = none */
	/* Use a new connection: libcurl silently resends a request if a reused one breaks. */
	bool at_most_once;
	bool without_leader; /* an etcd member that has no leader should reply, too */
	unsigned slot;
};

/* What has come so far. Valid until the next request in its slot. */
struct http_answer {
	unsigned slot; /* of the request that has ended; else 0 */
	long status;
	const char *body; /* NUL-terminated */
	const char *why;  /* if the request has failed */
};

/* tls is borrowed. stop_fd: all waiting ends when it is readable; -1 = none. */
int http_open(struct http **out, const struct conf_etcd *tls, int stop_fd, char *why,
	      size_t why_size);
void http_close(struct http *h);

/* A request that is still in flight in its slot is cancelled. 0 or -ENOMEM. */
int http_begin(struct http *h, const struct http_request *r);
/*
 * Wait for more of any answer, at most wait_ms. 0: one is complete; -EAGAIN: not yet; -ECANCELED;
 * -ECONNREFUSED: nobody takes the request, also for reasons of TLS; -ETIMEDOUT: no connection in
 * time; -ECONNRESET: no answer, though the server may have got the request.
 */
int http_wait(struct http *h, unsigned wait_ms, struct http_answer *a);
/* Drops the start of what has come in the first slot, whose reply is a stream. */
void http_consume(struct http *h, size_t bytes);
/* Waits until a request has ended. */
int http_finish(struct http *h, struct http_answer *a);
/* Cancels all requests in flight. */
void http_cancel(struct http *h);
/* Also closes the connections, and forgets the certificates that libcurl has read. */
void http_reset(struct http *h);

/* Otherwise the first use does that. */
void http_load_library(void);

#endif
