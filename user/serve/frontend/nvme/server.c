/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nvme/server.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/time.h"
#include "serve/frontend/nbd/server.h"
#include "sys/io/pages.h"

#define SESSIONS_MAX (2 * NVME_CONTROLLERS_MAX + 16)
#define GRACE_NS     (10 * NS_S) /* for a TLS greeting, and for the shutdown of a dead controller */
#define CHECK_NS     NS_S
#define REVOKED	     "its access was revoked"

struct session {
	struct nvme_server *server;
	struct list_node link, ready_link;
	struct loop_cb on_recv, on_send;
	int fd;
	bool is_receiving, is_sending, is_shut, must_trim;
	uint64_t until_ns; /* 0 = it has a living controller */
	struct admission admission;
	struct nvme_greeting greeting;
	char host[NVME_NQN_BYTES];   /* with TLS: whose key it is */
	char target[NVME_NQN_BYTES]; /* ... for which subsystem */
	uint16_t controller;	     /* ... and the ID for an admin queue */
	bool is_secure;		     /* ... whose handshake is over */
	struct nbd_tls tls;
	struct nvme_queue queue;
	uint8_t tls_in[NBD_TLS_IN_BYTES], tls_out[NBD_TLS_OUT_BYTES];
};

#define FOR_SESSIONS(ss, s) LIST_FOR_EACH (struct session, ss, &(s)->sessions, link)

static struct session *session_of(struct nvme_queue *q)
{
	return container_of(q, struct session, queue);
}

static void schedule(struct session *ss)
{
	if (!list_is_linked(&ss->ready_link))
		list_append(&ss->server->ready, &ss->ready_link);
}

static void end_session(struct session *ss, const char *cause)
{
	nvme_queue_fail(&ss->queue, cause);
	schedule(ss);
}

static void log_client(struct nvme_server *s, bool warning, const char *client, const char *what,
		       const char *cause)
{
	char text[XBD_NAME_MAX + NBD_WHY + 64];

	snprintf(text, sizeof(text), "client %s: %s%s", client, what, cause);
	s->log(s, warning, text);
}

static void wake_queue(struct nvme_subsystem *subsystem, struct nvme_queue *q)
{
	schedule(session_of(q));
}

static void report_path(struct nvme_subsystem *subsystem, const struct blk_path *p)
{
	struct nvme_server *s = container_of(subsystem, struct nvme_server, subsystem);

	log_client(s, false, p->client, p->cause ? "its path has ended: " : "its path is active",
		   p->cause ?: "");
	if (!p->has_expired || !p->is_ready)
		return;
	s->lost = s->lost ?: json_array();
	admission_list_path(s->lost, p->client, "lost");
}

static bool knows_size(const struct nvme_subsystem *subsystem)
{
	const struct nvme_server *s = container_of(subsystem, struct nvme_server, subsystem);

	return s->knows_size(s);
}

/* The kernel may fill the buffer at any time, so the receive is cancelled first. */
static void request_trim(struct nvme_subsystem *subsystem, struct nvme_queue *q)
{
	struct session *ss = session_of(q);

	if (!ss->is_receiving || ss->must_trim)
		return;
	ss->must_trim = true;
	io_uring_prep_cancel(loop_sqe(ss->server->loop, NULL), &ss->on_recv, 0);
}

const struct nvme_subsystem_ops nvme_server_ops = {wake_queue, report_path, request_trim,
						   knows_size};

static void trim_buffers(struct session *ss)
{
	struct nvme_queue *q = &ss->queue;

	ss->must_trim = false;
	pages_discard(q->in + q->in_tail, sizeof(q->in) - q->in_tail);
	pages_discard(q->out + q->out_tail, sizeof(q->out) - q->out_tail);
	pages_discard(ss->tls_in + ss->tls.in_tail, sizeof(ss->tls_in) - ss->tls.in_tail);
	pages_discard(ss->tls_out + ss->tls.out_tail, sizeof(ss->tls_out) - ss->tls.out_tail);
}

