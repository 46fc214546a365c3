/* SPDX-License-Identifier: BSD-2-Clause */
/* backup restore: all folders are read, and every refusal is reported, before a volume is created.
 */
#include "base/guard.h"
#include "cmd/backup.h"
#include "cmd/volume.h"
#include "control/query/ancestry.h"
#include "control/query/service.h"
#include "control/query/unlock.h"
#include "ops/backup/choice.h"
#include "ops/volume/encryption.h"

struct target {
	struct restore restore;
	char name[2 * XBD_NAME_MAX + 1];
	int state; /* enum restore_target; negative = it is refused */
};

struct plan {
	struct cli *c;
	const char *only, *image;
	struct folder *folders; /* by argument, as are the next two */
	bool *is_unread, *lacks_newest;
	struct picks picks;
	struct target *targets; /* by pick */
	struct restores restores;
	bool skips_present; /* a whole directory was named, so only missing volumes are meant */
	int status;
};

static void plan_free(struct plan *p)
{
	for (unsigned i = 0; p->folders && i < p->c->line.nargs; i++)
		folder_free(&p->folders[i]);
	free(p->folders);
	free(p->is_unread);
	free(p->picks.at);
	free(p->targets);
	free(p->restores.at);
}

#define PICK_PATH(p, pick) FORMAT("%s/%s", (p)->folders[(pick)->folder].path, (pick)->backup->name)

static int read_folders(struct plan *p)
{
	struct cli *c = p->c;

	p->folders = calloc(c->line.nargs, sizeof(*p->folders));
	p->is_unread = calloc(c->line.nargs, 2 * sizeof(bool));
	if (!p->folders || !p->is_unread)
		return cli_result(c, cluster_fail_memory(&c->cluster));
	p->lacks_newest = p->is_unread + c->line.nargs;
	for (unsigned i = 0; i < c->line.nargs; i++) {
		struct folder *f = &p->folders[i];
		int res;

		f->cl = &c->cluster;
		f->only = p->only;
		res = backup_find_argument(c, i, f);
		if (res < 0)
			p->status = cli_result(c, res);
		p->is_unread[i] =
			res < 0 && (res != -ENOENT || !*f->path); /* not if it is only empty */
		if (res)
			continue;
		p->lacks_newest[i] = backup_report_stock(f) && !f->named;
		if (!picks_add(&p->picks, i, strrchr(f->path, '/') + 1, &f->series,
			       f->named ?: &f->series.at[f->series.n - 1]))
			return cli_result(c, cluster_fail_memory(&c->cluster));
	}
	p->targets = calloc(p->picks.n + 1, sizeof(*p->targets));
	p->restores.at = calloc(p->picks.n + 1, sizeof(*p->restores.at));
	if (!p->targets || !p->restores.at)
		return cli_result(c, cluster_fail_memory(&c->cluster));
	return p->picks.n ? 0 : p->status ?: cli_error(c, -ENOENT, NO_FOLDERS);
}

static void explain_superseded(const struct plan *p, const struct pick *pick)
{
	const char *path = PICK_PATH(p, pick), *newer = PICK_PATH(p, pick->rival);

	if (!uuid_zero(&pick->uuid) && !uuid_equal(&pick->uuid, &pick->rival->uuid))
		cli_note(
			"skipping %s, of an earlier volume %s that was deleted or renamed; restore "
			"that by itself, with --prefix",
			path, pick->name);
	else if (strcmp(path, newer))
		cli_note("volume %s: skipping %s for the newer %s", pick->name, path, newer);
}

/* False: it is not restored, and that is no error. */
static bool is_wanted(const struct plan *p, const struct pick *pick)
{
	if (p->only && strcmp(p->only, pick->name))
		return false;
	if (pick->verdict == PICK_DEPARTED)
		cli_note("volume %s is not restored, as it has left its group; its last backup is "
			 "%s",
			 pick->name, PICK_PATH(p, pick));
	if (pick->verdict == PICK_SUPERSEDED && pick->rival->verdict != PICK_AMBIGUOUS)
		explain_superseded(p, pick);
	return pick->verdict == PICK_TAKEN || pick->verdict == PICK_AMBIGUOUS;
}

