/* SPDX-License-Identifier: BSD-2-Clause */
/* The secondary's side of a connection. Its volumes stay open from one round to the next. */
#include <unistd.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "sys/io/clock.h"
#include "ops/mirror/server.h"
#include "sys/io/file.h"

/* Longer than an interval, and than the sender waits for its nodes. */
#define IDLE_MS (TRANSFER_TIMEOUT_MS + 10000)

static int check_session(struct server *v)
{
	struct side *s = &v->side;

	v->moved_ms = v->moved == v->input->moved ? v->moved_ms : clock_now_ms();
	v->moved = v->input->moved;
	if (process_is_stopping())
		return cluster_fail(s->cl, -EINTR, "interrupted");
	if (clock_now_ms() - v->moved_ms > IDLE_MS &&
	    clock_now_ms() - s->heartbeat.worked_ms > IDLE_MS)
		return cluster_fail(s->cl, -ERR_PEER_UNREACHABLE,
				    "the primary has sent nothing for %u s", IDLE_MS / 1000);
	for (unsigned i = 0; i < s->nopen; i++) {
		const struct xbd_book_mirror *m = ledger_get_mirror(s->target[i]->vol.ledger);

		if (s->target[i]->vol.is_displaced || !m || m->serial != s->state.serial)
			return cluster_fail(
				s->cl, -EINTR,
				"another command has taken over the mirror of volume %s",
				s->state.volume[i]);
	}
	return 0;
}

static int watch_stream(struct transfer *t)
{
	struct server *v = t->ctx;

	return check_session(v) ?: side_find_space(&v->side, v->side.target[t - v->side.transfer]);
}

static int await_input(struct server *v)
{
	int err = check_session(v);

	pipe_run(v->input);
	if (err || v->side.nopen)
		return err ?: target_turn(v->side.target[0], UINT64_MAX);
	loop_timer_set(&v->loop, &v->tick, loop_now(&v->loop) + TRANSFER_TICK_NS);
	err = loop_receive(&v->loop, true);
	return err ? cluster_fail(v->side.cl, system_error(err), "event loop: %s",
				  xbd_strerror(err))
		   : 0;
}

/* 1 = the input has ended. */
static int read_request(struct server *v)
{
	struct pipe *p = v->input;
	int err = 0;

	for (v->moved_ms = clock_now_ms(); !err; err = await_input(v)) {
		const char *line = (const char *)p->data + p->first;
		size_t len = min_u64(p->end - p->first, MIRROR_LINE_MAX);
		const char *end = memchr(line, '\n', len);

		if (!end && len < MIRROR_LINE_MAX) {
			if (p->has_ended || p->err)
				return 1;
			continue;
		}
		len = end ? (size_t)(end + 1 - line) : 0;
		p->first += len;
		err = mirror_request_parse(line, len, &v->request);
		if (err == -EOPNOTSUPP)
			return cluster_fail(v->side.cl, err,
					    "its version of xbd is too old: upgrade it");
		if (err == -EPROTONOSUPPORT)
			return cluster_fail(v->side.cl, -EOPNOTSUPP,
					    "xbd at the sending site is too old: install the new "
					    "packages on its hosts, and restart its daemons");
		return err ? cluster_fail(v->side.cl, err,
					  "the input is not a request of \"xbd mirror\"")
			   : 0;
	}
	return err;
}

static int check_allowed(struct server *v)
{
	const struct xbd_book_mirror *m = &v->request.state;

	for (unsigned i = 0; i < m->count; i++) {
		if (!server_allows(v, m->volume[i]))
			return cluster_fail(v->side.cl, -EACCES,
					    "volume %s is not allowed: add it to \"xbd mirror "
					    "serve\" in authorized_keys",
					    m->volume[i]);
	}
	return 0;
}

/* Returns err, or 1 if the other site has gone. */
static int reply(struct server *v, int err)
{
	json_t *o = err ? json_pack("{s:s, s:s, s:i}", "error", v->side.cl->why, "code",
				    error_code(err), "level", MIRROR_LEVEL)
			: server_describe(v);
	char line[MIRROR_LINE_MAX];
	size_t len = mirror_format_line(o, line);

	v->page[0] = 0;
	v->linked = LINK_NEVER;
	v->replied_ns = clock_read_ns(CLOCK_REALTIME);
	return write(STDOUT_FILENO, line, len) == (ssize_t)len ? err : err ?: 1;
}

int mirror_serve(struct cluster *cl, const char *const *allowed, unsigned n,
		 const struct volume_request *like, const char *via)
{
	struct server v = {{cl}, allowed, n, like, .tick.fn = transfer_wake, .watch = watch_stream};
	int res = pipe_init_loop(cl, &v.loop);

	if (res)
		return res;
	v.input = pipe_open(&v.loop, STDIN_FILENO, false);
	res = v.input ? 0 : cluster_fail_memory(cl);
	while (v.input && !res && (res = read_request(&v)) <= 0) {
		res = res ?: GUARD(SERVE_ALLOWED, check_allowed(&v));
		res = res ?: cluster_open(cl, false);
		v.side.heartbeat.fd =
			GUARD(HEARTBEATS, v.request.takes_heartbeats) ? STDOUT_FILENO : 0;
		snprintf(v.request.state.via, sizeof(v.request.state.via), "%s", via);
		res = res ?: server_handle(&v);
		v.side.heartbeat.fd = 0;
		group_unlock(&v.side.group);
		res = reply(&v, res);
		cluster_close(cl); /* nothing renews its lease until the next request */
	}
	copy_close(&v.side);
	pipe_close(v.input);
	loop_free(&v.loop);
	return side_end(&v.side, NULL, res < 0 ? res : 0);
}
