/* SPDX-License-Identifier: BSD-2-Clause */
/* mirror add, list, sync, demote, promote, resync, remove, serve */
#include "cmd/mirror.h"

#include <unistd.h>

#include "cmd/status.h"
#include "cmd/volume.h"
#include "control/query/remotes.h"
#include "ops/snapshot/schedule.h"

json_t *mirrors_json(const struct mirror_views *all)
{
	json_t *list = json_array();

	FOR_EACH (v, *all) {
		json_t *o = mirror_record_json(v->name, &v->record);

		PACK_INTO(o, "{s:s, s:b, s:b}", "error", v->error, "sending", v->is_sending,
			  "ended", v->record.flags & XBD_MIRROR_ENDED);
		json_array_append_new(list, o);
	}
	return list;
}

struct out *mirrors_table(const struct mirror_views *all)
{
	struct out *table = OUT_NEW("VOLUME", "MIRROR", "ROLE", ">AGE", ">EVERY", ">SENT",
				    "SNAPSHOT", ">RETAIN", ">LIMIT", "VIA");

	FOR_EACH (v, *all) {
		const struct xbd_book_mirror *m = &v->record;

		OUT_ROW(table, v->name, m->volume[0],
			m->flags & XBD_MIRROR_ENDED ? "kept" : mirror_role_words[m->role],
			MIRROR_AGE(m), SCHEDULE_TEXT(m->every_s), SIZE_CELL(m->sent),
			mirror_has_common(m, m->index) ? MIRROR_SNAPSHOT(&m->common) : "",
			NUMBER(m->retain), m->limit ? SIZE_CELL(m->limit) : "", m->via);
	}
	return table;
}

int cmd_mirror_list(struct cli *c)
{
	struct cluster *cl = &c->cluster;
	const char *name = c->line.arg[0];
	AUTO(mirror_views) all = {0};
	AUTO(meta_volumes) volumes = {0};
	AUTO(meta_volume) one = {0};
	AUTO(nodes) nodes = {0};
	int err;

	if (name && cli_check_name(c, name, "volume name"))
		return CMD_USAGE;
	err = cluster_open(cl, false) ?: nodes_load(cl, &nodes);
	err = err ?: name ? cluster_get_volume(cl, name, &one) : cluster_list_volumes(cl, &volumes);
	err = err
		      ?: mirror_views_load(cl, &nodes, name ? &one : volumes.at,
					   name ? 1 : volumes.n, &all);
	if (err)
		return cli_result(c, err);
	if (!all.n && !all.unread)
		cli_print(c, "no mirrors\n");
	cli_table(c, mirrors_table(&all));
	FOR_EACH (v, all)
		if (v->error[0] && (name || !v->record.index))
			cli_print(c, "%s: the last round has failed: %s\n", v->name, v->error);
	err = cli_pack(c, "{s:o}", "mirrors", mirrors_json(&all));
	if (err || !all.unread)
		return err;
	return cli_error(c, -ENOTCONN, "%zu volume%s cannot be read: see \"xbd status\"",
			 all.unread, PLURAL(all.unread));
}

/* more: further members of the JSON result, or NULL; takes the reference. */
static int show_result(struct cli *c, const struct xbd_book_mirror *m, const char *text,
		       json_t *more)
{
	json_t *o = mirror_record_json(c->line.arg[0], m);

	mirror_print(c, m, text);
	json_object_update_new(o, more);
	return cli_json(c, o);
}

/* A signal then closes the volumes and the connection. */
static int begin(struct cli *c)
{
	process_catch_stop();
	return cli_check_name(c, c->line.arg[0], "volume name");
}

static bool is_one_line(const char *text, size_t size)
{
	for (const char *at = text; *at; at++)
		if (*at < ' ' || *at > '~')
			return false;
	return *text && strlen(text) < size;
}

/* "" without --site. */
static int read_site(struct cli *c, char via[FORMAT_MAX])
{
	const char *site = cmd_opt(&c->line, "site");

	snprintf(via, FORMAT_MAX, "%s%s", site ? REMOTE_PREFIX : "", site ?: "");
	return site ? cli_check_name(c, site, "site name") : 0;
}

static int change_all(struct cli *c, const struct mirror_settings *set)
{
	if (!set->via && !set->every_s && !set->retain && set->limit == UINT64_MAX)
		return cli_usage(c,
				 "--all changes existing mirrors: add a setting, such as --site");
	if (set->via && !remote_is_command(set->via) &&
	    cli_result(c, remote_find(&c->cluster, set->via, &(struct meta_site){0})))
		return CMD_FAILED;
	return mirror_run_request(c,
				  &(struct batch_request){.verb = BATCH_CHANGE, .settings = *set});
}

