/* SPDX-License-Identifier: BSD-2-Clause */
/* Later releases must be able to adopt the entries: see proto/service.md. */
#include "serve/frontend/nbd/parking.h"

#include <openssl/crypto.h>
#include <string.h>
#include <unistd.h>

#include "serve/frontend/channel_state.h"
#include "serve/frontend/nbd/server_private.h"
#include "sys/io/pages.h"

static const char *const awaited[] = {[NBD_GREET] = "flags",
				      [NBD_OPTION] = "option",
				      [NBD_STARTTLS] = "tls",
				      [NBD_COMMAND] = "command"};

/* TLS cannot pass to another process. */
static bool is_bound(const struct nbd_session *ss)
{
	return ss->tcp || ss->tls.ssl;
}

unsigned nbd_server_bound_conns(const struct nbd_server *s)
{
	unsigned n = 0;

	for (const struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++)
		n += ss->fd >= 0 && is_bound(ss) && nbd_conn_in_transmission(&ss->conn);
	return n;
}

static bool can_be_parked(const struct nbd_session *ss)
{
	const struct nbd_conn *c = &ss->conn;

	return nbd_conn_is_at_boundary(c) && !c->active && !nbd_conn_has_output(c) &&
	       !c->output.is_ahead && !ss->receiving && !ss->sending && !is_bound(ss);
}

bool nbd_server_pause(struct nbd_server *s, bool is_paused)
{
	bool is_change = s->env.is_paused != is_paused, is_quiet = true;

	s->env.is_paused = is_paused;
	for (struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++) {
		if (ss->fd < 0)
			continue;
		if (is_paused && is_bound(ss))
			nbd_conn_drain(&ss->conn);
		is_quiet &= can_be_parked(ss);
		if (is_change)
			nbd_session_schedule(ss);
	}
	return is_quiet;
}

/* NULL: there is no such context, nor any further one. A gap has the name "". */
static const char *name_context(const struct nbd_conn *c, uint32_t older)
{
	return older ? blk_older_name(c->env->blk, older) : "base:allocation";
}

static json_t *save_contexts(const struct nbd_conn *c)
{
	json_t *list = json_array();

	for (const struct nbd_context *x = c->context; x < c->context + c->ncontexts; x++)
		json_array_append_new(list,
				      json_pack("{s:i, s:s}", "number", x->number, "name",
						x->is_deleted ? "" : name_context(c, x->older)));
	return list;
}

static struct nbd_context find_context(const struct nbd_conn *c, uint16_t number, const char *name)
{
	const char *other;

	for (uint16_t i = 0; *name && i < UINT16_MAX && (other = name_context(c, i)); i++)
		if (!strcmp(other, name))
			return (struct nbd_context){.number = number, .older = i};
	return (struct nbd_context){.number = number, .is_deleted = true};
}

/* The client keeps its numbers, but the deletion of a snapshot changes the indexes of others. */
static bool restore_contexts(struct nbd_conn *c, const json_t *list)
{
	FOR_ITEMS (context, list) {
		uint64_t number = parcel_number(context, "number");

		if (c->ncontexts == NBD_CONTEXTS_MAX || number > UINT16_MAX)
			return false;
		c->context[c->ncontexts++] =
			find_context(c, (uint16_t)number, get_text(context, "name"));
	}
	return true;
}

static json_t *save_input(const struct nbd_conn *c)
{
	char *hex = OPENSSL_buf2hexstr(c->in + c->in_head, (long)(c->in_tail - c->in_head));
	json_t *text = json_string(hex);

	OPENSSL_free(hex);
	return text;
}

static json_t *save_session(const struct nbd_session *ss, struct parcel *p)
{
	const struct nbd_conn *c = &ss->conn;

	return json_pack("{s:s, s:o, s:s, s:b, s:b, s:b, s:b, s:o, s:o, s:b, s:b, s:i, s:o}",
			 "protocol", "nbd", "socket", parcel_add_fd(p, ss->fd), "awaits",
			 awaited[c->state], "fixed", c->fixed, "no_zeroes", c->no_zeroes,
			 "structured", c->structured, "extended", c->extended, "contexts",
			 save_contexts(c), "input", save_input(c), "begun", c->begun, "failed",
			 c->has_failed, "use", ss->use, "channel",
			 channel_state_save(&ss->channel));
}

