/* SPDX-License-Identifier: BSD-2-Clause */
/* These do not wait for the end of a round: a first copy may last for days, and notices the change.
 */
#include "base/guard.h"
#include "control/query/receiving.h"
#include "ops/snapshot_limits.h"
#include "ops/mirror/peer.h"
#include "ops/stream/pipe.h"
#include "sys/io/clock.h"

#define EVERY_S	       300u
#define SHORT_ROUND_MS 3000u
#define RETAIN	       12u

static struct xbd_book_mirror apply_settings(struct xbd_book_mirror m,
					     const struct mirror_settings *set)
{
	if (set->via) {
		memset(m.via, 0, sizeof(m.via));
		snprintf(m.via, sizeof(m.via), "%s", set->via);
	}
	m.every_s = set->every_s ?: m.every_s;
	m.retain = set->retain ?: m.retain;
	m.limit = set->limit == UINT64_MAX ? m.limit : set->limit;
	return m;
}

static int check_retention(struct op *op, uint32_t retain)
{
	return limits_check_retention(op->cl, op->v.name, limits_count_retained(&op->v.schedules),
				      retain);
}

static int check_unmirrored(struct side *s, unsigned first)
{
	int err = group_lock(&s->group);

	for (struct op *op = s->group.at + first; op < s->group.at + s->group.n; op++) {
		struct xbd_book_mirror m = {0};

		err = err ?: limits_check_shards(s->cl, &op->v);
		err = err ?: check_retention(op, s->state.retain);
		err = err ?: receiving_check_none(s->cl, &op->v);
		err = err ?: side_access(op, MIRROR_READ, &m);
		if (!err && GUARD(ONE_MIRROR, m.magic))
			err = cluster_fail(
				s->cl, -XBD_EEXISTS,
				"volume %s already has a mirror: see \"xbd mirror list\"",
				op->v.name);
	}
	return err;
}

/* The other site comes first, so that its refusal changes nothing here. */
static int create_mirror(struct peer *p, const struct group_names *volumes,
			 const struct mirror_settings *set)
{
	const struct xbd_book_mirror defaults = {XBD_BOOK_MIRROR_MAGIC,	       XBD_ROLE_PRIMARY,
						 .count = (uint8_t)volumes->n, .generation = 1,
						 .every_s = EVERY_S,	       .retain = RETAIN};
	struct side *s = p->side;
	int err;

	s->state = apply_settings(defaults, set);
	memcpy(s->state.volume, volumes->at, sizeof(volumes->at));
	err = set->via ? 0 : remote_name_default(s->cl, s->state.via, sizeof(s->state.via));
	if (!err) /* the copy of a former mirror may be taken again */
		mirror_report_ends(s->cl, s->state.via);
	err = err ?: cluster_new_uuid(s->cl, &s->state.id) ?: check_unmirrored(s, 0);
	err = err ?: peer_create(p) ?: check_unmirrored(s, 0);
	s->state.peer_level = MIRROR_LEVEL;
	FOR_EACH (op, s->group)
		err = err ?: snapshot_prepare(op, &(bool){false});
	return err ?: side_create(s);
}

/* A round would take the other site's volumes away. A new serial ends a long one, which resumes. */
static int exclude_rounds(struct side *s, const char *volume)
{
	const struct claim claim = {.kind = CLAIM_MIRROR, .uuid = s->state.id};
	int err = claim_take(s->cl, &claim, SHORT_ROUND_MS);

	if (err == -ERR_LOCKED) {
		err = side_confirm(s) ?: side_store(s, s->state);
		group_unlock(&s->group);
		err = err ?: claim_take(s->cl, &claim, TRANSFER_TIMEOUT_MS);
	}
	return err ?: side_load(s, volume, 0);
}

/* The greeting first lets former volumes of these names leave at the other site. */
static int join_mirror(struct peer *p, const struct group_names *volumes)
{
	struct side *s = p->side;
	const unsigned first = s->state.count;
	struct xbd_book_mirror m;
	int err;

	if (s->state.role != XBD_ROLE_PRIMARY)
		return cluster_fail(
			s->cl, -EMEDIUMTYPE,
			"the mirror of volume %s is %s here: volumes join it at the primary site",
			s->state.volume[0], mirror_role_words[s->state.role]);
	mirror_report_ends(s->cl, s->state.via);
	err = round_greet(p);
	m = s->state;
	m.peer_level = MIRROR_LEVEL;
	err = err ?: side_store(s, m);
	m = s->state;
	for (unsigned i = 0; !err && i < volumes->n; i++)
		if (mirror_find_member(&m, volumes->at[i]) < 0)
			err = members_append(s, &m, volumes->at[i]);
	err = err ?: check_unmirrored(s, first) ?: peer_find_bases(p, m, p->missing | ~0u << first);
	err = err ?: peer_call(p, VERB_JOIN, &m) ?: check_unmirrored(s, first);
	for (unsigned i = first; !err && i < m.count; i++)
		err = snapshot_prepare(&s->group.at[i], &(bool){false});
	return err ?: members_store(s, m);
}

