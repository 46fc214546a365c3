/* SPDX-License-Identifier: BSD-2-Clause */
/* The server as a whole: opened, run once in each turn, shut down and closed. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/time.h"
#include "serve/frontend/nbd/server_private.h"
#include "sys/io/pages.h"

#define HANDSHAKE_DEFAULT_MS 10000u

static void wake_session(struct nbd_env *env, struct nbd_conn *c)
{
	nbd_session_schedule(nbd_session_of(c));
}

static void log_refusal(struct nbd_env *env, struct nbd_conn *c, const char *cause)
{
	nbd_session_log_refusal(nbd_session_of(c), cause);
}

bool nbd_server_is_drained(const struct nbd_server *s)
{
	return s->draining && s->open == 0 && s->tcp.fd < 0;
}

void nbd_server_run(struct nbd_server *s)
{
	struct nbd_session *ss;

	if (s->renewal)
		nbd_renewal_run(s);
	while ((ss = LIST_FIRST(struct nbd_session, &s->ready, ready_link))) {
		list_remove(&ss->ready_link);
		nbd_session_run(ss);
	}
}

bool nbd_server_has_work(const struct nbd_server *s)
{
	return !list_is_empty(&s->ready);
}

static bool check_config(const struct nbd_server_config *cfg, char *why)
{
	const struct nbd_export *e = &cfg->export;

	if (!e->name || !e->name[0] || strlen(e->name) > NBD_NAME_MAX ||
	    (e->description && strlen(e->description) > NBD_NAME_MAX))
		snprintf(why, NBD_WHY, "an export name must have 1 to %u bytes", NBD_NAME_MAX);
	else if (cfg->tcp_tls && !cfg->credentials)
		snprintf(why, NBD_WHY, "TLS needs certificates or pre-shared keys");
	else
		return true;
	return false;
}

static int allocate_memory(struct nbd_server *s, const struct nbd_server_config *cfg, char *why)
{
	s->conns_max = cfg->conns_max;
	s->sessions_max = cfg->conns_max + (cfg->tcp ? NBD_UNIX_RESERVE : 0);
	s->sessions = pages_alloc_sparse(s->sessions_max * sizeof(*s->sessions));
	if (cfg->credentials)
		s->tls_buffers = pages_alloc_sparse(s->sessions_max * NBD_TLS_BYTES);
	if (!s->sessions || (cfg->credentials && !s->tls_buffers))
		return text_why(why, NBD_WHY, -ENOMEM, "out of memory for %u connections",
				s->sessions_max);
	return 0;
}

static void set_environment(struct nbd_server *s, const struct nbd_export *e)
{
	snprintf(s->env.name, sizeof(s->env.name), "%s", e->name);
	if (e->description)
		snprintf(s->env.description, sizeof(s->env.description), "%s", e->description);
	s->env.count = &s->count;
	s->env.stats = &s->stats;
	s->env.owner = s;
	s->env.wake = wake_session;
	s->env.may_begin = nbd_session_may_begin;
	s->env.probe = nbd_session_probe;
	s->env.begin_writing = nbd_writer_begin;
	s->env.displaced = nbd_writer_displace;
	s->env.trim = nbd_session_trim;
	s->env.refused = log_refusal;
}

static int open_socket(struct nbd_server *s, const struct nbd_server_config *cfg, char *why)
{
	if (!cfg->tcp)
		return 0;
	if (!cfg->tcp_tls && !cfg->tcp_insecure && !nbd_address_is_loopback(cfg->tcp))
		return text_why(
			why, NBD_WHY, -EACCES,
			"without TLS only loopback addresses are allowed: others could read "
			"and change the volume");
	if (cfg->tcp_tls)
		s->tcp.tls = NBD_TLS_REQUIRED;
	s->tcp.fd = nbd_socket_listen_tcp(cfg->tcp, &s->port, why);
	return s->tcp.fd < 0 ? s->tcp.fd : 0;
}

static void free_server(struct nbd_server *s)
{
	nbd_listener_close(&s->local);
	nbd_listener_close(&s->tcp);
	nbd_renewal_stop(s);
	pages_free(s->sessions, s->sessions_max * sizeof(*s->sessions));
	pages_free(s->tls_buffers, s->sessions_max * NBD_TLS_BYTES);
	free(s);
}

int nbd_server_open(struct nbd_server **out, struct loop *l, struct blk *blk,
		    const struct nbd_server_config *cfg, char *why)
{
	struct nbd_server *s;
	int err;

	if (!check_config(cfg, why))
		return -EINVAL;
	s = calloc(1, sizeof(*s));
	if (!s)
		return text_why(why, NBD_WHY, -ENOMEM, "out of memory");
	s->local = s->tcp =
		(struct nbd_listener){.server = s,
				      .fd = -1,
				      .waiting_fd = -1,
				      .tls = cfg->credentials ? NBD_TLS_OFFERED : NBD_TLS_NONE};
	s->loop = l;
	s->task = cfg->task;
	s->env.blk = blk;
	s->callbacks = cfg->callbacks;
	s->credentials = cfg->credentials;
	s->calls = cfg->calls;
	s->handshake_ns = NS_MS * (cfg->handshake_ms ? cfg->handshake_ms : HANDSHAKE_DEFAULT_MS);
	s->check_timer.fn = nbd_server_check;
	list_init(&s->ready);
	err = allocate_memory(s, cfg, why);
	if (!err)
		err = open_socket(s, cfg, why);
	if (err) {
		free_server(s);
		return err;
	}
	set_environment(s, &cfg->export);
	s->env.requires_name = cfg->requires_name;
	*out = s;
	return 0;
}

void nbd_server_accept(struct nbd_server *s)
{
	nbd_listener_start(&s->tcp);
}

/* An old writer that cannot be identified would come back as a new client. */
unsigned nbd_server_drop_outdated(struct nbd_server *s)
{
	unsigned n = 0;

	for (struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++) {
		if (ss->fd < 0 || !nbd_conn_in_transmission(&ss->conn) || !ss->conn.structured ||
		    ss->channel.fenced || ss->channel.size == blk_size(s->env.blk))
			continue;
		nbd_conn_drain(&ss->conn);
		n++;
	}
	return n;
}

