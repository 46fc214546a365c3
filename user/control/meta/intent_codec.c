/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * All kinds are stored as {"name": NAME, "target": TEXT, "number": N, "text": TEXT}, where "text"
 * is optional. proto/metadata.md has the meaning of these for each kind. Pure.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "control/meta/intent.h"

#define WITH_SNAPSHOTS "snapshots"
#define NUMBER_PINNED  1u

#define COPY_TEXT(to, from) snprintf(to, sizeof(to), "%s", from)

struct stored {
	char target[XBD_NAME_MAX + 1];
	uint64_t number;
	char text[INTENT_WHY_MAX];
};

_Static_assert(XBD_GROUP_MAX *(size_t)INTENT_TAG_LEN < INTENT_WHY_MAX, "the tags fit");

/* The members of an intent that are stored without conversion; NULL = none. */
struct members {
	uint64_t *number, *target; /* the target in decimal */
	char (*text)[INTENT_WHY_MAX];
	bool omits_zero; /* as its target */
};

static struct members find_members(struct meta_intent *i)
{
	switch (i->kind) {
	case INTENT_DELETE:
		return (struct members){&i->deletion.epoch};
	case INTENT_ENDED:
		return (struct members){&i->ended.since, .text = &i->ended.via};
	case INTENT_SILENT:
		return (struct members){&i->silent.epoch};
	case INTENT_SPACE:
		return (struct members){&i->space.blocks, &i->space.since};
	case INTENT_MIRROR:
		return (struct members){.text = &i->mirror.why};
	case INTENT_LABEL:
		return (struct members){.text = &i->label.text};
	case INTENT_ASKED:
		return (struct members){&i->asked.generation, &i->asked.time_ms};
	case INTENT_RUNS:
		return (struct members){&i->runs.newest, .text = &i->runs.why};
	case INTENT_UNFIT:
		return (struct members){&i->unfit.blocks};
	case INTENT_RETENTION:
		return (struct members){&i->retention.digest};
	case INTENT_DOWN:
		return (struct members){&i->down.since, &i->down.seen_ms, .omits_zero = true};
	case INTENT_STALL:
		return (struct members){&i->stall.failures, .text = &i->stall.why};
	case INTENT_UNKNOWN:
		return (struct members){&i->unknown.shards};
	case INTENT_MAINTENANCE:
	case INTENT_OUT:
	case INTENT_PAUSE:
	case INTENT_BACKUP:
		return (struct members){&i->since};
	case INTENT_CREATE:
	case INTENT_PURGE:
	case INTENT_RENAME:
	case INTENT_GROUP:
	case INTENT_SCRATCH:
	case INTENT_PINS:
	case INTENT_END:
		break;
	}
	return (struct members){};
}

static void store_group(const struct intent_group *g, struct stored *s)
{
	for (size_t k = 0; k < g->n; k++)
		memcpy(s->text + k * INTENT_TAG_LEN, g->volume[k], INTENT_TAG_LEN);
}

static void store_pins(const struct intent_pins *p, struct stored *s)
{
	xbd_uuid_text(&p->parent, s->target);
	if (p->state != PIN_TO_REVIEW)
		s->number = p->state == PIN_MADE ? NUMBER_PINNED : p->snapshot;
}

static void store_runs(const struct intent_runs *r, struct stored *s)
{
	const int len = snprintf(s->target, sizeof(s->target), "%" PRIu64 " %" PRIu64, r->started,
				 r->failures);

	/* Versions up to 0.1.5 neither read nor write these. */
	if (r->contents.members || r->contents.keys || r->stock.damaged || r->stock.is_broken ||
	    r->stock.access)
		snprintf(s->target + len, sizeof(s->target) - (size_t)len, " %u %u %u %u %u",
			 r->contents.members, r->contents.keys, r->stock.damaged,
			 r->stock.is_broken, r->stock.access);
}

