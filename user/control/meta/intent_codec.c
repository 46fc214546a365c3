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

	s->number = r->newest;
	/* Versions up to 0.1.5 neither read nor write these. */
	if (r->contents.members || r->contents.keys || r->stock.damaged || r->stock.is_broken ||
	    r->stock.access)
		snprintf(s->target + len, sizeof(s->target) - (size_t)len, " %u %u %u %u %u",
			 r->contents.members, r->contents.keys, r->stock.damaged,
			 r->stock.is_broken, r->stock.access);
	COPY_TEXT(s->text, r->why);
}

static void store_fields(const struct meta_intent *i, struct stored *s)
{
	switch (i->kind) {
	case INTENT_DELETE:
		s->number = i->deletion.epoch;
		COPY_TEXT(s->target, i->deletion.with_snapshots ? WITH_SNAPSHOTS : "");
		break;
	case INTENT_PURGE:
		s->number = i->purge.only_unopened;
		break;
	case INTENT_RENAME:
		COPY_TEXT(s->target, i->rename.to);
		break;
	case INTENT_GROUP:
		store_group(&i->group, s);
		break;
	case INTENT_PINS:
		store_pins(&i->pins, s);
		break;
	case INTENT_ENDED:
		s->number = i->ended.since;
		COPY_TEXT(s->text, i->ended.via);
		break;
	case INTENT_SILENT:
		s->number = i->silent.epoch;
		break;
	case INTENT_SPACE:
		s->number = i->space.blocks;
		snprintf(s->target, sizeof(s->target), "%" PRIu64, i->space.since);
		break;
	case INTENT_MIRROR:
		COPY_TEXT(s->text, i->mirror.why);
		break;
	case INTENT_LABEL:
		COPY_TEXT(s->text, i->label.text);
		break;
	case INTENT_ASKED:
		s->number = i->asked.generation;
		snprintf(s->target, sizeof(s->target), "%" PRIu64, i->asked.time_ms);
		break;
	case INTENT_RUNS:
		store_runs(&i->runs, s);
		break;
	case INTENT_UNFIT:
		s->number = i->unfit.blocks;
		break;
	case INTENT_RETENTION:
		s->number = i->retention.digest;
		break;
	case INTENT_DOWN:
		s->number = i->down.since;
		if (i->down.seen_ms)
			snprintf(s->target, sizeof(s->target), "%" PRIu64, i->down.seen_ms);
		break;
	case INTENT_STALL:
		s->number = i->stall.failures;
		COPY_TEXT(s->text, i->stall.why);
		break;
	case INTENT_UNKNOWN:
		s->number = i->unknown.shards;
		break;
	case INTENT_MAINTENANCE:
	case INTENT_OUT:
	case INTENT_PAUSE:
	case INTENT_BACKUP:
		s->number = i->since;
		break;
	case INTENT_CREATE:
	case INTENT_SCRATCH:
	case INTENT_END:
		break;
	}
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

	r->newest = s->number;
	r->started = strtoull(s->target, &rest, 10);
	r->failures = strtoull(rest, &rest, 10);
	r->contents.members = (uint32_t)strtoul(rest, &rest, 10);
	r->contents.keys = (uint32_t)strtoul(rest, &rest, 10);
	r->stock.damaged = (uint32_t)strtoul(rest, &rest, 10);
	r->stock.is_broken = strtoul(rest, &rest, 10);
	r->stock.access = (enum backup_access)strtoul(rest, NULL, 10);
	COPY_TEXT(r->why, s->text);
}

static void load_fields(const struct stored *s, struct meta_intent *i)
{
	switch (i->kind) {
	case INTENT_DELETE:
		i->deletion.epoch = s->number;
		i->deletion.with_snapshots = !strcmp(s->target, WITH_SNAPSHOTS);
		break;
	case INTENT_PURGE:
		i->purge.only_unopened = s->number;
		break;
	case INTENT_RENAME:
		COPY_TEXT(i->rename.to, s->target);
		break;
	case INTENT_GROUP:
		load_group(s, &i->group);
		break;
	case INTENT_PINS:
		load_pins(s, &i->pins);
		break;
	case INTENT_ENDED:
		i->ended.since = s->number;
		COPY_TEXT(i->ended.via, s->text);
		break;
	case INTENT_SILENT:
		i->silent.epoch = s->number;
		break;
	case INTENT_SPACE:
		i->space.blocks = s->number;
		i->space.since = strtoull(s->target, NULL, 10);
		break;
	case INTENT_MIRROR:
		COPY_TEXT(i->mirror.why, s->text);
		break;
	case INTENT_LABEL:
		COPY_TEXT(i->label.text, s->text);
		break;
	case INTENT_ASKED:
		i->asked.generation = s->number;
		i->asked.time_ms = strtoull(s->target, NULL, 10);
		break;
	case INTENT_RUNS:
		load_runs(s, &i->runs);
		break;
	case INTENT_UNFIT:
		i->unfit.blocks = s->number;
		break;
	case INTENT_RETENTION:
		i->retention.digest = s->number;
		break;
	case INTENT_DOWN:
		i->down.since = s->number;
		i->down.seen_ms = strtoull(s->target, NULL, 10);
		break;
	case INTENT_STALL:
		i->stall.failures = s->number;
		COPY_TEXT(i->stall.why, s->text);
		break;
	case INTENT_UNKNOWN:
		i->unknown.shards = s->number;
		break;
	case INTENT_MAINTENANCE:
	case INTENT_OUT:
	case INTENT_PAUSE:
	case INTENT_BACKUP:
		i->since = s->number;
		break;
	case INTENT_CREATE:
	case INTENT_SCRATCH:
	case INTENT_END:
		break;
	}
}

char *meta_intent_encode(const struct meta_intent *i)
{
	json_auto_t *o = NULL;
	struct stored s = {0};

	store_fields(i, &s);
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