/* NULL = no folder of that name has failed. */
static const char *find_unread(const struct plan *p, const char *volume)
{
	for (unsigned i = 0; i < p->c->line.nargs; i++) {
		const char *path = p->c->line.arg[i];

		if (p->is_unread[i] && (!strcmp(basename(path), volume) ||
					!strcmp(basename(p->folders[i].path), volume)))
			return path;
	}
	return NULL;
}

/* The name of one volume must not cost the others of its group their content. */
static int check_named(const struct plan *p, const struct pick *pick, const char *volume)
{
	const struct cmd_line *line = &p->c->line;

	if (p->only || pick->backup->n == 1 || strchr(line->arg[pick->folder], '/'))
		return 0;
	for (unsigned i = 0; i < line->nargs; i++)
		if (!strcmp(line->arg[i], volume))
			return 0;
	return cluster_fail(&p->c->cluster, -ERR_UNSAFE,
			    "volume %s is in the same group, and would be replaced too: name it as "
			    "well, or add --only",
			    volume);
}

/* An older backup is never chosen silently. Returns as backup_plan_restore. */
static int plan_target(struct plan *p, const struct pick *pick, struct target *t)
{
	struct folder *f = &p->folders[pick->folder];
	struct cluster *cl = &p->c->cluster;

	if (pick->verdict == PICK_AMBIGUOUS)
		return cluster_fail(cl, -XBD_EEXISTS,
				    "%s and %s are of two volumes that had the name %s at the same "
				    "time: name only one of their folders",
				    PICK_PATH(p, pick), PICK_PATH(p, pick->rival), pick->name);
	if (find_unread(p, pick->name))
		return cluster_fail(
			cl, -XBD_ESTALE,
			"volume %s may have a newer backup in %s: correct that, or leave it out",
			pick->name, find_unread(p, pick->name));
	if (p->lacks_newest[pick->folder])
		return cluster_fail(cl, -XBD_ESTALE,
				    "volume %s: " LACKS_NEWEST
				    ": name an earlier one of \"xbd backup list %s\"",
				    pick->name, f->path, f->path);
	if (folder_check_chain(f, pick->backup))
		return cluster_fail(
			cl, -XBD_ECORRUPT,
			"volume %s: backup %s cannot be restored: %s; name another one of "
			"\"xbd backup list %s\"%s",
			pick->name, pick->backup->name, cl->why, f->path,
			pick->backup->n > 1 && !p->only ? ", or try --only for the intact volumes"
							: "");
	t->restore.folder = f;
	t->restore.backup = pick->backup;
	t->restore.file = backup_find_file(pick->backup, &pick->uuid);
	t->restore.may_replace = cmd_opt(&p->c->line, "replace");
	t->restore.force = cmd_opt(&p->c->line, "force");
	if (t->restore.may_replace && !cmd_opt(&p->c->line, "prefix")) {
		const int err = backup_follow_rename(cl, &pick->uuid, t->name)
					?: GUARD(REPLACE_ONLY_NAMED, check_named(p, pick, t->name));

		if (err)
			return err;
	}
	return p->image ? TARGET_IS_FREE : backup_plan_restore(cl, &t->restore);
}

