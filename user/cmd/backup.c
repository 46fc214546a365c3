/* SPDX-License-Identifier: BSD-2-Clause */
/* backup add, run, list, remove */
#include "cmd/backup.h"

#include <sys/stat.h>
#include <time.h>

#include "base/container.h"
#include "base/json_items.h"
#include "base/json_text.h"
#include "ops/snapshot/schedule.h"
#include "ops/unit.h"

#define EVERY_MIN_S 60u /* the period of the timer */
#define ALL_VOLUMES "each volume without a schedule of its own"

static int read_time_of_day(struct cli *c, uint32_t *seconds)
{
	const char *text = cmd_opt(&c->line, "at"), *rest;
	struct tm tm = {0};

	if (!text)
		return 0;
	rest = strptime(text, "%H:%M", &tm);
	if (!rest || *rest)
		return cli_usage(c, "--at: \"%s\" is not a time of day, such as 02:30", text);
	*seconds = (uint32_t)(tm.tm_hour * 3600 + tm.tm_min * 60);
	return 0;
}

static int check_volume_names(struct cli *c)
{
	for (unsigned i = 0; i < c->line.nargs; i++)
		if (cli_check_name(c, c->line.arg[i], "volume name"))
			return CMD_USAGE;
	return 0;
}

/* The unit would use another cluster than one that options have selected. */
static void start_timer(struct cli *c)
{
	const char *options[CLI_OPTIONS_MAX + 1];

	cli_copy_options(c, options);
	if (*options || !unit_has_systemd())
		cli_note(BACKUP_TIMER
			 " was not started: run \"xbd backup run --due\" every minute");
	else if (unit_run((const char *[]){"enable", "--now", BACKUP_TIMER, NULL}))
		cli_note("no backup runs until \"systemctl enable --now " BACKUP_TIMER
			 "\" succeeds");
}

static void warn_if_on_root(const char *directory)
{
	struct stat st, root;

	if (directory && !stat(directory, &st) && !stat("/", &root) && st.st_dev == root.st_dev)
		cli_note("%s is on the root file system, so its backups can fill that, and are "
			 "lost with this host: is the file server mounted?",
			 directory);
}

static void print_schedule(struct cli *c, const struct meta_backup *b)
{
	cli_print(c, ": host %s writes a backup to %s every %s, and keeps %u chain%s of %u",
		  b->host, b->n ? b->folder : BACKUP_DIRECTORY(b), SCHEDULE_TEXT(b->every_s),
		  b->retain, PLURAL(b->retain), b->full_every);
	if (b->retain_s)
		cli_print(c, ", to cover %s", SCHEDULE_TEXT(b->retain_s));
	cli_print(c, "\n");
}

/* volumes: NULL = all. */
static int add_schedule(struct cli *c, const struct group_names *volumes,
			const struct backup_request *r, json_t *list)
{
	struct meta_backup b;
	int res = volumes ? backup_add(&c->cluster, volumes, r, &b)
			  : backup_add_all(&c->cluster, r, &b);

	if (res < 0)
		return res == -EDOM ? cli_usage(c, "%s", c->cluster.why) : cli_result(c, res);
	c->cluster.has_changed |= res;
	cli_print(c, "%s%s", volumes ? "volume " : ALL_VOLUMES, volumes ? volumes->at[0] : "");
	if (b.n > 1)
		cli_print(c, ", in a group of %u", b.n);
	print_schedule(c, &b);
	PACK_ITEM(list, "{s:s?, s:s, s:s}", "volume", volumes ? volumes->at[0] : NULL, "folder",
		  volumes ? b.folder : BACKUP_DIRECTORY(&b), "host", b.host);
	return 0;
}

static int check_selection(struct cli *c)
{
	if (!cmd_opt(&c->line, "all") == !c->line.nargs)
		return cli_usage(c, "name volumes or give --all, but not both");
	return check_volume_names(c);
}

static int add_each(struct cli *c, const struct backup_request *r, json_t *list)
{
	int err = 0;

	for (unsigned i = 0; !err && i < c->line.nargs; i++) {
		struct group_names one = {.n = 1};

		snprintf(one.at[0], sizeof(one.at[0]), "%s", c->line.arg[i]);
		err = add_schedule(c, &one, r, list);
	}
	return err;
}

