/* SPDX-License-Identifier: BSD-2-Clause */
/* The roles of mirrors, and the age of their copies. */
#include "base/minmax.h"
#include "observe/survey/survey.h"
#include "ops/snapshot/schedule.h"

#define STOPPED_GROWTH 4u

#define DELAY_MAX	 (INTENT_WHY_MAX + 64)
#define EXPLAIN_DELAY(v) explain_delay(v, (char[DELAY_MAX]){0})

static const char *explain_delay(const struct mirror_view *v, char text[DELAY_MAX])
{
	const struct xbd_book_mirror *m = &v->record;

	if (v->error[0]) {
		snprintf(text, DELAY_MAX, "%s%s",
			 v->is_sending ? "a round is in progress; the last one failed: " : "",
			 v->error);
		return text;
	}
	if (m->role == XBD_ROLE_PRIMARY)
		return v->is_sending ? "a round is in progress"
				     : "the next round waits for a manager, or for its turn";
	if (m->flags & XBD_MIRROR_FINAL)
		return "the other site was demoted, and this one is not promoted yet";
	if (m->flags & XBD_MIRROR_OFFERED)
		return "this site was demoted, and the other one has sent nothing since";
	return uuid_zero(&m->next.id) || m->flags ? "the other site has begun no round"
						  : "a round has begun, and is not complete";
}

static void check_age(struct findings *l, const struct mirror_view *v)
{
	const struct xbd_book_mirror *m = &v->record;

	if (mirror_age_s(m) < 0)
		FINDINGS_ADD(l, MIRROR_NO_COPY, .reason = EXPLAIN_DELAY(v));
	else if (mirror_is_behind(m))
		FINDINGS_ADD(l, MIRROR_BEHIND, .reason = EXPLAIN_DELAY(v), .n = MIRROR_AGE(m),
			     .m = SCHEDULE_TEXT(m->every_s));
	else if (v->error[0])
		FINDINGS_ADD(l, MIRROR_FAILING, .reason = v->error, .other = v->name);
}

/* The common snapshot of a mirror that has stopped grows without limit, so that warns earlier. */
static void check_space(struct survey *s, size_t node, const struct copies *all, size_t n)
{
	const uint64_t free_blocks = s->nodes.live[node].free;
	const char *name = s->nodes.node[node].name, *largest = NULL;
	uint64_t sum = 0, most = 0;
	bool has_stopped = false;

	for (const struct copies *c = all; c < all + n; c++) {
		uint64_t kept = copies_kept(c, name);
		const struct mirror_view *v =
			kept ? mirror_views_find(&s->mirrors, c->v->name) : NULL;

		if (!v)
			continue;
		has_stopped |= v->record.role == XBD_ROLE_PRIMARY &&
			       (v->error[0] || mirror_is_behind(&v->record));
		sum += kept;
		largest = kept > most ? v->name : largest;
		most = max_u64(most, kept);
	}
	if (!largest || !s->nodes.live[node].here ||
	    sum * (has_stopped ? STOPPED_GROWTH : 1) < free_blocks)
		return;
	findings_about(&s->findings, "volume", largest, HEALTH_GOOD);
	FINDINGS_ADD(&s->findings, MIRROR_FILLS_STORE, .node = name,
		     .n = SIZE_TEXT(sum * XBD_BLOCK_SIZE),
		     .m = SIZE_TEXT(free_blocks * XBD_BLOCK_SIZE),
		     .reason = has_stopped ? "get the mirror running again, remove it"
					   : "lower its --retain or --every, delete snapshots");
}

/* Only a round that has arrived in this role shows which keys the primary has. */
static void check_keys(struct survey *s, const struct meta_volume *volumes, size_t n)
{
	struct book_query *q = calloc(n + 1, sizeof(*q));
	size_t count = 0;

	for (const struct meta_volume *v = volumes; q && v < volumes + n; v++) {
		const struct mirror_view *m =
			v->encrypted ? mirror_views_find(&s->mirrors, v->name) : NULL;

		if (m && m->record.role == XBD_ROLE_SECONDARY &&
		    !(m->record.flags & (XBD_MIRROR_OFFERED | XBD_MIRROR_DIRTY)) &&
		    uuid_zero(&m->record.next.id))
			q[count++] = (struct book_query){.block = XBD_BOOK_KEYS, .v = v};
	}
	if (count)
		(void)book_read_quickly(s->cl, &s->nodes, q, count);
	for (size_t i = 0; i < count; i++) {
		struct xbd_book_keyring ring = {0};

		memcpy(&ring, q[i].data, sizeof(q[i].data));
		findings_about(&s->notes, "volume", q[i].v->name, HEALTH_GOOD);
		if (memchr(ring.origin, XBD_KEY_OWN, min_u64(ring.first.nslots, XBD_KEY_SLOTS)))
			FINDINGS_ADD(&s->notes, MIRROR_OWN_KEYS, .other = q[i].v->name);
	}
	free(q);
}

void survey_mirrors(struct survey *s, const struct meta_volume *volumes, const struct copies *c,
		    size_t n)
{
	static const char *const verbs[XBD_ROLES] = {[XBD_ROLE_DEMOTING] = "demote",
						     [XBD_ROLE_PROMOTING] = "promote",
						     [XBD_ROLE_RESYNCING] = "resync"};

	survey_check(s, mirror_views_load(s->cl, &s->nodes, volumes, n, &s->mirrors),
		     "the mirrors");
	FOR_EACH (v, s->mirrors) {
		const struct mirror_view *first =
			mirror_views_find(&s->mirrors, v->record.volume[0]);
		const char *verb = verbs[v->record.role];

		if (v->record.flags & XBD_MIRROR_ENDED) {
			findings_about(&s->notes, "volume", v->name, HEALTH_GOOD);
			if (v->record.flags & XBD_MIRROR_DIRTY)
				FINDINGS_ADD(&s->notes, MIRROR_LEFT_BEHIND, .other = v->name);
			else
				FINDINGS_ADD(&s->notes, MIRROR_COPY_KEPT, .other = v->name);
			continue;
		}
		if (v->record.index && v->record.joining >> v->record.index & 1) {
			findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
			FINDINGS_ADD(&s->findings, MIRROR_NO_COPY, .reason = EXPLAIN_DELAY(v));
		}
		/* Another volume matters only if an interrupted promotion has left it closed. */
		if (first && first != v && uuid_equal(&first->record.id, &v->record.id)) {
			if (first->record.role != XBD_ROLE_PRIMARY ||
			    v->record.role == XBD_ROLE_PRIMARY)
				continue;
			verb = "promote";
		}
		findings_about(&s->findings, "volume", v->name, HEALTH_GOOD);
		if (verb)
			FINDINGS_ADD(&s->findings, MIRROR_SWITCHING, .reason = verb,
				     .other = v->name);
		else if (v->record.role == XBD_ROLE_DIVERGED ||
			 (v->record.role == XBD_ROLE_PRIMARY &&
			  v->asked.generation > v->record.generation))
			FINDINGS_ADD(&s->findings, MIRROR_DIVERGED, .other = v->name);
		else
			check_age(&s->findings, v);
	}
	for (size_t i = 0; s->mirrors.n && i < s->nodes.n; i++)
		check_space(s, i, c, n);
	check_keys(s, volumes, n);
}
