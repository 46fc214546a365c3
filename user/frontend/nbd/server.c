/* SPDX-License-Identifier: BSD-2-Clause */
/* The server as a whole: opened, run once in each turn, shut down and closed. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "io/probe.h"
#include "frontend/nbd/server_private.h"

#define CONNS_DEFAULT	     64u
#define CONNS_LIMIT	     1024u
#define MEM_DEFAULT	     (96u << 20)
#define MEM_MIN		     (4u << 20)
#define MEM_PER_CONN	     (384u << 10) /* at least; a third of it for small requests */
#define HANDSHAKE_DEFAULT_MS 10000u
#define TRIM_EVERY_NS	     5000000000u

/* A request that goes to the backend, its connection. */
XBD_PROBE_DEFINE(nbd_request);

static void wake_session(struct nbd_env *env, struct nbd_conn *c)
{
	nbd_session_schedule(nbd_session_of(c));
}

static void submit_request(void *backend, struct co_req *req)
{
	struct nbd_io *io = container_of(req, struct nbd_io, req);

	XBD_PROBE(nbd_request, req, io->command->conn);
	nbd_hold_submit(io);
}

static void note_freed_buffer(struct nbd_pool *p)
{
	struct nbd_server *s = p->owner;

	s->freed = true;
}

static void log_refusal(struct nbd_env *env, struct nbd_conn *c, const char *cause)
{
	nbd_session_log_refusal(nbd_session_of(c), cause);
}

/* Buffers have come back: run the sessions that wait for one. */
static void schedule_waiters(struct nbd_server *s)
{
	struct nbd_share *share;

	s->freed = false;
	while ((share = nbd_pool_next_waiter(&s->pool)))
		nbd_session_schedule(container_of(share, struct nbd_session, share));
}

static void trim_pool(struct loop_timer *t)
{
	nbd_pool_trim(&container_of(t, struct nbd_server, trim_timer)->pool);
}

/* Buffers that are not needed any more are given back after a while. If the system had no memory
 * for more, those who wait try again soon. */
static void watch_memory(struct nbd_server *s)
{
	if (s->pool.touched_bytes && !s->trim_timer.heap_index)
		loop_timer_set(s->loop, &s->trim_timer, loop_now(s->loop) + TRIM_EVERY_NS);
	if (s->pool.refused)
		nbd_server_check_later(s);
}

static bool is_listening(const struct nbd_server *s)
{
	return s->listeners[0].fd >= 0 || s->listeners[1].fd >= 0;
}

/* nbd_server_shutdown was called, and its callback is due. */
static bool is_drained(const struct nbd_server *s)
{
	return s->drained && s->open == 0 && !is_listening(s);
}

void nbd_server_run(struct nbd_server *s)
{
	while (s->freed || !list_is_empty(&s->ready)) {
		struct nbd_session *ss = LIST_FIRST(struct nbd_session, &s->ready, ready_link);

		if (!ss) {
			schedule_waiters(s);
			continue;
		}
		list_remove(&ss->ready_link);
		nbd_session_run(ss);
	}
	watch_memory(s);
	if (is_drained(s)) {
		void (*fn)(void *ctx) = s->drained;

		s->drained = NULL;
		fn(s->drained_ctx);
	}
}

bool nbd_server_has_work(const struct nbd_server *s)
{
	return s->freed || !list_is_empty(&s->ready) || is_drained(s);
}

static bool check_config(const struct nbd_server_config *cfg, char *why)
{
	const struct nbd_export *e = &cfg->export;

	if (!e->name || !e->name[0] || strlen(e->name) > NBD_NAME_MAX ||
	    (e->description && strlen(e->description) > NBD_NAME_MAX))
		snprintf(why, NBD_WHY, "an export has a name of 1 to %u bytes", NBD_NAME_MAX);
	else if (e->size > INT64_MAX)
		snprintf(why, NBD_WHY, "the export is too large");
	else if (cfg->tcp_tls && !cfg->credentials)
		snprintf(why, NBD_WHY, "TLS needs certificates or pre-shared keys");
	else if (!cfg->unix_path && !cfg->tcp)
		snprintf(why, NBD_WHY, "neither a Unix socket nor a TCP address is given");
	else if (cfg->conns_max > CONNS_LIMIT)
		snprintf(why, NBD_WHY, "at most %u connections are possible", CONNS_LIMIT);
	else if (cfg->mem_bytes && cfg->mem_bytes < MEM_MIN)
		snprintf(why, NBD_WHY, "request buffers need at least %u bytes", MEM_MIN);
	else
		return true;
	return false;
}

