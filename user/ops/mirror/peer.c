/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/mirror/peer.h"

#include <poll.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/query/daemons.h"
#include "sys/io/clock.h"

#define REPLY_MS                                                                                   \
	(2 * (int64_t)TRANSFER_TIMEOUT_MS) /* longer than the other site waits for its nodes */
#define POLL_MS 200

static int fail_with_text(struct peer *p, int err, const char *context, const char *text)
{
	struct cluster *cl = p->side->cl;

	cluster_fail(cl, err, "%s: %s", context, text);
	text_sanitize(cl->why);
	return err;
}

static int fail_closed(struct peer *p)
{
	char text[256];

	process_link_explain(&p->link, text, sizeof(text));
	return fail_with_text(
		p, -ERR_PEER_UNREACHABLE,
		"no connection to \"xbd mirror serve\" at the other site (try its login as root)",
		*text ? text : "the connection was closed");
}

int peer_keep_alive(struct peer *p)
{
	struct cluster *cl = p->side->cl;

	if (process_is_stopping())
		return cluster_fail(cl, -EINTR, "interrupted");
	if (clock_now_ms() >= p->unlock_ms)
		group_unlock(&p->side->group);
	return meta_renew_locks(cl->meta) == -ENOLCK ? cluster_result(cl, -ENOLCK) : 0;
}

static int64_t find_timeout_ms(const struct peer *p)
{
	return p->timeout_ms ?: REPLY_MS;
}

static int await_event(struct peer *p, short event, int64_t until_ms)
{
	(void)poll(&(struct pollfd){p->link.fd, event}, 1, POLL_MS);
	if (clock_now_ms() < until_ms)
		return peer_keep_alive(p) ?: peer_watch_host(p, until_ms - find_timeout_ms(p));
	return cluster_fail(
		p->side->cl, -ERR_PEER_UNREACHABLE,
		"the other site has not replied for %d s: check the link, and \"xbd status\" there",
		(int)(find_timeout_ms(p) / 1000));
}

int peer_send(struct peer *p, enum mirror_verb verb, const struct xbd_book_mirror *state)
{
	const int64_t until_ms = clock_now_ms() + find_timeout_ms(p);
	struct mirror_request r = {verb, *state};
	char line[MIRROR_LINE_MAX];
	int err = p->link.pid ? 0 : peer_connect(p, state);
	size_t len;

	for (unsigned i = 0; i < state->count; i++) {
		const struct meta_volume *v = &p->side->group.at[i].v;

		r.volume[i] =
			(struct mirror_volume){v->uuid,	     v->size, v->shard_blocks,	v->replicas,
					       v->encrypted, v->thin, meta_is_clone(v), p->base[i]};
		/* Restored metadata may predate a resize. */
		r.volume[i].size = max_u64(v->size, p->side->round_size[i]);
	}
	r.takes_heartbeats = true;
	r.subject = p->subject;
	r.state.peer_level = MIRROR_LEVEL;
	r.state.peer_serial = state->serial;
	p->reply_start = 0;
	len = mirror_format_line(mirror_request_encode(&r), line);
	for (size_t at = 0; !err && at < len;) {
		ssize_t n = write(p->link.fd, line + at, len - at);

		if (n >= 0)
			at += (size_t)n;
		else if (errno == EAGAIN)
			err = await_event(p, POLLOUT, until_ms);
		else /* it may have left a reason */
			err = peer_await_reply(p) ?: fail_closed(p);
	}
	return err;
}

/* Few codes mean the same to the user of this site. */
static int fail_as_told(struct peer *p, const json_t *reply)
{
	static const int passed[] = {EACCES, ENOSPC, EOPNOTSUPP, EBUSY, EINVAL, XBD_EEXISTS};
	int err = -EREMOTEIO;

	for (size_t i = 0; i < sizeof(passed) / sizeof(*passed); i++)
		if (!strcmp(get_text(reply, "code"), error_code(passed[i])))
			err = -passed[i];
	return fail_with_text(p, err, "at the other site", get_text(reply, "error"));
}