/* Returns whether bytes have moved. */
static bool check_result(struct session *ss, int res)
{
	if (res <= 0 && res != -EAGAIN && res != -EINTR && res != -ECANCELED)
		nvme_queue_fail(&ss->queue, res && res != -ECONNRESET && res != -EPIPE
						    ? "its connection has failed"
						    : NVME_DISCONNECTED);
	return res > 0;
}

static void on_recv(struct loop_cb *cb, int res, unsigned flags)
{
	struct session *ss = container_of(cb, struct session, on_recv);

	ss->is_receiving = false;
	if (check_result(ss, res) && ss->tls.ssl)
		nbd_tls_received(&ss->tls, (size_t)res);
	else if (res > 0)
		nvme_queue_received(&ss->queue, (size_t)res);
	schedule(ss);
	loop_task_wake(ss->server->task);
}

static void on_send(struct loop_cb *cb, int res, unsigned flags)
{
	struct session *ss = container_of(cb, struct session, on_send);
	struct nvme_queue *q = &ss->queue;

	ss->is_sending = false;
	if (check_result(ss, res) && ss->tls.ssl)
		nbd_tls_sent(&ss->tls, (size_t)res);
	else if (res > 0)
		nvme_queue_sent(q, (size_t)res);
	if (!ss->tls.ssl && !q->fault && !q->out_tail && !nvme_queue_awaits_room(q))
		return;
	schedule(ss);
	loop_task_wake(ss->server->task);
}

static void start_io(struct session *ss)
{
	struct loop *l = ss->server->loop;
	struct iovec iov;

	if (!ss->is_sending && (ss->tls.ssl ? nbd_tls_send_iov(&ss->tls, &iov)
					    : nvme_queue_send_iov(&ss->queue, &iov))) {
		io_uring_prep_send(loop_sqe(l, &ss->on_send), ss->fd, iov.iov_base, iov.iov_len,
				   MSG_NOSIGNAL | MSG_WAITALL);
		ss->is_sending = true;
	}
	if (ss->is_receiving)
		return;
	if (ss->must_trim)
		trim_buffers(ss);
	if (ss->tls.ssl ? nbd_tls_recv_iov(&ss->tls, &iov)
			: nvme_queue_recv_iov(&ss->queue, &iov)) {
		io_uring_prep_recv(loop_sqe(l, &ss->on_recv), ss->fd, iov.iov_base, iov.iov_len, 0);
		ss->is_receiving = true;
	}
}

static void attach_queue(struct session *ss)
{
	nvme_queue_attach(&ss->server->subsystem, &ss->queue, &ss->greeting, ss->admission.client,
			  ss->admission.is_shared);
	if (ss->queue.controller)
		ss->until_ns = 0;
	else
		log_client(ss->server, true, ss->admission.client, "refused: ", ss->queue.fault);
}

/* The key has proved who the client is. */
static void greet_in_tls(struct session *ss)
{
	struct nvme_greeting *g = &ss->greeting;

	nvme_greeting_run(g, &ss->queue);
	if (g->state != NVME_AWAITS_VERDICT)
		return;
	if (strcmp(g->host, ss->host) || strcmp(g->subsystem, ss->target)) {
		nvme_greeting_refuse(g, &ss->queue, "its NQNs are not those of its key",
				     NVME_HOST_NOT_ALLOWED);
		return;
	}
	nvme_greeting_admit(g, &ss->queue, ss->controller, NULL, NULL);
	attach_queue(ss);
}

static bool shake_hands(struct session *ss)
{
	char why[NBD_WHY];
	enum nbd_tls_step step = ss->is_secure ? NBD_TLS_READY : nbd_tls_handshake(&ss->tls, why);

	if (step == NBD_TLS_FAILED) {
		log_client(ss->server, true, ss->admission.client, "refused: ", why);
		nvme_queue_fail(&ss->queue, "its TLS handshake has failed");
	}
	return ss->is_secure = step == NBD_TLS_READY;
}