int cmd_backup_add(struct cli *c)
{
	const uint64_t limit = cmd_opt_size(&c->line, "limit", 0);
	uint32_t at_s = 0;
	struct backup_request r = {.directory = cmd_opt(&c->line, "to"),
				   .full_every =
					   (uint32_t)cmd_opt_number(&c->line, "full-every", 0),
				   .at_s = cmd_opt(&c->line, "at") ? &at_s : NULL,
				   .limit = cmd_opt(&c->line, "limit") ? &limit : NULL};
	json_auto_t *list = json_array();
	struct group_names volumes;
	int err;

	if (check_selection(c) || cli_read_interval(c, &r.every_s) || read_time_of_day(c, &at_s) ||
	    cli_read_retention(c, BACKUP_CHAINS_MAX, &r.retain, &r.retain_s))
		return CMD_USAGE;
	if (r.every_s && r.every_s < EVERY_MIN_S)
		return cli_usage(c, "--every: must be at least 1m");
	if (limit && (limit < RATE_BANDWIDTH_MIN || limit > RATE_BANDWIDTH_MAX))
		return cli_usage(c,
				 "--limit: must be 128K to 1T bytes per second, or 0 for no limit");
	if (cmd_opt(&c->line, "all"))
		err = add_schedule(c, NULL, &r, list);
	else if (cmd_opt(&c->line, "each"))
		err = add_each(c, &r, list);
	else if (c->line.nargs > XBD_GROUP_MAX)
		return cli_usage(c, "a group can have at most %u volumes: add --each",
				 XBD_GROUP_MAX);
	else
		err = cli_read_volumes(c, &volumes) ?: add_schedule(c, &volumes, &r, list);
	if (json_array_size(list)) {
		warn_if_on_root(r.directory);
		start_timer(c);
	}
	return err ?: cli_pack(c, "{s:O}", "schedules", list);
}

static int remove_schedule(struct cli *c, const char *volume, json_t *removed)
{
	const int res = backup_remove(&c->cluster, volume);

	if (res < 0)
		return res;
	c->cluster.has_changed |= res;
	cli_print(c, "volume %s: %s\n", volume,
		  res ? "no more backups are written; the files stay" : "no backup schedule");
	if (res)
		json_array_append_new(removed, json_string(volume));
	return 0;
}

/* The pattern goes last, so that an interrupted command can be repeated. */
static int remove_all(struct cli *c, json_t *removed)
{
	AUTO(meta_backups) schedules = {0};
	AUTO(meta_volumes) all = {0};
	int res = backups_load(&c->cluster, &schedules) ?: cluster_list_volumes(&c->cluster, &all);

	FOR_EACH (v, all) {
		const struct meta_backup *b = meta_backups_find(&schedules, &v->uuid);

		if (!res && b && b->is_for_all && !meta_is_hidden(v))
			res = remove_schedule(c, v->name, removed);
	}
	res = res ?: backup_remove_pattern(&c->cluster);
	if (res < 0)
		return res;
	c->cluster.has_changed |= res;
	cli_print(c, "new volumes get no backup schedule\n");
	return 0;
}

int cmd_backup_remove(struct cli *c)
{
	json_auto_t *removed = json_array();
	int err;

	if (check_selection(c))
		return CMD_USAGE;
	err = c->line.nargs ? 0 : remove_all(c, removed);
	for (unsigned i = 0; !err && i < c->line.nargs; i++)
		err = remove_schedule(c, c->line.arg[i], removed);
	return cli_result(c, err) ?: cli_pack(c, "{s:O}", "removed", removed);
}

static int list_named(struct cli *c, struct meta_backups *out)
{
	out->at = calloc(c->line.nargs, sizeof(*out->at));
	if (!out->at)
		return cluster_fail_memory(&c->cluster);
	for (unsigned i = 0; i < c->line.nargs; i++) {
		struct meta_backup *b = &out->at[out->n];
		int err = backup_find_schedule(&c->cluster, c->line.arg[i], b);

		if (err)
			return err;
		out->n += !meta_backups_find(out, &b->at[0]); /* a group runs once */
	}
	return 0;
}

struct runs {
	struct backup_timer timer;
	struct cli *c;
	json_t *list;
	int status;
};

static void report_run(struct backup_timer *t, const struct meta_backup *schedule,
		       const struct backup_result *r)
{
	struct runs *all = container_of(t, struct runs, timer);
	const struct backup *b = &r->backup;
	struct cli *c = all->c;
	json_t *o;

	if (r->err && (r->err != -ERR_LOCKED || !cmd_opt(&c->line, "due")))
		all->status = cli_error(c, r->err, "backup of %s: %s",
					strrchr(schedule->folder, '/') + 1, r->why);
	if (r->err || !b->n)
		return;
	c->cluster.has_changed = true;
	o = backup_json(b);
	cli_print(c, "%s/%s: %s backup of %s, %s\n", schedule->folder, b->name,
		  *b->base ? "incremental" : "full", NAMES_TEXT(json_object_get(o, "volumes")),
		  SIZE_TEXT((uint64_t)json_integer_value(json_object_get(o, "bytes"))));
	fflush(stdout);
	PACK_INTO(o, "{s:s}", "folder", schedule->folder);
	json_array_append_new(all->list, o);
}

