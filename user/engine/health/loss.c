/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/loss.h"

#include <stdio.h>
#include <string.h>

#include "base/name.h"

enum level { LEVEL_HOST, LEVEL_RACK, LEVEL_ZONE, LEVEL_END };

/* A group, as seen at one level. */
struct layout {
	const struct loss_sites *sites;
	const struct loss_group *group;
	size_t bearable; /* members that may be lost at once */
	bool needs_etcd;
	const char *class; /* that a new replica's node needs; NULL = any */
	enum level level, fatal_level;
	const struct loss_site *fatal; /* a member in a domain that has more; NULL = none */
};

static const char *name_domain(const struct loss_site *s, enum level level)
{
	return level == LEVEL_HOST ? s->host : level == LEVEL_RACK ? s->rack : s->zone;
}

/* A rack is one only within its zone. */
static bool is_together(const struct layout *y, const struct loss_site *a,
			const struct loss_site *b)
{
	return !strcmp(name_domain(a, y->level), name_domain(b, y->level)) &&
	       (y->level != LEVEL_RACK || !strcmp(a->zone, b->zone));
}

static size_t count_members(const struct layout *y, const struct loss_site *near)
{
	size_t n = 0;

	for (size_t i = 0; i < y->group->n; i++)
		n += is_together(y, y->group->at[i], near);
	return n;
}

static bool is_member(const struct layout *y, const struct loss_site *s)
{
	for (size_t i = 0; i < y->group->n; i++)
		if (y->group->at[i] == s)
			return true;
	return false;
}

static bool is_eligible(const struct layout *y, const struct loss_site *s)
{
	bool has_class = !y->class || s->is_witness || class_equal(s->class ?: "", y->class);

	return is_member(y, s) || (s->is_usable && has_class && !(y->needs_etcd && s->lacks_etcd));
}

/* Only the lowest level counts: without the means there, the cluster has none above. */
static bool find_fatal(struct layout *y)
{
	for (y->level = LEVEL_HOST; y->level < LEVEL_END; y->level++)
		for (size_t i = 0; i < y->group->n; i++) {
			y->fatal = y->group->at[i];
			y->fatal_level = y->level;
			if (*name_domain(y->fatal, y->level) &&
			    count_members(y, y->fatal) > y->bearable)
				return true;
		}
	y->fatal = NULL;
	return false;
}

/* An eligible site that is apart from a and b, which may be NULL. */
static const struct loss_site *find_apart(const struct layout *y, bool is_witness,
					  const struct loss_site *a, const struct loss_site *b)
{
	FOR_EACH (s, *y->sites)
		if (s->is_witness == is_witness && is_eligible(y, s) &&
		    !(a && is_together(y, s, a)) && !(b && is_together(y, s, b)))
			return s;
	return NULL;
}

/* A site in a third domain, beside the first two that can hold data. */
static const struct loss_site *find_third(const struct layout *y, bool is_witness)
{
	const struct loss_site *a = find_apart(y, false, NULL, NULL);
	const struct loss_site *b = find_apart(y, false, a, NULL);

	return b ? find_apart(y, is_witness, a, b) : NULL;
}

#define DOMAIN_TEXT_MAX (XBD_NAME_MAX + 8)
#define DOMAIN_TEXT(y)	describe_fatal(y, (char[DOMAIN_TEXT_MAX]){0})
static const char *describe_fatal(const struct layout *y, char text[DOMAIN_TEXT_MAX])
{
	static const char *const words[] = {"host", "rack", "zone"};

	snprintf(text, DOMAIN_TEXT_MAX, "%s %s", words[y->fatal_level],
		 name_domain(y->fatal, y->fatal_level));
	return text;
}

/* How many replicas fit, if no domain gets too many votes and the witness stays. May be NULL. */
static size_t count_room(const struct layout *y, const struct loss_site *witness)
{
	size_t room = 0;

	FOR_EACH (s, *y->sites) {
		size_t before = witness && is_together(y, s, witness);

		for (const struct loss_site *t = y->sites->at; t < s; t++)
			before += !t->is_witness && is_together(y, s, t) && is_eligible(y, t);
		room += !s->is_witness && is_eligible(y, s) && before < y->bearable;
	}
	return room;
}

/* For a replica in the fatal domain: the emptiest other one, which may have the witness. */
static const struct loss_site *find_target(const struct layout *y)
{
	const struct loss_site *best = NULL;

	FOR_EACH (s, *y->sites)
		if (!s->is_witness && is_eligible(y, s) && !is_member(y, s) &&
		    !is_together(y, s, y->fatal) &&
		    (!best || count_members(y, s) < count_members(y, best)))
			best = s;
	return best;
}

static struct finding *advise_move(struct findings *l, const struct layout *y,
				   const struct loss_volume *v)
{
	struct finding *f = FINDINGS_ADD(l, VOLUME_NOT_SPREAD, .reason = DOMAIN_TEXT(y));
	const struct loss_site *to = find_target(y);

	/* Among racks and zones, the planner minds only the closest two replicas. */
	for (size_t i = 0; f && to && !v->can_rebalance && i < y->group->n; i++)
		if (!y->group->at[i]->is_witness && is_together(y, y->group->at[i], y->fatal))
			snprintf(f->remedy, sizeof(f->remedy), "run \"xbd volume move %s %s %s\"",
				 v->name, y->group->at[i]->name, to->name);
	return f;
}

