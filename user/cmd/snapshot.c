/* SPDX-License-Identifier: BSD-2-Clause */
/* snapshot create, snapshot delete, snapshot hold, snapshot release, snapshot schedule */
#include "base/time.h"
#include "control/claim.h"
#include "ops/snapshot/schedule.h"
#include "control/query/view_plan.h"
#include "cmd/cli.h"
#include "control/meta/schedules.h"

static int parse_snapshot(struct cli *c, char volume[XBD_NAME_MAX + 1], char name[XBD_NAME_MAX + 1])
{
	int found = view_plan_parse(&c->cluster, c->line.arg[0], volume, name);

	if (!found)
		return cli_usage(c, "name the snapshot as VOLUME@NAME, such as %s@monday",
				 c->line.arg[0]);
	return found < 0 ? cli_usage(c, "%s", c->cluster.why) : 0;
}

static unsigned read_flags(struct cli *c)
{
	return cmd_opt(&c->line, "keep-owner") ? OP_KEEP_OWNER : 0;
}

int cmd_snapshot_create(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	struct snapshot_taken taken;

	if (parse_snapshot(c, volume, name))
		return CMD_USAGE;
	if (cli_result(c, snapshot_create(&c->cluster, volume, name, read_flags(c), &taken)))
		return CMD_FAILED;
	cli_print(c, "snapshot %s@%s: created\n", volume, name);
	return cli_pack(c, "{s:s, s:s, s:s, s:I, s:I}", "volume", volume, "name", name, "id",
			UUID_TEXT(&taken.id), "created", (json_int_t)(taken.time_ns / NS_S),
			"take_us", (json_int_t)taken.take_us);
}

int cmd_snapshot_delete(struct cli *c)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	int is_needed;

	if (parse_snapshot(c, volume, name))
		return CMD_USAGE;
	is_needed = snapshot_delete(&c->cluster, volume, name, read_flags(c));
	if (is_needed < 0)
		return cli_result(c, is_needed);
	cli_print(c, "snapshot %s@%s: deleted%s\n", volume, name,
		  is_needed ? "; its data stays while a clone or rollback needs it" : "");
	return cli_pack(c, "{s:s, s:s, s:b, s:b}", "volume", volume, "name", name, "deleted", true,
			"still_needed", is_needed);
}

static int set_hold(struct cli *c, bool is_held)
{
	char volume[XBD_NAME_MAX + 1], name[XBD_NAME_MAX + 1];
	const char *tag = c->line.arg[1] ?: "keep";

	if (parse_snapshot(c, volume, name) || cli_check_name(c, tag, "tag"))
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

static int show_schedules(struct cli *c, const char *volume, const struct meta_schedules *s)
{
	json_t *claims = NULL;

	if (s->n && !claims_load(&c->cluster, &claims) &&
	    !claims_find(claims, &(struct claim){CLAIM_MANAGER}))
		cli_note("no manager runs, so no snapshots are taken: run \"systemctl enable --now "
			 "xbd-manager\"");
	json_decref(claims);
	for (uint32_t i = 0; i < s->n; i++)
		cli_print(c, "volume %s: a snapshot every %s, retaining %u\n", volume,
			  SCHEDULE_TEXT(s->at[i].every_s), s->at[i].retain);
	if (!s->n)
		cli_print(c, "volume %s: no schedule\n", volume);
	return cli_pack(c, "{s:s, s:o}", "volume", volume, "schedules", meta_schedules_encode(s));
}

int cmd_snapshot_schedule(struct cli *c)
{
	const char *volume = c->line.arg[0], *every = cmd_opt(&c->line, "every");
	uint32_t every_s = every ? schedule_parse(every) : 0;
	uint32_t retain = (uint32_t)cmd_opt_number(&c->line, "retain", 0);
	bool off = cmd_opt(&c->line, "off");
	struct meta_schedules now;
	struct meta_volume v;
	int err;

	if (every && !every_s)
		return cli_usage(c,
				 "--every: \"%s\" is not an interval of up to a year, such as 15m, "
				 "1h, 1d or 1w",
				 every);
	if (off ? retain != 0 : !every != !retain)
		return cli_usage(c, off ? "--off takes no --retain" : "give --every with --retain");
	if (cli_check_name(c, volume, "volume name"))
		return CMD_USAGE;
	if (off || every) {
		err = schedule_set(&c->cluster, volume, every_s, retain, &now);
	} else {
		err = cluster_get_volume(&c->cluster, volume, &v);
		now = v.schedules;
		meta_volume_free(&v);
	}
	return cli_result(c, err) ?: show_schedules(c, volume, &now);
}
