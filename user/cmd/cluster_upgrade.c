/* SPDX-License-Identifier: BSD-2-Clause */
/* cluster upgrade */
#include "observe/survey/survey.h"
#include "ops/members/upgrade.h"
#include "cmd/cluster.h"

#define TIMEOUT_S 3600u

static bool is_repair(const struct finding *f)
{
	return f->code == FINDING_REPLICAS_RESYNCING || f->code == FINDING_SNAPSHOTS_RESYNCING ||
	       f->code == FINDING_REPLICAS_RESYNCING_ELSEWHERE ||
	       f->code == FINDING_REPLICAS_INCOMPLETE || f->code == FINDING_SNAPSHOTS_INCOMPLETE;
}

/* In the words of "xbd status", where it has some for this subject. */
static void obstruct(struct upgrade_plan *p, const struct survey *s, const char *kind,
		     const char *name, const char *state)
{
	FOR_EACH (f, s->findings)
		if (f->level && !strcmp(f->kind, kind) && !strcmp(f->name, name)) {
			UPGRADE_OBSTRUCT(p, kind, name, "%s %s: %s; %s", kind, name, f->cause,
					 f->remedy);
			p->is_repairing |= is_repair(f);
		}
	UPGRADE_OBSTRUCT(p, kind, name, "%s %s is %s: see \"xbd status\"", kind, name, state);
}

/* Only redundancy counts: the overall health is degraded as long as the versions differ. */
static void survey_redundancy(struct cluster *cl, struct upgrade_plan *p)
{
	AUTO(survey) s = {.cl = cl};

	survey_cluster(&s);
	FOR_EACH (f, s.findings)
		if (f->code == FINDING_METADATA_UNAVAILABLE)
			UPGRADE_OBSTRUCT(p, "metadata", "", "%s; %s", f->cause, f->remedy);
	for (size_t i = 0; s.nodes.live && i < s.nodes.n; i++) {
		const struct node_view n = survey_node(&s, i);

		if (n.state != NODE_RUNNING || n.hung)
			obstruct(p, &s, "node", n.name,
				 n.hung ? "hung" : node_state_words[n.state]);
		p->is_repairing |= n.state == NODE_OPENING;
	}
	FOR_EACH (v, s.volumes)
		if (v->health)
			obstruct(p, &s, "volume", v->name, health_words[v->health]);
}

/* Adds the daemons to the table, and returns them as JSON. */
static json_t *list_daemons(const json_t *daemons, const char *action, struct out *table)
{
	json_t *list = json_array();

	FOR_ITEMS (d, daemons) {
		const char *reason = json_string_value(json_object_get(d, "reason"));

		OUT_ROW(table, get_text(d, "host"), get_text(d, "unit"), get_text(d, "outdated"),
			reason ? FORMAT("%s: %s", action, reason) : action);
		PACK_ITEM(list, "{s:s, s:s, s:s, s:s*}", "host", get_text(d, "host"), "unit",
			  get_text(d, "unit"), "outdated", get_text(d, "outdated"), "reason",
			  reason);
	}
	return list;
}

static void print_result(struct cli *c, const struct upgrade *u, bool has_ended)
{
	struct out *table = OUT_NEW("HOST", "UNIT", "OUTDATED", "ACTION");
	json_t *restarted = list_daemons(u->restarted, u->dry_run ? "restart" : "restarted", table);
	json_t *spared = list_daemons(u->plan.spared, "spared", table);

	c->cluster.has_changed |= json_array_size(restarted) != 0;
	cli_table(c, table);
	if (has_ended && json_array_size(spared))
		cli_print(c,
			  "to restart spared exports, stop their clients and repeat the command; "
			  "if the clients reconnect, add --restart-exports VOLUME,...\n");
	else if (has_ended && !json_array_size(u->plan.old_hosts) &&
		 !json_object_size(u->tolerated) && (!u->dry_run || !json_array_size(restarted)))
		cli_print(c, "all daemons run the installed programs with the current settings\n");
	cli_pack(c, "{s:b, s:o, s:o, s:O}", "dry_run", u->dry_run, "restarted", restarted, "spared",
		 spared, "old_hosts", u->plan.old_hosts);
	fflush(stdout);
}

/* A mistyped name would match no unit. The upgrade itself reports other errors. */
static int check_exports(struct cli *c, const char *list)
{
	char name[2 * XBD_NAME_MAX];
	int err = 0;

	while (!err && list_next(&list, name, sizeof(name))) {
		AUTO(meta_volume) v = {0};

		if (strcmp(name, "all") && !strchr(name, '@'))
			err = cluster_get_volume(&c->cluster, name, &v);
	}
	return err == -XBD_ENOTFOUND ? cli_error(c, err, "--restart-exports: %s", c->cluster.why)
				     : 0;
}

int cmd_cluster_upgrade(struct cli *c)
{
	AUTO(site) s = {0};
	AUTO(upgrade)
	u = {.cl = &c->cluster,
	     .survey = survey_redundancy,
	     .exports = cmd_opt(&c->line, "restart-exports"),
	     .timeout_s = (unsigned)cmd_opt_number(&c->line, "timeout", TIMEOUT_S),
	     .dry_run = cmd_opt(&c->line, "dry-run"),
	     .force = cmd_opt(&c->line, "force")};
	int err = cli_open_site(c, &s) ?: check_exports(c, u.exports);

	if (err)
		return err;
	err = members_upgrade(&s, &u);
	if (u.plan.pending)
		print_result(c, &u, !err || err == -EOPNOTSUPP);
	return cli_site_result(c, &s, err);
}
