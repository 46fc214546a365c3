/* SPDX-License-Identifier: BSD-2-Clause */
/* A round: a snapshot of all volumes, a stream for each, and a commit at both sites. */
#include "base/guard.h"
#include "base/minmax.h"
#include "sys/io/clock.h"
#include "ops/mirror/peer.h"

#define TURN_MS	   60000u /* for the round of another process */
#define KEEP_MS	   2000	  /* a closed volume is opened only once for a round that ends so soon */
#define CHECK_MS   3000	  /* between looks for new settings during a stream */
#define NEAR_MS	   (MIRROR_SHORT_S * 1000ull) /* a job waits for a round that is due so soon */
#define LOG_MS	   60000
#define SESSION_MS 3600000 /* then a new connection picks up an upgrade of the other site */

static int fail_diverged(struct peer *p)
{
	const struct xbd_book_mirror *m = &p->side->state;
	const char *volume = m->volume[0];

	if (m->role == XBD_ROLE_DIVERGED)
		return cluster_fail(p->side->cl, -ERR_DIVERGED,
				    "the other site was promoted: stop the clients here, and run "
				    "\"xbd mirror resync %s\"",
				    volume);
	if (p->role == XBD_ROLE_DIVERGED || p->role == XBD_ROLE_RESYNCING)
		return cluster_fail(
			p->side->cl, -ERR_DIVERGED,
			"the other site has diverged: run \"xbd mirror resync %s\" there", volume);
	return cluster_fail(p->side->cl, -ERR_DIVERGED,
			    "both sites were promoted, and the other one is %s: run \"xbd mirror "
			    "resync %s\" at the site that should become the secondary",
			    mirror_role_words[p->role], volume);
}

static int fail_changed(struct side *s)
{
	return cluster_fail(s->cl, -XBD_ESTALE,
			    "another command has changed the mirror of volume %s: repeat this one",
			    s->state.volume[0]);
}

int round_greet(struct peer *p)
{
	struct side *s = p->side;
	const struct xbd_book_mirror told = s->state;
	bool was_connected = p->link.pid;
	int err = peer_call(p, VERB_OPEN, &told);

	if (err && was_connected && !process_is_stopping()) { /* a command may have displaced it */
		peer_close(p);
		err = peer_call(p, VERB_OPEN, &told);
	}
	err = err ?: side_confirm(s);
	if (!err && memcmp(&told, &s->state, sizeof(told)))
		return fail_changed(s);
	if (!err && GUARD(ROUND_NOTICES_PROMOTION, p->generation > told.generation))
		return side_set_role(s, XBD_ROLE_DIVERGED, 0, p->generation) ?: fail_diverged(p);
	return err || !GUARD(ROUND_TO_SECONDARY, p->role != XBD_ROLE_SECONDARY) ? err
										: fail_diverged(p);
}

/* The reply to a commit may have been lost. Only what the other site has begun is resumed. */
static int agree_on_rounds(struct peer *p)
{
	struct side *s = p->side;
	struct xbd_book_mirror m = s->state;
	int found = 1;

	if (!uuid_equal(&p->common, &m.common.id) &&
	    (uuid_zero(&p->next) || !uuid_equal(&p->next, &m.common.id))) {
		m.common.id = p->common;
		found = side_find_round(s, &m.common);
	}
	if (found <= 0)
		return found
			       ?: cluster_fail(s->cl, -XBD_ENOTFOUND,
					       "the sites have no snapshot in common: for a full "
					       "copy, run \"xbd mirror remove %s\" at both, delete "
					       "or rename the copy, and add the mirror again",
					       m.volume[0]);
	if (p->is_dirty || !uuid_equal(&p->next, &m.next.id))
		m.next = (struct xbd_mirror_round){0};
	return memcmp(&m, &s->state, sizeof(m)) ? side_store(s, m) : side_spread(s);
}

static int take_snapshot(struct side *s)
{
	struct group_snapshot snapshot = {.names.n = s->group.n};
	struct xbd_book_mirror m = s->state;
	int err = side_prune(s) ?: cluster_new_uuid(s->cl, &snapshot.id);

	memcpy(&snapshot.id, &m.id, XBD_MIRROR_ID_SHARED);
	snapshot.time_ns = clock_read_ns(CLOCK_REALTIME);
	m.next = (struct xbd_mirror_round){snapshot.id, snapshot.time_ns};
	for (unsigned i = 0; i < s->group.n; i++)
		mirror_name_snapshot("mirror", &m.next, snapshot.names.at[i]);
	return err ?: group_try_snapshot(&s->group, &snapshot) ?: side_store(s, m);
}