static void store_fields(struct meta_intent *i, struct stored *s)
{
	const struct members m = find_members(i);

	if (m.number)
		s->number = *m.number;
	if (m.target && (*m.target || !m.omits_zero))
		snprintf(s->target, sizeof(s->target), "%" PRIu64, *m.target);
	if (m.text)
		COPY_TEXT(s->text, *m.text);
	if (i->kind == INTENT_DELETE)
		COPY_TEXT(s->target, i->deletion.with_snapshots ? WITH_SNAPSHOTS : "");
	else if (i->kind == INTENT_PURGE)
		s->number = i->purge.only_unopened;
	else if (i->kind == INTENT_RENAME)
		COPY_TEXT(s->target, i->rename.to);
	else if (i->kind == INTENT_GROUP)
		store_group(&i->group, s);
	else if (i->kind == INTENT_PINS)
		store_pins(&i->pins, s);
	else if (i->kind == INTENT_RUNS)
		store_runs(&i->runs, s);
}

static void load_group(const struct stored *s, struct intent_group *g)
{
	for (size_t k = 0; k < strlen(s->text) / INTENT_TAG_LEN && k < XBD_GROUP_MAX; k++)
		memcpy(g->volume[g->n++], s->text + k * INTENT_TAG_LEN, INTENT_TAG_LEN);
}

static void load_pins(const struct stored *s, struct intent_pins *p)
{
	if (xbd_uuid_parse(s->target, &p->parent))
		p->parent = (struct xbd_uuid){{0}};
	if (s->number == NUMBER_PINNED) {
		p->state = PIN_MADE;
	} else if (s->number) {
		p->state = PIN_WAITING;
		p->snapshot = s->number;
	}
}

static void load_runs(const struct stored *s, struct intent_runs *r)
{
	char *rest;

	r->started = strtoull(s->target, &rest, 10);
	r->failures = strtoull(rest, &rest, 10);
	r->contents.members = (uint32_t)strtoul(rest, &rest, 10);
	r->contents.keys = (uint32_t)strtoul(rest, &rest, 10);
	r->stock.damaged = (uint32_t)strtoul(rest, &rest, 10);
	r->stock.is_broken = strtoul(rest, &rest, 10);
	r->stock.access = (enum backup_access)strtoul(rest, NULL, 10);
}

static void load_fields(const struct stored *s, struct meta_intent *i)
{
	const struct members m = find_members(i);

	if (m.number)
		*m.number = s->number;
	if (m.target)
		*m.target = strtoull(s->target, NULL, 10);
	if (m.text)
		COPY_TEXT(*m.text, s->text);
	if (i->kind == INTENT_DELETE)
		i->deletion.with_snapshots = !strcmp(s->target, WITH_SNAPSHOTS);
	else if (i->kind == INTENT_PURGE)
		i->purge.only_unopened = s->number;
	else if (i->kind == INTENT_RENAME)
		COPY_TEXT(i->rename.to, s->target);
	else if (i->kind == INTENT_GROUP)
		load_group(s, &i->group);
	else if (i->kind == INTENT_PINS)
		load_pins(s, &i->pins);
	else if (i->kind == INTENT_RUNS)
		load_runs(s, &i->runs);
}

char *meta_intent_encode(const struct meta_intent *i)
{
	json_auto_t *o = NULL;
	struct meta_intent copy = *i;
	struct stored s = {0};

	store_fields(&copy, &s);
	o = json_pack("{s:s, s:s, s:I, s:s*}", "name", i->name, "target", s.target, "number",
		      (json_int_t)s.number, "text", *s.text ? s.text : NULL);
	return o ? json_dumps(o, JSON_COMPACT) : NULL;
}

bool meta_intent_decode(const char *text, struct meta_intent *i)
{
	json_auto_t *o = json_loads(text, 0, NULL);
	const char *name, *target;
	struct stored s = {0};
	json_int_t number;

	if (json_unpack(o, "{s:s, s:s, s:I}", "name", &name, "target", &target, "number", &number))
		return false;
	COPY_TEXT(i->name, name);
	COPY_TEXT(s.target, target);
	COPY_TEXT(s.text, get_text(o, "text"));
	s.number = (uint64_t)number;
	load_fields(&s, i);
	return true;
}