int cmd_mirror_add(struct cli *c)
{
	struct mirror_settings set = {cmd_opt(&c->line, "via"),
				      .retain = (uint32_t)cmd_opt_number(&c->line, "retain", 0),
				      .limit = cmd_opt_size(&c->line, "limit", UINT64_MAX)};
	struct group_names volumes;
	struct xbd_book_mirror m;
	char site[FORMAT_MAX];

	process_catch_stop();
	if (!c->line.nargs == !cmd_opt(&c->line, "all"))
		return cli_usage(c, "give either VOLUME... or --all");
	if (cli_read_volumes(c, &volumes) || cli_read_interval(c, &set.every_s) ||
	    read_site(c, site))
		return CMD_USAGE;
	if (*site && set.via)
		return cli_usage(c, "give either --site or --via");
	set.via = *site ? site : set.via;
	if (cmd_opt(&c->line, "limit") && set.limit &&
	    (set.limit < MIRROR_LIMIT_MIN || set.limit > 1ull << 40))
		return cli_usage(c, "--limit: must be 16K to 1T bytes per second, or 0 for none");
	if (set.via && !is_one_line(set.via, sizeof(m.via)))
		return cli_usage(c,
				 "--via: must be 1 to %zu ASCII characters, such as 'ssh site-b'",
				 sizeof(m.via) - 1);
	if (!volumes.n)
		return change_all(c, &set);
	if (cli_result(c, mirror_add(&c->cluster, &volumes, &set, &m)))
		return CMD_FAILED;
	if (m.role == XBD_ROLE_PRIMARY)
		cli_check_manager(c, "nothing is copied");
	else if (set.every_s)
		cli_note("the interval is that of the primary: set --every at the other site");
	return show_result(c, &m, mirror_describe_settings(&m, (char[FORMAT_MAX]){0}), NULL);
}

int cmd_mirror_sync(struct cli *c)
{
	struct xbd_book_mirror m;
	int err = begin(c) ?: cli_result(c, mirror_sync(&c->cluster, c->line.arg[0], &m));

	return err
		       ?: show_result(c, &m,
				      FORMAT("copied %s; sent %s", MIRROR_SNAPSHOT(&m.common),
					     SIZE_TEXT(m.sent)),
				      NULL);
}

static int change_roles(struct cli *c, enum batch_verb verb)
{
	const bool force = cmd_opt(&c->line, "force");
	const char *site = cmd_opt(&c->line, "site");

	process_catch_stop();
	if (c->line.nargs + !!site + !!cmd_opt(&c->line, "all") != 1)
		return cli_usage(c, "give one of VOLUME, --site NAME and --all");
	if ((c->line.nargs && begin(c)) || (site && cli_check_name(c, site, "site name")))
		return CMD_USAGE;
	return mirror_run_request(
		c, &(struct batch_request){.verb = verb, .site = site, .force = force});
}

int cmd_mirror_demote(struct cli *c)
{
	return change_roles(c, BATCH_DEMOTE);
}

int cmd_mirror_promote(struct cli *c)
{
	return change_roles(c, BATCH_PROMOTE);
}

int cmd_mirror_resync(struct cli *c)
{
	return change_roles(c, BATCH_RESYNC);
}

int cmd_mirror_remove(struct cli *c)
{
	struct xbd_book_mirror m;
	int err = begin(c)
			  ?: cli_result(c, mirror_remove(&c->cluster, c->line.arg[0],
							 cmd_opt(&c->line, "force"), &m));

	return err
		       ?: show_result(c, &m, "removed at this site; its snapshots stay",
				      json_pack("{s:b}", "removed", true));
}

int cmd_mirror_leave(struct cli *c)
{
	const char *volume = c->line.arg[0];
	int err = begin(c) ?: cli_result(c, mirror_leave(&c->cluster, volume));

	if (err)
		return err;
	cli_print(c, "volume %s: not mirrored; its snapshots and any copy stay\n", volume);
	return cli_pack(c, "{s:s, s:b}", "volume", volume, "left", true);
}

int cmd_mirror_serve(struct cli *c)
{
	struct volume_request like;
	char via[FORMAT_MAX];
	int err = read_site(c, via) ?: create_read_request(c, "copy", &like);

	for (unsigned i = 0; !err && i < c->line.nargs; i++)
		err = cli_check_name(c, c->line.arg[i], "volume name");
	if (!err && isatty(STDIN_FILENO))
		return cli_usage(c,
				 "the other site runs this command: see \"xbd mirror add --help\"");
	c->cluster.note = NULL; /* the other site takes the last line for the cause of a failure */
	process_catch_stop();
	return err
		       ?: cli_result(c, mirror_serve(&c->cluster, c->line.arg, c->line.nargs, &like,
						     via));
}