static size_t default_pool_bytes(unsigned conns)
{
	size_t mem = (size_t)conns * MEM_PER_CONN;

	return mem < MEM_DEFAULT ? MEM_DEFAULT : mem;
}

static int allocate_memory(struct nbd_server *s, const struct nbd_server_config *cfg, char *why)
{
	size_t mem;
	int err;

	s->sessions_max = cfg->conns_max ? cfg->conns_max : CONNS_DEFAULT;
	mem = cfg->mem_bytes ? cfg->mem_bytes : default_pool_bytes(s->sessions_max);
	err = nbd_pool_init(&s->pool, mem);
	s->pool.users = s->sessions_max;
	/* Every connection may hold one buffer that waits for its client; some must be left. */
	if (!err && s->pool.count[NBD_CLASS_LARGE] <= s->sessions_max) {
		snprintf(why, NBD_WHY,
			 "request buffers of %zu bytes are too few for %u connections", mem,
			 s->sessions_max);
		return -EINVAL;
	}
	if (!err) {
		s->sessions = calloc(s->sessions_max, sizeof(*s->sessions));
		err = s->sessions ? 0 : -ENOMEM;
	}
	/* These pages take no memory until a client uses TLS. */
	if (!err && cfg->credentials) {
		s->tls_buffers = calloc(s->sessions_max, NBD_TLS_IN_BYTES + NBD_TLS_OUT_BYTES);
		err = s->tls_buffers ? 0 : -ENOMEM;
	}
	if (err) {
		snprintf(why, NBD_WHY, "request buffers: %s", strerror(-err));
		return err;
	}
	for (unsigned i = s->sessions_max; i-- > 0;) {
		s->sessions[i].fd = -1;
		s->sessions[i].next_free = s->free;
		s->free = &s->sessions[i];
	}
	return 0;
}

static void set_environment(struct nbd_server *s, const struct nbd_export *e)
{
	snprintf(s->env.name, sizeof(s->env.name), "%s", e->name);
	if (e->description)
		snprintf(s->env.description, sizeof(s->env.description), "%s", e->description);
	s->env.size = e->size;
	s->env.read_only = e->read_only;
	s->env.pool = &s->pool;
	s->env.count = &s->count;
	s->env.latencies = &s->latencies;
	s->env.now_ns = &s->loop->now_ns;
	s->env.backend = s;
	s->env.submit = submit_request;
	s->env.owner = s;
	s->env.wake = wake_session;
	s->env.may_begin = nbd_session_may_begin;
	s->env.take_back = nbd_hold_take_back;
	s->env.refused = log_refusal;
	s->pool.freed = note_freed_buffer;
	s->pool.owner = s;
}

static int open_sockets(struct nbd_server *s, const struct nbd_server_config *cfg, char *why)
{
	for (unsigned i = 0; i < 2; i++) {
		s->listeners[i].server = s;
		s->listeners[i].fd = -1;
		s->listeners[i].tls = cfg->credentials ? NBD_TLS_OFFERED : NBD_TLS_NONE;
	}
	if (cfg->tcp_tls)
		s->listeners[1].tls = NBD_TLS_REQUIRED;
	if (cfg->unix_path)
		s->listeners[0].fd =
			nbd_socket_listen_unix(cfg->unix_path, cfg->unix_access, &s->file, why);
	if (cfg->unix_path && s->listeners[0].fd < 0)
		return s->listeners[0].fd;
	if (cfg->tcp && !cfg->tcp_tls && !cfg->tcp_insecure && !nbd_address_is_loopback(cfg->tcp)) {
		snprintf(why, NBD_WHY,
			 "without TLS only loopback addresses are allowed: others could read and "
			 "change the volume");
		return -EACCES;
	}
	if (cfg->tcp)
		s->listeners[1].fd = nbd_socket_listen_tcp(cfg->tcp, &s->port, why);
	if (cfg->tcp && s->listeners[1].fd < 0)
		return s->listeners[1].fd;
	return 0;
}

static void free_server(struct nbd_server *s)
{
	for (unsigned i = 0; i < 2; i++)
		nbd_listener_close(&s->listeners[i]);
	nbd_socket_remove_file(&s->file);
	free(s->sessions);
	free(s->tls_buffers);
	nbd_pool_free(&s->pool);
	free(s);
}

