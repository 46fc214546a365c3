/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/choice.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/guard.h"
#include "engine/health/finding.h"

static bool append_pick(struct picks *all, struct pick p, const char *name)
{
	struct pick *grown = reallocarray(all->at, all->n + 1, sizeof(*grown));

	if (!grown)
		return false;
	memcpy(p.name, name, strnlen(name, XBD_NAME_MAX));
	all->at = grown;
	grown[all->n++] = p;
	return true;
}

static struct pick *find_pick(const struct picks *all, size_t first, const struct xbd_uuid *uuid)
{
	for (size_t i = first; i < all->n; i++)
		if (uuid_equal(&all->at[i].uuid, uuid))
			return &all->at[i];
	return NULL;
}

/* Without its manifest, `top` is taken to have the volumes of the backup before it. */
bool picks_add(struct picks *all, size_t folder, const char *name, const struct series *s,
	       const struct backup *top)
{
	const size_t first = all->n;

	XBD_ASSERT(top >= s->at && top < s->at + s->n);
	for (size_t i = (size_t)(top - s->at) + 1; i--;) {
		const struct backup *b = &s->at[i], *newest = all->n == first ? top : b;

		FOR_EACH (file, *b) {
			struct pick *known = find_pick(all, first, &file->uuid);
			const struct pick p = {.folder = folder,
					       .backup = newest,
					       .uuid = file->uuid,
					       .since = b->time,
					       .is_restorable = series_can_restore(s, newest),
					       .verdict =
						       newest == top ? PICK_TAKEN : PICK_DEPARTED};

			if (known)
				known->since = b->time;
			else if (!append_pick(all, p, file->volume))
				return false;
		}
	}
	return all->n > first ||
	       append_pick(all, (struct pick){folder, top, .since = top->time}, name);
}

/* Of two copies of one backup, an intact one wins. */
static bool is_better(const struct pick *p, const struct pick *q)
{
	if (p->backup->time != q->backup->time)
		return p->backup->time > q->backup->time;
	return p->is_restorable != q->is_restorable ? p->is_restorable : p < q;
}

static bool is_same_volume(const struct pick *p, const struct pick *q)
{
	return !uuid_zero(&p->uuid) && uuid_equal(&p->uuid, &q->uuid);
}

static bool has_same_name(const struct pick *p, const struct pick *q)
{
	return q->verdict != PICK_SUPERSEDED && !strcmp(p->name, q->name);
}

static struct pick *find_best(const struct picks *all, struct pick *p,
			      bool (*competes)(const struct pick *p, const struct pick *q))
{
	struct pick *best = p;

	FOR_EACH (q, *all)
		if (competes(p, q) && is_better(q, best))
			best = q;
	return best;
}

static void supersede(struct pick *p, struct pick *by)
{
	if (p->verdict == PICK_TAKEN && by->verdict == PICK_DEPARTED)
		by->verdict = PICK_TAKEN;
	p->verdict = PICK_SUPERSEDED;
	p->rival = by;
}

void picks_decide(struct picks *all, const char *only)
{
	FOR_EACH (p, *all)
		if (only && !strcmp(p->name, only))
			p->verdict = PICK_TAKEN;
	FOR_EACH (p, *all) {
		struct pick *best = find_best(all, p, is_same_volume);

		if (best != p)
			supersede(p, best);
	}
	FOR_EACH (p, *all) {
		struct pick *best = find_best(all, p, has_same_name);

		if (p->verdict == PICK_SUPERSEDED || best == p)
			continue;
		if (p->verdict == PICK_TAKEN &&
		    GUARD(RESTORE_NEVER_GUESSES, p->backup->time >= best->since)) {
			best->verdict = PICK_AMBIGUOUS;
			best->rival = p;
		}
		supersede(p, best);
	}
}