struct sending {
	struct transfer transfer;
	struct peer *peer;
	uint64_t moved;
	int64_t moved_ms, check_ms, log_ms;
};

static int watch_stream(struct transfer *t)
{
	struct sending *w = container_of(t, struct sending, transfer);
	struct side *s = w->peer->side;
	const int64_t now_ms = clock_now_ms();
	struct xbd_book_mirror m;
	int err = peer_keep_alive(w->peer);

	w->moved_ms = w->moved == t->moved ? w->moved_ms : now_ms;
	w->moved = t->moved;
	if (!err && now_ms - w->moved_ms > TRANSFER_TIMEOUT_MS + CHECK_MS)
		err = cluster_fail(s->cl, -ERR_STALLED,
				   "the stream of volume %s makes no progress: check the link, and "
				   "\"xbd status\" at both sites",
				   t->volume);
	if (!err && now_ms >= w->check_ms) {
		w->check_ms = now_ms + CHECK_MS;
		if (!mirror_read(s->cl, &s->group.at->v, &m) && m.serial != s->state.serial)
			err = fail_changed(s);
	}
	if (now_ms >= w->log_ms) {
		w->log_ms = now_ms + LOG_MS;
		cluster_note(s->cl, "mirror of volume %s: sent %s, at %.0f %% of the volume",
			     t->volume, SIZE_TEXT(t->moved),
			     100.0 * (double)t->offset / (double)t->stream.header.size);
	}
	return err ? cluster_fail(t->cl, err, "%s", s->cl->why) : 0;
}

/* A later snapshot may be readable, as when its lost blocks have been overwritten. */
static int abandon_round(struct side *s, const struct transfer *t, int err)
{
	struct xbd_book_mirror m = s->state;

	m.next = (struct xbd_mirror_round){0};
	(void)side_store(s, m);
	if (t->lost.n)
		return cluster_fail(s->cl, err,
				    "volume %s has no good copy of %s: see \"xbd status\"",
				    t->volume, RANGES_TEXT(&t->lost));
	return cluster_fail(s->cl, err, "%s", t->cl->why);
}

/* Of the volume m->index; adds to m->sent. */
static int send_stream(struct peer *p, struct xbd_book_mirror *m)
{
	struct cluster *cl = p->side->cl;
	/* A look-up would end the locks. */
	struct cluster own = {cl->conf, cl->note, cl->note_ctx, .command = cl->command};
	const int64_t now_ms = clock_now_ms();
	struct sending w = {{&own, m->volume[m->index], p->link.fd, watch_stream, .is_mirror = true,
			     .limit = m->limit},
			    p,
			    0,
			    now_ms,
			    now_ms + CHECK_MS,
			    now_ms + LOG_MS};
	struct transfer *t = &w.transfer;
	int err = peer_send(p, VERB_STREAM, m);

	if (err)
		return err;
	err = stream_init(&t->stream)
		      ? cluster_fail_memory(&own)
		      : stream_send(t, MIRROR_SNAPSHOT(&m->next),
				    uuid_zero(&m->common.id) ? NULL : MIRROR_SNAPSHOT(&m->common),
				    (uint64_t)p->offset[m->index]);
	m->sent += t->stream.bytes;
	stream_free(&t->stream);
	cluster_close(&own);
	if (err == -XBD_ECORRUPT || err == -XBD_ENOTFOUND || err == -ENODATA)
		return abandon_round(p->side, t, err);
	if (!err || err == -EPIPE || err == -ECONNRESET) /* the reply has the reason */
		return peer_await_reply(p);
	return cluster_fail(cl, err, "%s", own.why);
}

