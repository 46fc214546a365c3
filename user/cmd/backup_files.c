/* SPDX-License-Identifier: BSD-2-Clause */
/* backup list FOLDER, backup verify, backup restore */
#include "base/json_items.h"
#include "cmd/backup.h"
#include "cmd/volume.h"
#include "control/query/service.h"

const char *names_format(const json_t *names, char text[FORMAT_MAX])
{
	FOR_ITEMS (name, names)
		out_append(text, FORMAT_MAX, ",", "%s", json_string_value(name));
	return text;
}

json_t *backup_json(const struct backup *b)
{
	json_t *volumes = json_array();
	uint64_t bytes = 0;

	FOR_EACH (file, *b) {
		json_array_append_new(volumes, json_string(file->volume));
		bytes += file->bytes;
	}
	return json_pack("{s:s, s:I, s:b, s:I, s:o}", "name", b->name, "time", (json_int_t)b->time,
			 "full", b->n && !*b->base, "bytes", (json_int_t)bytes, "volumes", volumes);
}

/* A shell pattern over the root of a file system matches this, too. */
static bool is_skipped(const struct cli *c, unsigned arg)
{
	return c->line.nargs > 1 && !strcmp(basename(c->line.arg[arg]), "lost+found");
}

struct listing {
	struct cli *c;
	bool verifies;
	struct out *table;
	json_t *list;
	unsigned broken;
};

static void add_backup(struct listing *l, const struct folder *f, const struct backup *b)
{
	const char *why = folder_check_chain(f, b) ? f->cl->why : NULL;
	const char *kind = *b->base ? "incremental" : "full";
	const char *good = l->verifies ? "intact" : "complete";
	json_t *o = backup_json(b);

	PACK_INTO(o, "{s:o?, s:b, s:o?}", "folder", json_string(f->path), "restorable", !why,
		  "error", json_string(why));
	OUT_ROW(l->table, FORMAT("%s/%s", f->path, b->name), TIME_CELL(b->time), b->n ? kind : "",
		SIZE_CELL(json_integer_value(json_object_get(o, "bytes"))),
		NAMES_TEXT(json_object_get(o, "volumes")), why ? FORMAT("broken: %s", why) : good);
	json_array_append_new(l->list, o);
	l->broken += why != NULL;
}

/* Newest first, because a backup that proves to be intact again extends the chain. */
static int verify_folder(struct folder *f)
{
	for (size_t i = f->named ? (size_t)(f->named - f->series.at) + 1 : f->series.n; i--;) {
		int err = folder_verify(f, &f->series.at[i]);

		if (err ||
		    (f->named && series_find_start(&f->series, f->named) == &f->series.at[i]))
			return err;
	}
	return 0;
}

/* The path of one backup stands for the chain that its restore reads. */
static int add_folder(struct listing *l, const char *path)
{
	AUTO(folder) f = {.cl = &l->c->cluster};
	const struct backup *start;
	int err = folder_find(&f, path);

	if (!err && l->verifies)
		err = verify_folder(&f);
	start = f.named ? series_find_start(&f.series, f.named) : NULL;
	FOR_EACH (b, f.series)
		if (!err && (!f.named || (b >= start && b <= f.named)))
			add_backup(l, &f, b);
	return cli_result(l->c, err);
}

static int show_folders(struct cli *c, bool verifies)
{
	struct listing l = {c, verifies,
			    OUT_NEW("BACKUP", "TIME", "KIND", ">SIZE", "VOLUMES", "STATE"),
			    json_array()};
	int status = CMD_OK;

	for (unsigned i = 0; i < c->line.nargs; i++)
		if (!is_skipped(c, i))
			status = add_folder(&l, c->line.arg[i]) ?: status;
	cli_table(c, l.table);
	status = cli_pack(c, "{s:o}", "backups", l.list) ?: status;
	if (!verifies || !l.broken)
		return status;
	return cli_error(c, -XBD_ECORRUPT,
			 "%u backup%s cannot be restored: check the storage, and run "
			 "\"xbd backup run VOLUME --full\"",
			 l.broken, PLURAL(l.broken));
}

int backup_list_folders(struct cli *c)
{
	return show_folders(c, false);
}

int cmd_backup_verify(struct cli *c)
{
	return show_folders(c, true);
}

struct target {
	struct restore restore;
	char name[2 * XBD_NAME_MAX + 1];
	bool is_restored;
};

static int prepare_target(struct cli *c, struct target *t)
{
	int res;

	snprintf(t->name, sizeof(t->name), "%s%s", cmd_opt(&c->line, "prefix") ?: "",
		 t->restore.file->volume);
	if (create_read_request(c, t->name, &t->restore.request))
		return CMD_USAGE;
	res = backup_check_target(&c->cluster, &t->restore);
	t->is_restored = res > 0;
	return res < 0 ? cli_result(c, res) : 0;
}

static int restore_target(struct cli *c, const struct target *t, json_t *list)
{
	const struct restore *r = &t->restore;
	int err = t->is_restored ? 0 : backup_restore_volume(&c->cluster, r);

	if (err)
		return cli_error(c, err, "volume %s: %s", t->name, c->cluster.why);
	(void)service_offers(&c->cluster, t->name); /* the next command may use its socket */
	c->cluster.has_changed |= !t->is_restored;
	cli_print(c,
		  t->is_restored
			  ? "volume %s is not restored again: it has the snapshot of backup %s\n"
			  : "volume %s: restored from backup %s\n",
		  t->name, r->backup->name);
	if (r->file->is_encrypted && !t->is_restored)
		cli_note("volume %s is encrypted: each host that serves it needs its key", t->name);
	PACK_ITEM(list, "{s:s, s:s, s:I, s:b}", "name", t->name, "backup", r->backup->name, "time",
		  (json_int_t)r->backup->time, "repeated", t->is_restored);
	return 0;
}

/* An older backup is never chosen silently, and all names of a group are checked first. */
static int restore_folder(struct cli *c, const char *path, json_t *list)
{
	const char *only = cmd_opt(&c->line, "only");
	AUTO(folder) f = {.cl = &c->cluster};
	struct target targets[XBD_GROUP_MAX];
	const struct backup *b;
	unsigned n = 0;
	int err = cli_result(c, folder_find(&f, path));

	if (err)
		return err;
	b = f.named ?: &f.series.at[f.series.n - 1];
	if (folder_check_chain(&f, b))
		return cli_error(
			c, -XBD_ECORRUPT,
			"backup %s cannot be restored: %s; name another one of \"xbd backup "
			"list %s\"",
			b->name, c->cluster.why, f.path);
	FOR_EACH (file, *b)
		if (!only || !strcmp(only, file->volume))
			targets[n++] = (struct target){.restore = {&f, b, file}};
	if (!n)
		return cli_error(c, -XBD_ENOTFOUND, "--only: backup %s has no volume %s", b->name,
				 only);
	for (unsigned i = 0; !err && i < n; i++)
		err = prepare_target(c, &targets[i]);
	for (unsigned i = 0; !err && i < n; i++)
		err = restore_target(c, &targets[i], list);
	return err;
}

int cmd_backup_restore(struct cli *c)
{
	json_auto_t *list = json_array();
	int status = CMD_OK;

	process_catch_stop();
	for (unsigned i = 0; i < c->line.nargs; i++) {
		if (process_is_stopping())
			return status ?: cli_error(c, -EINTR, "interrupted");
		if (!is_skipped(c, i))
			status = restore_folder(c, c->line.arg[i], list) ?: status;
	}
	return status ?: cli_pack(c, "{s:O}", "volumes", list);
}
