/* SPDX-License-Identifier: BSD-2-Clause */
/* snapshot create, snapshot delete, snapshot hold, snapshot release, snapshot schedule */
#include "base/time.h"
#include "control/claim.h"
#include "ops/snapshot/schedule.h"
#include "ops/snapshot_limits.h"
#include "control/query/view_plan.h"
#include "cmd/cli.h"
#include "control/meta/schedules.h"
#include "proto/history.h"

#define RETAIN_MAX (XBD_SNAPSHOTS_MAX - 1u)

static int parse_snapshot(struct cli *c, const char *text, char volume[XBD_NAME_MAX + 1],
			  char name[XBD_NAME_MAX + 1])
{
	int found = view_plan_parse(&c->cluster, text, volume, name);

	if (!found)
		return cli_usage(c, "name the snapshot as VOLUME@NAME, such as %s@monday", text);
	return found < 0 ? cli_usage(c, "%s", c->cluster.why) : 0;
}

static unsigned read_flags(struct cli *c)
{
	return cmd_opt(&c->line, "keep-owner") ? OP_KEEP_OWNER : 0;
}

static int check_group_size(struct cli *c)
{
	if (c->line.nargs <= XBD_GROUP_MAX)
		return 0;
	return cli_usage(c, "a group can have at most %u volumes", XBD_GROUP_MAX);
}

int cli_read_volumes(struct cli *c, struct group_names *out)
{
	int err = check_group_size(c);

	for (*out = (struct group_names){0}; !err && out->n < c->line.nargs; out->n++) {
		err = cli_check_name(c, c->line.arg[out->n], "volume name");
		snprintf(out->at[out->n], sizeof(*out->at), "%s", c->line.arg[out->n]);
	}
	return err;
}

int cli_read_interval(struct cli *c, uint32_t *seconds)
{
	const char *every = cmd_opt(&c->line, "every");

	*seconds = every ? schedule_parse(every) : 0;
	if (!every || *seconds)
		return 0;
	return cli_usage(
		c, "--every: \"%s\" is not an interval of up to a year, such as 15m, 1h, 1d or 1w",
		every);
}

int cli_read_retention(struct cli *c, uint32_t max, uint32_t *count, uint32_t *seconds)
{
	const char *text = cmd_opt(&c->line, "retain");
	uint64_t n = 0, time_s = 0;

	if (text && text_number(text, 1, max, &n, NULL, 0) &&
	    (!strpbrk(text, "smhdwSMHDW") ||
	     text_time(text, 1000, 1, UINT32_MAX, &time_s, NULL, 0)))
		return cli_usage(c,
				 "--retain: \"%s\" is neither a number from 1 to %u nor a time, "
				 "such as 36h, 30d or 8w",
				 text, max);
	*count = (uint32_t)n;
	*seconds = (uint32_t)time_s;
	return 0;
}

void cli_check_manager(struct cli *c, const char *consequence)
{
	json_auto_t *claims = NULL;

	if (!cluster_open(&c->cluster, false) && !claims_load(&c->cluster, &claims) &&
	    !claims_find(claims, &(struct claim){CLAIM_MANAGER}))
		cli_note("no manager runs, so %s: run \"systemctl enable --now xbd-manager\"",
			 consequence);
}

static int create_group(struct cli *c)
{
	struct group_snapshot s = {.names.n = c->line.nargs};
	struct group_names volumes = s.names;
	int err = check_group_size(c);
	json_t *list;

	for (unsigned i = 0; !err && i < volumes.n; i++)
		err = parse_snapshot(c, c->line.arg[i], volumes.at[i], s.names.at[i]);
	err = err ?: cli_result(c, group_create_snapshot(&c->cluster, &volumes, read_flags(c), &s));
	if (err)
		return err;
	list = json_array();
	for (unsigned i = 0; i < volumes.n; i++) {
		const struct xbd_uuid id = xbd_group_snapshot(s.id, i);

		cli_print(c, "snapshot %s: created\n", c->line.arg[i]);
		PACK_ITEM(list, "{s:s, s:s, s:s}", "volume", volumes.at[i], "name", s.names.at[i],
			  "id", UUID_TEXT(&id));
	}
	return cli_pack(c, "{s:s, s:I, s:o}", "group", UUID_TEXT(&s.id), "created",
			(json_int_t)(s.time_ns / NS_S), "snapshots", list);
}

int cmd_snapshot_create(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	struct snapshot_taken taken;

	if (c->line.nargs > 1)
		return create_group(c);
	if (parse_snapshot(c, c->line.arg[0], volume, name))
		return CMD_USAGE;
	if (cli_result(c, snapshot_create(&c->cluster, volume, name, read_flags(c), &taken)))
		return CMD_FAILED;
	cli_print(c, "snapshot %s@%s: created\n", volume, name);
	return cli_pack(c, "{s:s, s:s, s:s, s:I, s:I}", "volume", volume, "name", name, "id",
			UUID_TEXT(&taken.id), "created", (json_int_t)(taken.time_ns / NS_S),
			"take_us", (json_int_t)taken.take_us);
}