/* A remedy for the widest domains that allow one also holds for those within them. */
static bool find_means(struct layout *y, const struct loss_volume *v, size_t replicas)
{
	for (int level = LEVEL_END - 1; level >= (int)y->fatal_level; level--) {
		y->level = (enum level)level;
		if (find_third(y, false) ||
		    (find_third(y, true) && (replicas == 2 || !v->is_in_sync)))
			return true;
	}
	return false;
}

/* If only disks of other classes give the means, any move would be refused. */
static struct finding *advise_class(struct findings *l, struct layout *y,
				    const struct loss_volume *v, size_t replicas)
{
	struct finding *f;

	y->class = NULL;
	if (!find_means(y, v, replicas))
		return NULL;
	findings_about(l, "volume", v->name, HEALTH_GOOD);
	f = FINDINGS_ADD(l, VOLUME_NOT_SPREAD, .reason = DOMAIN_TEXT(y));
	if (f)
		snprintf(f->remedy, sizeof(f->remedy),
			 "add a disk of class %s elsewhere, or run \"xbd volume set %s --class "
			 "none\"",
			 v->class, v->name);
	return f;
}

struct finding *diagnose_shard_loss(struct findings *l, const struct loss_sites *nodes,
				    const struct loss_group *shard, const struct loss_volume *v)
{
	struct layout y = {.sites = nodes, .group = shard, .bearable = (shard->n - 1) / 2};
	const struct loss_site *witness = NULL, *spare, *data[LOSS_MEMBERS_MAX];
	size_t replicas = 0;
	bool is_split_pair;

	for (size_t i = 0; i < shard->n; i++)
		if (shard->at[i]->is_witness)
			witness = shard->at[i];
		else
			data[replicas++] = shard->at[i];
	if (replicas < 2 || !find_fatal(&y))
		return NULL;
	y.class = v->class && *v->class ? v->class : NULL;
	if (!find_means(&y, v, replicas))
		return y.class ? advise_class(l, &y, v, replicas) : NULL;
	findings_about(l, "volume", v->name, HEALTH_GOOD);
	if (count_room(&y, witness) >= replicas)
		return advise_move(l, &y, v);
	is_split_pair = replicas == 2 && !is_together(&y, data[0], data[1]);
	spare = is_split_pair ? find_apart(&y, true, data[0], data[1]) : NULL;
	if (spare)
		return FINDINGS_ADD(l, VOLUME_NEEDS_WITNESS, .reason = DOMAIN_TEXT(&y),
				    .other = v->name, .node = spare->name);
	if (find_third(&y, false))
		return FINDINGS_ADD(l, VOLUME_NEEDS_THREE, .reason = DOMAIN_TEXT(&y),
				    .other = v->name, .n = NUMBER(replicas));
	if (replicas == 2) /* the witness follows */
		return advise_move(l, &y, v);
	return FINDINGS_ADD(l, VOLUME_NEEDS_PAIR, .reason = DOMAIN_TEXT(&y), .other = v->name,
			    .node = find_third(&y, true)->name);
}

struct finding *diagnose_standby_loss(struct findings *l, const struct loss_sites *hosts,
				      const struct loss_group *standbys, const char *volume)
{
	struct layout y = {.sites = hosts, .group = standbys, .bearable = standbys->n - 1};
	const struct loss_site *other =
		standbys->n > 1 && find_fatal(&y) ? find_apart(&y, false, y.fatal, NULL) : NULL;

	findings_about(l, "volume", volume, HEALTH_GOOD);
	return other ? FINDINGS_ADD(l, STANDBYS_NOT_SPREAD, .reason = DOMAIN_TEXT(&y),
				    .other = other->name)
		     : NULL;
}

/* A host without etcd in a domain that has no host with it. */
static const struct loss_site *find_missing_voter(const struct layout *y)
{
	FOR_EACH (s, *y->sites) {
		bool is_covered = false;

		FOR_EACH (t, *y->sites)
			is_covered |= is_together(y, s, t) && is_eligible(y, t);
		if (s->is_usable && !is_covered)
			return s;
	}
	return NULL;
}

struct finding *diagnose_voter_loss(struct findings *l, const struct loss_sites *hosts,
				    const struct loss_group *voters)
{
	struct layout y = {.sites = hosts, .group = voters, .bearable = (voters->n - 1) / 2};

	if (!find_fatal(&y) || !find_third(&y, false))
		return NULL;
	findings_about(l, "cluster", "metadata", HEALTH_GOOD);
	y.needs_etcd = true;
	if (find_third(&y, false))
		return FINDINGS_ADD(l, VOTERS_NOT_SPREAD, .reason = DOMAIN_TEXT(&y));
	return FINDINGS_ADD(l, VOTER_NEEDS_ETCD, .reason = DOMAIN_TEXT(&y),
			    .other = find_missing_voter(&y)->name);
}
