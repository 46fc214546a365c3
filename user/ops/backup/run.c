/* SPDX-License-Identifier: BSD-2-Clause */
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "base/guard.h"
#include "control/commit/events.h"
#include "control/query/copies.h"
#include "ops/backup/backup.h"
#include "ops/backup/progress.h"
#include "ops/backup/snapshots.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"
#include "sys/io/lock.h"

#define FREEING_MS 120000 /* for the space of a deleted snapshot */

struct run {
	struct cluster *cl;
	struct meta_backup schedule;
	struct meta_volumes all;
	struct backup_volumes volumes;
	struct nodes nodes;
	char host[XBD_NAME_MAX + 1];
	struct folder folder;
	struct lock lock; /* of the folder; fd < 0 = not open */
	bool is_locked;
	struct lock_holder *announcement;
	struct meta_intent state;
	struct backup_progress progress; /* of the stream that is being written */
};

static void run_free(struct run *r)
{
	lock_holder_free(r->announcement);
	if (r->is_locked)
		lock_release(&r->lock);
	if (r->lock.fd >= 0)
		close(r->lock.fd);
	folder_free(&r->folder);
	nodes_free(&r->nodes);
	meta_volumes_free(&r->all);
}

static int load_schedule(struct run *r, const struct xbd_uuid *id)
{
	AUTO(meta_backups) schedules = {0};
	int err = backups_load(r->cl, &schedules) ?: cluster_list_volumes(r->cl, &r->all);

	FOR_EACH (b, schedules)
		if (uuid_equal(&b->id, id))
			r->schedule = *b;
	r->volumes = backup_find_volumes(&r->schedule, &r->all);
	memcpy(r->folder.path, r->schedule.folder, sizeof(r->schedule.folder));
	event_name_host(r->cl->conf, r->host);
	return err ?: nodes_load(r->cl, &r->nodes);
}

/*
 * The lock of a directory does not reach other hosts. That of a killed run here must not delay, and
 * neither must a run elsewhere that hangs before it has begun.
 */
static int check_other_hosts(struct run *r)
{
	json_auto_t *claims = NULL;
	int err = claims_load(r->cl, &claims);
	const char *runner = backup_find_runner(&r->schedule, claims, r->host);

	if (err || !GUARD(BACKUP_ONE_HOST, runner && r->state.runs.failures))
		return err;
	return cluster_fail(r->cl, -ERR_LOCKED, "host %s is writing a backup to %s", runner,
			    r->folder.path);
}

