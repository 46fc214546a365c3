/* SPDX-License-Identifier: BSD-2-Clause */
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "control/commit/events.h"
#include "ops/backup/backup.h"
#include "ops/backup/snapshots.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"
#include "sys/io/lock.h"

struct run {
	struct cluster *cl;
	struct meta_backup schedule;
	struct meta_volumes all;
	struct backup_volumes volumes;
	char host[XBD_NAME_MAX + 1];
	struct folder folder;
	struct lock lock; /* of the folder; fd < 0 = not open */
	bool is_locked;
	struct lock_holder *announcement;
	struct meta_intent state;
};

static void run_free(struct run *r)
{
	lock_holder_free(r->announcement);
	if (r->is_locked)
		lock_release(&r->lock);
	if (r->lock.fd >= 0)
		close(r->lock.fd);
	folder_free(&r->folder);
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
	return err;
}

/* The lock of a directory does not reach other hosts. That of a killed run here must not delay. */
static int check_other_hosts(struct run *r)
{
	json_auto_t *claims = NULL;
	int err = claims_load(r->cl, &claims);
	const char *runner =
		backup_read_state(&r->schedule, &(struct meta_intents){0}, claims).runner;

	if (err || !runner || !strcmp(runner, r->host))
		return err;
	return cluster_fail(r->cl, -ERR_LOCKED, "host %s is writing a backup to %s", runner,
			    r->folder.path);
}

static int lock_folder(struct run *r)
{
	int err = check_other_hosts(r) ?: folder_check_owner(&r->folder, &r->schedule.owner);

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

static int count_attempt(struct run *r)
{
	int err = cluster_get_intent(r->cl, INTENT_RUNS, &r->schedule.id, &r->state);

	snprintf(r->state.name, sizeof(r->state.name), "%s", r->volumes.at[0]->name);
	r->state.runs.started = (uint64_t)time(NULL);
	r->state.runs.failures++;
	return err;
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

/* What a run leaves behind depends only on the folder, so this also follows a killed one. */
static int clean_up(struct run *r, const struct backup *fresh)
{
	int err = folder_clean(&r->folder, r->schedule.retain, fresh);

	FOR_EACH (v, r->volumes)
		err = err ?: backup_drop_snapshots(r->cl, (*v)->name, find_newest(r));
	return err;
}

/* Leaves *out NULL if a volume is new in the group, or has lost the snapshot. */
static int choose_base(struct run *r, const struct backup **out)
{
	const struct backup *base = series_find_base(&r->folder.series, r->schedule.full_every);

	FOR_EACH (v, r->volumes) {
		const struct backup_file *file = base ? backup_find_file(base, &(*v)->uuid) : NULL;
		int res = file ? backup_has_snapshot(r->cl, *v, &file->snapshot) : 0;

		if (res <= 0)
			return res;
	}
	*out = base;
	return 0;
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
	err = group_create_snapshot(r->cl, &names, OP_KEEP_OWNER, &s);
	b->time = s.time_ns / NS_S;
	for (b->n = 0; b->n < names.n; b->n++) {
		const struct meta_volume *v = r->volumes.at[b->n];
		struct backup_file *file = &b->at[b->n];

		*file = (struct backup_file){.uuid = v->uuid,
					     .snapshot = xbd_group_snapshot(s.id, b->n),
					     .shard_size =
						     (uint64_t)v->shard_blocks * XBD_BLOCK_SIZE,
					     .is_thin = v->thin,
					     .is_encrypted = v->encrypted};
		memcpy(file->volume, v->name, sizeof(file->volume));
	}
	return err;
}

static int write_stream(struct run *r, const struct backup *b, const struct backup *base,
			struct backup_file *file)
{
	struct transfer t = {r->cl, file->volume, folder_open_stream(&r->folder, b, file, O_WRONLY),
			     .limit = r->schedule.limit};
	int err, unsynced;

	if (t.fd < 0)
		return t.fd;
	err = stream_init(&t.stream)
		      ? cluster_fail_memory(r->cl)
		      : stream_send(&t, BACKUP_SNAPSHOT(b), base ? BACKUP_SNAPSHOT(base) : NULL, 0);
	stream_free(&t.stream);
	file->bytes = t.stream.bytes;
	unsynced = err ? 0 : file_sync(t.fd);
	close(t.fd);
	if (unsynced)
		err = FILE_FAIL(r->cl->why, unsynced, "write", "the stream");
	if (err == -XBD_EFILEFULL)
		return cluster_fail(
			r->cl, err,
			"%s is full: free space there, or lower --retain or --full-every",
			r->folder.path);
	return err;
}

static int write_backup(struct run *r, bool is_full, struct backup *b)
{
	const struct backup *base = NULL;
	int err = clean_up(r, NULL) ?: is_full ? 0 : choose_base(r, &base);

	if (base)
		memcpy(b->base, base->name, sizeof(b->base));
	err = err ?: folder_begin(&r->folder, b, (uint64_t)time(NULL)) ?: take_snapshots(r, b);
	FOR_EACH (file, *b)
		err = err ?: write_stream(r, b, base, file);
	return err ?: folder_commit(&r->folder, b);
}

static int run_locked(struct run *r, bool is_full, struct backup *b)
{
	int err = backup_announce_run(r->cl, &r->schedule, r->host, &r->announcement);
	struct failure first;

	err = err ?: store_state(r) ?: write_backup(r, is_full, b);
	if (!err) {
		r->state.runs.newest = b->time;
		err = clean_up(r, b);
		return err ? cluster_fail(r->cl, err,
					  "backup %s is complete, but older ones remain: %s",
					  b->name, r->cl->why)
			   : 0;
	}
	first = cluster_save_failure(r->cl, err);
	(void)clean_up(r, NULL); /* else the next run does it */
	return cluster_restore_failure(r->cl, &first);
}

int backup_run(struct cluster *cl, const struct xbd_uuid *schedule, bool is_full,
	       struct backup *out)
{
	AUTO(run) r = {.cl = cl, .folder.cl = cl, .lock.fd = -1};
	int err = load_schedule(&r, schedule), uncounted;

	*out = (struct backup){0};
	if (err || !r.volumes.n)
		return err ?: backup_forget_deleted(cl);
	err = lock_folder(&r);
	/* Neither a concurrent run nor a host that lacks the folder makes the schedule fail. */
	if (err == -ERR_LOCKED || (err && strcmp(r.host, r.schedule.host)))
		return err;
	uncounted = count_attempt(&r);
	return uncounted ?: record_result(&r, err ?: run_locked(&r, is_full, out));
}
