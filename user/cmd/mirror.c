/* SPDX-License-Identifier: BSD-2-Clause */
/* mirror add, list, sync, demote, promote, resync, remove, serve */
#include "ops/mirror/mirror.h"

#include <time.h>
#include <unistd.h>

#include "base/time.h"
#include "cmd/status.h"
#include "cmd/volume.h"
#include "ops/snapshot/schedule.h"

static json_t *record_json(const char *volume, const struct xbd_book_mirror *m)
{
	bool has_copy = mirror_age_s(m) >= 0;

	return json_pack("{s:s, s:s, s:s, s:s, s:I, s:o, s:b, s:s?, s:o, s:I, s:i, s:i, s:I, s:s}",
			 "volume", volume, "mirror", m->volume[0], "id", UUID_TEXT(&m->id), "role",
			 mirror_role_words[m->role], "generation", (json_int_t)m->generation,
			 "age_s", number_json(mirror_age_s(m)), "behind", mirror_is_behind(m),
			 "snapshot", has_copy ? MIRROR_SNAPSHOT(&m->common) : NULL, "time_ms",
			 number_json(has_copy ? (int64_t)(m->common.time_ns / NS_MS) : -1), "sent",
			 (json_int_t)m->sent, "every_s", (int)m->every_s, "retain", (int)m->retain,
			 "limit", (json_int_t)m->limit, "via", m->via);
}

json_t *mirrors_json(const struct mirror_views *all)
{
	json_t *list = json_array();

	FOR_EACH (v, *all) {
		json_t *o = record_json(v->name, &v->record);

		PACK_INTO(o, "{s:s, s:b}", "error", v->error, "sending", v->is_sending);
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

		OUT_ROW(table, v->name, m->volume[0], mirror_role_words[m->role], MIRROR_AGE(m),
			SCHEDULE_TEXT(m->every_s), SIZE_CELL(m->sent), MIRROR_SNAPSHOT(&m->common),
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
	json_t *o = record_json(c->line.arg[0], m);
	char volumes[FORMAT_MAX] = "";

	for (unsigned i = 0; i < m->count; i++)
		ADD_ITEM(volumes, "%s", m->volume[i]);
	cli_print(c, "mirror of %s: %s\n", volumes, text);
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

int cmd_mirror_add(struct cli *c)
{
	struct mirror_settings set = {cmd_opt(&c->line, "via"),
				      .retain = (uint32_t)cmd_opt_number(&c->line, "retain", 0),
				      .limit = cmd_opt_size(&c->line, "limit", UINT64_MAX)};
	struct group_names volumes;
	struct xbd_book_mirror m;

	if (begin(c) || cli_read_volumes(c, &volumes) || cli_read_interval(c, &set.every_s))
		return CMD_USAGE;
	if (cmd_opt(&c->line, "limit") && set.limit &&
	    (set.limit < MIRROR_LIMIT_MIN || set.limit > 1ull << 40))
		return cli_usage(c, "--limit: must be 16K to 1T bytes per second, or 0 for none");
	if (set.via && !is_one_line(set.via, sizeof(m.via)))
		return cli_usage(c,
				 "--via: must be 1 to %zu ASCII characters, such as 'ssh site-b'",
				 sizeof(m.via) - 1);
	if (cli_result(c, mirror_add(&c->cluster, &volumes, &set, &m)))
		return CMD_FAILED;
	if (m.role == XBD_ROLE_PRIMARY)
		cli_check_manager(c, "nothing is copied");
	else if (set.every_s)
		cli_note("the interval is that of the primary: set --every at the other site");
	return show_result(c, &m,
			   FORMAT("%s, every %s, retaining %u%s", mirror_role_words[m.role],
				  SCHEDULE_TEXT(m.every_s), m.retain,
				  m.limit ? FORMAT(", at most %s/s", SIZE_TEXT(m.limit)) : ""),
			   NULL);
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

int cmd_mirror_demote(struct cli *c)
{
	struct xbd_book_mirror m;
	int err = begin(c) ?: cli_result(c, mirror_demote(&c->cluster, c->line.arg[0], &m));

	if (err || !(m.flags & XBD_MIRROR_OFFERED))
		return err ?: show_result(c, &m, "already secondary", NULL);
	return show_result(c, &m,
			   FORMAT("secondary; the other site has all writes: run \"xbd mirror "
				  "promote %s\" there",
				  c->line.arg[0]),
			   NULL);
}

int cmd_mirror_promote(struct cli *c)
{
	const char *volume = c->line.arg[0];
	struct xbd_book_mirror m;
	char text[32] = "";
	struct tm tm;
	int is_old;

	if (begin(c))
		return CMD_USAGE;
	is_old = mirror_promote(&c->cluster, volume, cmd_opt(&c->line, "force"), &m);
	if (is_old < 0)
		return cli_result(c, is_old);
	if (m.via[0])
		cli_check_manager(c, "nothing is copied back");
	else
		cli_note("nothing is copied back until you run \"xbd mirror add %s --via 'ssh "
			 "HOST'\"",
			 volume);
	(void)strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S UTC",
		       gmtime_r(&(time_t){(time_t)(m.common.time_ns / NS_S)}, &tm));
	return show_result(c, &m,
			   is_old ? FORMAT("primary, with the data of %s, which is %s old; later "
					   "writes of the other site are missing",
					   text, MIRROR_AGE(&m))
				  : "primary",
			   json_pack("{s:b}", "forced", is_old));
}

int cmd_mirror_resync(struct cli *c)
{
	char kept[XBD_NAME_MAX + 1];
	struct xbd_book_mirror m;
	int err = begin(c) ?: cli_result(c, mirror_resync(&c->cluster, c->line.arg[0], kept, &m));

	if (err || !*kept)
		return err ?: show_result(c, &m, "already secondary", NULL);
	return show_result(c, &m, FORMAT("secondary; snapshot %s keeps the unsent writes", kept),
			   json_pack("{s:s}", "kept", kept));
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

int cmd_mirror_serve(struct cli *c)
{
	struct volume_request like;
	int err = create_read_request(c, "copy", &like);

	for (unsigned i = 0; !err && i < c->line.nargs; i++)
		err = cli_check_name(c, c->line.arg[i], "volume name");
	if (!err && isatty(STDIN_FILENO))
		return cli_usage(c,
				 "the other site runs this command: see \"xbd mirror add --help\"");
	c->cluster.note = NULL; /* the other site takes the last line for the cause of a failure */
	process_catch_stop();
	return err ?: cli_result(c, mirror_serve(&c->cluster, c->line.arg, c->line.nargs, &like));
}