static bool has_all(const struct xbd_book_mirror *m, const struct group_names *volumes)
{
	for (unsigned i = 0; i < volumes->n; i++)
		if (mirror_find_member(m, volumes->at[i]) < 0)
			return false;
	return true;
}

/* *named: the first of the volumes that has a mirror, or NULL. */
static int find_mirrored(struct cluster *cl, const struct group_names *volumes, const char **named)
{
	int err = 0;

	*named = NULL;
	for (unsigned i = volumes->n; !err && i--;) {
		struct xbd_book_mirror m;

		err = member_read(cl, volumes->at[i], &m);
		if (!err && m.magic)
			*named = volumes->at[i];
	}
	return err;
}

/* Only a new way must work: other settings can change while the other site is away. */
static int probe_peer(struct peer *p, const struct xbd_book_mirror *m, bool has_new_way)
{
	bool is_new = m->role == XBD_ROLE_PRIMARY && uuid_zero(&m->common.id);
	int err = has_new_way || is_new ? peer_call(p, VERB_PROBE, m) : 0;

	if (is_new && err == -XBD_EEXISTS && !(err = round_repair_peer(p, err))) {
		peer_close(p); /* it has taken the stored way */
		err = peer_call(p, VERB_PROBE, m);
	}
	return has_new_way ? err : 0;
}

static int change_settings(struct peer *p, const struct mirror_settings *set)
{
	struct side *s = p->side;
	struct xbd_book_mirror m = apply_settings(s->state, set);
	int err = probe_peer(p, &m, set->via);

	if (err == -ERR_PEER_UNREACHABLE && !s->state.via[0]) /* as after a failover */
		cluster_note(s->cl, "the way back is set, but could not be checked: %s",
			     s->cl->why);
	else if (err)
		return err;
	for (int tries = 1;; tries++) {
		err = side_confirm(s);
		FOR_EACH (op, s->group)
			if (!err && set->retain > s->state.retain)
				err = check_retention(op, set->retain);
		err = err ?: side_store(s, apply_settings(s->state, set));
		if (err != -XBD_ESTALE || tries == CLUSTER_PUT_TRIES)
			return err || !set->retain ? err : side_prune(s);
	}
}

static int add_once(struct cluster *cl, const struct group_names *volumes,
		    const struct mirror_settings *set, struct xbd_book_mirror *out)
{
	struct side s = {cl};
	struct peer p = {&s};
	const char *named = NULL;
	int err = group_begin(&s.group, cl, volumes, 0) ?: find_mirrored(cl, volumes, &named);

	if (err || !named)
		return round_end(&p, out, err ?: create_mirror(&p, volumes, set));
	err = side_load(&s, named, 0);
	if (!err && !has_all(&s.state, volumes)) {
		err = exclude_rounds(&s, named) ?: join_mirror(&p, volumes);
		peer_close(&p); /* the settings may name another way */
	}
	return round_end(&p, out, err ?: change_settings(&p, set));
}

/* A round may change the record at any time. */
int mirror_add(struct cluster *cl, const struct group_names *volumes,
	       const struct mirror_settings *set, struct xbd_book_mirror *out)
{
	int err = -XBD_ESTALE;

	for (int tries = 0; err == -XBD_ESTALE && tries < GROUP_TRIES; tries++)
		err = add_once(cl, volumes, set, out);
	return err;
}

static int check_removable(struct cluster *cl, const char *volume, unsigned role, bool force)
{
	if (force || !GUARD(UNMIRROR_PRIMARY, role != XBD_ROLE_PRIMARY))
		return 0;
	return cluster_fail(cl, -ERR_UNSAFE,
			    "volume %s is not the primary, and would accept writes beside it: add "
			    "--force if that is intended",
			    volume);
}

/* `named` was read without a lock. -EAGAIN: the site has become a copy, as `named` now says. */
static int check_not_demoted(struct xbd_book_mirror *named, const struct xbd_book_mirror *locked)
{
	if (xbd_mirror_is_copy(named) || !xbd_mirror_is_copy(locked) ||
	    locked->serial <= named->serial)
		return 0;
	named->role = locked->role;
	named->flags = locked->flags;
	named->next = locked->next;
	return -EAGAIN;
}

