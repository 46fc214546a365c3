/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/mirror/login.h"

#include <poll.h>
#include <unistd.h>

#include "base/json_text.h"
#include "control/meta/lock.h"
#include "ops/child.h"
#include "ops/mirror/request.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define SESSIONS       8u      /* of a connection: sshd allows 10, and checks need some */
#define RENEW_MS       3600000 /* a connection has the authorized_keys of its login */
#define SHARED_IDLE_S  60
#define PRIVATE_IDLE_S 2  /* from the check to the session */
#define ALIVE_S	       10 /* SSH gives up after four times as long */
#define SPARE_ALIVE_S  3  /* if another host can take over */
#define POLL_MS	       200
#define CHECK_EXIT_MS  1000u
#define NO_CONNECTION  "no connection to \"xbd mirror serve\" at the other site"

struct login login_make_private(unsigned host)
{
	return (struct login){.host = host,
			      .connection = clock_now_ns() << 22 | (uint64_t)getpid()};
}

/* After a failure the old connections may hang, so they are left to expire. */
struct login login_make_shared(const struct route *r, unsigned host, unsigned session)
{
	char text[ROUTE_COMMAND_MAX + XBD_NAME_MAX + 96];

	snprintf(text, sizeof(text), "%s %s %u %u %lld %lld", r->site, r->command[host], r->n,
		 session / SESSIONS, (long long)route_host_state(r, host)->failed_ms,
		 (long long)(clock_now_ms() / RENEW_MS));
	return (struct login){.host = host, .is_shared = true, .connection = route_hash(text)};
}

int login_start(struct cluster *cl, const struct route *r, const struct login *l,
		struct process_link *link)
{
	char sharing[sizeof(r->dir) + 96] = "", command[sizeof(sharing) + ROUTE_COMMAND_MAX + 128];
	int err;

	if (*r->dir)
		snprintf(sharing, sizeof(sharing),
			 "-o ControlMaster=auto -o ControlPersist=%d -o ControlPath=%s/%016llx ",
			 l->is_shared ? SHARED_IDLE_S : PRIVATE_IDLE_S, r->dir,
			 (unsigned long long)l->connection);
	if (r->is_ssh)
		snprintf(command, sizeof(command),
			 "exec ssh -T -o BatchMode=yes -o ConnectTimeout=15 -o "
			 "ServerAliveInterval=%d %s%s xbd mirror serve",
			 r->n > 1 ? SPARE_ALIVE_S : ALIVE_S, sharing,
			 r->command[l->host] + strlen(ROUTE_SSH));
	else
		snprintf(command, sizeof(command), "exec %s xbd mirror serve", r->command[l->host]);
	err = process_link_open(link, command);
	return err ? cluster_fail(cl, system_error(err), "cannot start a process: %s",
				  strerror(-err))
		   : 0;
}

void login_end(struct cluster *cl, struct process_link *link, unsigned wait_ms)
{
	struct cluster quiet = {.meta = cl->meta};
	struct child command = {.pid = link->pid};

	(void)shutdown(link->fd, SHUT_RDWR); /* children may have inherited it */
	for (struct deadline d = {.timeout_ms = wait_ms, .pause_ms = 20};
	     child_is_running(&command) && !cluster_wait(&quiet, &d);)
		;
	child_stop(&quiet, &command);
	close(link->fd);
	close(link->errors);
	link->pid = 0;
}

int login_recall_failure(struct cluster *cl, const struct route *r, unsigned host, int64_t since_ms)
{
	const struct host_state *h = route_host_state(r, host);

	if (h->failed_ms <= since_ms || h->failed_ms < h->replied_ms || h->err >= 0 ||
	    h->waited_ms < r->timeout_ms)
		return 0;
	return cluster_fail(cl, h->err, "%.*s", (int)sizeof(h->why) - 1, h->why);
}

