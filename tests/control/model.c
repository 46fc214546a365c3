/* SPDX-License-Identifier: BSD-2-Clause */
/* What users may expect, from what they asked for and what was confirmed to them. */
#include "proto/book.h"
#include "sim.h"

#define ANCESTORS_MAX	   10u	/* ends cycles, which a step to an older volume cannot close */
#define RECORD_CHANGES_MAX 200u /* by one command: ample for moving every replica twice */
#define NOTICE_NS	   (10 * NS_S) /* until an undisturbed manager obeys a change */
#define RECOVERED	   "volume-"

struct model_write *model_add_write(struct model_volume *v, const struct model_snapshot *source)
{
	struct model_write *w = malloc(sizeof(*w));

	*w = (struct model_write){v->writes, {world.now, NEVER}, BLOCKS, 0, source};
	return v->writes = w;
}

struct model_volume *model_add_volume(const char *name, const struct model_snapshot *source)
{
	struct model_volume *v = &sim.volumes[sim.nvolumes++];

	XBD_ASSERT(sim.nvolumes <= VOLUMES_MAX);
	v->name = name;
	model_add_write(v, source)->span = (struct span){0, 0};
	return v;
}

struct model_snapshot *model_add_snapshot(struct model_volume *v, const char *name)
{
	struct model_snapshot *s = &sim.snapshots[sim.nsnapshots++];

	XBD_ASSERT(sim.nsnapshots <= SNAPSHOTS_MAX);
	*s = (struct model_snapshot){name, v, {world.now, NEVER}};
	return s;
}

static struct model_volume *find_volume(const struct xbd_uuid *uuid)
{
	FOR_VOLUMES (v)
		if (uuid_equal(&v->uuid, uuid))
			return v;
	return NULL;
}

void on_volume_record(const char *name, const struct xbd_uuid *uuid, const char *text)
{
	struct command *c = self->command;

	servers_check_record(text);
	if (!c) /* a statement of a scenario */
		return;
	if (++c->record_changes > RECORD_CHANGES_MAX * (c->is_daemon ? 3 : 1))
		violation("endless-moves", "xbd %s keeps changing volume %s", c->line, name);
	if (c->licence & MAY_CREATE && !c->volume->exists && !strcmp(name, c->volume->name) &&
	    !find_volume(uuid)) {
		c->volume->is_created_again = !uuid_zero(&c->volume->uuid);
		c->volume->uuid = *uuid;
	}
}

bool model_find_record(const struct model_volume *v, struct volume_record *out)
{
	for (unsigned i = 0; metadata_get_volume(i, out); i++)
		if (uuid_equal(&out->uuid, &v->uuid))
			return true;
	return false;
}

const char *model_name(const struct model_volume *v)
{
	struct volume_record r;

	if (!model_find_record(v, &r))
		return v->name;
	if (v->new_name && !strcmp(r.name, v->new_name))
		return r.name;
	return sim.restored_at && !strncmp(r.name, RECOVERED, strlen(RECOVERED)) ? r.name : v->name;
}

const char *model_snapshot_name(const struct model_snapshot *s)
{
	return format("%s@%s", model_name(s->volume), s->name);
}

/* An interrupted deletion is not finished once the volume was opened again. */
void model_confirm_use(const struct command *export)
{
	export->volume->exists = true;
	FOR_COMMANDS (c)
		if (c->volume == export->volume && c->span.end < export->span.begin &&
		    !has_succeeded(c))
			c->licence &= ~(unsigned)MAY_DELETE;
}

static bool is_licensed(const struct model_volume *v, enum licence licence)
{
	FOR_COMMANDS (c)
		if (c->volume == v && c->licence & licence)
			return true;
	return false;
}

bool model_must_keep(const struct model_snapshot *s)
{
	return s->exists && !s->may_be_deleted && !is_licensed(s->volume, MAY_DELETE_SNAPSHOTS);
}

bool model_must_exist(const struct model_volume *v)
{
	FOR_ALL_SNAPSHOTS (s)
		if (s->volume == v && model_must_keep(s))
			return true;
	return v->exists && !is_licensed(v, MAY_DELETE);
}

