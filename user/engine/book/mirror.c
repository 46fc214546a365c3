/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/book/mirror.h"

#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "engine/book/changes.h"
#include "engine/book/private.h"
#include "engine/book/writers.h"

#define WHY_CHANGED "another command has changed its mirror: repeat this one"

static int check_clients(struct ledger *l, struct ledger_mirror *m)
{
	const struct ledger_base_config *cfg = &l->live.cfg;

	if (!cfg->effects || l->live.refuses || !ledger_role_refuses(l, &m->record))
		return 0;
	if (m->record.role != XBD_ROLE_DIVERGED && cfg->effects->has_clients(cfg->ctx))
		return SET_WHY(m->change.why, -EBUSY, "it has clients: disconnect them first");
	/* Already now: a client that connects during the write could outlast the last snapshot. */
	l->live.closing = &m->change;
	l->live.refuses = true;
	co_refuse_clients(l->co, true);
	return 0;
}

static int mark_head(struct ledger *l, bool is_mirrored)
{
	struct xbd_book_head head = ledger_head(l);

	if (!(head.flags & XBD_HEAD_MIRRORED) == !is_mirrored)
		return 0;
	head.flags ^= XBD_HEAD_MIRRORED;
	return ledger_write_head(l, &head, ledger_get_writers(l));
}

static bool is_successor(const struct xbd_book_mirror *held, const struct ledger_mirror *m)
{
	if (m->access == MIRROR_REPLACE)
		return held->role == XBD_ROLE_SECONDARY;
	return held->index ? held->serial < m->record.serial : held->serial + 1 == m->record.serial;
}

static int store_record(struct ledger *l, struct ledger_mirror *m)
{
	const struct xbd_book_mirror *held = ledger_get_mirror(l), *next = &m->record;
	struct ledger_change *c = &m->change;
	int err;

	if (!xbd_mirror_is_valid(next))
		return -EINVAL;
	if (!held && m->access == MIRROR_UPDATE)
		return SET_WHY(
			c->why, -XBD_ENOTFOUND,
			"it has left its mirror: run \"xbd mirror remove\" for the other volumes");
	if (!held && ledger_get_receive(l))
		return SET_WHY(c->why, -EUCLEAN, LEDGER_WHY_RECEIVING);
	if (!held && ledger_hold(l))
		return SET_WHY(c->why, -EAGAIN, "it is not ready: see \"xbd status\"");
	if (held && !memcmp(held, next, sizeof(*next)))
		return 0;
	if (held && m->access != MIRROR_REPLACE && held->index && next->index &&
	    held->serial >= next->serial)
		return 0;
	if (held && !is_successor(held, m))
		return SET_WHY(c->why, -XBD_ESTALE, WHY_CHANGED);
	err = check_clients(l, m) ?: ledger_add_book(l) ?: mark_head(l, true);
	return err ?: ledger_write(l, XBD_BOOK_MIRROR, next, sizeof(*next));
}

static int step(struct ledger *l, struct ledger_change *c)
{
	struct ledger_mirror *m = container_of(c, struct ledger_mirror, change);
	const struct xbd_book_mirror *held = ledger_get_mirror(l);

	if (m->access == MIRROR_READ) {
		m->record = held ? *held : (struct xbd_book_mirror){0};
		return 0;
	}
	if (held && m->access != MIRROR_REPLACE && !uuid_equal(&held->id, &m->record.id))
		return SET_WHY(c->why, -XBD_EEXISTS,
			       "it has another mirror: see \"xbd mirror list\"");
	if (m->access != MIRROR_ERASE)
		return store_record(l, m);
	if (held && held->role != m->record.role)
		return SET_WHY(c->why, -XBD_ESTALE, WHY_CHANGED);
	return held ? ledger_write(l, XBD_BOOK_MIRROR, NULL, 0) : mark_head(l, false);
}

const struct ledger_kind ledger_mirror_kind = {sizeof(struct ledger_mirror), step};

static int step_label(struct ledger *l, struct ledger_change *c)
{
	const struct ledger_label *label = container_of(c, struct ledger_label, change);
	const struct xbd_book_mirror *m = ledger_get_mirror(l);
	uint32_t no = ledger_find_id(l, &label->snapshot);
	struct xbd_book_snapshot s;

	if (c->state++)
		return 0;
	if (!no || !m)
		return SET_WHY(c->why, -XBD_ENOTFOUND, "there is no such snapshot");
	if (label->name[0] && ledger_find_name(l, label->name))
		return SET_WHY(c->why, -XBD_EEXISTS, "snapshot %s exists: delete it", label->name);
	memcpy(&s, ledger_get(l, no), sizeof(s));
	if (label->name[0]) {
		memcpy(s.name, label->name, sizeof(s.name));
	} else {
		s.mirror = m->id;
		s.group = label->group;
		s.was_scheduled |= label->is_scheduled && s.holds[0];
		s.flags |= label->is_scheduled && !s.holds[0] ? XBD_SNAPSHOT_SCHEDULED : 0;
	}
	return ledger_write(l, no, &s, sizeof(s));
}

const struct ledger_kind ledger_label_kind = {.size = sizeof(struct ledger_label),
					      .step = step_label};
