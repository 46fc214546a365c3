/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/chores.h"

#include <sys/stat.h>
#include <time.h>

#include "sys/config/paths.h"
#include "control/query/revision.h"
#include "ops/node/node.h"
#include "sys/io/file.h"

#define HOUR_S 3600

/* The first backup of each period stays, until its name is due again. */
static int keep_backup(struct site *s, const char *text, const char *format, time_t period_s)
{
	time_t now = time(NULL);
	char path[CONF_PATH_MAX];
	struct stat st;
	struct tm tm;

	if (!strftime(path, sizeof(path), format, gmtime_r(&now, &tm)) ||
	    (!stat(path, &st) && st.st_mtime / period_s == now / period_s))
		return 0;
	return site_write(s, path, text, SITE_ROOT);
}

static int back_up(struct site *s)
{
	AUTO_TEXT *text = NULL;
	struct meta_count n;
	int err = path_make_dir(SITE_BACKUPS);

	if (err)
		return FILE_FAIL(s->cl.why, err, "create", SITE_BACKUPS);
	err = backup_save(&s->cl, SITE_BACKUP, &n);
	if (err)
		return err;
	text = site_read(SITE_BACKUP);
	return keep_backup(s, text, SITE_BACKUPS "/hour-%H", HOUR_S)
		       ?: keep_backup(s, text, SITE_BACKUPS "/day-%a", PKI_DAY_S);
}

static int run_standby_unit(struct site *s, const char *verb, const char *volume)
{
	char unit[XBD_NAME_MAX + 32];

	snprintf(unit, sizeof(unit), "xbd-standby@%s.service", volume);
	if (SYSTEMCTL(s, "--no-block", verb, unit))
		return site_fail(s, -EIO, "cannot %s %s", verb, unit);
	return 0;
}

/*
 * `wanted` and the file map names of volumes to UUIDs. A unit is started once, so an operator can
 * stop it. It is never stopped here, since it may have clients.
 */
static int apply_standbys(struct site *s, json_t *wanted)
{
	json_auto_t *enabled = json_load_file(SITE_STANDBYS, 0, NULL) ?: json_object();
	AUTO_TEXT *text = json_dumps(wanted, JSON_INDENT(1));
	const char *name;
	json_t *uuid;
	int err = 0;

	json_object_foreach(enabled, name, uuid)
	{
		if (!err && !json_object_get(wanted, name))
			err = run_standby_unit(s, "disable", name);
	}
	json_object_foreach(wanted, name, uuid)
	{
		if (!err && !json_equal(json_object_get(enabled, name), uuid))
			err = run_standby_unit(s, "enable", name)
				      ?: run_standby_unit(s, "start", name);
	}
	return err || json_equal(enabled, wanted) ? err
						  : site_write(s, SITE_STANDBYS, text, SITE_PUBLIC);
}

static int follow_standbys(struct site *s)
{
	const json_t *managed = json_object_get(s->roster, "standbys");
	json_auto_t *wanted = json_object();
	AUTO(meta_volumes) all = {0};
	int err = json_array_size(managed) ? cluster_list_volumes(&s->cl, &all) : 0;

	FOR_EACH (v, all)
		if (!meta_is_hidden(v) && roster_has_text(managed, UUID_TEXT(&v->uuid)) &&
		    meta_standby_find(&v->standbys, get_text(s->self, "name")) >= 0)
			SET_FIELDS(wanted, "{s:s}", v->name, UUID_TEXT(&v->uuid));
	return err ?: apply_standbys(s, wanted);
}

/* Empty or restored metadata must neither replace the good backups nor disable standbys. */
int chores_run(struct site *s)
{
	AUTO(nodes) nodes = {0};
	int err = nodes_query(&s->cl, &nodes);

	if (err || !nodes.n || (err = revision_check(&s->cl, &nodes)))
		return err;
	err = follow_standbys(s);
	return back_up(s) ?: err;
}

void chores_drop_standbys(struct site *s)
{
	json_auto_t *none = json_object();

	(void)apply_standbys(s, none);
}