/* After agree_on_rounds. */
static int run_round(struct peer *p)
{
	struct side *s = p->side;
	struct xbd_book_mirror m;
	int err = uuid_zero(&s->state.next.id) ? -EAGAIN : 0;

	for (int tries = 0; err == -EAGAIN && tries < GROUP_TRIES; tries++)
		err = take_snapshot(s);
	FOR_EACH (op, s->group)
		p->unlock_ms = op->owner.maintenance.pid ? clock_now_ms() + KEEP_MS : p->unlock_ms;
	m = s->state;
	m.sent = 0;
	err = err ?: side_find_round(s, &m.next); /* send_stream abandons one that is missing */
	err = err < 0 ? err : peer_call(p, VERB_BEGIN, &m);
	for (; !err && m.index < m.count; m.index++)
		err = p->offset[m.index] < 0 ? 0 : send_stream(p, &m);
	m.index = 0;
	err = err ?: peer_call(p, VERB_COMMIT, &m);
	m.common = m.next;
	m.next = (struct xbd_mirror_round){0};
	return err ?: side_store(s, m) ?: side_prune(s);
}

int round_catch_up(struct peer *p)
{
	int err = agree_on_rounds(p);

	if (!err && !uuid_zero(&p->side->state.next.id))
		err = run_round(p);
	return err ?: run_round(p);
}

int round_begin(struct peer *p, const char *volume, unsigned flags)
{
	struct side *s = p->side;
	int err = side_read(s->cl, volume, &s->state);

	err = err ?: claim_take(s->cl, &(struct claim){CLAIM_MIRROR, s->state.id}, TURN_MS);
	return err ?: side_load(s, volume, flags);
}

/* Closing the metadata ends the lock, and a lease that would expire between rounds. */
int round_end(struct peer *p, struct xbd_book_mirror *out, int err)
{
	side_end(p->side, out, 0);
	if (err || !p->side->cl->is_manager)
		peer_close(p);
	cluster_close(p->side->cl);
	return err;
}

int mirror_sync(struct cluster *cl, const char *volume, struct xbd_book_mirror *out)
{
	struct side s = {cl};
	struct peer p = {&s};
	int err = round_begin(&p, volume, 0);

	if (!err && s.state.role == XBD_ROLE_SECONDARY)
		err = cluster_fail(cl, -EMEDIUMTYPE,
				   "volume %s is the secondary of its mirror: run this command at "
				   "the other site",
				   volume);
	if (!err && s.state.role != XBD_ROLE_PRIMARY)
		err = mirror_fail_role(cl, volume, s.state.role);
	return round_end(&p, out, err ?: side_report(&s, round_greet(&p) ?: round_catch_up(&p)));
}

/* A time in the future is from another clock. After a promotion, the other site must hear of it. */
uint64_t mirror_wait_ms(const struct xbd_book_mirror *m)
{
	const uint64_t now_ns = clock_read_ns(CLOCK_REALTIME), every_ns = m->every_s * NS_S;
	const uint64_t age_ns = now_ns - m->common.time_ns;

	if (!uuid_zero(&m->next.id) || age_ns >= every_ns || now_ns - m->role_ns < age_ns)
		return 0;
	return (every_ns - age_ns) / NS_MS;
}

/* 1 = the manager decides when to come again. */
static int run_when_due(struct peer *p, const char *volume)
{
	struct side *s = p->side;
	const struct xbd_book_mirror before = s->state;
	uint64_t wait_ms = mirror_wait_ms(&before);
	const bool is_due = wait_ms <= NEAR_MS;
	int res;

	/* Also after a long round, commands get a chance to take the lock. */
	for (struct deadline d = {is_due ? (unsigned)max_u64(wait_ms, 200) : 0, 50};
	     !cluster_wait(s->cl, &d);)
		;
	res = process_is_stopping() ? 1 : round_begin(p, volume, 0);
	if (res == -ERR_LOCKED || !s->state.magic || s->state.role != XBD_ROLE_PRIMARY ||
	    strcmp(before.via, s->state.via))
		res = 1;
	res = res ?: round_greet(p) ?: agree_on_rounds(p);
	if (!res && is_due && mirror_wait_ms(&s->state) <= NEAR_MS)
		res = run_round(p);
	return round_end(p, NULL, res > 0 ? res : side_report(s, res));
}

int mirror_run(struct cluster *cl, const char *volume)
{
	const int64_t until_ms = clock_now_ms() + SESSION_MS;
	struct side s = {cl};
	struct peer p = {&s};
	int res = side_read(cl, volume, &s.state);

	while (!res && clock_now_ms() < until_ms)
		res = run_when_due(&p, volume) ?: s.state.every_s > MIRROR_SHORT_S;
	peer_close(&p);
	return res < 0 ? res : 0;
}
