/* SPDX-License-Identifier: BSD-2-Clause */
/* Named holds: the tags in a snapshot's record. */
#include <string.h>

#include "base/error.h"
#include "engine/book/changes.h"

static char *find_tag(char *holds, const char *tag)
{
	size_t len = strlen(tag);

	for (char *at = holds; strlen(at) >= len && *at; at++)
		if ((at == holds || at[-1] == ',') && !memcmp(at, tag, len) &&
		    (!at[len] || at[len] == ','))
			return at;
	return NULL;
}

static int add_tag(struct ledger_tag *h, char *holds)
{
	size_t used = strlen(holds), len = strlen(h->tag);

	if (find_tag(holds, h->tag))
		return 0;
	if (used + !!used + len >= XBD_HOLDS_TEXT)
		return SET_WHY(h->change.why, -E2BIG,
			       "the tags of a snapshot can have %u characters in all: release a "
			       "hold, or use a shorter tag",
			       XBD_HOLDS_TEXT - 1);
	if (used)
		holds[used++] = ',';
	memcpy(holds + used, h->tag, len + 1);
	return 0;
}

static int remove_tag(struct ledger_tag *h, char *holds)
{
	char *at = find_tag(holds, h->tag), *end;
	size_t rest;

	if (!at)
		return SET_WHY(h->change.why, -XBD_ENOTFOUND, "snapshot %s has no hold %s", h->name,
			       h->tag);
	end = at + strlen(h->tag);
	if (*end)
		end++;
	else if (at > holds)
		at--;
	rest = strlen(end);
	memmove(at, end, rest);
	memset(at + rest, 0, (size_t)(end - at));
	return 0;
}

/* The manager of an older release knows no holds, but deletes only snapshots with this flag. */
static void update_flags(struct xbd_book_snapshot *s)
{
	bool is_scheduled = s->flags & XBD_SNAPSHOT_SCHEDULED || s->was_scheduled;

	s->was_scheduled = is_scheduled && s->holds[0];
	s->flags &= ~XBD_SNAPSHOT_SCHEDULED;
	if (is_scheduled && !s->holds[0])
		s->flags |= XBD_SNAPSHOT_SCHEDULED;
}

static int step(struct ledger *l, struct ledger_change *c)
{
	struct ledger_tag *h = container_of(c, struct ledger_tag, change);
	uint32_t no = ledger_find_name(l, h->name);
	struct xbd_book_snapshot s;
	int err;

	if (c->state++)
		return 0;
	if (!no)
		return SET_WHY(c->why, -XBD_ENOTFOUND, "there is no snapshot %s", h->name);
	memcpy(&s, ledger_get(l, no), sizeof(s));
	err = c->kind == &ledger_hold_kind ? add_tag(h, s.holds) : remove_tag(h, s.holds);
	update_flags(&s);
	return err ?: ledger_write(l, no, &s, sizeof(s));
}

const struct ledger_kind ledger_hold_kind = {sizeof(struct ledger_tag), step};
const struct ledger_kind ledger_release_kind = {sizeof(struct ledger_tag), step};
