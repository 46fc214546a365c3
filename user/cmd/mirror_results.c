/* SPDX-License-Identifier: BSD-2-Clause */
/* The results of the commands that take one mirror or many. */
#include <time.h>

#include "base/time.h"
#include "cmd/mirror.h"
#include "control/query/remotes.h"
#include "ops/snapshot/schedule.h"

json_t *mirror_record_json(const char *volume, const struct xbd_book_mirror *m)
{
	bool has_copy = mirror_age_s(m) >= 0;

	return json_pack("{s:s, s:s, s:s, s:s, s:I, s:o, s:b, s:s?, s:o, s:I, s:i, s:i, s:I, s:s}",
			 "volume", volume, "mirror", m->volume[0], "id", UUID_TEXT(&m->id), "role",
			 mirror_role_words[m->role], "generation", (json_int_t)m->generation,
			 "age_s", number_json(mirror_age_s(m)), "behind", mirror_is_behind(m),
			 "snapshot", has_copy ? MIRROR_SNAPSHOT(&m->common) : NULL, "time_ms",
			 number_json(has_copy ? (int64_t)(mirror_time_ns(m) / NS_MS) : -1), "sent",
			 (json_int_t)m->sent, "every_s", (int)m->every_s, "retain", (int)m->retain,
			 "limit", (json_int_t)m->limit, "via", m->via);
}

void mirror_print(struct cli *c, const struct xbd_book_mirror *m, const char *text)
{
	char volumes[FORMAT_MAX] = "";

	for (unsigned i = 0; i < m->count; i++)
		ADD_ITEM(volumes, "%s", m->volume[i]);
	cli_print(c, "mirror of %s: %s\n", volumes, text);
}

const char *mirror_describe_settings(const struct xbd_book_mirror *m, char text[FORMAT_MAX])
{
	snprintf(text, FORMAT_MAX, "%s, every %s, retaining %u", mirror_role_words[m->role],
		 SCHEDULE_TEXT(m->every_s), m->retain);
	if (m->limit)
		out_append(text, FORMAT_MAX, ", ", "at most %s/s", SIZE_TEXT(m->limit));
	if (m->via[0] && !remote_is_command(m->via))
		out_append(text, FORMAT_MAX, ", ", "with site %s", m->via + strlen(REMOTE_PREFIX));
	return text;
}

static void print_forced(struct cli *c, const struct xbd_book_mirror *m)
{
	char text[32] = "";
	struct tm tm;

	(void)strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S UTC",
		       gmtime_r(&(time_t){(time_t)(mirror_time_ns(m) / NS_S)}, &tm));
	mirror_print(c, m,
		     FORMAT("primary, with the data of %s, which is %s old; later writes of the "
			    "other site are missing",
			    text, MIRROR_AGE(m)));
}

/* Prints the text, and adds to the JSON. */
static void show_success(struct cli *c, enum batch_verb verb, const struct batch_result *r,
			 json_t *o)
{
	const struct xbd_book_mirror *m = &r->record;

	if (verb == BATCH_PROMOTE)
		PACK_INTO(o, "{s:b}", "forced", r->is_forced);
	if (*r->kept)
		PACK_INTO(o, "{s:s}", "kept", r->kept);
	if (r->is_forced)
		print_forced(c, m);
	else if (*r->kept)
		mirror_print(c, m,
			     FORMAT("secondary; snapshot %s keeps the unsent writes", r->kept));
	else if (verb == BATCH_CHANGE)
		mirror_print(c, m, mirror_describe_settings(m, (char[FORMAT_MAX]){0}));
	else if (verb == BATCH_DEMOTE && m->flags & XBD_MIRROR_OFFERED)
		mirror_print(c, m,
			     FORMAT("secondary; the other site has all writes%s",
				    c->line.nargs ? FORMAT(": run \"xbd mirror promote %s\" there",
							   r->volume)
						  : ""));
	else
		mirror_print(c, m, verb == BATCH_PROMOTE ? "primary" : "already secondary");
}

static void check_way_back(struct cli *c, const struct batch *b)
{
	bool is_promoted = false;

	FOR_EACH (r, *b) {
		if (!r->err && !remote_is_command(r->record.via) &&
		    remote_find(&c->cluster, r->record.via, &(struct meta_site){0})) {
			cli_note("%svolume %s is not copied back yet: %s",
				 b->n > 1 ? "at least " : "", r->volume, c->cluster.why);
			return;
		}
		is_promoted |= !r->err;
	}
	if (is_promoted)
		cli_check_manager(c, "nothing is copied back");
}

static int run_one(struct cli *c, const struct batch_request *q)
{
	struct batch_result r = {0};
	json_t *o;

	snprintf(r.volume, sizeof(r.volume), "%s", c->line.arg[0]);
	if (batch_run_one(&c->cluster, q, &r))
		return cli_result(c, r.err);
	if (q->verb == BATCH_PROMOTE)
		check_way_back(c, &(struct batch){.at = &r, .n = 1});
	o = mirror_record_json(r.volume, &r.record);
	show_success(c, q->verb, &r, o);
	return cli_json(c, o);
}

static json_t *show_each(struct cli *c, enum batch_verb verb, const struct batch *b)
{
	json_t *list = json_array();

	FOR_EACH (r, *b) {
		json_t *o = mirror_record_json(r->volume, &r->record);
		const char *result = r->is_skipped || b->is_refused ? "unchanged" : "done";

		if (r->err) {
			result = "failed";
			PACK_INTO(o, "{s:s}", "code", error_code(r->err));
		}
		PACK_INTO(o, "{s:s, s:s}", "result", result, "reason", r->why);
		if (*r->why)
			mirror_print(c, &r->record, FORMAT("%s: %s", result, r->why));
		else if (!b->is_refused)
			show_success(c, verb, r, o);
		json_array_append_new(list, o);
	}
	return list;
}

static int run_many(struct cli *c, const struct batch_request *q)
{
	AUTO(batch) b = {0};
	const struct failure f = cluster_save_failure(&c->cluster, batch_run(&c->cluster, q, &b));
	size_t skipped = 0, failed = 0;

	if (b.n && cli_pack(c, "{s:o}", "mirrors", show_each(c, q->verb, &b)))
		return CMD_FAILED;
	FOR_EACH (r, b) {
		skipped += r->is_skipped;
		failed += r->err != 0;
	}
	if (b.n && !b.is_refused)
		cli_print(c, "%zu done, %zu unchanged, %zu failed\n", b.n - skipped - failed,
			  skipped, failed);
	if (q->verb == BATCH_DEMOTE && !f.err)
		cli_print(
			c,
			"now run \"xbd mirror promote\" with --site or --all at the other site\n");
	if (q->verb == BATCH_PROMOTE)
		check_way_back(c, &b);
	c->cluster.has_changed |= !b.is_refused && skipped + failed < b.n;
	return cli_result(c, cluster_restore_failure(&c->cluster, &f));
}

int mirror_run_request(struct cli *c, const struct batch_request *q)
{
	return c->line.nargs ? run_one(c, q) : run_many(c, q);
}
