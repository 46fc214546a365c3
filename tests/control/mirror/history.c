/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The contents that the volumes may have had, and when. Both sites have one history unless --force
 * has split it. Snapshots and forced promotions are noticed where the stores write the book.
 */
#include "control/query/mirrors.h"
#include "sites.h"

struct state {
	struct state *next; /* older */
	struct content content;
	uint64_t from, until[SITES]; /* 0 = never at that site */
};

static PER_SEED struct state *states;

#define FOR_STATES(t) for (struct state *t = states; t; t = t->next)

static const char *describe(const struct content *c)
{
	const char *text = "";

	FOR_GROUPED (v)
		text = format("%s[%lu %lu %lu %lu]", text, c->at[v][0], c->at[v][1], c->at[v][2],
			      c->at[v][3]);
	return text;
}

void history_allow(const struct site *s, const struct content *c)
{
	struct state *t = malloc(sizeof(*t));

	*t = (struct state){states, *c, world.now};
	t->until[s->index] = NEVER;
	t->until[!s->index] = sites.is_split ? 0 : NEVER;
	states = t;
}

static void end_states(const struct site *s)
{
	FOR_STATES (t)
		for (unsigned i = 0; i < SITES; i++)
			if (i == s->index || !sites.is_split)
				t->until[i] = min_u64(t->until[i], world.now);
}

void history_settle(const struct site *s, const struct content *c)
{
	end_states(s);
	history_allow(s, c);
}

static bool overlaps(const struct state *t, unsigned site, struct span span)
{
	return t->until[site] && t->from <= span.end && t->until[site] >= span.begin;
}

static bool was_possible(unsigned site, struct span span, const struct content *c)
{
	FOR_STATES (t)
		if (overlaps(t, site, span) && !memcmp(&t->content, c, sizeof(*c)))
			return true;
	return false;
}

static void check(const char *what, unsigned site, struct span span, const struct content *c)
{
	const struct span ever = {0, NEVER};
	const struct state *t = states;

	if (sites.at[site].is_undefined || was_possible(site, span, c))
		return;
	while (t->next && !overlaps(t, site, span))
		t = t->next;
	violation(was_possible(0, ever, c) || was_possible(1, ever, c) ? "wrong-instant"
								       : "no-instant",
		  "%s of site %u: %s instead of %s", what, site, describe(c),
		  describe(&t->content));
}

void history_check_live(const struct site *s, const struct content *c)
{
	check("the volumes", s->index, (struct span){world.now, NEVER}, c);
}

void history_check_instant(struct instant *i, const struct content *c)
{
	check(i->name, i->origin, i->span, c);
	if (i->is_known && memcmp(&i->content, c, sizeof(*c)))
		violation("wrong-data", "%s had %s, and has %s", i->name, describe(&i->content),
			  describe(c));
	i->is_known = true;
	i->content = *c;
}

struct instant *history_find_instant(const struct site *s, const char *name)
{
	for (struct instant *i = sites.instants; i; i = i->next)
		if (!strcmp(i->name, name) &&
		    (i->origin == s->index || has_prefix(name, "mirror-")))
			return i;
	return NULL;
}

void history_end_split(const struct site *primary)
{
	if (!sites.is_split)
		return;
	end_states(other_site(primary));
	sites.is_split = false;
	FOR_STATES (t)
		if (t->until[primary->index] == NEVER)
			history_allow(primary, &t->content);
}

/* The earliest moment at which a host of the site can have read this time. */
static uint64_t from_wall_clock(const struct site *s, uint64_t ns)
{
	const struct machine *m = &world.machine[NODES_MAX + s->index * SITE_HOSTS];

	return ns - min_u64(ns, max_u64(m[0].wall_ns, m[1].wall_ns));
}