static int run_named(struct runs *all)
{
	struct cluster *cl = all->timer.cl;
	AUTO(meta_backups) schedules = {0};
	int err = list_named(all->c, &schedules);

	if (err)
		return err;
	FOR_EACH (schedule, schedules) {
		struct backup_result r;

		if (process_is_stopping())
			return cluster_fail(cl, -EINTR, "interrupted");
		r.err = backup_run(cl, &schedule->id, all->timer.is_full, &r.backup);
		memcpy(r.why, cl->why, sizeof(r.why));
		cluster_close(cl); /* a send may have left a read-only copy of the metadata */
		report_run(&all->timer, schedule, &r);
	}
	return 0;
}

int cmd_backup_run(struct cli *c)
{
	const bool is_due = cmd_opt(&c->line, "due");
	json_auto_t *list = json_array();
	struct runs all = {{&c->cluster, cmd_opt(&c->line, "full"), report_run}, c, list};
	int err;

	if (is_due == (c->line.nargs != 0))
		return cli_usage(c, "name volumes, or give --due");
	if (check_volume_names(c))
		return CMD_USAGE;
	process_catch_stop();
	err = is_due ? backup_run_due(&all.timer) : run_named(&all);
	if (err)
		return all.status ?: cli_result(c, err);
	return cli_pack(c, "{s:O}", "backups", list) ?: all.status;
}

static void add_row(struct out *table, const struct meta_backup *b, const json_t *o)
{
	OUT_ROW(table, NAMES_TEXT(json_object_get(o, "volumes")), b->host,
		SCHEDULE_TEXT(b->every_s), FORMAT("%02u:%02u", b->at_s / 3600, b->at_s / 60 % 60),
		NUMBER(b->full_every), b->retain_s ? SCHEDULE_TEXT(b->retain_s) : NUMBER(b->retain),
		TIME_CELL(json_integer_value(json_object_get(o, "newest"))), get_text(o, "state"),
		b->folder);
}

static void print_remark(struct cli *c, const json_t *schedule, const char *key)
{
	if (*get_text(schedule, key))
		cli_print(c, "backup of %s: %s\n", NAMES_TEXT(json_object_get(schedule, "volumes")),
			  get_text(schedule, key));
}

int cmd_backup_list(struct cli *c)
{
	struct cluster *cl = &c->cluster;
	const uint64_t now = (uint64_t)time(NULL);
	AUTO(meta_backups) schedules = {0};
	AUTO(meta_intents) intents = {0};
	AUTO(meta_volumes) all = {0};
	const struct meta_backup *pattern = &schedules.for_all;
	json_auto_t *claims = NULL;
	struct out *table;
	json_t *list;

	if (c->line.nargs)
		return backup_list_folders(c);
	if (cli_result(c, backups_load(cl, &schedules) ?: cluster_list_volumes(cl, &all)) ||
	    cli_result(c, cluster_list_intents(cl, &intents) ?: claims_load(cl, &claims)))
		return CMD_FAILED;
	list = json_array();
	table = OUT_NEW("VOLUMES", "HOST", ">EVERY", "AT", ">FULL-EVERY", ">RETAIN", "NEWEST",
			"STATE", "FOLDER");
	FOR_EACH (b, schedules) {
		const struct backup_volumes volumes = backup_find_volumes(b, &all);
		const struct backup_state state = backup_read_state(b, &intents, claims);
		json_t *o = volumes.n ? backup_describe(b, &volumes, &state, now) : NULL;

		if (!json_array_append_new(list, o))
			add_row(table, b, o);
	}
	cli_table(c, table);
	FOR_ITEMS (o, list) {
		print_remark(c, o, "error");
		print_remark(c, o, "progress");
	}
	if (*pattern->folder) {
		cli_print(c, ALL_VOLUMES);
		print_schedule(c, pattern);
	} else if (!json_array_size(list)) {
		cli_print(c, "no schedules; add one with \"xbd backup add\"\n");
	}
	return cli_pack(c, "{s:o, s:o*}", "schedules", list, "for_all",
			*pattern->folder
				? json_pack("{s:s, s:s}", "directory", BACKUP_DIRECTORY(pattern),
					    "host", pattern->host)
				: NULL);
}
