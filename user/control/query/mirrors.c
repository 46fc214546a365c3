/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/mirrors.h"

#include <time.h>

#include "base/json_text.h"
#include "base/minmax.h"
#include "control/claim.h"
#include "sys/io/clock.h"

#define RECORD_PARTS 2u
#define ROUND_S	     20 /* a round may always take so long */

const char *const mirror_role_words[XBD_ROLES] = {
#define X(name, word) word,
	XBD_MIRROR_ROLES(X)
#undef X
};

int mirror_read(struct cluster *cl, const struct meta_volume *v, struct xbd_book_mirror *out)
{
	struct book_block b = {XBD_BOOK_MIRROR};
	AUTO(nodes) nodes = {0};
	int res = v->has_book && !meta_is_hidden(v)
			  ? nodes_load(cl, &nodes) ?: book_read_blocks(cl, &nodes, v, &b, 1)
			  : 0;

	*out = b.mirror;
	if (!res && out->magic && !xbd_mirror_is_valid(out))
		return cluster_fail(cl, -XBD_EFORMAT,
				    "a newer version of xbd mirrors volume %s: upgrade this host",
				    v->name);
	return res > 0 ? -ENOTCONN : res;
}

int mirror_fail_role(struct cluster *cl, const char *volume, unsigned role)
{
	static const char *const texts[XBD_ROLES][2] = {
		[XBD_ROLE_DEMOTING] = {"is being demoted: if that was interrupted,", "demote"},
		[XBD_ROLE_SECONDARY] = {"is the secondary of a mirror: clone one of its snapshots, "
					"or to fail over,",
					"promote"},
		[XBD_ROLE_PROMOTING] = {"is being promoted: if that was interrupted,", "promote"},
		[XBD_ROLE_DIVERGED] =
			{"has diverged, because the other site was promoted: stop its clients, and",
			 "resync"},
		[XBD_ROLE_RESYNCING] = {"is being resynced: if that was interrupted,", "resync"},
	};

	XBD_ASSERT(role != XBD_ROLE_PRIMARY && role < XBD_ROLES);
	return cluster_fail(cl, -EMEDIUMTYPE, "volume %s %s run \"xbd mirror %s %s\"", volume,
			    texts[role][0], texts[role][1], volume);
}

int mirror_check_primary(struct cluster *cl, const struct meta_volume *v)
{
	struct xbd_book_mirror m;

	if (mirror_read(cl, v, &m) || !m.magic || m.role == XBD_ROLE_PRIMARY)
		return 0;
	if (m.flags & XBD_MIRROR_ENDED)
		return cluster_fail(cl, -EMEDIUMTYPE,
				    "volume %s is kept from a former mirror: to use it, run \"xbd "
				    "mirror remove %s --force\"",
				    v->name, v->name);
	return mirror_fail_role(cl, v->name, m.role);
}

int mirror_check_none(struct cluster *cl, const struct meta_volume *v)
{
	struct xbd_book_mirror m;

	if (mirror_read(cl, v, &m) || !m.magic)
		return 0;
	return cluster_fail(cl, -ERR_MIRRORED,
			    "volume %s has a mirror (%s here): if that is no longer needed, run "
			    "\"xbd mirror %s %s\"",
			    v->name, mirror_role_words[m.role],
			    m.count > 1 && m.role == XBD_ROLE_PRIMARY ? "leave" : "remove",
			    v->name);
}

/* With a part of the ID, as rounds may share a second, and the clocks of the sites may differ. */
const char *mirror_name_snapshot(const char *prefix, const struct xbd_mirror_round *round,
				 char name[XBD_NAME_MAX + 1])
{
	time_t at = (time_t)(round->time_ns / NS_S);
	char text[24] = "";
	struct tm tm;

	(void)strftime(text, sizeof(text), "%Y%m%d-%H%M%S", gmtime_r(&at, &tm));
	snprintf(name, XBD_NAME_MAX + 1, "%s-%s-%02x%02x", prefix, text, round->id.b[13],
		 round->id.b[14]);
	return uuid_zero(&round->id) ? "" : name;
}

bool mirror_is_round(const struct xbd_book_snapshot *s)
{
	const struct xbd_mirror_round round = {.id = s->id, .time_ns = s->time_ns};

	return !strcmp(s->name, MIRROR_SNAPSHOT(&round));
}

int mirror_find_member(const struct xbd_book_mirror *m, const char *volume)
{
	for (int i = 0; i < m->count; i++)
		if (!strcmp(m->volume[i], volume))
			return i;
	return -1;
}

bool mirror_has_common(const struct xbd_book_mirror *m, unsigned index)
{
	return !uuid_zero(&m->common.id) && !(m->joining >> index & 1);
}

uint64_t mirror_time_ns(const struct xbd_book_mirror *m)
{
	return m->common_ns ?: m->common.time_ns;
}

void mirror_record_pack(const struct xbd_book_mirror *m, json_t *into)
{
	char hex[2 * sizeof(*m) + 1];

	text_hex_format((const uint8_t *)m, sizeof(*m), hex);
	json_object_set_new(into, "record", json_stringn(hex, 2ul * XBD_MIRROR_HEAD));
	json_object_set_new(into, "tail", json_string(hex + 2ul * XBD_MIRROR_HEAD));
}

