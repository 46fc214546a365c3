/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd host: this machine as a storage server with several disks. */
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/cluster.h"
#include "cmd/host.h"
#include "ops/host/apply.h"
#include "ops/host/nics.h"
#include "ops/host/record.h"
#include "ops/unit.h"
#include "sys/io/file.h"

/* ctx: a list for --json, or NULL. The next step may cut off the terminal for some seconds. */
static void tell_line(void *ctx, const char *line)
{
	if (ctx) {
		json_array_append_new(ctx, json_string(line));
	} else {
		puts(line);
		fflush(stdout);
	}
}

/* ctx: the command. */
static void tell_step(void *ctx, const char *line)
{
	const struct cli *c = ctx;

	fprintf(cli_steps(c), "%s\n", line);
	fflush(cli_steps(c));
}

static struct nics describe_nics(const struct cli *c, const struct apply *a)
{
	return (struct nics){.conf = &c->conf,
			     .config = c->line.config,
			     .tell = a->tell,
			     .ctx = a->ctx,
			     .dry_run = a->dry_run};
}

struct setup cli_setup(struct cli *c)
{
	return (struct setup){.cl = &c->cluster,
			      .conf = &c->conf,
			      .config = c->line.config,
			      .is_managed = cli_is_managed(c),
			      .tell = tell_step,
			      .ctx = c};
}

static int read_machine(struct cli *c, struct machine *m)
{
	const struct setup u = cli_setup(c);

	cli_default_listen(c);
	return cli_result(c, machine_read(&u, m));
}

int cmd_host_plan(struct cli *c)
{
	AUTO(machine) m = {0};

	return read_machine(c, &m) ?: host_show(c, m.host);
}

/* NULL = it does not run. */
static const struct daemon_status *find_node(const struct reports *daemons, const char *name)
{
	const struct report *r = reports_find(daemons, "node", name);

	return r ? r->status : NULL;
}

/* cards_only: for a pause, which keeps the settings and VLAN tag stripping as they are. */
static int undo(struct cli *c, bool cards_only)
{
	struct apply a = {.tell = tell_line,
			  .dry_run = cmd_opt(&c->line, "dry-run"),
			  .cards_only = cards_only};
	char dir[CONF_PATH_MAX];
	struct nics n;
	int err = CMD_OK;

	a.ctx = c->line.json ? json_array() : NULL;
	n = describe_nics(c, &a);
	if (cards_only || !geteuid())
		err = nics_detach(&n, !cards_only);
	if (err)
		err = cli_error(c, system_error(err), "%s", n.why);
	else if (!conf_node_dir(c->line.config, dir, sizeof(dir)) && apply_undo(&a, dir))
		err = cli_fail(c, "%s", a.why);
	cli_pack(c, "{s:b, s:o?}", "dry_run", a.dry_run, "steps", a.ctx);
	return err;
}

/* A node without its settings would not start again, and that shows only at the next boot. */
static int check_no_node_is_enabled(struct cli *c)
{
	char dir[CONF_PATH_MAX], why[CONF_WHY_MAX], unit[XBD_NAME_MAX + 16];
	json_auto_t *record = NULL;
	const char *name;
	json_t *store;

	if (!unit_has_systemd() || conf_node_dir(c->line.config, dir, sizeof(dir)))
		return CMD_OK;
	record = record_load(dir, why, sizeof(why));
	if (!record)
		return cli_error(c, -XBD_ECONFIG, "%s", why);
	json_object_foreach(json_object_get(record, "stores"), name, store)
	{
		snprintf(unit, sizeof(unit), "xbdd@%s.service", name);
		if (!unit_control("is-enabled", unit))
			return cli_error(
				c, -EBUSY,
				"node %s could not start without its settings: \"xbd host "
				"pause\" restores only the NICs; to give the node up, drain "
				"and remove it, and run \"systemctl disable --now xbdd@%s\"",
				name, name);
	}
	return CMD_OK;
}