/* Returns whether bytes have moved. */
static bool decrypt_input(struct session *ss)
{
	struct iovec iov;
	bool has_moved = false;
	ssize_t n = 1;

	while (n > 0 && nvme_queue_recv_iov(&ss->queue, &iov)) {
		n = nbd_tls_read(&ss->tls, iov.iov_base, iov.iov_len);
		if (n < 0)
			nvme_queue_fail(&ss->queue, n == -EPIPE ? NVME_DISCONNECTED
								: "a TLS record is damaged");
		nvme_queue_received(&ss->queue, n > 0 ? (size_t)n : 0);
		has_moved |= n > 0;
	}
	return has_moved;
}

static void run_tls(struct session *ss)
{
	struct nvme_queue *q = &ss->queue;

	for (bool goes_on = shake_hands(ss); goes_on && !q->fault;) {
		bool was_stalled = q->is_stalled;
		struct iovec iov;
		size_t sent = 0;

		goes_on = decrypt_input(ss);
		if (!q->controller && !q->fault)
			greet_in_tls(ss);
		if (q->controller && !q->fault)
			nvme_queue_run(q);
		if (!q->fault && nvme_queue_send_iov(q, &iov))
			nvme_queue_sent(q, sent = nbd_tls_write(&ss->tls, &iov, 1));
		goes_on |= sent || was_stalled != q->is_stalled;
	}
}

static void close_session(struct session *ss)
{
	nvme_queue_detach(&ss->queue);
	if (!ss->is_shut) /* it ends the I/O in flight */
		(void)shutdown(ss->fd, SHUT_RDWR);
	ss->is_shut = true;
	if (ss->is_receiving || ss->is_sending)
		return;
	close(ss->fd);
	nbd_tls_free(&ss->tls);
	if (list_is_linked(&ss->ready_link))
		list_remove(&ss->ready_link);
	list_remove(&ss->link);
	ss->server->nsessions--;
	pages_free(ss, sizeof(*ss));
}

static void start_grace(struct session *ss)
{
	struct nvme_server *s = ss->server;

	ss->until_ns = loop_now(s->loop) + GRACE_NS;
	loop_timer_set(s->loop, &s->timer, loop_now(s->loop) + CHECK_NS);
}

static void run_session(struct session *ss)
{
	struct nvme_queue *q = &ss->queue;

	if (!q->fault && ss->tls.ssl)
		run_tls(ss);
	else if (!q->fault)
		nvme_queue_run(q);
	if (q->fault) {
		close_session(ss);
		return;
	}
	if (!ss->until_ns && q->controller->lingers)
		start_grace(ss);
	start_io(ss);
}

static void check_sessions(struct loop_timer *t)
{
	struct nvme_server *s = container_of(t, struct nvme_server, timer);

	FOR_SESSIONS (ss, s) {
		if (ss->until_ns && loop_now(s->loop) >= ss->until_ns) {
			end_session(ss, "it has taken too long");
			loop_task_wake(s->task);
		} else if (ss->until_ns) {
			loop_timer_set(s->loop, t, loop_now(s->loop) + CHECK_NS);
		}
	}
}

void nvme_server_init(struct nvme_server *s)
{
	list_init(&s->sessions);
	list_init(&s->ready);
	s->timer.fn = check_sessions;
}

void nvme_server_free(struct nvme_server *s)
{
	XBD_ASSERT(!s->nsessions);
	loop_timer_cancel(s->loop, &s->timer);
	nvme_subsystem_free(&s->subsystem);
	json_decref(s->lost);
}

json_t *nvme_describe_connection(const struct nvme_queue *q, const struct nvme_greeting *g)
{
	return json_pack("{s:s, s:s, s:s, s:i, s:I, s:i, s:i, s:i, s:i}", "protocol", "nvme",
			 "host", g->host, "subsystem", g->subsystem, "controller", g->controller,
			 "keep_alive_ms", (json_int_t)g->keep_alive_ms, "queue", q->id, "size",
			 q->size, "head", q->head, "digests", q->digests);
}

