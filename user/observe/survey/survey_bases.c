/* SPDX-License-Identifier: BSD-2-Clause */
/* A volume is only as healthy as the snapshots that it reads from. */
#include "base/minmax.h"
#include "control/query/ancestry.h"
#include "control/query/bases.h"
#include "control/query/lost.h"
#include "observe/survey/survey.h"

/* After a loss of disks the replicas may agree, and yet all lack a snapshot. */
static bool is_sound(const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++)
		if (lost_may_precede(copies_epoch(c, i)))
			return false;
	return c->has_complete_cuts && !c->lost.bytes && !c->lost_records;
}

/* Spares a healthy cluster all further queries. */
static bool is_suspect(const struct copies *all, size_t n, const struct copies *c)
{
	const struct meta_volume *v = c->v;

	for (size_t depth = 0; depth < n && meta_is_clone(v); depth++) {
		v = ancestry_find(all->v, n, &v->origin.volume);
		if (!v || !is_sound(&all[v - all->v]))
			return true;
	}
	if (ancestry_find_weakest(all->v, n, c->v))
		return true;
	return c->lost_snapshots || c->lost_records; /* one may be the base of a rollback */
}

/* All disks that had its book were replaced by blank ones. */
static bool is_blank(const struct copies *c)
{
	META_MEMBERS (c->v->shards, k)
		if (!c->of[0][k].here || c->of[0][k].held)
			return false;
	return true;
}

/* Its snapshots return when its last copy is opened. */
static bool is_damaged(const struct copies *c)
{
	char names[LOST_NAMES_MAX];

	return lost_name_damaged(c, names);
}

static void report_base(struct survey *s, struct volume_view *view, const struct base_link *base)
{
	static const enum finding_code codes[] = {[SNAPSHOT_DEGRADED] = FINDING_BASE_DEGRADED,
						  [SNAPSHOT_DAMAGED] = FINDING_BASE_DAMAGED,
						  [SNAPSHOT_UNAVAILABLE] = FINDING_BASE_UNAVAILABLE,
						  [SNAPSHOT_LOST] = FINDING_BASE_LOST};
	enum finding_code code = base->v ? codes[base->health.state] : FINDING_BASE_UNKNOWN;
	enum health health = finding_table[code].severity;

	if (code == FINDING_BASE_DEGRADED && base->health.replicas == 1)
		health = HEALTH_AT_RISK;
	/* A node that the volume shares with its base needs no finding for each clone. */
	if (code == FINDING_BASE_DEGRADED && health <= view->health)
		return;
	view->health = health_worse(view->health, health);
	findings_about(&s->findings, "volume", view->name, health);
	findings_add(&s->findings, code,
		     &(struct finding_args){.other = base->name, .reason = view->name});
}

/* l: a live volume or an origin. False = its bases have enough replicas. */
static bool report_weak_base(struct survey *s, struct volume_view *view, const struct base_link *l)
{
	const struct base_link *base = bases_find_weakest(l);
	const unsigned replicas = base ? ancestry_count_replicas(base->v) : 0;
	const bool is_live = l->block == XBD_BOOK_HEAD;
	const enum health health = is_live && replicas == 1 ? HEALTH_AT_RISK : HEALTH_DEGRADED;

	if (!base)
		return false;
	view->health = health_worse(view->health, health);
	findings_about(&s->findings, "volume", view->name, health);
	findings_add(&s->findings,
		     is_live ? FINDING_BASE_FEWER_REPLICAS : FINDING_SNAPSHOTS_FEWER_REPLICAS,
		     &(struct finding_args){.other = base->name,
					    .reason = is_live ? view->name : base->v->name,
					    .n = NUMBER(replicas),
					    .m = NUMBER(view->replicas)});
	return true;
}

/* origin: NULL = no ancestor has fewer replicas. */
static void check_chains(struct survey *s, struct volume_view *view, const struct base_link *live,
			 const struct base_link *origin)
{
	const struct base_link *worst = bases_find_worst(live);

	view->complete = (unsigned)min_u64(view->complete, bases_summarize(live).replicas);
	if (worst)
		report_base(s, view, worst);
	if (!report_weak_base(s, view, live) && origin)
		(void)report_weak_base(s, view, origin);
}

