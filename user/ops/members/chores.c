/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/chores.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <time.h>

#include "sys/config/paths.h"
#include "control/meta/snapshot.h"
#include "control/query/revision.h"
#include "ops/backup/backup.h"
#include "ops/members/registry.h"
#include "ops/members/standbys.h"
#include "ops/node/node.h"
#include "sys/io/file.h"

#define HOUR_S 3600

/* The first backup of each period stays, until its name is due again. */
static int keep_backup(struct site *s, struct meta *snapshot, const char *text, const char *format,
		       time_t period_s)
{
	time_t now = time(NULL);
	char path[CONF_PATH_MAX];
	struct stat st;
	struct tm tm;

	if (!strftime(path, sizeof(path), format, gmtime_r(&now, &tm)) ||
	    (!stat(path, &st) && st.st_mtime / period_s == now / period_s))
		return 0;
	return backup_keep_former(&s->cl, snapshot, path) ?: site_write(s, path, text, SITE_ROOT);
}

/* Versions up to 0.1.4 let every user read the file, and a backup keeps the mode of the last. */
static void make_private(const char *path)
{
	int fd = foreign_open(AT_FDCWD, path, O_RDONLY, 0);

	if (fd < 0)
		return;
	(void)fchmod(fd, 0600);
	close(fd);
}

static int back_up(struct site *s, struct meta *snapshot, time_t taken)
{
	AUTO_TEXT *text = NULL;
	struct meta_count n;
	int err = path_make_dir(SITE_BACKUPS);

	if (err)
		return FILE_FAIL(s->cl.why, err, "create", SITE_BACKUPS);
	err = backup_save_snapshot(&s->cl, snapshot, taken, SITE_BACKUP, &n);
	if (err)
		return err;
	make_private(SITE_BACKUP);
	text = site_read(SITE_BACKUP);
	return keep_backup(s, snapshot, text, SITE_BACKUPS "/hour-%H", HOUR_S)
		       ?: keep_backup(s, snapshot, text, SITE_BACKUPS "/day-%a", PKI_DAY_S);
}

static int load_registry(struct site *s, struct cluster *copy, struct registry *r)
{
	int err = registry_load(copy, r);

	if (err)
		return site_fail(s, err, "%s", copy->why);
	return cluster_hosts_parse(s->roster, &r->hosts) ? cluster_fail_memory(&s->cl) : 0;
}

/* Before standbys_follow(), which forgets the former name. */
static int follow_name(struct site *s)
{
	const char *former = get_text(s->self, "former_name");

	if (!*former || roster_find(s->roster, "name", former))
		return 0;
	return backup_rename_host(&s->cl, former, get_text(s->self, "name"));
}

/* Empty or restored metadata must neither replace the good backups nor disable standbys. */
static int run_with_copy(struct site *s, struct cluster *copy, time_t taken)
{
	AUTO(meta_volumes) all = {0};
	AUTO(registry) r = {0};
	int err = load_registry(s, copy, &r);

	if (err || !r.nodes.n || (err = revision_check(&s->cl, &r.nodes)))
		return err;
	registry_release_moved(&s->cl, &r, s->systemctl);
	err = cluster_list_volumes(copy, &all);
	err = err ? site_fail(s, err, "%s", copy->why) : follow_name(s) ?: standbys_follow(s, &all);
	return back_up(s, copy->meta, taken) ?: err;
}

/* Every host does this after every change, so the metadata is read only once. */
int chores_run(struct site *s, bool is_leader)
{
	struct cluster copy = {.conf = &s->conf};
	time_t taken = is_leader ? time(NULL) : 0;
	int err = cluster_result(&s->cl, meta_snapshot_take(s->cl.meta, NULL, &copy.meta));

	err = err ?: run_with_copy(s, &copy, taken);
	cluster_close(&copy);
	return err;
}
