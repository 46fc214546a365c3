/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/http.h"

#define CURL_DISABLE_TYPECHECK /* its macros cannot call through pointers */
#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/minmax.h"

#define LIBRARY	     "libcurl.so.4"
#define ANSWER_MAX   (64u << 20)
#define CONNECT_MS   2000u
#define POLL_MS	     60000u
#define KEEP_ALIVE_S 30L

#define CURL_FUNCTIONS(X)                                                                          \
	X(global_init)                                                                             \
	X(easy_init)                                                                               \
	X(easy_setopt)                                                                             \
	X(easy_getinfo)                                                                            \
	X(easy_strerror)                                                                           \
	X(easy_cleanup)                                                                            \
	X(multi_init)                                                                              \
	X(multi_add_handle)                                                                        \
	X(multi_remove_handle)                                                                     \
	X(multi_perform)                                                                           \
	X(multi_poll)                                                                              \
	X(multi_info_read)                                                                         \
	X(multi_cleanup)                                                                           \
	X(slist_append)                                                                            \
	X(slist_free_all)

static struct {
#define X(name) __typeof__(curl_##name) *(name);
	CURL_FUNCTIONS(X)
#undef X
	bool loaded;
} curl;

struct slot {
	CURL *easy;
	bool busy;
	struct curl_slist *headers;
	char *body;
	size_t len;
	char error[CURL_ERROR_SIZE];
};

struct http {
	const struct conf_etcd *tls;
	int stop_fd;
	pid_t pid; /* whose connections these are */
	CURLM *multi;
	unsigned busy; /* slots */
	struct slot slot[HTTP_SLOTS];
};