static int plan_targets(struct plan *p)
{
	AUTO(meta_volumes) present = {0};
	struct cli *c = p->c;
	bool has_any = false;

	if (p->skips_present &&
	    cli_result(c, cluster_open(&c->cluster, false)
				  ?: cluster_list_volumes(&c->cluster, &present)))
		return CMD_FAILED;
	picks_decide(&p->picks, p->only);
	for (size_t i = 0; i < p->picks.n; i++) {
		const struct pick *pick = &p->picks.at[i];
		const struct meta_volume *original =
			ancestry_find(present.at, present.n, &pick->uuid);
		struct target *t = &p->targets[i];

		if (!is_wanted(p, pick))
			continue;
		has_any = true;
		snprintf(t->name, sizeof(t->name), "%s%s", cmd_opt(&c->line, "prefix") ?: "",
			 pick->name);
		t->restore.request.name = t->name;
		if (!p->image && create_read_request(c, t->name, &t->restore.request))
			return CMD_USAGE;
		if (original && !meta_is_hidden(original)) {
			cli_print(c, "volume %s still exists\n", original->name);
			t->state = -XBD_EEXISTS;
			continue;
		}
		t->state = plan_target(p, pick, t);
		if (t->state < 0 || t->state == TARGET_WAS_WRITTEN)
			p->status = cli_result(c, t->state < 0 ? t->state : -XBD_EEXISTS);
		if (c->cluster.lacks_metadata && !p->image)
			return p->status;
	}
	if (has_any)
		return 0;
	return cli_error(c, -XBD_ENOTFOUND, "--only: these backups have no volume %s", p->only);
}

/* The volumes of a group belong together. */
static const struct target *find_refused_partner(const struct plan *p, const struct pick *pick)
{
	for (size_t i = 0; i < p->picks.n; i++)
		if (p->picks.at[i].backup == pick->backup && p->targets[i].state < 0)
			return &p->targets[i];
	return NULL;
}

static void add_result(json_t *list, const struct restore *r, bool is_repeated)
{
	PACK_ITEM(list, "{s:s, s:s, s:I, s:b, s:s*}", "name", r->request.name, "backup",
		  r->backup->name, "time", (json_int_t)r->backup->time, "repeated", is_repeated,
		  "undo", *r->undo ? r->undo : NULL);
}

static void list_restores(struct plan *p, json_t *list)
{
	for (size_t i = 0; i < p->picks.n; i++) {
		const struct target *t = &p->targets[i], *refused;

		if (!*t->name || t->state < 0 || t->state == TARGET_WAS_WRITTEN)
			continue;
		refused = find_refused_partner(p, &p->picks.at[i]);
		if (t->state == TARGET_IS_RESTORED) {
			cli_print(p->c,
				  "volume %s is not restored again: it has the snapshot of backup "
				  "%s\n",
				  t->name, t->restore.backup->name);
			add_result(list, &t->restore, true);
		} else if (refused) {
			cli_note("volume %s is not restored without %s, which has data of the same "
				 "instant, unless you add --only",
				 t->name, refused->name);
			p->status = p->status
					    ?: cli_error(p->c, -XBD_EEXISTS,
							 "only a part of a group is missing");
		} else {
			p->restores.at[p->restores.n++] = t->restore;
		}
	}
}

static void explain_key(struct cluster *cl, const struct restore *r)
{
	const struct series *s = &r->folder->series;
	const struct backup *newest = &s->at[s->n - 1];
	AUTO(meta_volume) v = {0};
	struct volume_key key;
	int err = cluster_get_volume(cl, r->request.name, &v) ?: encryption_unlock(cl, &v, &key);

	volume_key_wipe(&key);
	if (!err && v.encrypted && volume_keep_key(cl, v.name))
		cli_note("%s", cl->why);
	while (!backup_find_file(newest, &r->file->uuid))
		newest--;
	if (err && !r->file->is_encrypted)
		cli_note("%s", cl->why);
	else if (err)
		cli_note("volume %s is encrypted: each host that serves it needs the key that %s "
			 "had at "
			 "backup %s; on this host, %s",
			 r->request.name, r->file->volume, newest->name, cl->why);
	else if (r->file->is_encrypted)
		cli_note("volume %s is encrypted: each host that serves it needs its key", v.name);
}

static void advise_schedule(const struct restore *r)
{
	const char *path = r->folder->path;
	char names[FORMAT_MAX] = "";

	FOR_EACH (file, *r->backup)
		out_append(names, sizeof(names), " ", "%s", file->volume);
	cli_note("to continue its backups, run \"xbd backup add %s --to %.*s\"", names,
		 (int)(strrchr(path, '/') - path), path);
}