static bool covers(const struct model_write *w, unsigned block)
{
	return w->block == block || w->block == BLOCKS;
}

static const struct model_snapshot *find_original(const struct model_snapshot *s)
{
	while (s->sent)
		s = s->sent;
	return s;
}

/* A read may see any write that another had not replaced before the read began. */
static bool may_hold(const struct model_volume *v, unsigned block, struct span read, uint64_t value,
		     unsigned depth)
{
	uint64_t replaced = 0;

	for (const struct model_write *w = v->writes; w; w = w->next)
		if (covers(w, block) && w->span.end < read.begin)
			replaced = max_u64(replaced, w->span.begin);
	for (const struct model_write *w = v->writes; w && depth < ANCESTORS_MAX; w = w->next) {
		const struct model_snapshot *s = w->source ? find_original(w->source) : NULL;

		if (!covers(w, block) || w->span.begin > read.end || w->span.end < replaced)
			continue;
		if (s ? may_hold(s->volume, block, s->span, value, depth + (s->volume >= v))
		      : w->value == value)
			return true;
	}
	return false;
}

bool model_volume_may_hold(const struct model_volume *v, unsigned block, struct span read,
			   uint64_t value)
{
	return may_hold(v, block, read, value, 0);
}

bool model_snapshot_may_hold(const struct model_snapshot *s, unsigned block, uint64_t value)
{
	s = find_original(s);
	return may_hold(s->volume, block, s->span, value, 0);
}

/* The lowest number of these commands that the manager may still be obeying; 0 if there is none. */
static unsigned find_lowest_setting(enum feature action, const struct model_volume *v)
{
	unsigned lowest = UINT32_MAX;
	uint64_t replaced = 0;

	FOR_COMMANDS (c)
		if (c->action == action && c->volume == v && has_succeeded(c) &&
		    max_u64(c->span.end, sim.disturbed_until) + NOTICE_NS < world.now)
			replaced = max_u64(replaced, c->span.begin);
	FOR_COMMANDS (c)
		if (c->action == action && c->volume == v && c->span.end >= replaced &&
		    c->number < lowest)
			lowest = c->number;
	return replaced > sim.restored_at || v ? lowest : 0;
}

static void check_retention(const struct model_volume *v)
{
	unsigned left = 0, retain = find_lowest_setting(DO_schedule, v);

	for (unsigned i = 0; i < SNAPSHOTS_MAX; i++)
		left += v->slot[i].is_scheduled;
	if (left < retain)
		violation("retention", "volume %s keeps %u of %u scheduled snapshots", v->name,
			  left, retain);
	if (find_lowest_setting(DO_pause, NULL))
		violation("paused-deletes", "volume %s loses a scheduled snapshot", v->name);
}

/* No user names a scheduled snapshot, so they are counted where the stores write them. */
void on_book_write(const struct xbd_uuid *volume, const struct store_op *op)
{
	const struct xbd_book_snapshot *s = op->kind == STORE_WRITE ? (void *)op->buf : NULL;
	uint32_t i = op->block - XBD_BOOK_AT - XBD_BOOK_SNAPSHOTS;
	struct model_volume *v = find_volume(volume);
	bool was_scheduled, is_visible = s && s->magic && !(s->flags & XBD_SNAPSHOT_HIDDEN);

	if (!v || i >= SNAPSHOTS_MAX || op->ver <= v->slot[i].version)
		return;
	was_scheduled = v->slot[i].is_scheduled;
	v->slot[i].version = op->ver;
	if (v->slot[i].name && !is_visible && !is_licensed(v, MAY_DELETE_SNAPSHOTS))
		holds_check_deletion(v, v->slot[i].name);
	v->slot[i].name = is_visible ? format("%s", s->name) : NULL;
	v->slot[i].is_scheduled =
		is_visible && (s->flags & XBD_SNAPSHOT_SCHEDULED || s->was_scheduled);
	if (was_scheduled && (!s || !s->magic) && !is_licensed(v, MAY_DELETE_SNAPSHOTS))
		check_retention(v);
}
