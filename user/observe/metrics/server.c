/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/server.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/crowd.h"
#include "sys/config/text.h"
#include "sys/io/clock.h"
#include "observe/metrics/metrics.h"
#include "observe/metrics/page.h"

#define REQUEST_MS 5000	 /* for sending a request ... */
#define ANSWER_MS  10000 /* ... and for taking the answer */
#define DRAIN_MS   1000 /* what the client still sends is read so long, or it may lose the answer */
#define STATUS_MS  1000 /* a slower status appears in a later scrape */
#define LISTENERS  2u

enum client_state { CLIENT_NONE, CLIENT_SENDS, CLIENT_WAITS, CLIENT_TAKES, CLIENT_ENDS };

struct client {
	enum client_state state;
	int fd;
	int64_t deadline_ms;
	bool head; /* wants no body */
	struct sockaddr_storage peer;
	uint64_t number; /* by order of arrival */
	char request[HTTP_REQUEST_MAX];
	size_t have;
	char start[HTTP_HEAD_MAX]; /* of the answer: status and headers */
	size_t start_len, sent;
	struct http_answer answer;
};

struct metrics_server {
	int fd[LISTENERS]; /* for metrics.listen; for the page on loopback, or -1 */
	uint64_t accepted;
	struct page *page;
	const struct xbd_conf *conf;
	const char *config;
	struct client client[METRICS_CLIENTS_MAX];
};

static void enter_state(struct client *c, enum client_state state, int ms)
{
	c->state = state;
	c->deadline_ms = clock_now_ms() + ms;
}

static void end_client(struct client *c)
{
	close(c->fd);
	http_body_release(c->answer.shared);
	c->answer.shared = NULL;
	c->state = CLIENT_NONE;
}

/* A free slot, or one to take from its client. NULL: all wait for the metrics of this turn. */
static struct client *find_place(struct metrics_server *s)
{
	struct crowd crowd = {0};

	for (struct client *c = s->client; c < s->client + METRICS_CLIENTS_MAX; c++) {
		const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)&c->peer;
		const struct sockaddr_in *four = (const struct sockaddr_in *)&c->peer;
		uint64_t rank = c->state == CLIENT_ENDS ? 0 : c->number; /* it has its reply */

		if (c->state == CLIENT_NONE)
			return c;
		if (c->state != CLIENT_WAITS && c->peer.ss_family == AF_INET6)
			crowd_add(&crowd, c, &six->sin6_addr, sizeof(six->sin6_addr), rank);
		else if (c->state != CLIENT_WAITS)
			crowd_add(&crowd, c, &four->sin_addr, sizeof(four->sin_addr), rank);
	}
	return crowd.victim;
}

static void send_answer(struct client *c)
{
	while (c->sent < c->start_len + c->answer.len) {
		bool start = c->sent < c->start_len;
		const char *from =
			start ? c->start + c->sent : c->answer.text + (c->sent - c->start_len);
		size_t len =
			start ? c->start_len - c->sent : c->answer.len - (c->sent - c->start_len);
		ssize_t n = send(c->fd, from, len, MSG_NOSIGNAL);

		if (n < 0) {
			if (errno != EAGAIN && errno != EINTR)
				end_client(c);
			return;
		}
		c->sent += (size_t)n;
	}
	shutdown(c->fd, SHUT_WR);
	enter_state(c, CLIENT_ENDS, DRAIN_MS);
}

static void drain_client(struct client *c)
{
	ssize_t n = recv(c->fd, c->request, sizeof(c->request), 0);

	if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
		end_client(c);
}

/* Most answers are sent at once, so that their places are the first to be reused. */
static void answer_client(struct client *c, struct http_answer answer)
{
	c->start_len = http_write_head(c->start, &answer);
	c->answer = answer;
	if (c->head)
		c->answer.len = 0;
	enter_state(c, CLIENT_TAKES, ANSWER_MS);
	send_answer(c);
}

static struct http_answer ask_page(struct metrics_server *s, const struct client *c)
{
	struct http_target t = http_find_target(c->request, c->have);