int cmd_host_undo(struct cli *c)
{
	return check_no_node_is_enabled(c) ?: undo(c, false);
}

int cmd_host_pause(struct cli *c)
{
	int err = undo(c, true);

	if (!err && !cmd_opt(&c->line, "dry-run"))
		cli_print(c, "XDP is paused until \"xbd host resume\" or the next boot; the nodes "
			     "use UDP\n");
	return err;
}

int host_restore_rules(struct cli *c, struct apply *a)
{
	AUTO(machine) m = {0};
	int err;

	if (!host_is_applied(c->line.config))
		return 0;
	a->cards_only = true;
	err = read_machine(c, &m);
	a->host = m.host;
	if (err)
		snprintf(a->why, sizeof(a->why), "the stores' settings cannot be read");
	return err ?: apply_plan(a);
}

int cmd_host_resume(struct cli *c)
{
	struct apply a = {.tell = tell_line, .dry_run = cmd_opt(&c->line, "dry-run")};
	struct nics n;
	int err;

	a.ctx = c->line.json ? json_array() : NULL;
	n = describe_nics(c, &a);
	err = nics_attach(&n, true);
	if (err)
		err = cli_error(c, system_error(err), "%s", n.why);
	else if (host_restore_rules(c, &a))
		err = cli_fail(c, "no flow rules: %s; run \"xbd host apply\"", a.why);
	else if (!a.dry_run)
		cli_print(c, "XDP is not paused; \"xbd doctor\" shows what the nodes use\n");
	cli_pack(c, "{s:b, s:o?}", "dry_run", a.dry_run, "steps", a.ctx);
	return err;
}

int cmd_host_apply(struct cli *c)
{
	struct apply a = {.tell = tell_line,
			  .dry_run = cmd_opt(&c->line, "dry-run"),
			  .cards_only = cmd_opt(&c->line, "cards")};
	const struct setup u = cli_setup(c);
	AUTO(machine) m = {0};
	int err;

	a.ctx = c->line.json ? json_array() : NULL;
	err = read_machine(c, &m);
	a.host = m.host;
	err = err ?: cli_result(c, machine_apply(&u, &a));
	cli_pack(c, "{s:b, s:o?}", "dry_run", a.dry_run, "steps", a.ctx);
	if (!err && !a.dry_run)
		machine_note_restarts(&u, &m, &a);
	return err;
}

/* ---- doctor ---------------------------------------------------------------------------------- */

static void add_problem(void *ctx, const char *line)
{
	FINDINGS_ADD(ctx, HOST_PLAN_NOT_APPLIED, .cause = line);
}

/* A daemon that was started before its settings were written, or by hand. */
static void check_cpu(const struct server_seat *seat, const struct daemon_status *s,
		      struct findings *l)
{
	cpu_set_t set;

	if (s && seat->cpu >= 0 && seat->cpu < CPU_SETSIZE &&
	    !sched_getaffinity((pid_t)s->pid, sizeof(set), &set) &&
	    (CPU_COUNT(&set) != 1 || !CPU_ISSET((size_t)seat->cpu, &set)))
		FINDINGS_ADD(l, HOST_CPU_MISMATCH, .node = seat->name, .n = NUMBER(seat->cpu));
}

void host_find_problems(struct cli *c, const struct reports *daemons, struct findings *l)
{
	struct apply a = {.host = calloc(1, sizeof(*a.host)), .tell = add_problem, .ctx = l};
	char why[CONF_WHY_MAX];

	if (a.host && host_is_applied(c->line.config)) {
		if (host_read(a.host, &c->conf, c->line.config, daemons, why, sizeof(why))) {
			FINDINGS_ADD(l, HOST_PLAN_INVALID, .cause = why);
		} else {
			apply_check(&a);
			for (size_t i = 0; i < a.host->plan.seats; i++)
				check_cpu(&a.host->plan.seat[i],
					  find_node(daemons, a.host->plan.seat[i].name), l);
		}
		host_free(a.host);
	}
	free(a.host);
}