static void note_snapshot(const struct site *s, const struct xbd_book_snapshot *b)
{
	struct instant *i;

	for (i = sites.instants; i; i = i->next)
		if (!memcmp(&i->id, &b->id, sizeof(b->id) - 1)) {
			/* The other site's snapshot of the same name has arrived. */
			if (i->origin == s->index && strstr(b->name, "-diverged-"))
				i->name = strdup(b->name);
			return;
		}
	i = malloc(sizeof(*i));
	*i = (struct instant){sites.instants,
			      strdup(b->name),
			      b->id,
			      s->index,
			      {from_wall_clock(s, b->time_ns), world.now}};
	if (has_prefix(b->name, "diverged-")) /* it must have the last write */
		i->span.begin = world.now;
	sites.instants = i;
	trace("book: snapshot %s", b->name);
}

static void expect_common(struct site *s)
{
	const struct instant *i = history_find_instant(s, MIRROR_SNAPSHOT(&s->record.common));

	s->is_undefined = !i;
	if (!i)
		return;
	end_states(s);
	if (i->is_known)
		history_allow(s, &i->content);
	FOR_STATES (t)
		if (!i->is_known && overlaps(t, i->origin, i->span))
			history_allow(s, &t->content);
}

static bool is_primary(const struct site *s)
{
	return s->record.magic && s->record.role == XBD_ROLE_PRIMARY;
}

static bool was_promotion_forced(void)
{
	FOR_COMMANDS (c)
		if (strstr(c->line, "promote") && strstr(c->line, "--force"))
			return true;
	return false;
}

/* m: NULL = erased. */
static void note_record(struct site *s, const struct xbd_book_mirror *m, uint64_t version)
{
	s->record_version = version;
	if (m)
		s->record = *m;
	if (sites.is_split && (m ? m->role == XBD_ROLE_PROMOTING : xbd_mirror_is_copy(&s->record)))
		expect_common(s);
	if (!m)
		return;
	if (is_primary(s) && is_primary(other_site(s)) && !was_promotion_forced())
		violation("two-primaries", "site %u becomes primary beside the other", s->index);
	s->copied_version = uuid_zero(&m->common.id) ? 0 : s->copied_version ?: version;
	if (is_verbose)
		trace("book: site %u is %s, serial %llu, generation %llu, flags %u, common %s, "
		      "next %s",
		      s->index, mirror_role_words[m->role], m->serial, m->generation, m->flags,
		      MIRROR_SNAPSHOT(&m->common), MIRROR_SNAPSHOT(&m->next));
}

static void note_divergence(struct site *s, const struct xbd_book_mirror *m, uint64_t version)
{
	struct divergence *d = &s->divergence[m->volume[m->index][1] - '0'];

	if (version < d->version)
		return;
	d->stores = (version == d->version ? d->stores : 0) | 1u << self->machine;
	d->version = version;
	if (m->role != XBD_ROLE_DIVERGED)
		d->known_at = 0;
	else if (2 * (unsigned)__builtin_popcount(d->stores) > s->nodes)
		d->known_at = d->known_at ?: world.now;
}

static void note_write(const struct xbd_uuid *volume, const struct store_op *op)
{
	const void *data = op->kind == STORE_WRITE && *(uint32_t *)op->buf ? op->buf : NULL;
	const bool is_record = op->block == XBD_BOOK_AT + XBD_BOOK_MIRROR;
	const struct xbd_book_mirror *m = data;
	struct site *s = site_of(self);

	if (data && op->block >= XBD_BOOK_AT && m->magic == XBD_BOOK_SNAPSHOT_MAGIC)
		note_snapshot(s, data);
	if (is_record && m && m->role != XBD_ROLE_PRIMARY)
		s->closed_at = world.now;
	if (is_record && m)
		note_divergence(s, m, op->ver);
	if (is_record && m && !m->index)
		s->first_volume = *volume;
	if (!uuid_equal(volume, &s->first_volume))
		return;
	if (is_record && op->ver > s->record_version)
		note_record(s, m, op->ver);
	if (data && op->block == COLD_BLOCK && s->copied_version && op->ver > s->copied_version &&
	    s->record.role == XBD_ROLE_SECONDARY && !s->record.flags)
		violation("full-copy", "site %u receives a block that never changed", s->index);
}

void history_begin(void)
{
	world.on_write = note_write;
	history_allow(sites.at, &(struct content){0});
}
