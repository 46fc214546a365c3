/* SPDX-License-Identifier: BSD-2-Clause */
/* snapshot create, snapshot delete, snapshot schedule */
#include <stdio.h>
#include <string.h>

#include "base/time.h"
#include "cluster/claim.h"
#include "cluster/pins.h"
#include "cluster/schedule.h"
#include "cluster/view_plan.h"
#include "cmd/cli.h"
#include "meta/schedules.h"

int cli_load_snapshot(struct cli *c, bool is_optional, struct nodes *nodes, struct meta_volume *v,
		      char name[XBD_NAME_MAX + 1])
{
	const char *arg = c->line.arg[0];
	char volume[XBD_NAME_MAX + 1];
	int found = view_plan_parse(&c->cluster, arg, volume, name);

	if (found < 0)
		return cli_usage(c, "%s", c->cluster.why);
	if (!found && !is_optional)
		return cli_usage(c, "name the snapshot as VOLUME@NAME, such as %s@monday", arg);
	if (!found)
		name[0] = 0;
	return cli_load_volume(c, found ? volume : arg, nodes, v);
}

static int with_snapshot(struct cli *c, int (*fn)(struct cli *c, struct stepper *r,
						  const struct meta_volume *v, const char *name))
{
	char name[XBD_NAME_MAX + 1];
	struct meta_volume v;
	struct nodes nodes = {0};
	struct stepper r = cli_stepper(c, &nodes);
	int err = cli_load_snapshot(c, false, &nodes, &v, name);

	if (err)
		return err;
	err = fn(c, &r, &v, name);
	meta_volume_free(&v);
	nodes_free(&nodes);
	return err;
}

static int create_snapshot(struct cli *c, struct stepper *r, const struct meta_volume *v,
			   const char *name)
{
	struct snapshot_taken taken;

	if (cli_result(c, snapshot_create(r, v, name, false, &taken)))
		return CMD_FAILED;
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s, s:s, s:I, s:I}", "volume", v->name, "name",
					  name, "id", cli_uuid(&taken.id), "created",
					  (json_int_t)(taken.time_ns / NS_S), "take_us",
					  (json_int_t)taken.take_us));
	printf("snapshot %s@%s: created\n", v->name, name);
	return CMD_OK;
}

int cmd_snapshot_create(struct cli *c)
{
	return with_snapshot(c, create_snapshot);
}

static int delete_snapshot(struct cli *c, struct stepper *r, const struct meta_volume *v,
			   const char *name)
{
	int is_needed = snapshot_delete(r, v, name, NULL);

	if (is_needed < 0)
		return cli_result(c, is_needed);
	if (meta_is_clone(v) &&
	    (nodes_ask(&c->cluster, (struct nodes *)r->nodes) || pins_review(r, v, false)))
		cli_note("the parent's snapshot is released later: %s", c->cluster.why);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:s, s:b, s:b}", "volume", v->name, "name", name,
					  "deleted", true, "still_needed", is_needed));
	printf("snapshot %s@%s: deleted%s\n", v->name, name,
	       is_needed ? "; its data stays while a clone or rollback needs it" : "");
	return CMD_OK;
}

int cmd_snapshot_delete(struct cli *c)
{
	return with_snapshot(c, delete_snapshot);
}

static int show_schedules(struct cli *c, const char *volume, const struct meta_schedules *s)
{
	json_t *claims = NULL;

	if (s->n && !claims_load(&c->cluster, &claims) &&
	    !claims_find(claims, &(struct claim){CLAIM_MANAGER}))
		cli_note("no manager runs, so no snapshots are taken: run \"systemctl enable --now "
			 "xbd-manager\"");
	json_decref(claims);
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:o}", "volume", volume, "schedules",
					  meta_schedules_encode(s)));
	for (uint32_t i = 0; i < s->n; i++)
		printf("volume %s: a snapshot every %s, retaining %u\n", volume,
		       SCHEDULE_TEXT(s->at[i].every_s), s->at[i].retain);
	if (!s->n)
		printf("volume %s: no schedule\n", volume);
	return CMD_OK;
}

int cmd_snapshot_schedule(struct cli *c)
{
	const char *every = cmd_opt(&c->line, "every");
	uint32_t every_s = every ? schedule_parse(every) : 0;
	uint32_t retain = (uint32_t)cmd_opt_number(&c->line, "retain", 0);
	bool off = cmd_opt(&c->line, "off");
	struct meta_schedules now;
	struct meta_volume v;
	struct nodes nodes = {0};
	struct stepper r = cli_stepper(c, &nodes);
	int err;

	if (every && !every_s)
		return cli_usage(c,
				 "--every: \"%s\" is not an interval of up to a year, such as 15m, "
				 "1h, 1d or 1w",
				 every);
	if (off ? retain != 0 : !every != !retain)
		return cli_usage(c, "give --every with --retain, or --off without --retain");
	err = cli_load_volume(c, c->line.arg[0], &nodes, &v);
	if (err)
		return err;
	now = v.schedules;
	if (off || every)
		err = cli_result(c, schedule_set(&r, &v, every_s, retain, &now));
	err = err ?: show_schedules(c, v.name, &now);
	meta_volume_free(&v);
	nodes_free(&nodes);
	return err;
}