	if (!s->page || !page_has(t.path))
		return http_refuse(404);
	if (!http_may_see_page(t.host, http_is_loopback(&c->peer), s->conf->metrics.page_hosts))
		return http_refuse(403);
	return page_answer(s->page, t.path);
}

static void read_request(struct metrics_server *s, struct client *c)
{
	ssize_t n = recv(c->fd, c->request + c->have, sizeof(c->request) - c->have, 0);
	unsigned status;

	if (n <= 0) {
		if (n == 0 || (errno != EAGAIN && errno != EINTR))
			end_client(c);
		return;
	}
	c->have += (size_t)n;
	status = http_judge(c->request, c->have, &c->head);
	if (status == 200)
		enter_state(c, CLIENT_WAITS, 0);
	else if (status)
		answer_client(c, status == 404 ? ask_page(s, c) : http_refuse(status));
}

static void accept_clients(struct metrics_server *s, int listener)
{
	for (unsigned i = 0; i < METRICS_CLIENTS_MAX; i++) {
		struct sockaddr_storage peer = {0};
		struct client *c = find_place(s);
		int fd;

		if (!c) /* the others stay in the backlog */
			return;
		fd = accept4(listener, (struct sockaddr *)&peer, &(socklen_t){sizeof(peer)},
			     SOCK_CLOEXEC | SOCK_NONBLOCK);
		if (fd < 0)
			return;
		if (c->state != CLIENT_NONE)
			end_client(c);
		c->fd = fd;
		c->peer = peer;
		c->number = ++s->accepted;
		c->have = c->sent = 0;
		enter_state(c, CLIENT_SENDS, REQUEST_MS);
		read_request(s, c); /* most have sent it by now */
	}
}

static int print_metrics(struct metrics_server *s, FILE *f)
{
	struct cluster cl = {.conf = s->conf};
	struct survey local = {.cl = &cl, .is_local = true};
	struct status_copy copy = {0};
	int err;

	if (s->page)
		page_refresh_status(s->page);
	err = metrics_query_daemons(&local);
	if (!err) {
		survey_all(&local, NULL, s->config);
		if (s->page)
			copy = page_get_status(s->page, STATUS_MS);
		metrics_print_copy(f, &local, &copy);
	}
	json_decref(copy.status);
	survey_free(&local);
	cluster_close(&cl);
	return err;
}

static struct http_body *collect_metrics(struct metrics_server *s)
{
	char *text = NULL;
	size_t len = 0;
	FILE *f = open_memstream(&text, &len);
	int err = -1;

	if (f) {
		err = print_metrics(s, f);
		err |= ferror(f);
		err |= fclose(f);
	}
	if (!err)
		return http_body_adopt(text, len);
	free(text);
	return NULL;
}

/* Ask the daemons once for all clients that wait. The text stays until each has got it: the first
 * ones may have gone by then. */
static void answer_waiting(struct metrics_server *s)
{
	struct http_body *b = NULL;
	bool asked = false;

	for (struct client *c = s->client; c < s->client + METRICS_CLIENTS_MAX; c++) {
		if (c->state != CLIENT_WAITS)
			continue;
		if (!asked)
			b = collect_metrics(s);
		asked = true;
		answer_client(c, b ? http_share(b, NULL) : http_refuse(500));
	}
	http_body_release(b);
}

static void step_client(struct metrics_server *s, struct client *c)
{
	if (c->state == CLIENT_SENDS)
		read_request(s, c);
	else if (c->state == CLIENT_ENDS)
		drain_client(c);
	else if (c->state == CLIENT_TAKES)
		send_answer(c);
}

