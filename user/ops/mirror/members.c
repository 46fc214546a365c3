/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Changes the volumes of a mirror at one site. The first volume's list decides: a volume gets its
 * record before it is listed, and loses it afterwards. In between it is a stray, which is not
 * mirrored. A first volume that leaves moves to the end of the list before.
 */
#include "base/guard.h"
#include "ops/mirror/request.h"
#include "ops/mirror/side.h"

static void copy_member(struct xbd_book_mirror *to, const struct xbd_book_mirror *from,
			unsigned index)
{
	memcpy(to->volume[to->count], from->volume[index], sizeof(*to->volume));
	to->settings[to->count] = from->settings[index];
	to->joining |= (uint16_t)((from->joining >> index & 1) << to->count++);
}

/* The successor of a record, with only these volumes. */
static struct xbd_book_mirror select_members(const struct xbd_book_mirror *m, unsigned mask)
{
	struct xbd_book_mirror to = *m;

	memset(to.volume, 0, sizeof(to.volume));
	memset(to.settings, 0, sizeof(to.settings));
	to.joining = to.count = to.index = 0;
	to.serial++;
	for (unsigned i = 0; i < m->count; i++)
		if (mask >> i & 1)
			copy_member(&to, m, i);
	return to;
}

/* A mirror of its own, whose ID still matches its rounds. */
static struct xbd_book_mirror make_kept(const struct xbd_book_mirror *m,
					const struct xbd_uuid *volume)
{
	struct xbd_book_mirror kept = select_members(m, 1u << m->index);

	kept.id = *volume;
	memcpy(&kept.id, &m->id, XBD_MIRROR_ID_SHARED);
	kept.flags = (m->flags & XBD_MIRROR_DIRTY) | XBD_MIRROR_ENDED;
	if (kept.joining)
		kept.common = (struct xbd_mirror_round){0};
	kept.joining = 0;
	return kept;
}

/* `first` is confirmed and does not list the volume. A later record is from a new attempt to join.
 */
static int release_stray(struct cluster *cl, const char *volume,
			 const struct xbd_book_mirror *first)
{
	struct xbd_book_mirror m = {0};
	struct op op;
	int err = op_begin(&op, cl, volume, OP_EDIT);

	XBD_ASSERT(mirror_find_member(first, volume) < 0);
	owner_hold(&op.owner);
	err = err ?: side_access(&op, MIRROR_READ, &m);
	if (err || !uuid_equal(&m.id, &first->id) || m.serial > first->serial)
		return op_end(&op, err);
	if (m.role != XBD_ROLE_SECONDARY)
		return op_end(&op, side_access(&op, MIRROR_ERASE, &m));
	m = make_kept(&m, &op.v.uuid);
	return op_end(&op, side_access(&op, MIRROR_REPLACE, &m));
}

/* The new serial fails a command that is about to list the volume. */
static int settle_stray(struct cluster *cl, const char *volume, const char *first)
{
	struct side s = {.cl = cl};
	int err = side_load(&s, first, 0) ?: side_confirm(&s);

	if (err || mirror_find_member(&s.state, volume) >= 0)
		return side_end(&s, NULL, err);
	return side_end(&s, NULL, side_store(&s, s.state)) ?: release_stray(cl, volume, &s.state);
}

int member_read(struct cluster *cl, const char *volume, struct xbd_book_mirror *out)
{
	struct xbd_book_mirror first;
	AUTO(meta_volume) v = {0};
	int index, err = cluster_get_volume(cl, volume, &v) ?: mirror_read(cl, &v, out);

	if (err || !out->index)
		return err;
	if ((err = side_read_first(cl, out, &first)))
		return err == -XBD_ENOTFOUND ? 0 : err; /* only its removal helps */
	index = mirror_find_member(&first, out->volume[out->index]);
	if (index < 0)
		return settle_stray(cl, volume, first.volume[0]) ?: mirror_read(cl, &v, out);
	*out = first;
	out->index = (uint8_t)index;
	return 0;
}

int members_settle(struct cluster *cl, const struct xbd_book_mirror *m)
{
	AUTO(mirror_views) all = {0};
	int err = mirror_views_load_all(cl, &all);

	FOR_EACH (v, all)
		if (!err && uuid_equal(&v->record.id, &m->id) &&
		    GUARD(STRAYS_SETTLED, mirror_find_member(m, v->name) < 0))
			err = member_read(cl, v->name, &v->record);
	return err;
}