static int take_reply(struct peer *p, char *line)
{
	json_auto_t *reply = json_loads(line, JSON_DISABLE_EOF_CHECK, NULL);
	const json_t *offsets = json_object_get(reply, "offsets");
	bool is_valid = !xbd_uuid_parse(get_text(reply, "common"), &p->common) &&
			!xbd_uuid_parse(get_text(reply, "next"), &p->next);

	if (GUARD(MIRROR_PEER_LEVEL,
		  (is_valid || *get_text(reply, "code")) && !json_object_get(reply, "level")))
		return cluster_fail(p->side->cl, -EOPNOTSUPP,
				    "xbd at the other site is too old: install the new packages on "
				    "its hosts, and restart its daemons");
	p->missing = (unsigned)json_integer_value(json_object_get(reply, "missing"));
	p->linked = (enum link_result)json_integer_value(json_object_get(reply, "linked"));
	snprintf(p->page, sizeof(p->page), "%s", get_text(reply, "snapshots"));
	if (json_object_get(reply, "error"))
		return fail_as_told(p, reply);
	for (p->role = 0;
	     p->role < XBD_ROLES && strcmp(mirror_role_words[p->role], get_text(reply, "role"));)
		p->role++;
	p->generation = (uint64_t)daemon_number(reply, "generation");
	p->is_dirty = daemon_true(reply, "dirty");
	for (unsigned i = 0; i < XBD_GROUP_MAX; i++) {
		p->offset[i] = json_integer_value(json_array_get(offsets, i));
		is_valid &= p->offset[i] < 0 || !(p->offset[i] % XBD_BLOCK_SIZE);
	}
	if (is_valid && p->role < XBD_ROLES && p->generation < UINT32_MAX)
		return 0;
	line[strcspn(line, "\n")] = line[80] = 0;
	return fail_with_text(
		p, -EPROTO,
		"the other site must run only \"xbd mirror serve\", but its login printed", line);
}

bool peer_take_heartbeats(struct peer *p)
{
	unsigned n = 0;

	for (; n < MIRROR_LINE_MAX && !p->reply_start &&
	       read(p->link.fd, &p->reply_start, 1) == 1 && p->reply_start == HEARTBEAT;
	     n++)
		p->reply_start = 0;
	return n;
}

int peer_await_reply(struct peer *p)
{
	int64_t until_ms = clock_now_ms() + find_timeout_ms(p);
	char line[MIRROR_LINE_MAX] = {p->reply_start};
	int err = 0;

	for (size_t len = strlen(line);
	     !err && len < sizeof(line) - 1 && !memchr(line, '\n', len);) {
		ssize_t n = read(p->link.fd, line + len, len ? sizeof(line) - 1 - len : 1);

		if (n > 0 && line[0] == HEARTBEAT)
			until_ms = clock_now_ms() + find_timeout_ms(p);
		else if (n > 0)
			len += (size_t)n;
		else
			err = n && errno == EAGAIN ? await_event(p, POLLIN, until_ms)
						   : fail_closed(p);
	}
	return err ?: take_reply(p, line);
}

int peer_call(struct peer *p, enum mirror_verb verb, const struct xbd_book_mirror *state)
{
	return peer_send(p, verb, state) ?: peer_await_reply(p);
}

int peer_list(struct peer *p, const struct xbd_book_mirror *m, struct catalog *out)
{
	int err;

	out->n = 0;
	do {
		p->subject = (struct mirror_subject){.skip = out->n};
		err = peer_call(p, VERB_LIST, m);
	} while (!err && catalog_add_page(out, p->page));
	return err;
}

int peer_find_bases(struct peer *p, struct xbd_book_mirror m, unsigned volumes)
{
	struct catalog theirs;
	int err = 0;

	memset(p->base, 0, sizeof(p->base));
	for (m.index = 0; !err && m.index < m.count; m.index++) {
		AUTO(book_blocks) book = {0};

		if (volumes >> m.index & 1)
			err = side_read_snapshots(&p->side->group.at[m.index], &book);
		if (err || !book.n || (err = peer_list(p, &m, &theirs)))
			continue;
		FOR_EACH (b, book)
			if (catalog_shares(&theirs, &b->snapshot))
				p->base[m.index] = b->snapshot.id;
	}
	return err;
}

int peer_create(struct peer *p)
{
	return peer_find_bases(p, p->side->state, ~0u)
		       ?: peer_call(p, VERB_CREATE, &p->side->state);
}
