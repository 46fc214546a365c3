/* SPDX-License-Identifier: BSD-2-Clause */
/* Names the byte ranges of a volume and its snapshots that have no good copy. */
#include "control/query/ancestry.h"
#include "control/query/bases.h"
#include "observe/survey/survey.h"

#define SNAPSHOTS_MAX 32u /* that are named for one volume, newest first */

static void add_finding(struct survey *s, const char *volume, const char *snapshot,
			const struct ranges *lost)
{
	char name[2 * XBD_NAME_MAX + 2];
	struct finding *f;

	snprintf(name, sizeof(name), "%s%s%s", volume, *snapshot ? "@" : "", snapshot);
	f = FINDINGS_ADD(&s->findings, DATA_LOST, .other = name, .reason = RANGES_TEXT(lost));
	if (!f)
		return;
	snprintf(f->snapshot, sizeof(f->snapshot), "%s", snapshot);
	f->ranges = *lost;
}

/* In the volume or in one of its ancestors. */
static bool has_damage(const struct copies *all, size_t n, const struct meta_volume *v)
{
	for (size_t depth = 0; v && depth < n; depth++) {
		const struct copies *c = &all[v - all->v];

		if (c->lost.bytes || c->lost.is_partial || c->damaged_snapshots || c->lost_records)
			return true;
		v = meta_is_clone(v) ? ancestry_find(all->v, n, &v->origin.volume) : NULL;
	}
	return false;
}

/* The live volume, then its snapshots. A deleted one matters only where it is inherited. */
static int add_links(struct bases *b, const struct meta_volume *v)
{
	AUTO(book_blocks) book = {0};
	int err;

	(void)bases_add(b, v, NULL);
	err = book_read_snapshots(b->cl, b->nodes, v, &book);
	for (size_t i = book.n; i--;)
		if (!(book.at[i].snapshot.flags & XBD_SNAPSHOT_HIDDEN))
			(void)bases_add(b, v, &book.at[i]);
	return err;
}

/* NULL = nothing is lost. */
static const struct ranges *choose_ranges(const struct base_link *l, const struct copies *c)
{
	const struct ranges *found = &l->lost.ranges;

	if (l->block == XBD_BOOK_HEAD && found->bytes <= c->lost.bytes)
		return c->lost.bytes || c->lost.is_partial ? &c->lost : NULL;
	return found->bytes || (found->is_partial && bases_judge(l) == SNAPSHOT_DAMAGED) ? found
											 : NULL;
}

static void check_blocks(struct survey *s, const struct copies *all, size_t n,
			 const struct copies *c)
{
	AUTO(bases) b = {s->cl, &s->nodes};
	size_t own;
	int err;

	err = add_links(&b, c->v);
	if (!c->lost_records && c->v->has_book) /* lost ones have a finding of their own */
		survey_check(s, err, "the snapshots of damaged volumes");
	own = b.n;
	err = bases_resolve(&b, all->v, n);
	for (size_t i = 0, named = 0; !err && i < own && named < SNAPSHOTS_MAX; i++) {
		const struct ranges *lost;

		err = bases_find_lost(&b, b.at[i], all, n);
		lost = choose_ranges(b.at[i], c);
		if (lost)
			add_finding(s, c->v->name, b.at[i]->record.name, lost);
		named += lost && i;
	}
	survey_check(s, err, "damaged blocks");
}

static bool is_record_lost(struct survey *s, struct book_query *q)
{
	return !book_read_quickly(s->cl, &s->nodes, q, 1) && book_is_lost(q);
}

/* Its base is lost, or its head, and an owner cannot infer that (engine/book/lost.c). */
static bool is_base_unknown(struct survey *s, const struct meta_volume *v)
{
	struct book_query q = {.block = XBD_BOOK_HEAD, .v = v};
	AUTO(book_blocks) bases = {0};
	struct xbd_book_head head;
	int err;

	if (!is_record_lost(s, &q)) {
		memcpy(&head, q.data, sizeof(head));
		return head.base &&
		       is_record_lost(s, &(struct book_query){.block = head.base, .v = v});
	}
	err = book_read_range(s->cl, &s->nodes, v, XBD_BOOK_BASES, XBD_BOOK_PINS - XBD_BOOK_BASES,
			      &bases);
	FOR_EACH (b, bases)
		if (uuid_equal(&b->base.volume, &v->uuid) && !b->base.is_copied)
			return true;
	return err == -XBD_ECORRUPT;
}

static enum health report_records(struct survey *s, const struct copies *c)
{
	struct finding *f = FINDINGS_ADD(&s->findings, RECORDS_LOST, .n = NUMBER(c->lost_records),
					 .other = c->v->name);

	if (!f || meta_is_hidden(c->v) || !is_base_unknown(s, c->v))
		return HEALTH_DEGRADED;
	snprintf(f->remedy, sizeof(f->remedy),
		 "it serves no clients: send its snapshots to a new volume, or restore a backup; "
		 "see \"Lost blocks\" in xbd(7)");
	return f->level = HEALTH_DOWN;
}

enum health survey_damage(struct survey *s, const struct copies *all, size_t n,
			  const struct copies *c)
{
	size_t before = s->findings.n;

	findings_about(&s->findings, "volume", c->v->name, HEALTH_GOOD);
	if (!meta_is_hidden(c->v) && has_damage(all, n, c->v))
		check_blocks(s, all, n, c);
	if (c->lost_records)
		return report_records(s, c);
	return s->findings.n > before ? HEALTH_DEGRADED : HEALTH_GOOD;
}
