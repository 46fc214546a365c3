/* SPDX-License-Identifier: BSD-2-Clause */
/* A round: a snapshot of all volumes, a stream for each, and a commit at both sites. */
#include "base/guard.h"
#include "sys/io/clock.h"
#include "ops/mirror/peer.h"

#define TURN_MS 60000u /* for the round of another process */
#define KEEP_MS 2000   /* a closed volume is opened only once for a round that ends so soon */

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

/* A stalled "mirror add" may have replaced a secondary that has received nothing. */
int round_repair_peer(struct peer *p, int err)
{
	const struct xbd_book_mirror *m = &p->side->state;

	if (err != -XBD_EEXISTS || !GUARD(ROUND_CREATES_AGAIN, uuid_zero(&m->common.id)))
		return err;
	peer_close(p);
	return side_confirm(p->side) ?: peer_create(p);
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
	err = round_repair_peer(p, err) ?: side_confirm(s);
	if (!err && memcmp(&told, &s->state, XBD_MIRROR_HEAD))
		return side_fail_changed(s);
	if (!err && GUARD(ROUND_NOTICES_PROMOTION, p->generation > told.generation))
		return side_set_role(s, XBD_ROLE_DIVERGED, 0, p->generation) ?: fail_diverged(p);
	return err || !GUARD(ROUND_TO_SECONDARY, p->role != XBD_ROLE_SECONDARY) ? err
										: fail_diverged(p);
}

/* The reply to a commit may have been lost. Only what the other site has begun is resumed. */
int round_agree(struct peer *p)
{
	struct side *s = p->side;
	struct xbd_book_mirror m = s->state;
	int found = 1;
	int err = p->missing ? peer_find_bases(p, m, p->missing) ?: peer_call(p, VERB_JOIN, &m) : 0;

	if (err)
		return err;
	if (!uuid_equal(&p->common, &m.common.id) &&
	    (uuid_zero(&p->next) || !uuid_equal(&p->next, &m.common.id))) {
		m.common.id = p->common;
		found = side_find_round(s, &m.common);
		m.joining = s->absent;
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
	return memcmp(&m, &s->state, XBD_MIRROR_HEAD) ? side_store(s, m) : side_spread(s);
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

int round_run(struct peer *p)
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
	err = err ?: side_find_round(s, &m.next); /* transmit_stream abandons one that is missing */
	err = err < 0 ? err : peer_call(p, VERB_BEGIN, &m);
	m.joining = s->absent;
	m.peer_level = MIRROR_LEVEL;
	err = err ?: series_send(p, &m);
	m.index = 0;
	err = err ?: peer_call(p, VERB_COMMIT, &m);
	m.common = m.next;
	m.next = (struct xbd_mirror_round){0};
	return err ?: side_store(s, m) ?: side_prune(s);
}

int round_catch_up(struct peer *p)
{
	int err = round_agree(p);

	if (!err && !uuid_zero(&p->side->state.next.id))
		err = round_run(p);
	return err ?: round_run(p);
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

/* awaited: as in struct peer. */
static int sync_once(struct cluster *cl, const char *volume, struct xbd_book_mirror *out,
		     char awaited[XBD_NAME_MAX + 1])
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
	err = err ?: side_report(&s, round_greet(&p) ?: round_catch_up(&p));
	snprintf(awaited, XBD_NAME_MAX + 1, "%s", err == -EAGAIN ? p.awaited : "");
	return round_end(&p, out, err);
}

/* The parents of clones are copied first. */
int mirror_sync(struct cluster *cl, const char *volume, struct xbd_book_mirror *out)
{
	char parent[XBD_NAME_MAX + 1] = "";
	int err = 0;

	for (unsigned n = 0; n < XBD_GROUP_MAX * XBD_BASES_DEEP; n++) {
		const bool is_own = !*parent;

		err = sync_once(cl, is_own ? volume : parent, out, parent);
		if (!*parent && (err || is_own))
			return err;
	}
	return err ?: sync_once(cl, volume, out, parent);
}