static int delete_snapshot(struct cli *c, const char *text, json_t *list)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	int is_needed;

	(void)parse_snapshot(c, text, volume, name);
	is_needed = snapshot_delete(&c->cluster, volume, name, read_flags(c));
	if (is_needed < 0)
		return cli_result(c, is_needed);
	cli_print(c, "snapshot %s@%s: deleted%s\n", volume, name,
		  is_needed ? "; its data stays while a clone or rollback needs it" : "");
	PACK_ITEM(list, "{s:s, s:s, s:b, s:b}", "volume", volume, "name", name, "deleted", true,
		  "still_needed", is_needed);
	return 0;
}

/* Like rm, it continues after a failure. */
int cmd_snapshot_delete(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	json_auto_t *list = json_array();
	int status = CMD_OK;

	for (unsigned i = 0; i < c->line.nargs; i++)
		if (parse_snapshot(c, c->line.arg[i], volume, name))
			return CMD_USAGE;
	for (unsigned i = 0; i < c->line.nargs; i++)
		status = delete_snapshot(c, c->line.arg[i], list) ?: status;
	c->cluster.has_changed |= json_array_size(list) > 0;
	if (status)
		return status;
	return c->line.nargs > 1 ? cli_pack(c, "{s:O}", "snapshots", list)
				 : cli_json(c, json_incref(json_array_get(list, 0)));
}

static int set_hold(struct cli *c, bool is_held)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	const char *tag = c->line.arg[1] ?: "keep";

	if (parse_snapshot(c, c->line.arg[0], volume, name) || cli_check_name(c, tag, "tag"))
		return CMD_USAGE;
	if (cli_result(c,
		       snapshot_set_hold(&c->cluster, volume, name, tag, is_held, read_flags(c))))
		return CMD_FAILED;
	cli_print(c, "snapshot %s@%s: hold %s %s\n", volume, name, tag,
		  is_held ? "set" : "released");
	return cli_pack(c, "{s:s, s:s, s:s}", "volume", volume, "name", name, "tag", tag);
}

int cmd_snapshot_hold(struct cli *c)
{
	return set_hold(c, true);
}

int cmd_snapshot_release(struct cli *c)
{
	return set_hold(c, false);
}

static json_t *show_schedules(struct cli *c, const char *volume, const struct meta_schedules *all)
{
	FOR_EACH (s, *all) {
		char others[FORMAT_MAX] = "";
		struct group_names group;

		(void)schedule_list_group(&c->cluster, s, &group);
		for (unsigned i = 0; i < group.n; i++)
			if (strcmp(group.at[i], volume))
				ADD_ITEM(others, "%s", group.at[i]);
		cli_print(c, "volume %s: a snapshot every %s, retaining %u%s%s\n", volume,
			  SCHEDULE_TEXT(s->every_s), s->retain, *others ? ", together with " : "",
			  others);
	}
	if (!all->n)
		cli_print(c, "volume %s: no schedule\n", volume);
	return json_pack("{s:s, s:o}", "volume", volume, "schedules", meta_schedules_encode(all));
}

static int print_schedules(struct cli *c, const struct group_names *volumes,
			   const struct meta_schedules *now)
{
	json_auto_t *list = json_array();
	uint32_t count = 0;

	for (unsigned i = 0; i < volumes->n; i++) {
		json_array_append_new(list, show_schedules(c, volumes->at[i], &now[i]));
		count += now[i].n;
	}
	if (count)
		cli_check_manager(c, "no snapshots are taken");
	return volumes->n > 1 ? cli_pack(c, "{s:O}", "volumes", list)
			      : cli_json(c, json_incref(json_array_get(list, 0)));
}

int cmd_snapshot_schedule(struct cli *c)
{
	uint32_t retain = 0, retain_s = 0, every_s;
	struct meta_schedules now[XBD_GROUP_MAX] = {0};
	struct group_names volumes;
	int err = 0;

	if (cli_read_interval(c, &every_s) || cli_read_volumes(c, &volumes) ||
	    cli_read_retention(c, RETAIN_MAX, &retain, &retain_s))
		return CMD_USAGE;
	if (!every_s != !(retain || retain_s))
		return cli_usage(c, "give --every with --retain");
	if (retain_s && retain_s < every_s)
		return cli_usage(c, RETAIN_TOO_SHORT);
	if (retain_s > (uint64_t)(RETAIN_MAX - 1) * every_s)
		return cli_usage(c, "--retain: that takes more than %u snapshots: raise --every",
				 RETAIN_MAX);
	if (retain_s) /* the oldest one is at least that old */
		retain = (retain_s - 1) / every_s + 2;
	if (every_s)
		err = schedule_set(&c->cluster, &volumes, every_s, retain, now);
	for (unsigned i = 0; !err && !every_s && i < volumes.n; i++) {
		AUTO(meta_volume) v = {0};

		err = cluster_get_volume(&c->cluster, volumes.at[i], &v);
		now[i] = v.schedules;
	}
	return cli_result(c, err) ?: print_schedules(c, &volumes, now);
}

int cmd_snapshot_unschedule(struct cli *c)
{
	struct meta_schedules now[XBD_GROUP_MAX] = {0};
	struct group_names volumes;
	uint32_t every_s;

	if (cli_read_interval(c, &every_s) || cli_read_volumes(c, &volumes))
		return CMD_USAGE;
	return cli_result(c, schedule_set(&c->cluster, &volumes, every_s, 0, now))
		       ?: print_schedules(c, &volumes, now);
}
