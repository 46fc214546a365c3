/* SPDX-License-Identifier: BSD-2-Clause */
/* backup list FOLDER, backup verify */
#include "base/json_items.h"
#include "cmd/backup.h"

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

json_t *backup_expand_directory(struct cli *c)
{
	const char *word = c->line.arg[0];
	json_t *paths = c->line.nargs == 1 && strchr(word, '/')
				? folder_list_below(&c->cluster, word)
				: NULL;

	if (json_array_size(paths) && json_array_size(paths) <= CMD_WORDS_MAX) {
		c->line.nargs = 0;
		FOR_ITEMS (path, paths)
			c->line.arg[c->line.nargs++] = json_string_value(path);
	}
	return paths;
}

/* A shell pattern over the root of a file system matches much else. */
int backup_find_argument(struct cli *c, unsigned arg, struct folder *f)
{
	const char *word = c->line.arg[arg];
	const bool may_be_volume = !text_name(word, "", NULL, 0);
	struct meta_backup schedule;
	int err = folder_find(f, word);
	const struct failure as_path = cluster_save_failure(&c->cluster, err);

	if (err && may_be_volume && (f->is_foreign || !*f->path) &&
	    !backup_find_schedule(&c->cluster, word, &schedule))
		return folder_find(f, schedule.folder);
	if (err == -ENOENT && may_be_volume && !*f->path)
		return cluster_fail(&c->cluster, err,
				    "%s is neither a folder nor a volume with a schedule: see "
				    "\"xbd backup list\"",
				    word);
	if (!err || !f->is_foreign || c->line.nargs == 1)
		return cluster_restore_failure(&c->cluster, &as_path);
	cli_note("skipping %s, which is no folder of backups", word);
	return 1;
}

struct listing {
	struct cli *c;
	bool verifies;
	struct out *table;
	json_t *list;
	unsigned folders, broken;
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

/* Retention may delete old backups while they are verified. */
static void forget_deleted(struct folder *f)
{
	size_t n = 0;

	if (f->named)
		return;
	FOR_EACH (b, f->series)
		if (!folder_has_deleted(f, b))
			f->series.at[n++] = *b;
	f->series.n = n;
}

/* The path of one backup stands for the chain that its restore reads. */
static int add_folder(struct listing *l, unsigned arg)
{
	AUTO(folder) f = {.cl = &l->c->cluster};
	const struct backup *start;
	int err = backup_find_argument(l->c, arg, &f);

	if (err)
		return err > 0 ? 0 : cli_result(l->c, err);
	l->folders++;
	if (l->verifies)
		err = verify_folder(&f);
	forget_deleted(&f);
	if (f.series.n && backup_report_stock(&f)) {
		cli_note(LACKS_NEWEST, f.path);
		l->broken++;
	}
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
	json_auto_t *paths = backup_expand_directory(c);
	int status = CMD_OK;

	for (unsigned i = 0; i < c->line.nargs; i++)
		status = add_folder(&l, i) ?: status;
	if (!status && !l.folders)
		status = cli_error(c, -ENOENT, NO_FOLDERS);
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
