/* SPDX-License-Identifier: BSD-2-Clause */
#include "base/guard.h"
#include "control/commit/commit.h"
#include "ops/backup/backup.h"

struct backup_stock backup_take_stock(const struct series *s, uint64_t newest)
{
	struct backup_stock stock = {.is_broken = s->n && !series_can_restore(s, &s->at[s->n - 1])};
	bool has_newest = !newest;

	FOR_EACH (b, *s) {
		stock.damaged += !series_can_restore(s, b);
		has_newest |= b->time >= newest;
	}
	stock.is_broken |= !has_newest;
	return stock;
}

int backup_record_stock(struct cluster *cl, const struct meta_backup *b, struct backup_stock stock)
{
	struct meta_intent state;
	struct backup_stock *known = &state.runs.stock;
	int err = cluster_open(cl, false) ?: cluster_get_intent(cl, INTENT_RUNS, &b->id, &state);

	if (err)
		return err;
	stock.is_broken |= known->is_broken;
	if (stock.access != FOLDER_PRESENT)
		stock.damaged = known->damaged;
	if (stock.is_broken == known->is_broken && stock.damaged == known->damaged &&
	    stock.access == known->access)
		return 0;
	*known = stock;
	return intent_store(cl, &state);
}

/* A run may have ended while the reader was at work. */
static bool has_later_backup(const struct folder *f)
{
	AUTO(folder) now = {.cl = f->cl};

	XBD_ASSERT(f->series.at && f->series.n);
	memcpy(now.path, f->path, sizeof(now.path));
	return !folder_read(&now) && now.series.n &&
	       strcmp(now.series.at[now.series.n - 1].name, f->series.at[f->series.n - 1].name) > 0;
}

static uint64_t find_newest(struct cluster *cl, const struct meta_backup *b)
{
	struct meta_intent state;

	return cluster_get_intent(cl, INTENT_RUNS, &b->id, &state) ? 0 : state.runs.newest;
}

/* A copy of the folder elsewhere says nothing about the schedule. */
bool backup_report_stock(const struct folder *f)
{
	const struct failure cause = cluster_save_failure(f->cl, 0);
	AUTO(meta_backups) schedules = {0};
	bool lacks_newest = false;

	if (!f->cl->lacks_metadata && GUARD(DAMAGE_IS_REPORTED, true))
		(void)backups_load(f->cl, &schedules);
	FOR_EACH (b, schedules) {
		struct backup_stock stock;

		if (strcmp(b->folder, f->path) || folder_check_owner(f, &b->owner))
			continue;
		stock = backup_take_stock(&f->series, find_newest(f->cl, b));
		if (!(stock.is_broken || stock.damaged) ||
		    GUARD(STOCK_IS_CURRENT, has_later_backup(f)))
			continue;
		lacks_newest = stock.is_broken &&
			       series_can_restore(&f->series, &f->series.at[f->series.n - 1]);
		(void)backup_record_stock(f->cl, b, stock);
	}
	cluster_restore_failure(f->cl, &cause);
	return lacks_newest;
}