/* A volume that is gone, or is another one by now, needs nothing. */
static int erase_record(struct cluster *cl, const char *volume, struct xbd_book_mirror *named,
			bool force)
{
	struct xbd_book_mirror m = {0};
	struct op op;
	int err = op_begin(&op, cl, volume, OP_EDIT);

	if (err)
		return op_end(&op, err == -XBD_ENOTFOUND ? 0 : err);
	owner_hold(&op.owner);
	err = side_access(&op, MIRROR_READ, &m);
	if (!err && (!m.magic || uuid_equal(&m.id, &named->id))) {
		err = check_removable(cl, volume, m.role, force);
		err = err ?: GUARD(UNMIRROR_ROLE_LOCKED, check_not_demoted(named, &m));
		if (!err && m.serial > named->serial && m.count > named->count)
			err = side_fail_changed(&(struct side){.cl = cl, .state = m});
		err = err ?: side_access(&op, MIRROR_ERASE, &m);
	}
	return op_end(&op, err);
}

/* The named volume comes last, so that a repeated command finds the others. */
static uint8_t find_nth(const struct xbd_book_mirror *named, unsigned n)
{
	return (uint8_t)((named->index + 1 + n) % named->count);
}

/* Not by a promotion, which the primary would take for a failover. */
static int remove_copy(struct cluster *cl, const struct xbd_book_mirror *named)
{
	struct side s = {cl};
	struct loop loop;
	int err = pipe_init_loop(cl, &loop);

	if (err)
		return err;
	err = side_load(&s, named->volume[named->index], 0) ?: copy_open(&s, &loop, COPY_OPEN_MS);
	err = err ?: side_confirm(&s) ?: side_spread(&s);
	if (!err && xbd_mirror_is_copy(&s.state))
		err = GUARD(UNMIRROR_READABLE, copy_check_restorable(&s))
			      ?: GUARD(UNMIRROR_RESTORES, copy_restore(&s));
	for (unsigned i = 0; !err && i < s.nopen; i++)
		if (ledger_get_receive(s.target[i]->vol.ledger)) /* before its first round */
			err = copy_restore_volume(&s, i);
	for (unsigned i = 0; !err && i < s.nopen; i++)
		if (!mirror_has_common(&s.state, i) && !(named->flags & XBD_MIRROR_DIRTY))
			cluster_note(cl,
				     "warning: no round has copied volume %s: it is empty, or as "
				     "of its newest snapshot",
				     s.state.volume[i]);
	if (!err && s.state.count != named->count)
		err = side_fail_changed(&s);
	for (unsigned i = 0; !err && i < named->count; i++)
		err = side_access(&s.group.at[find_nth(named, i)], MIRROR_ERASE, &s.state);
	copy_close(&s);
	loop_free(&loop);
	return side_end(&s, NULL, err);
}

static int erase_records(struct cluster *cl, struct xbd_book_mirror *named, bool force)
{
	int err = 0;

	for (unsigned i = 0; !err && i < named->count; i++)
		err = erase_record(cl, named->volume[find_nth(named, i)], named, force);
	return err;
}

/* For mirror_report_ends. */
static int record_end(struct cluster *cl, const struct xbd_book_mirror *m)
{
	struct meta_intent i = meta_intent_make(INTENT_ENDED, &m->id, m->volume[0]);

	i.ended.since = clock_read_ns(CLOCK_REALTIME) / NS_S;
	memcpy(i.ended.via, m->via, sizeof(m->via));
	return m->role == XBD_ROLE_PRIMARY ? intent_store(cl, &i) : 0;
}

int mirror_remove(struct cluster *cl, const char *volume, bool force, struct xbd_book_mirror *out)
{
	int err = side_read(cl, volume, out) ?: member_read(cl, volume, out);

	if (err || !out->magic)
		return err;
	err = check_removable(cl, volume, out->role, force) ?: record_end(cl, out);
	if (err)
		return err;
	/* A rebuild of the metadata may have given it another name. */
	snprintf(out->volume[out->index], sizeof(*out->volume), "%s", volume);
	if (!xbd_mirror_is_copy(out))
		err = erase_records(cl, out, force);
	if (xbd_mirror_is_copy(out))
		err = members_settle(cl, out) ?: remove_copy(cl, out);
	if (xbd_mirror_is_copy(out) && (err == -XBD_ENOTFOUND || err == -XBD_ECORRUPT)) {
		if (!uuid_zero(&out->next.id) || out->flags & XBD_MIRROR_DIRTY)
			cluster_note(cl, "the volumes may be incomplete, or not of one instant");
		err = erase_records(cl, out, force);
	}
	if (!err) {
		(void)intent_remove(cl, INTENT_MIRROR, &out->id);
		(void)intent_remove(cl, INTENT_ASKED, &out->id);
		(void)intent_remove(cl, INTENT_UNFIT, &out->id);
	}
	return err;
}
