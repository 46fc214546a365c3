/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/commit/events.h"
#include "control/query/mirrors.h"
#include "ops/backup/schedule_edit.h"
#include "ops/backup/snapshots.h"
#include "ops/snapshot_limits.h"

#define DEFAULT_EVERY_S	   86400u
#define DEFAULT_FULL_EVERY 7u
#define DEFAULT_RETAIN	   2u

static int find_common_schedule(struct schedule_edit *e, struct meta_backup **out)
{
	const struct meta_volume *first = NULL;

	FOR_EACH (v, e->named) {
		struct meta_backup *b = meta_backups_find(&e->all, &(*v)->uuid);

		if (b && first && b != *out)
			return cluster_fail(
				e->cl, -XBD_EEXISTS,
				"volumes %s and %s have different schedules: add --each, "
				"or run \"xbd backup remove %s\" first",
				first->name, (*v)->name, (*v)->name);
		if (b) {
			first = *v;
			*out = b;
		}
	}
	return 0;
}

int schedule_add_volume(struct schedule_edit *e, struct meta_backup *b, const struct meta_volume *v)
{
	const struct meta_backups only = {.at = b, .n = 1};
	struct xbd_book_mirror m = {0};

	XBD_ASSERT(v);
	if (meta_backups_find(&only, &v->uuid))
		return 0;
	if (b->n == XBD_GROUP_MAX)
		return cluster_fail(e->cl, -E2BIG, "a group can have at most %u volumes",
				    XBD_GROUP_MAX);
	b->at[b->n++] = v->uuid;
	if (!mirror_read(e->cl, v, &m) && xbd_mirror_is_copy(&m))
		return cluster_fail(
			e->cl, -EMEDIUMTYPE,
			"volume %s is the copy of a mirror: back it up at the primary site",
			v->name);
	return limits_check_shards(e->cl, v);
}

int schedule_apply_options(struct cluster *cl, const struct backup_request *r,
			   struct meta_backup *b)
{
	b->every_s = r->every_s ?: b->every_s ?: DEFAULT_EVERY_S;
	b->full_every = r->full_every ?: b->full_every ?: DEFAULT_FULL_EVERY;
	b->retain = r->retain ?: b->retain ?: DEFAULT_RETAIN;
	b->at_s = r->at_s ? *r->at_s : b->at_s;
	b->limit = r->limit ? *r->limit : b->limit;
	event_name_host(cl->conf, b->host);
	b->retain_s = r->retain ? 0 : r->retain_s ?: b->retain_s;
	if (!b->retain_s)
		return 0;
	if (r->retain_s && r->retain_s < b->every_s)
		return cluster_fail(cl, -EDOM, RETAIN_TOO_SHORT);
	b->retain = series_count_chains(b->retain_s, b->full_every, b->every_s);
	if (b->retain <= BACKUP_CHAINS_MAX)
		return 0;
	return cluster_fail(cl, -EDOM,
			    "--retain: that time takes more than %u chains: raise --full-every",
			    BACKUP_CHAINS_MAX);
}

bool schedules_equal(const struct meta_backup *a, const struct meta_backup *b)
{
	return uuid_equal(&a->id, &b->id) && a->n == b->n && !strcmp(a->host, b->host) &&
	       a->every_s == b->every_s && a->at_s == b->at_s && a->full_every == b->full_every &&
	       a->retain == b->retain && a->retain_s == b->retain_s && a->limit == b->limit &&
	       a->is_for_all == b->is_for_all;
}

static int add_schedule(struct schedule_edit *e)
{
	struct meta_backup *old = NULL, *b = e->result;
	int err = find_common_schedule(e, &old);

	*b = old ? *old : (struct meta_backup){0};
	b->is_for_all = false;
	FOR_EACH (v, e->named)
		err = err ?: schedule_add_volume(e, b, *v);
	err = err ?: schedule_apply_options(e->cl, e->request, b);
	err = err ?: schedule_prepare_folder(e, b, e->request->directory);
	if (err || (old && schedules_equal(old, b)))
		return err;
	if (old && uuid_equal(&old->id, &b->id)) {
		*old = *b;
		return 1;
	}
	if (old) {
		cluster_note(e->cl, "%s gets no more backups, and keeps those that it has",
			     old->folder);
		old->n = 0;
	}
	return schedules_append(e, b);
}

int backup_add(struct cluster *cl, const struct group_names *volumes,
	       const struct backup_request *r, struct meta_backup *out)
{
	XBD_ASSERT(volumes->n);
	return schedules_edit(&(struct schedule_edit){cl, volumes, r, out}, add_schedule);
}

static int remove_volume(struct schedule_edit *e)
{
	const struct meta_volume *v = e->named.at[0];
	struct meta_backup *b = meta_backups_find(&e->all, &v->uuid);
	const bool has_changed = b || backup_has_lost_schedule(&e->all, v) ||
				 backup_awaits_schedule(&e->all, &(struct meta_intents){0}, v);

	if (b)
		schedule_keep_volumes(b, &e->volumes, v);
	schedules_forget_names(e, v);
	json_object_set_new(e->all.excepted, UUID_TEXT(&v->uuid), json_true());
	return has_changed;
}

int backup_remove(struct cluster *cl, const char *volume)
{
	struct group_names names = {.n = 1};
	int res;

	snprintf(names.at[0], sizeof(names.at[0]), "%s", volume);
	res = schedules_edit(&(struct schedule_edit){cl, &names}, remove_volume);
	if (res >= 0 && backup_drop_snapshots(cl, volume, NULL) < 0)
		cluster_note(cl, "repeat the command to delete the last backup's snapshot: %s",
			     cl->why);
	return res;
}

static int follow_volumes(struct schedule_edit *e)
{
	FOR_EACH (b, e->all)
		if (!b->n)
			return 1;
	return schedules_record_names(e);
}

int backup_follow_volumes(struct cluster *cl)
{
	int res = schedules_edit(&(struct schedule_edit){cl}, follow_volumes);

	return res < 0 ? res : 0;
}

static bool follow_host(const struct schedule_edit *e, struct meta_backup *b)
{
	if (strcmp(b->host, e->former_host))
		return false;
	snprintf(b->host, sizeof(b->host), "%s", e->host);
	return true;
}

static int rename_host(struct schedule_edit *e)
{
	bool has_changed = follow_host(e, &e->all.for_all);

	FOR_EACH (b, e->all)
		has_changed |= follow_host(e, b);
	return has_changed;
}

int backup_rename_host(struct cluster *cl, const char *former, const char *name)
{
	int res = schedules_edit(&(struct schedule_edit){cl, .former_host = former, .host = name},
				 rename_host);

	return res < 0 ? res : 0;
}

int backup_find_schedule(struct cluster *cl, const char *volume, struct meta_backup *out)
{
	AUTO(meta_backups) all = {0};
	AUTO(meta_volume) v = {0};
	int err = cluster_get_volume(cl, volume, &v) ?: backups_load(cl, &all);
	const struct meta_backup *b = meta_backups_find(&all, &v.uuid);

	if (err)
		return err;
	if (!b)
		return cluster_fail(
			cl, -XBD_ENOTFOUND,
			"volume %s has no schedule: run \"xbd backup add %s --to DIRECTORY\"",
			volume, volume);
	*out = *b;
	return 0;
}