static void restore_group(struct plan *p, struct restores group, json_t *list)
{
	struct cli *c = p->c;

	p->status =
		cli_result(c, backup_restore_group(&c->cluster, &p->restores, group)) ?: p->status;
	FOR_EACH (r, group) {
		if (!r->is_done) {
			if (group.n > 1)
				cli_note("volume %s is not restored, as its group has failed; see "
					 "--only",
					 r->request.name);
			continue;
		}
		(void)service_offers(&c->cluster,
				     r->request.name); /* the next command may use it */
		c->cluster.has_changed = true;
		cli_print(c, "volume %s: restored from backup %s\n", r->request.name,
			  r->backup->name);
		if (r->replaces)
			cli_print(c, UNDO_ADVICE, r->request.name, r->undo);
		else
			explain_key(&c->cluster, r);
		if (r == &group.at[group.n - 1] && !r->replaces && !cmd_opt(&c->line, "prefix"))
			advise_schedule(r);
		add_result(list, r, false);
	}
}

static int restore_all(struct plan *p)
{
	json_auto_t *list = json_array();
	struct cli *c = p->c;

	list_restores(p, list);
	process_catch_stop();
	backup_hold_all(&c->cluster, &p->restores);
	for (size_t i = 0; i < p->restores.n;) {
		struct restores group = {&p->restores.at[i]};

		if (process_is_stopping())
			return p->status ?: cli_error(c, -EINTR, "interrupted");
		for (; i < p->restores.n && p->restores.at[i].backup == group.at->backup; i++)
			group.n++;
		restore_group(p, group, list);
	}
	return p->status ?: cli_pack(c, "{s:O}", "volumes", list);
}

static int restore_image(struct plan *p)
{
	struct restore *r = NULL;
	struct cli *c = p->c;
	uint64_t size;

	for (struct target *t = p->targets; t < p->targets + p->picks.n; t++) {
		if (*t->name && r)
			return cli_usage(
				c, "--to-file takes one volume: add --only, such as --only %s",
				t->name);
		r = *t->name ? &t->restore : r;
	}
	if (p->status || !r)
		return p->status;
	process_catch_stop();
	if (cli_result(c, backup_restore_image(&c->cluster, r, p->image, &size)))
		return CMD_FAILED;
	cli_print(c, "%s: raw image of volume %s from backup %s, %s\n", p->image, r->request.name,
		  r->backup->name, SIZE_TEXT(size));
	return cli_pack(c, "{s:s, s:s, s:I, s:I}", "name", r->request.name, "backup",
			r->backup->name, "time", (json_int_t)r->backup->time, "size",
			(json_int_t)size);
}

static int check_options(struct cli *c, bool is_image)
{
	static const char *const of_volumes[] = {"prefix",  "replicas",	  "class",   "nodes",
						 "mode",    "min-copies", "witness", "thin",
						 "replace", NULL};

	if (!is_image &&
	    (cmd_opt(&c->line, "volume-key") || cmd_opt(&c->line, "volume-key-command")))
		return cli_usage(c, "only --to-file needs a key");
	if (cmd_opt(&c->line, "force") && !cmd_opt(&c->line, "replace"))
		return cli_usage(c, "--force needs --replace");
	for (const char *const *name = of_volumes; is_image && *name; name++)
		if (cmd_opt(&c->line, *name))
			return cli_usage(c, "--%s is only for volumes, not for --to-file", *name);
	return 0;
}

int cmd_backup_restore(struct cli *c)
{
	struct plan p = {c, cmd_opt(&c->line, "only"), cmd_opt(&c->line, "to-file")};
	json_auto_t *paths = backup_expand_directory(c);
	int status;

	p.skips_present = json_array_size(paths) && !p.image && !cmd_opt(&c->line, "replace") &&
			  !cmd_opt(&c->line, "prefix");
	status = check_options(c, p.image) ?: read_folders(&p) ?: plan_targets(&p);
	status = status ?: p.image ? restore_image(&p) : restore_all(&p);
	plan_free(&p);
	return status;
}