int members_append(struct side *s, struct xbd_book_mirror *m, const char *volume)
{
	if (m->count == XBD_GROUP_MAX)
		return cluster_fail(
			s->cl, -E2BIG,
			"a mirror has at most %u volumes: give volume %s one of its own",
			XBD_GROUP_MAX, volume);
	snprintf(m->volume[m->count], sizeof(*m->volume), "%s", volume);
	m->joining |= (uint16_t)(1u << m->count++);
	group_unlock(&s->group); /* all are locked again in their order */
	return op_begin(&s->group.at[s->group.n++], s->cl, volume, 0);
}

/* An owner of 0.1.3 drops the end of a record, which says who joins, and reports no error. */
static int check_versions(struct side *s)
{
	for (unsigned i = 0; s->state.role == XBD_ROLE_PRIMARY && i < s->state.count; i++) {
		struct xbd_book_mirror m = {0};
		int err = side_access(&s->group.at[i], MIRROR_READ, &m);

		if (err)
			return err;
		if (m.peer_level < MIRROR_LEVEL)
			return cluster_fail(
				s->cl, -EOPNOTSUPP,
				"an older version of xbd last wrote the mirror of volume "
				"%s: restart its export if that is older, and run "
				"\"xbd mirror sync %s\"",
				s->state.volume[i], s->state.volume[0]);
	}
	return 0;
}

int members_store(struct side *s, struct xbd_book_mirror m)
{
	int err = side_confirm(s);

	if (!err && s->state.serial != m.serial)
		return side_fail_changed(s);
	err = err ?: side_spread(s) ?: check_versions(s);
	for (uint8_t i = s->state.count; !err && i < m.count; i++) {
		struct xbd_book_mirror own = m;

		own.index = i;
		own.serial++;
		err = side_access(&s->group.at[i], s->nopen ? MIRROR_REPLACE : MIRROR_CREATE, &own);
		if (err == -EINVAL)
			return cluster_fail(s->cl, -EOPNOTSUPP,
					    "the export of volume %s runs an older version of xbd: "
					    "upgrade and restart it",
					    m.volume[i]);
	}
	return err ?: side_store(s, m);
}

/* dropped: the volume that the list no longer has, or NULL. */
static int store_list(struct side *s, struct xbd_book_mirror m, const char *dropped)
{
	int err = side_access(s->group.at, MIRROR_UPDATE, &m);

	copy_close(s);
	group_unlock(&s->group);
	if (!err && dropped)
		err = release_stray(s->cl, dropped, &m);
	err = err ?: side_load(s, m.volume[0], 0) ?: side_confirm(s);
	if (!err && s->state.serial != m.serial)
		return side_fail_changed(s);
	return err ?: side_spread(s);
}

int members_drop(struct side *s, unsigned index)
{
	const struct xbd_book_mirror before = s->state;
	struct xbd_book_mirror m = select_members(&before, ~(1u << index));
	int err = side_spread(s) ?: check_versions(s);

	XBD_ASSERT(m.count && index < before.count);
	if (!err && !index) {
		m.index = m.count;
		copy_member(&m, &before, 0);
		err = store_list(s, m, NULL);
		m = select_members(&m, ~(1u << m.index));
	}
	return err ?: store_list(s, m, before.volume[index]);
}

static int leave_confirmed(struct side *s, const char *volume)
{
	const struct xbd_book_mirror *m = &s->state;

	if (GUARD(LEAVE_AT_PRIMARY, m->role != XBD_ROLE_PRIMARY && !(m->flags & XBD_MIRROR_ENDED)))
		return cluster_fail(s->cl, -EMEDIUMTYPE,
				    "volume %s is %s here: run this command at the primary site",
				    volume, mirror_role_words[m->role]);
	return m->count == 1 ? side_fail_changed(s)
			     : members_drop(s, (unsigned)mirror_find_member(m, volume));
}

int member_leave(struct cluster *cl, const char *volume)
{
	struct side s = {.cl = cl};
	int err = side_load(&s, volume, 0) ?: side_confirm(&s);

	return side_end(&s, NULL, err ?: leave_confirmed(&s, volume));
}