void survey_bases(struct survey *s, const struct copies *c, size_t n)
{
	AUTO(bases) bases = {s->cl, &s->nodes};
	size_t suspects;

	FOR_EACH (v, s->volumes)
		v->health = health_worse(v->health, survey_damage(s, c, n, &c[v - s->volumes.at]));
	for (size_t i = 0; i < s->volumes.n; i++)
		if (!meta_is_hidden(c[i].v) && is_suspect(c, n, &c[i])) {
			(void)bases_add(&bases, c[i].v, NULL);
			if (ancestry_find_weakest(c->v, n, c[i].v))
				(void)bases_add_origin(&bases, c[i].v);
		}
	suspects = bases.n;
	survey_check(s, bases_resolve(&bases, c->v, n), "the bases of clones");
	for (size_t i = suspects; i < bases.n; i++) {
		struct base_link *base = bases.at[i];

		if (base->v && is_blank(&c[base->v - c->v]))
			base->health.state = SNAPSHOT_LOST;
		else if (base->v && base->health.state == SNAPSHOT_LOST &&
			 is_damaged(&c[base->v - c->v]))
			base->health.state = SNAPSHOT_UNAVAILABLE;
	}
	for (size_t i = 0; i < suspects; i++) {
		struct base_link *live = bases.at[i];
		const struct base_link *origin =
			i + 1 < suspects && bases.at[i + 1]->v == live->v ? bases.at[++i] : NULL;

		survey_check(s, bases_find_lost(&bases, live, c, n), "the bases of clones");
		check_chains(s, &s->volumes.at[live->v - c->v], live, origin);
	}
}

static bool lacks_replica(const struct copies *c, const char *node)
{
	FOR_ALL_SLOTS (c->v, i, k)
		if (!(c->of[i][k].here && c->of[i][k].held) && !strcmp(node, node_in(c->v, i, k)))
			return true;
	return false;
}

/* Such a clone has an intent, but still needs its parent. */
static bool is_flattening(struct survey *s, struct meta_volumes *all, const struct xbd_uuid *clone)
{
	int err = all->at ? 0 : cluster_list_volumes(s->cl, all);
	const struct meta_volume *v = err ? NULL : ancestry_find(all->at, all->n, clone);
	struct ancestry a;

	return v && !ancestry_read(s->cl, &s->nodes, v, &a) && a.flags & XBD_HEAD_FLATTENS;
}

void survey_deleted(struct survey *s, const struct copies *c, const struct volume_view *view,
		    const struct meta_intents *intents)
{
	bool is_pending = meta_intents_find(intents, INTENT_PINS, &c->v->uuid);
	AUTO(meta_volumes) all = {0}; /* read on first use */
	char names[256] = "";
	size_t at = 0;

	FOR_EACH (i, *intents)
		if (!is_pending && i->kind == INTENT_PINS &&
		    uuid_equal(&i->pins.parent, &c->v->uuid))
			is_pending = !is_flattening(s, &all, &i->uuid);
	findings_about(&s->notes, "volume", c->v->name, HEALTH_GOOD);
	if (is_pending)
		FINDINGS_ADD(&s->notes, CLEANUP_PENDING, 0);
	if (view->state != VOLUME_UNREACHABLE)
		return;
	for (size_t i = 0; i < s->nodes.n && at < sizeof(names); i++)
		if (lacks_replica(c, s->nodes.node[i].name))
			at += (size_t)snprintf(names + at, sizeof(names) - at, "%s%s",
					       at ? "," : "", s->nodes.node[i].name);
	if (lost_leaves_data(&(struct nodes){0}, c))
		FINDINGS_ADD(&s->findings, PARENT_UNREACHABLE, .other = c->v->name,
			     .reason = names);
	else
		FINDINGS_ADD(&s->findings, PARENT_MISSING, .other = c->v->name);
}