void metrics_server_turn(struct metrics_server *s)
{
	struct pollfd p[LISTENERS + METRICS_CLIENTS_MAX] = {{s->fd[0], POLLIN}, {s->fd[1], POLLIN}};
	int64_t until = s->page ? page_tick(s->page) : INT64_MAX, now = clock_now_ms();

	for (unsigned i = 0; i < METRICS_CLIENTS_MAX; i++) {
		const struct client *c = &s->client[i];

		p[LISTENERS + i].fd = c->state == CLIENT_NONE ? -1 : c->fd;
		p[LISTENERS + i].events = c->state == CLIENT_TAKES ? POLLOUT : POLLIN;
		if (c->state != CLIENT_NONE && c->deadline_ms < until)
			until = c->deadline_ms;
	}
	(void)poll(p, LISTENERS + METRICS_CLIENTS_MAX,
		   until == INT64_MAX ? -1
		   : until > now      ? (int)(until - now)
				      : 0);
	for (unsigned i = 0; i < METRICS_CLIENTS_MAX; i++) {
		struct client *c = &s->client[i];

		if (p[LISTENERS + i].revents)
			step_client(s, c);
		if (c->state != CLIENT_NONE && c->state != CLIENT_WAITS &&
		    c->deadline_ms <= clock_now_ms())
			end_client(c);
	}
	for (unsigned i = 0; i < LISTENERS; i++)
		if (p[i].revents)
			accept_clients(s, s->fd[i]);
	answer_waiting(s);
}

static int open_listener(const char *listen_at, char *why, size_t why_size)
{
	struct sockaddr_storage addr;
	socklen_t len;
	int one = 1, err, fd;

	err = text_addr(listen_at, METRICS_PORT, &addr, &len, why, why_size);
	if (err)
		return err;
	fd = socket(addr.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) &&
	    !bind(fd, (struct sockaddr *)&addr, len) && !listen(fd, SOMAXCONN))
		return fd;
	err = -errno;
	if (fd >= 0)
		close(fd);
	return text_why(why, why_size, err, "cannot listen on %s: %s%s", listen_at, strerror(-err),
			err == -EADDRINUSE
				? "; if \"xbd metrics\" already runs here, this one is not needed; "
				  "otherwise choose another port with --listen"
			: err == -EADDRNOTAVAIL ? "; this host does not have that address"
						: "");
}

int metrics_server_open(struct metrics_server **out, const char *listen,
			const struct xbd_conf *conf, const char *config, char *why, size_t why_size)
{
	struct metrics_server *s = calloc(1, sizeof(*s));
	int fd = s ? open_listener(listen, why, why_size)
		   : text_why(why, why_size, -ENOMEM, "out of memory");

	if (!s || fd < 0) {
		free(s);
		return fd;
	}
	s->fd[0] = fd;
	s->fd[1] = -1;
	s->conf = conf;
	s->config = config;
	*out = s;
	return 0;
}

int metrics_server_add_page(struct metrics_server *s, const char *const *options, char *text,
			    size_t size)
{
	union {
		struct sockaddr_storage all;
		struct sockaddr any;
		struct sockaddr_in four;
		struct sockaddr_in6 six;
	} addr;
	char at[XBD_ADDR_TEXT];
	bool is_any;

	s->page = page_open(s->conf, options);
	if (!s->page)
		return text_why(text, size, -ENOMEM, "out of memory");
	memset(&addr, 0, sizeof(addr));
	(void)getsockname(s->fd[0], &addr.any, &(socklen_t){sizeof(addr)});
	is_any = addr.any.sa_family == AF_INET ? !addr.four.sin_addr.s_addr
					       : IN6_IS_ADDR_UNSPECIFIED(&addr.six.sin6_addr);
	/* Both families have the port in the same place. */
	snprintf(at, sizeof(at), "%s:%u", is_any ? "localhost" : "127.0.0.1",
		 ntohs(addr.four.sin_port));
	if (http_is_loopback(&addr.all)) {
		text_addr_format(&addr.any, at, sizeof(at));
	} else if (!is_any) {
		int fd = open_listener(at, text, size);

		if (fd < 0)
			return fd;
		s->fd[1] = fd;
	}
	snprintf(text, size, "http://%s/", at);
	return 0;
}

void metrics_server_close(struct metrics_server *s)
{
	for (struct client *c = s->client; c < s->client + METRICS_CLIENTS_MAX; c++)
		if (c->state != CLIENT_NONE)
			end_client(c);
	page_close(s->page);
	for (unsigned i = 0; i < LISTENERS; i++)
		if (s->fd[i] >= 0)
			close(s->fd[i]);
	free(s);
}
