/* SPDX-License-Identifier: BSD-2-Clause */
/* "xbd backup add --all": each volume gets a schedule of its own, which follows one pattern. */
#include "base/guard.h"
#include "control/query/receiving.h"
#include "ops/backup/schedule_edit.h"

/* Returns 1 if that is a change. */
static int follow_pattern(struct schedule_edit *e, struct meta_backup *b)
{
	const struct meta_backup *all = &e->all.for_all, before = *b;
	int err;

	memcpy(b->host, all->host, sizeof(b->host));
	b->every_s = all->every_s;
	b->at_s = all->at_s;
	b->full_every = all->full_every;
	b->retain = all->retain;
	b->retain_s = all->retain_s;
	b->limit = all->limit;
	b->is_for_all = true;
	err = schedule_prepare_folder(e, b, BACKUP_DIRECTORY(all));
	return err ?: !schedules_equal(&before, b);
}

/* One volume must not keep the others from their backups. The status reports those that remain. */
static int add_missing(struct schedule_edit *e)
{
	AUTO(meta_intents) intents = {0};
	int res = cluster_list_intents(e->cl, &intents);

	FOR_EACH (v, e->volumes) {
		struct meta_backup b = {0};
		int err;

		if (res < 0 || !backup_awaits_schedule(&e->all, &intents, v))
			continue;
		err = schedule_add_volume(e, &b, v) ?: receiving_check_none(e->cl, v);
		err = err ?: follow_pattern(e, &b);
		if (err >= 0)
			res = schedules_append(e, &b);
		else if (err != -EMEDIUMTYPE)
			cluster_note(e->cl, "volume %s gets no backups yet: %s", v->name,
				     e->cl->why);
	}
	return res;
}

static int update_followers(struct schedule_edit *e)
{
	bool has_changed = false;

	for (size_t i = 0, n = e->all.n; i < n; i++) {
		struct meta_backup *old = &e->all.at[i], b = *old;
		int res = b.n && b.is_for_all ? follow_pattern(e, &b) : 0;

		if (res > 0 && uuid_equal(&old->id, &b.id)) {
			*old = b;
		} else if (res > 0) {
			old->n = 0;
			res = schedules_append(e, &b);
		}
		if (res < 0)
			return res;
		has_changed |= res;
	}
	return has_changed;
}

static int set_pattern(struct schedule_edit *e)
{
	const struct meta_backup before = e->all.for_all;
	struct meta_backup *b = &e->all.for_all;
	int updated = schedule_apply_options(e->cl, e->request, b), added;

	updated = updated ?: schedule_prepare_folder(e, b, e->request->directory);
	updated = updated ?: update_followers(e);
	added = updated < 0 ? updated : add_missing(e);
	*e->result = *b;
	return added ?: updated || !schedules_equal(&before, b);
}

int backup_add_all(struct cluster *cl, const struct backup_request *r, struct meta_backup *out)
{
	return schedules_edit(&(struct schedule_edit){cl, .request = r, .result = out},
			      set_pattern);
}

/* The mark that was checked may be that of an earlier pattern. */
static int add_for_pattern(struct schedule_edit *e)
{
	return schedules_equal(e->result, &e->all.for_all) ? add_missing(e) : 0;
}

int backup_add_missing(struct cluster *cl, struct meta_backup pattern)
{
	struct folder f = {.cl = cl};

	memcpy(f.path, pattern.folder, sizeof(pattern.folder));
	return GUARD(PATTERN_NEEDS_MARK, folder_check_owner(&f, &pattern.owner))
		       ?: schedules_edit(&(struct schedule_edit){cl, .result = &pattern},
					 add_for_pattern);
}

static int remove_pattern(struct schedule_edit *e)
{
	const bool has_changed = *e->all.for_all.folder;

	e->all.for_all = (struct meta_backup){0};
	FOR_EACH (b, e->all)
		b->is_for_all = false;
	return has_changed;
}

int backup_remove_pattern(struct cluster *cl)
{
	return schedules_edit(&(struct schedule_edit){cl}, remove_pattern);
}