static void load_library(void)
{
	void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
	bool whole = true;

	if (!library)
		return;
#define X(name)                                                                                    \
	curl.name = dlsym(library, "curl_" #name);                                                 \
	whole = whole && curl.name;
	CURL_FUNCTIONS(X)
#undef X
	curl.loaded = whole && curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

void http_load_library(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, load_library);
}

static size_t take_bytes(char *bytes, size_t one, size_t n, void *arg)
{
	struct slot *s = arg;
	char *body = s->len + n > ANSWER_MAX ? NULL : realloc(s->body, s->len + n + 1);

	if (!body)
		return 0;
	memcpy(body + s->len, bytes, n);
	s->body = body;
	s->len += n;
	body[s->len] = 0;
	return n;
}

static int close_on_exec(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	return fcntl(fd, F_SETFD, FD_CLOEXEC) ? CURL_SOCKOPT_ERROR : CURL_SOCKOPT_OK;
}

static void set_tls(struct slot *s, const struct conf_etcd *tls)
{
	if (tls->ca_file[0]) { /* this authority, and not the system's as well */
		curl.easy_setopt(s->easy, CURLOPT_CAINFO, tls->ca_file);
		curl.easy_setopt(s->easy, CURLOPT_CAPATH, NULL);
	}
	if (tls->cert_file[0])
		curl.easy_setopt(s->easy, CURLOPT_SSLCERT, tls->cert_file);
	if (tls->key_file[0])
		curl.easy_setopt(s->easy, CURLOPT_SSLKEY, tls->key_file);
	/* A resumed session would stand for a certificate that has been replaced since. */
	curl.easy_setopt(s->easy, CURLOPT_SSL_SESSIONID_CACHE, 0L);
	curl.easy_setopt(s->easy, CURLOPT_KEYPASSWD, ""); /* never ask on the terminal */
}

static int make_handle(struct slot *s, const struct conf_etcd *tls)
{
	s->easy = curl.easy_init();
	if (!s->easy)
		return -ENOMEM;
	curl.easy_setopt(s->easy, CURLOPT_NOSIGNAL, 1L);
	curl.easy_setopt(s->easy, CURLOPT_PROXY, ""); /* whatever the environment says */
	curl.easy_setopt(s->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl.easy_setopt(s->easy, CURLOPT_TCP_KEEPALIVE, 1L);
	curl.easy_setopt(s->easy, CURLOPT_TCP_KEEPIDLE, KEEP_ALIVE_S);
	curl.easy_setopt(s->easy, CURLOPT_TCP_KEEPINTVL, KEEP_ALIVE_S);
	curl.easy_setopt(s->easy, CURLOPT_SOCKOPTFUNCTION, close_on_exec);
	curl.easy_setopt(s->easy, CURLOPT_WRITEFUNCTION, take_bytes);
	curl.easy_setopt(s->easy, CURLOPT_WRITEDATA, s);
	curl.easy_setopt(s->easy, CURLOPT_ERRORBUFFER, s->error);
	set_tls(s, tls);
	return 0;
}

int http_open(struct http **out, const struct conf_etcd *tls, int stop_fd, char *why,
	      size_t why_size)
{
	struct http *h;

	http_load_library();
	if (!curl.loaded)
		return text_why(why, why_size, -ELIBACC,
				"the etcd backend needs the library " LIBRARY
				", which cannot be loaded: install the package libcurl4");
	h = calloc(1, sizeof(*h));
	if (!h)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	h->tls = tls;
	h->stop_fd = stop_fd;
	*out = h;
	return 0;
}

static void end_request(struct http *h, struct slot *s)
{
	if (s->busy && h->pid == getpid())
		curl.multi_remove_handle(h->multi, s->easy);
	h->busy -= s->busy;
	s->busy = false;
}

void http_cancel(struct http *h)
{
	for (struct slot *s = h->slot; h->busy; s++)
		end_request(h, s);
}

/* After fork() the connections are the parent's: even closing them would speak on them. */
void http_reset(struct http *h)
{
	http_cancel(h);
	for (struct slot *s = h->slot; s < h->slot + HTTP_SLOTS; s++) {
		if (h->pid == getpid())
			curl.easy_cleanup(s->easy);
		curl.slist_free_all(s->headers);
		free(s->body);
		*s = (struct slot){0};
	}
	if (h->pid == getpid())
		curl.multi_cleanup(h->multi);
	h->multi = NULL;
	h->pid = getpid();
}

void http_close(struct http *h)
{
	if (h)
		http_reset(h);
	free(h);
}

static int set_headers(struct slot *s, const struct http_request *r)
{
	/* With the last one a member that has no leader says so at once, and ends its watches. */
	const char *line[] = {"Content-Type: application/json",
			      "Expect:", r->without_leader ? NULL : "Grpc-Metadata-Hasleader: true",
			      NULL};
	char *authorization = NULL;
	int err = 0;

	if (r->token && asprintf(&authorization, "Authorization: %s", r->token) < 0)
		return -ENOMEM;
	line[line[2] ? 3 : 2] = authorization;
	curl.slist_free_all(s->headers);
	s->headers = NULL;
	for (unsigned i = 0; i < 4 && line[i] && !err; i++) {
		struct curl_slist *more = curl.slist_append(s->headers, line[i]);

		s->headers = more ? more : s->headers;
		err = more ? 0 : -ENOMEM;
	}
	free(authorization);
	curl.easy_setopt(s->easy, CURLOPT_HTTPHEADER, s->headers);
	return err;
}

/* It includes the TLS handshake. With a fixed limit, retries would keep a busy server overloaded.
 */
static long choose_connect_ms(const struct http_request *r)
{
	return (long)max_u64(r->timeout_ms / 2, CONNECT_MS);
}

int http_begin(struct http *h, const struct http_request *r)
{
	struct slot *s = &h->slot[r->slot];

	if (h->pid != getpid())
		http_reset(h);
	h->multi = h->multi ?: curl.multi_init();
	if (!h->multi || (!s->easy && make_handle(s, h->tls)))
		return -ENOMEM;
	end_request(h, s);
	free(s->body);
	s->body = NULL;
	s->len = 0;
	s->error[0] = 0;
	if (set_headers(s, r) || curl.easy_setopt(s->easy, CURLOPT_URL, r->url) ||
	    curl.easy_setopt(s->easy, CURLOPT_COPYPOSTFIELDS, r->body) ||
	    curl.easy_setopt(s->easy, CURLOPT_TIMEOUT_MS, (long)r->timeout_ms) ||
	    curl.easy_setopt(s->easy, CURLOPT_CONNECTTIMEOUT_MS, choose_connect_ms(r)) ||
	    curl.easy_setopt(s->easy, CURLOPT_FRESH_CONNECT, (long)r->at_most_once) ||
	    curl.easy_setopt(s->easy, CURLOPT_FORBID_REUSE, (long)r->at_most_once) ||
	    curl.multi_add_handle(h->multi, s->easy))
		return -ENOMEM;
	s->busy = true;
	h->busy++;
	return 0;
}

static int classify_failure(struct slot *s, CURLcode code)
{
	long sent = 0;

	curl.easy_getinfo(s->easy, CURLINFO_REQUEST_SIZE, &sent);
	/* With TLS 1.3 a client learns only by reading that its certificate was not taken. */
	if (code == CURLE_RECV_ERROR && strstr(s->error, "certificate"))
		return -ECONNREFUSED;
	if (sent || code == CURLE_RECV_ERROR || code == CURLE_GOT_NOTHING)
		return -ECONNRESET;
	return code == CURLE_OPERATION_TIMEDOUT ? -ETIMEDOUT : -ECONNREFUSED;
}

int http_wait(struct http *h, unsigned wait_ms, struct http_answer *a)
{
	struct curl_waitfd stop = {.fd = h->stop_fd, .events = CURL_WAIT_POLLIN};
	struct slot *s = h->slot;
	CURLcode code;
	int n;
	CURLMsg *done = h->busy ? curl.multi_info_read(h->multi, &n) : NULL;

	*a = (struct http_answer){.body = "", .why = "the request was cancelled"};
	if (!done &&
	    (!h->busy || curl.multi_poll(h->multi, &stop, h->stop_fd >= 0, (int)wait_ms, NULL) ||
	     stop.revents || curl.multi_perform(h->multi, &n)))
		return -ECANCELED;
	done = done ?: curl.multi_info_read(h->multi, &n);
	while (done && s->easy != done->easy_handle)
		s++;
	a->slot = (unsigned)(s - h->slot);
	a->body = s->body ?: "";
	if (!done)
		return -EAGAIN;
	code = done->data.result;
	curl.easy_getinfo(s->easy, CURLINFO_RESPONSE_CODE, &a->status);
	a->why = s->error[0] ? s->error : curl.easy_strerror(code);
	n = code ? classify_failure(s, code) : 0;
	end_request(h, s);
	return n;
}

void http_consume(struct http *h, size_t bytes)
{
	struct slot *s = h->slot;

	XBD_ASSERT(bytes <= s->len);
	s->len -= bytes;
	if (bytes)
		memmove(s->body, s->body + bytes, s->len + 1);
}

int http_finish(struct http *h, struct http_answer *a)
{
	int err;

	do
		err = http_wait(h, POLL_MS, a);
	while (err == -EAGAIN);
	return err;
}