void nvme_restore_connection(struct nvme_queue *q, struct nvme_greeting *g, const json_t *entry)
{
	snprintf(g->subsystem, sizeof(g->subsystem), "%s", get_text(entry, "subsystem"));
	g->state = NVME_GREETED;
	g->controller = (uint16_t)parcel_number(entry, "controller");
	g->keep_alive_ms = (uint32_t)parcel_number(entry, "keep_alive_ms");
	q->id = (uint16_t)parcel_number(entry, "queue");
	q->size = (uint16_t)parcel_number(entry, "size");
	q->head = (uint16_t)parcel_number(entry, "head");
	q->digests = (uint8_t)parcel_number(entry, "digests");
	q->is_initialized = true;
}

/* Whoever has recorded a ClientHello can pass the portal, but cannot finish the handshake. */
static bool make_room(struct nvme_server *s)
{
	if (s->nsessions < SESSIONS_MAX)
		return true;
	FOR_SESSIONS (ss, s)
		if (ss->tls.ssl && !ss->is_secure && !ss->queue.fault) {
			end_session(ss, "its handshake has made way for another");
			return true;
		}
	return false;
}

void nvme_server_adopt(struct nvme_server *s, struct parcel *p, const json_t *entry)
{
	struct session *ss = make_room(s) && parcel_get_fd(p, entry, "socket") >= 0
				     ? pages_alloc_sparse(sizeof(*ss))
				     : NULL;

	if (!ss) {
		log_client(s, true, get_text(entry, "client"),
			   "refused: ", "connections or memory are exhausted");
		return;
	}
	ss->server = s;
	ss->fd = parcel_take_fd(p, entry, "socket");
	ss->on_recv.fn = on_recv;
	ss->on_send.fn = on_send;
	ss->controller = (uint16_t)parcel_number(entry, "controller");
	snprintf(ss->host, sizeof(ss->host), "%s", get_text(entry, "host"));
	snprintf(ss->target, sizeof(ss->target), "%s", get_text(entry, "subsystem"));
	admission_restore(&ss->admission, entry);
	list_append(&s->sessions, &ss->link);
	s->nsessions++;
	schedule(ss);
	if (!ss->admission.uses_tls) {
		nvme_restore_connection(&ss->queue, &ss->greeting, entry);
		attach_queue(ss);
		return;
	}
	ss->tls = (struct nbd_tls){.in = ss->tls_in, .out = ss->tls_out};
	if (nbd_tls_start_with_key(&ss->tls, ss->admission.key))
		nvme_queue_fail(&ss->queue, "this host is out of memory");
	start_grace(ss);
}

void nvme_server_run(struct nvme_server *s)
{
	do {
		struct session *ss;

		while ((ss = LIST_FIRST(struct session, &s->ready, ready_link))) {
			list_remove(&ss->ready_link);
			run_session(ss);
		}
		nvme_subsystem_run(&s->subsystem);
	} while (!list_is_empty(&s->ready));
}

bool nvme_server_has_work(const struct nvme_server *s)
{
	return !list_is_empty(&s->ready) || s->subsystem.has_work;
}

static void close_controller(struct session *ss, const char *cause)
{
	if (ss->queue.controller)
		nvme_controller_close(ss->queue.controller, cause);
	if (!ss->queue.fault)
		end_session(ss, cause);
}

bool nvme_server_apply_grants(struct nvme_server *s, const struct grants *grants, json_t *paths)
{
	bool is_drained = true;

	FOR_SESSIONS (ss, s)
		if (admission_is_revoked(&ss->admission, grants))
			close_controller(ss, REVOKED);
	json_array_extend(paths, s->lost);
	json_array_clear(s->lost);
	FOR_CONTROLLERS (c, &s->subsystem) {
		bool is_dead = c->path.state == BLK_PATH_DEAD;

		c->path.is_shared = grants->is_shared;
		is_drained &= !is_dead || !c->path.channel.outstanding;
		if (!is_dead && c->path.is_ready)
			admission_list_path(paths, c->path.client,
					    c->path.state == BLK_PATH_ACTIVE ? "active"
									     : "standby");
	}
	return is_drained;
}

bool nvme_server_disconnect(struct nvme_server *s, const char *cause)
{
	FOR_SESSIONS (ss, s)
		close_controller(ss, cause);
	nvme_server_run(s);
	return !s->nsessions;
}