static void stop_accepting(struct nbd_server *s)
{
	nbd_listener_close(&s->local);
	if (s->tcp.accepting)
		io_uring_prep_cancel(loop_sqe(s->loop, NULL), &s->tcp.on_accept, 0);
	else
		nbd_listener_close(&s->tcp);
}

void nbd_server_shutdown(struct nbd_server *s)
{
	if (s->draining)
		return;
	s->draining = true;
	s->drain_began_ns = loop_now(s->loop);
	stop_accepting(s);
	for (unsigned i = 0; i < s->nsessions; i++) {
		if (s->sessions[i].fd >= 0) {
			nbd_conn_drain(&s->sessions[i].conn);
			blk_channel_recheck(&s->sessions[i].channel);
		}
		if (s->sessions[i].lingers)
			nbd_session_kill(&s->sessions[i]);
	}
	nbd_server_retry_now(s);
	nbd_server_check_later(s);
}

static bool has_pending_io(const struct nbd_server *s)
{
	bool pending = s->tcp.accepting;

	for (unsigned i = 0; i < s->nsessions; i++)
		pending |= s->sessions[i].receiving || s->sessions[i].sending;
	return pending;
}

bool nbd_server_disconnect(struct nbd_server *s)
{
	if (!s)
		return true;
	if (!s->draining) {
		s->draining = true;
		stop_accepting(s);
	}
	for (unsigned i = 0; i < s->nsessions; i++)
		if (s->sessions[i].fd >= 0)
			nbd_session_kill(&s->sessions[i]);
	/* A session that runs now shuts its socket down, which ends the I/O on it. */
	nbd_server_run(s);
	return !has_pending_io(s);
}

void nbd_server_close(struct nbd_server *s)
{
	if (!s)
		return;
	XBD_ASSERT(!has_pending_io(s));
	for (unsigned i = 0; i < s->nsessions; i++) {
		if (s->sessions[i].fd >= 0)
			close(s->sessions[i].fd);
		nbd_tls_free(&s->sessions[i].tls);
		blk_channel_close(&s->sessions[i].channel);
	}
	loop_timer_cancel(s->loop, &s->check_timer);
	free_server(s);
}

const struct nbd_counters *nbd_server_counters(struct nbd_server *s)
{
	s->count.subs = s->stats.parts;
	s->count.backend_errors = s->stats.failed_parts;
	return &s->count;
}

const struct blk_stats *nbd_server_stats(const struct nbd_server *s)
{
	return &s->stats;
}

unsigned nbd_server_conns(const struct nbd_server *s)
{
	return s->env.clients;
}

uint16_t nbd_server_port(const struct nbd_server *s)
{
	return s->port;
}