void nbd_server_park(struct nbd_server *s, struct parcel *p, json_t *entries)
{
	for (struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++)
		if (ss->fd >= 0 && can_be_parked(ss))
			ss->is_parked = !json_array_append_new(entries, save_session(ss, p));
	for (struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++)
		if (ss->fd >= 0 && ss->is_parked)
			nbd_session_kill(ss);
}

static bool restore_conn(struct nbd_conn *c, const json_t *entry)
{
	const char *input = get_text(entry, "input");
	unsigned state = NBD_GREET;

	while (state <= NBD_COMMAND && strcmp(awaited[state] ?: "-", get_text(entry, "awaits")))
		state++;
	if (state > NBD_COMMAND)
		return false;
	nbd_conn_resume(c, state);
	c->fixed = parcel_flag(entry, "fixed");
	c->no_zeroes = parcel_flag(entry, "no_zeroes");
	c->structured = parcel_flag(entry, "structured");
	c->extended = parcel_flag(entry, "extended");
	c->begun = parcel_flag(entry, "begun");
	c->has_failed = parcel_flag(entry, "failed");
	return restore_contexts(c, json_object_get(entry, "contexts")) &&
	       (!*input || OPENSSL_hexstr2buf_ex(c->in, sizeof(c->in), &c->in_tail, input, ':'));
}

/* False: its client has left, or memory is exhausted. */
static bool prepare_tls(struct nbd_server *s, int fd, struct sockaddr_storage *peer)
{
	s->tls_buffers = s->tls_buffers ?: pages_alloc_sparse(s->sessions_max * NBD_TLS_BYTES);
	return s->tls_buffers &&
	       !getpeername(fd, (struct sockaddr *)peer, &(socklen_t){sizeof(*peer)});
}

void nbd_server_adopt(struct nbd_server *s, struct parcel *p, const json_t *entry,
		      const struct writer_record *parked)
{
	struct sockaddr_storage peer = {.ss_family = AF_UNIX};
	int fd = parcel_take_fd(p, entry, "socket");
	struct admission admission;
	struct nbd_session *ss;

	if (fd < 0)
		return;
	if (!json_object_get(entry, "awaits")) {
		nbd_server_take(s, fd);
		return;
	}
	admission_restore(&admission, entry);
	if (admission.uses_tls && !prepare_tls(s, fd, &peer)) {
		close(fd);
		return;
	}
	if (s->draining || s->open >= s->conns_max) {
		s->count.refused++;
		nbd_log_refusal(s, &peer, "all connections are in use");
		close(fd);
		return;
	}
	ss = nbd_session_open(&s->local, fd, &peer, &admission);
	if (admission.uses_tls)
		ss->conn.tls = NBD_TLS_REQUIRED;
	s->count.connections++;
	nbd_server_check_later(s);
	ss->use = (enum nbd_use)min_u64(parcel_number(entry, "use"), NBD_USE_INTERRUPTED);
	if (!restore_conn(&ss->conn, entry)) {
		nbd_session_log_refusal(ss, "what it has negotiated is no longer offered");
		nbd_session_kill(ss);
	}
	channel_state_restore(&ss->channel, json_object_get(entry, "channel"), parked);
}

bool nbd_server_apply_grants(struct nbd_server *s, const struct grants *grants, json_t *paths)
{
	bool is_drained = true;

	for (struct nbd_session *ss = s->sessions; ss < s->sessions + s->nsessions; ss++) {
		if (ss->fd < 0 || !*ss->admission.client)
			continue;
		if (admission_is_revoked(&ss->admission, grants)) {
			nbd_session_log_refusal(ss, "its access was revoked");
			nbd_session_kill(ss);
			is_drained = false;
			continue;
		}
		ss->admission.is_shared = grants->is_shared;
		if (ss->admission.is_shared) /* see nbd_session_set_remote */
			ss->channel.machine = (struct blk_machine){0};
		if (nbd_conn_in_transmission(&ss->conn))
			admission_list_path(paths, ss->admission.client, "nbd");
	}
	return is_drained;
}