int nbd_server_open(struct nbd_server **out, struct loop *l, const struct nbd_server_config *cfg,
		    const struct nbd_backend *be, char *why)
{
	struct nbd_server *s;
	int err;

	if (!check_config(cfg, why))
		return -EINVAL;
	s = calloc(1, sizeof(*s));
	if (!s) {
		snprintf(why, NBD_WHY, "out of memory");
		return -ENOMEM;
	}
	s->listeners[0].fd = s->listeners[1].fd = -1;
	s->loop = l;
	s->backend = *be;
	s->credentials = cfg->credentials;
	s->handshake_ns =
		1000000ull * (cfg->handshake_ms ? cfg->handshake_ms : HANDSHAKE_DEFAULT_MS);
	s->check_timer.fn = nbd_server_check;
	s->trim_timer.fn = trim_pool;
	list_init(&s->ready);
	err = allocate_memory(s, cfg, why);
	if (!err)
		err = open_sockets(s, cfg, why);
	if (err) {
		free_server(s);
		return err;
	}
	set_environment(s, &cfg->export);
	if (!cfg->accepts_later)
		nbd_server_accept(s);
	*out = s;
	return 0;
}

void nbd_server_accept(struct nbd_server *s)
{
	nbd_listener_start(&s->listeners[0]);
	nbd_listener_start(&s->listeners[1]);
}

static void stop_accepting(struct nbd_server *s)
{
	for (unsigned i = 0; i < 2; i++) {
		struct nbd_listener *li = &s->listeners[i];

		if (li->accepting) {
			struct io_uring_sqe *sqe = loop_sqe(s->loop, NULL);

			io_uring_prep_cancel(sqe, &li->on_accept, 0);
		} else {
			nbd_listener_close(li);
		}
	}
	nbd_socket_remove_file(&s->file);
}

void nbd_server_shutdown(struct nbd_server *s, void (*fn)(void *ctx), void *ctx)
{
	if (s->draining)
		return;
	s->draining = true;
	s->drained = fn;
	s->drained_ctx = ctx;
	s->drain_began_ns = loop_now(s->loop);
	stop_accepting(s);
	for (unsigned i = 0; i < s->sessions_max; i++) {
		if (s->sessions[i].fd >= 0)
			nbd_conn_drain(&s->sessions[i].conn);
		if (s->sessions[i].lingers)
			nbd_session_kill(&s->sessions[i]);
	}
	nbd_server_retry_now(s);
	nbd_server_check_later(s);
}

static bool has_pending_io(const struct nbd_server *s)
{
	bool pending = s->listeners[0].accepting || s->listeners[1].accepting;

	for (unsigned i = 0; i < s->sessions_max; i++)
		pending |= s->sessions[i].receiving || s->sessions[i].sending;
	return pending;
}

void nbd_server_close(struct nbd_server *s)
{
	if (!s)
		return;
	s->drained = NULL;
	if (!s->draining) {
		s->draining = true;
		stop_accepting(s);
	}
	for (unsigned i = 0; i < s->sessions_max; i++)
		if (s->sessions[i].fd >= 0)
			nbd_session_kill(&s->sessions[i]);
	/* A session that runs now shuts its socket down, which ends the I/O on it. */
	do
		nbd_server_run(s);
	while (has_pending_io(s) && loop_turn(s->loop, true) == 0);
	for (unsigned i = 0; i < s->sessions_max; i++) {
		if (s->sessions[i].fd >= 0)
			close(s->sessions[i].fd);
		nbd_tls_free(&s->sessions[i].tls);
	}
	loop_timer_cancel(s->loop, &s->check_timer);
	loop_timer_cancel(s->loop, &s->trim_timer);
	free_server(s);
}

const struct nbd_counters *nbd_server_counters(const struct nbd_server *s)
{
	return &s->count;
}

const struct nbd_latencies *nbd_server_latencies(const struct nbd_server *s)
{
	return &s->latencies;
}

unsigned nbd_server_conns(const struct nbd_server *s)
{
	return s->open;
}

uint16_t nbd_server_port(const struct nbd_server *s)
{
	return s->port;
}

void nbd_server_resize(struct nbd_server *s, uint64_t size)
{
	s->env.size = size;
}