/* Every version checks the names and opens its metadata, and then refuses this first request. */
static void send_check(int fd, const struct xbd_book_mirror *m)
{
	struct mirror_request r = {.verb = VERB_COMMIT,
				   .state = mirror_request_state(&(struct xbd_uuid){{1}}, "check")};
	char line[MIRROR_LINE_MAX];
	size_t len;

	if (m && m->count) {
		r.state.count = m->count;
		memcpy(r.state.volume, m->volume, sizeof(m->volume));
	}
	len = mirror_format_line(mirror_request_encode(&r), line);
	(void)send(fd, line, len, MSG_NOSIGNAL); /* it fits; the reader sees a failure */
}

static int fail_host(struct cluster *cl, const struct route *r, unsigned host, int err,
		     const char *context, const char *text)
{
	struct host_state *h = route_host_state(r, host);

	cluster_fail(cl, err, "%s (try \"%s\" as root): %s", context, r->command[host], text);
	text_sanitize(cl->why);
	memcpy(h->why, cl->why, sizeof(h->why) - 1);
	h->err = err;
	h->waited_ms = r->timeout_ms;
	h->failed_ms = clock_now_ms();
	return err;
}

/* Without a site there is no choice of hosts, and the first request reports any error. */
static int judge_reply(struct cluster *cl, const struct route *r, struct login *l, char *line)
{
	json_auto_t *reply = json_loads(line, JSON_DISABLE_EOF_CHECK, NULL);
	const char *code = get_text(reply, "code");

	l->is_denied = !strcmp(code, error_code(EACCES));
	if (!*r->site || l->is_denied || !strcmp(code, error_code(EPROTO))) {
		route_host_state(r, l->host)->replied_ms = clock_now_ms();
		return 0;
	}
	if (*code)
		return fail_host(cl, r, l->host, -EREMOTEIO, "at the other site",
				 get_text(reply, "error"));
	line[strcspn(line, "\n")] = line[80] = 0;
	return fail_host(cl, r, l->host, -EPROTO,
			 "the login at the other site must print nothing, and run only \"xbd "
			 "mirror serve\"",
			 line);
}

static int await_check(struct cluster *cl, const struct route *r, struct login *l,
		       const struct process_link *link)
{
	const int64_t start_ms = clock_now_ms();
	char line[MIRROR_LINE_MAX] = "", text[256];
	int err = 0;

	for (size_t len = 0; !err;) {
		ssize_t n = read(link->fd, line + len, sizeof(line) - 1 - len);

		len += n > 0 ? (size_t)n : 0;
		if (len == sizeof(line) - 1 || memchr(line, '\n', len))
			return judge_reply(cl, r, l, line);
		if (process_is_stopping())
			return cluster_fail(cl, -EINTR, "interrupted");
		if (!n || (n < 0 && errno != EAGAIN)) {
			process_link_explain(link, text, sizeof(text));
			break;
		}
		if (clock_now_ms() - start_ms >= r->timeout_ms) {
			snprintf(text, sizeof(text), "no reply within %u s", r->timeout_ms / 1000);
			break;
		}
		if (cl->meta)
			(void)meta_renew_locks(cl->meta);
		(void)poll(&(struct pollfd){.fd = link->fd, .events = POLLIN}, 1, POLL_MS);
		err = login_recall_failure(cl, r, l->host, start_ms);
	}
	return err
		       ?: fail_host(cl, r, l->host, -ERR_PEER_UNREACHABLE, NO_CONNECTION,
				    *text ? text : "the connection was closed");
}

int login_check(struct cluster *cl, const struct route *r, struct login *l,
		const struct xbd_book_mirror *m)
{
	struct process_link link;
	int err = login_start(cl, r, l, &link);

	if (err)
		return err;
	send_check(link.fd, m);
	err = await_check(cl, r, l, &link);
	login_end(cl, &link, err ? 0 : CHECK_EXIT_MS);
	return err;
}