static int lock_folder(struct run *r)
{
	int err = folder_check_owner(&r->folder, &r->schedule.owner);

	if (err)
		return err;
	r->lock.fd = open(r->folder.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	err = r->lock.fd < 0 ? -errno : lock_try(&r->lock);
	r->is_locked = !err;
	if (err == -EWOULDBLOCK)
		return cluster_fail(r->cl, -ERR_LOCKED, "another process is writing a backup to %s",
				    r->folder.path);
	return err ? FILE_FAIL(r->cl->why, err, "lock", r->folder.path) : 0;
}

static int store_state(struct run *r)
{
	return cluster_open(r->cl, false) ?: intent_store(r->cl, &r->state);
}

static void count_attempt(struct run *r)
{
	snprintf(r->state.name, sizeof(r->state.name), "%s", r->volumes.at[0]->name);
	r->state.runs.started = (uint64_t)time(NULL);
	r->state.runs.failures++;
}

/* Returns err, or else the error of recording the success. */
static int record_result(struct run *r, int err)
{
	const struct failure result = cluster_save_failure(r->cl, err);
	struct intent_runs *runs = &r->state.runs;

	event_clean_text(err ? result.why : "", runs->why, sizeof(runs->why));
	if (!err) {
		runs->failures = 0;
		return store_state(r);
	}
	(void)store_state(r); /* else it counts as killed */
	return cluster_restore_failure(r->cl, &result);
}

static const struct backup *find_newest(const struct run *r)
{
	const struct series *s = &r->folder.series;

	return s->n ? &s->at[s->n - 1] : NULL;
}

/* The folder may have blocked for longer than the lease of this process's locks lasts. */
static void reconnect(struct run *r)
{
	cluster_close(r->cl);
}

/* Returns their number, or an error. */
static int drop_snapshots(struct run *r, const struct backup *kept)
{
	int n = 0;

	FOR_EACH (v, r->volumes) {
		int res = backup_drop_snapshots(r->cl, (*v)->name, kept);

		if (res < 0)
			return res;
		n += res;
	}
	return n;
}

/* What a run leaves behind depends only on the folder, so this also follows a killed one. */
static int clean_up(struct run *r, const struct backup *fresh)
{
	const struct meta_backup *b = &r->schedule;
	struct intent_runs *runs = &r->state.runs;
	const bool was_broken = runs->stock.is_broken && !fresh;
	int res = folder_clean(&r->folder,
			       series_plan_retention(b->retain, b->full_every, b->every_s), fresh);
	struct failure files = cluster_save_failure(r->cl, res);

	reconnect(r);
	if (r->folder.series.at) { /* it was read */
		runs->stock = backup_take_stock(&r->folder.series, runs->newest);
		runs->stock.is_broken |= was_broken;
		res = drop_snapshots(r, find_newest(r));
	}
	return res < 0 ? res : cluster_restore_failure(r->cl, &files);
}

/* Leaves *out NULL if a volume is new in the group, or has lost the snapshot. */
static int choose_base(struct run *r, const struct backup **out)
{
	const struct backup *base = series_find_base(&r->folder.series, r->schedule.full_every);

	/* A reader that has found damage may have been unable to mark it. */
	if (GUARD(BACKUP_AFTER_DAMAGE, r->state.runs.stock.is_broken))
		return 0;
	FOR_EACH (v, r->volumes) {
		const struct backup_file *file = base ? backup_find_file(base, &(*v)->uuid) : NULL;
		/* No chain depends on the record of heirs. */
		int res = file && !file->is_inherited
				  ? backup_find_snapshot(r->cl, *v, &file->snapshot, NULL)
				  : 0;

		if (res <= 0)
			return res;
	}
	*out = base;
	return 0;
}

static void describe_volume(struct run *r, const struct meta_volume *v, struct backup_file *file)
{
	const bool has_chosen_mode = v->mode == XBD_MODE_IN_SYNC && !*v->witness.node;
	AUTO(copies) c = {0};

	*file = (struct backup_file){.uuid = v->uuid,
				     .shard_size = (uint64_t)v->shard_blocks * XBD_BLOCK_SIZE,
				     .is_thin = v->thin,
				     .is_encrypted = v->encrypted,
				     .replicas = v->replicas,
				     .min_copies = has_chosen_mode ? v->min_copies : 0};
	memcpy(file->volume, v->name, sizeof(file->volume));
	memcpy(file->class, v->class, sizeof(file->class));
	if (!copies_ask(&c, r->cl, &r->nodes, v) && copies_used_in_all(&c) > 0)
		file->data_bytes = (uint64_t)copies_used_in_all(&c) * XBD_BLOCK_SIZE;
}

/* An unresponsive owner is not fenced for a backup. */
static int take_snapshots(struct run *r, struct backup *b)
{
	struct group_snapshot s = {.names.n = r->volumes.n};
	struct group_names names = s.names;
	int err;

	for (unsigned i = 0; i < names.n; i++) {
		memcpy(names.at[i], r->volumes.at[i]->name, sizeof(names.at[i]));
		backup_name_snapshot(b, s.names.at[i]);
	}
	reconnect(r);
	err = group_create_snapshot(r->cl, &names, OP_KEEP_OWNER, &s);
	b->time = s.time_ns / NS_S;
	for (b->n = 0; !err && b->n < names.n; b->n++) {
		describe_volume(r, r->volumes.at[b->n], &b->at[b->n]);
		b->at[b->n].snapshot = xbd_group_snapshot(s.id, b->n);
	}
	return err;
}

/* The last backup's snapshots may hold the very space that the next ones lack. */
static int make_room(struct run *r, struct backup *b, const struct backup **base)
{
	struct deadline d = {.timeout_ms = FREEING_MS, .pause_ms = 2000};
	const struct failure first = cluster_save_failure(r->cl, 0);
	int res = GUARD(BACKUP_MAKES_ROOM, drop_snapshots(r, NULL));

	if (res <= 0) {
		cluster_restore_failure(r->cl, &first);
		return -ENOSPC;
	}
	cluster_note(r->cl,
		     "the stores are nearly full, so the last backup's snapshot was deleted");
	*base = NULL;
	do
		res = take_snapshots(r, b);
	while (res == -ENOSPC && !cluster_wait(r->cl, &d));
	return res;
}

static int explain_failure(struct run *r, const struct transfer *t, const struct backup_file *file,
			   int err)
{
	const struct failure first = cluster_save_failure(r->cl, err);
	AUTO(meta_volume) v = {0};

	if (err == -XBD_EFILEFULL)
		return cluster_fail(r->cl, err,
				    "%s is full: free space there, or lower --retain or "
				    "--full-every, which shortens the time that the backups cover; "
				    "--retain 1 keeps only the newest chain",
				    r->folder.path);
	if (!process_is_stopping() && !cluster_get_volume(r->cl, file->volume, &v) &&
	    !backup_find_snapshot(r->cl, &v, &file->snapshot, NULL))
		return cluster_fail(r->cl, err,
				    "the snapshot of volume %s was deleted meanwhile, by a command "
				    "or because writes lacked space: see \"xbd df\"",
				    file->volume);
	if (t->lost.n)
		return cluster_fail(r->cl, err,
				    "volume %s has no good copy of %s: overwrite or trim that, or "
				    "restore an earlier backup; see \"xbd status\"",
				    file->volume, RANGES_TEXT(&t->lost));
	return cluster_restore_failure(r->cl, &first);
}

static int report_progress(struct transfer *t)
{
	struct run *r = t->ctx;
	const char *text = backup_progress_update(&r->progress, t->stream.bytes);

	if (text) {
		cluster_note(r->cl, "volume %s: %s", t->volume, text);
		(void)backup_announce_progress(r->announcement, r->host, text);
	}
	return 0;
}

static int write_stream(struct run *r, const struct backup *b, const struct backup *base,
			struct backup_file *file)
{
	struct transfer t = {r->cl,
			     file->volume,
			     folder_open_stream(&r->folder, b, file, O_WRONLY),
			     report_progress,
			     .limit = r->schedule.limit,
			     .ctx = r};
	int err, unsynced;

	if (t.fd < 0)
		return t.fd;
	r->progress = (struct backup_progress){base ? 0 : file->data_bytes};
	err = stream_init(&t.stream)
		      ? cluster_fail_memory(r->cl)
		      : stream_send(&t, BACKUP_SNAPSHOT(b), base ? BACKUP_SNAPSHOT(base) : NULL, 0);
	stream_free(&t.stream);
	file->bytes = t.stream.bytes;
	unsynced = err ? 0 : file_sync(t.fd);
	close(t.fd);
	if (unsynced)
		err = FILE_FAIL(r->cl->why, unsynced, "write", "the stream");
	return err ? explain_failure(r, &t, file, err) : 0;
}

static int write_backup(struct run *r, bool is_full, struct backup *b)
{
	const struct backup *base = NULL;
	int err = clean_up(r, NULL);

	if (!err && !is_full)
		err = choose_base(r, &base);
	err = err ?: folder_begin(&r->folder, b, (uint64_t)time(NULL)) ?: take_snapshots(r, b);
	if (err == -ENOSPC)
		err = make_room(r, b, &base);
	if (base)
		memcpy(b->base, base->name, sizeof(b->base));
	FOR_EACH (file, *b)
		err = err ?: write_stream(r, b, base, file);
	if (!err && *r->progress.text)
		(void)backup_announce_progress(r->announcement, r->host,
					       "checking what was written");
	return err ?: folder_commit(&r->folder, b);
}

static int finish_backup(struct run *r, const struct backup *b)
{
	int err = clean_up(r, b);

	if (GUARD(BACKUP_IS_RESTORABLE, r->state.runs.stock.is_broken))
		return cluster_fail(
			r->cl, -XBD_ECORRUPT,
			"a file of its chain was lost or found damaged meanwhile: check "
			"the storage of %s",
			r->folder.path);
	return err ? cluster_fail(r->cl, err, "backup %s is complete, but older ones remain: %s",
				  b->name, r->cl->why)
		   : 0;
}

static int run_locked(struct run *r, bool is_full, struct backup *b)
{
	const struct backup_contents contents = backup_read_contents(r->cl, &r->nodes, &r->volumes);
	struct failure first;
	int err;

	r->state.runs.stock.access = FOLDER_PRESENT;
	err = store_state(r) ?: write_backup(r, is_full, b);
	if (!err) {
		r->state.runs.newest = b->time;
		r->state.runs.contents = contents;
		return finish_backup(r, b);
	}
	first = cluster_save_failure(r->cl, err);
	(void)clean_up(r, NULL); /* else the next run does it */
	return cluster_restore_failure(r->cl, &first);
}

/* It is announced before it touches the folder, which may block for any time. */
int backup_run(struct cluster *cl, const struct xbd_uuid *schedule, bool is_full,
	       struct backup *out)
{
	AUTO(run) r = {.cl = cl, .folder.cl = cl, .lock.fd = -1};
	int unfollowed = backup_follow_volumes(cl), err = load_schedule(&r, schedule);
	struct failure locking;

	*out = (struct backup){0};
	if (err || !r.volumes.n)
		return err ?: unfollowed;
	err = backup_announce_run(cl, &r.schedule, r.host, &r.announcement);
	if (err)
		return err;
	err = lock_folder(&r);
	locking = cluster_save_failure(cl, err);
	err = cluster_get_intent(cl, INTENT_RUNS, schedule, &r.state) ?: check_other_hosts(&r);
	if (err)
		return err;
	err = cluster_restore_failure(cl, &locking);
	/* Neither a concurrent run nor a host that lacks the folder makes the schedule fail. */
	if (err == -ERR_LOCKED || (err && strcmp(r.host, r.schedule.host)))
		return err;
	count_attempt(&r);
	return record_result(&r, err ?: run_locked(&r, is_full, out));
}