bool mirror_record_unpack(const json_t *from, struct xbd_book_mirror *m)
{
	const char *tail = get_text(from, "tail");

	*m = (struct xbd_book_mirror){0};
	return text_hex(get_text(from, "record"), (uint8_t *)m, XBD_MIRROR_HEAD) ==
		       XBD_MIRROR_HEAD &&
	       (!*tail ||
		text_hex(tail, (uint8_t *)m + XBD_MIRROR_HEAD, sizeof(*m) - XBD_MIRROR_HEAD) > 0);
}

/* Shows what an interrupted change of the volumes has decided: see ops/mirror/members.c. */
static void follow_first_volumes(struct mirror_views *list)
{
	size_t n = 0;

	FOR_EACH (v, *list) {
		const struct mirror_view *found =
			v->record.index ? mirror_views_find(list, v->record.volume[0]) : NULL;
		struct xbd_book_mirror *m = &v->record,
				       *first = found ? &list->at[found - list->at].record : NULL;

		if (!first || !uuid_equal(&first->id, &m->id))
			continue;
		if (first->index && first->serial < m->serial) {
			*first = *m;
			first->index = 0;
		} else if (mirror_find_member(first, m->volume[m->index]) < 0) {
			m->flags |= XBD_MIRROR_ENDED;
		}
	}
	FOR_EACH (v, *list)
		if (!(v->record.flags & XBD_MIRROR_ENDED) || xbd_mirror_is_copy(&v->record))
			memmove(&list->at[n++], v, sizeof(*v));
	list->n = n;
}

/* The two parts may be of different versions. */
static bool take_record(struct xbd_book_mirror *m, const struct book_query q[RECORD_PARTS])
{
	memcpy(m, q[0].data, XBD_BOOK_PART);
	memcpy((uint8_t *)m + XBD_BOOK_PART, q[1].data, sizeof(*m) - XBD_BOOK_PART);
	if (m->magic == XBD_BOOK_MIRROR_MAGIC || m->magic == XBD_BOOK_MIRROR_JOINS)
		m->magic = xbd_mirror_magic(m);
	return xbd_mirror_is_valid(m);
}

static int add_activity(struct cluster *cl, struct mirror_views *list)
{
	AUTO(meta_intents) intents = {0};
	json_auto_t *claims = NULL;
	int err = list->n ? cluster_list_intents(cl, &intents) ?: claims_load(cl, &claims) : 0;

	FOR_EACH (m, *list) {
		const struct meta_intent *failure =
			meta_intents_find(&intents, INTENT_MIRROR, &m->record.id);
		const struct meta_intent *asked =
			meta_intents_find(&intents, INTENT_ASKED, &m->record.id);

		if (asked)
			m->asked = asked->asked;
		if (failure)
			memcpy(m->error, failure->mirror.why, sizeof(m->error));
		m->is_sending = claims_find(claims, &(struct claim){CLAIM_MIRROR, m->record.id});
	}
	return err;
}

int mirror_views_load(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		      size_t n, struct mirror_views *out)
{
	struct book_query *q = calloc(n + 1, RECORD_PARTS * sizeof(*q));
	size_t count = 0;
	int err;

	for (size_t i = 0; q && i < n; i++)
		for (uint32_t k = 0; k < RECORD_PARTS && v[i].has_book && !meta_is_hidden(&v[i]);
		     k++)
			q[count++] = (struct book_query){
				.block = XBD_BOOK_MIRROR, .part = k, .v = &v[i]};
	out->at = calloc(count / RECORD_PARTS + 1, sizeof(*out->at));
	err = q && out->at ? book_read_quickly(cl, nodes, q, count) : cluster_fail_memory(cl);
	for (size_t i = 0; !err && out->at && i < count; i += RECORD_PARTS) {
		struct mirror_view *m = &out->at[out->n];

		memcpy(m->name, q[i].v->name, sizeof(m->name));
		out->n += take_record(&m->record, &q[i]);
		out->unread += !q[i].replies;
	}
	free(q);
	follow_first_volumes(out);
	return err ?: add_activity(cl, out);
}

int mirror_views_load_all(struct cluster *cl, struct mirror_views *out)
{
	AUTO(meta_volumes) volumes = {0};
	AUTO(nodes) nodes = {0};
	int err = cluster_open(cl, false) ?: nodes_load(cl, &nodes);

	err = err ?: cluster_list_volumes(cl, &volumes);
	return err ?: mirror_views_load(cl, &nodes, volumes.at, volumes.n, out);
}

const struct mirror_view *mirror_views_find(const struct mirror_views *list, const char *volume)
{
	FOR_EACH (m, *list)
		if (!strcmp(m->name, volume))
			return m;
	return NULL;
}

void mirror_views_free(struct mirror_views *list)
{
	free(list->at);
}

int64_t mirror_age_s(const struct xbd_book_mirror *m)
{
	uint64_t now_ns = clock_read_ns(CLOCK_REALTIME);

	if (!mirror_has_common(m, m->index))
		return -1;
	return (int64_t)((now_ns - min_u64(now_ns, mirror_time_ns(m))) / NS_S);
}

const char *mirror_format_age(const struct xbd_book_mirror *m, char text[SIZE_TEXT_MAX])
{
	long long s = mirror_age_s(m), unit = s < 120 ? 1 : s < 7200 ? 60 : 3600;

	snprintf(text, SIZE_TEXT_MAX, "%lld%c", s / unit, unit == 1 ? 's' : unit == 60 ? 'm' : 'h');
	return s < 0 ? "" : text;
}

bool mirror_is_behind(const struct xbd_book_mirror *m)
{
	return !(m->flags & XBD_MIRROR_ENDED) &&
	       mirror_age_s(m) > (int64_t)(m->every_s + max_u64(m->every_s, ROUND_S));
}
