/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/status.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cluster/daemons.h"
#include "cmd/map.h"
#include "cmd/out.h"
#include "cmd/waiting.h"
#include "frontend/nbd/credentials.h"
#include "frontend/nbd/server.h"
#include "io/clock.h"

#define WATCH_MS 2000

static int check_query(const struct cli *c, int err, const char *name, bool found)
{
	if (err)
		return cli_fail(c, "cannot read %s: %s", c->conf.run_dir, strerror(-err));
	if (name && !found)
		return cli_fail(c, "no node or export \"%s\" has a control socket in %s", name,
				c->conf.run_dir);
	return 0;
}

int status_query(const struct cli *c, struct reports *out, const char *name, const char *cmd)
{
	int err = daemons_query(out, c->conf.run_dir, name, cmd);

	return check_query(c, err, name, out->n);
}

static void check_certificate(struct survey *s, const char *setting, const char *path)
{
	struct tls_expiry expiry;
	int64_t now = time(NULL);
	char why[NBD_WHY], file[CONF_PATH_MAX + 32];

	if (!*path)
		return;
	snprintf(file, sizeof(file), "%s (%s)", path, setting);
	if (tls_certificates_expiry(path, &expiry, why))
		FINDINGS_ADD(survey_about_host(s), ETCD_CERTIFICATE_INVALID, .other = setting,
			     .reason = why);
	else if (now >= expiry.renew_at)
		diagnose_expiry(survey_about_host(s), file, expiry.at - now);
}

/* What only the whole host's status covers. */
static void check_host(struct cli *c, struct survey *s, bool has_daemons)
{
	enum health impact = HEALTH_DOWN;

	survey_cluster(s);
	if (c->cluster.meta ? meta_is_remote(c->cluster.meta)
			    : !strncmp(c->conf.meta, "etcd:", 5)) {
		check_certificate(s, "etcd.ca_file", c->conf.etcd.ca_file);
		check_certificate(s, "etcd.cert_file", c->conf.etcd.cert_file);
	}
	if (has_daemons)
		return;
	for (size_t i = 0; s->nodes.live && i < s->nodes.n; i++)
		if (survey_node(s, i).state <= NODE_UNKNOWN) /* it runs, or may run */
			impact = HEALTH_DEGRADED;
	survey_about_host(s)->impact = impact;
	FINDINGS_ADD(&s->findings, NO_DAEMONS, .path = c->conf.run_dir);
}

/* Scripts that query one daemon, or only the health, should not wait for a rate they do not get. */
static bool shows_rates(const struct cli *c)
{
	return !cmd_opt(&c->line, "health") && !(c->line.json && c->line.nargs);
}

/*
 * 0, or CMD_FAILED after a message. before: the daemons at an earlier time. If it is empty and a
 * resync runs, this takes a second to measure the rate.
 */
static int collect(struct cli *c, struct reports *before, struct survey *s,
		   struct waiting_list *waiting)
{
	const char *name = c->line.arg[0];
	int err = daemons_query(&s->daemons, c->conf.run_dir, name, "status");

	waiting_list(waiting, c->conf.run_dir, name);
	if (check_query(c, err, name, s->daemons.n || waiting->n))
		return CMD_FAILED;
	if (daemons_are_denied(&s->daemons))
		return cli_fail(c, "health unknown: no permission to query the daemons; use sudo");
	if (!before->n && shows_rates(c) && diagnose_is_resyncing(&s->daemons)) {
		*before = s->daemons;
		clock_sleep_ms(1000);
		(void)daemons_query(&s->daemons, c->conf.run_dir, name, "status");
	}
	if (!name)
		daemons_find_absent(&s->daemons, c->line.config);
	survey_daemons(s);
	diagnose_resync_rates(&s->findings, before, &s->daemons);
	if (!name)
		check_host(c, s, s->daemons.n || waiting->n);
	FOR_EACH (w, *waiting) {
		findings_about(&s->findings, "export", w->name, HEALTH_GOOD);
		if (!w->standby)
			FINDINGS_ADD(&s->findings, EXPORT_WAITING, .reason = w->why);
	}
	return 0;
}

json_t *status_reply_json(const struct report *r)
{
	if (r->status || r->reply)
		return json_incref(r->status ? r->status->json : r->reply);
	return json_pack("{s:s, s:s, s:s, s:s, s:o*}", "kind", r->kind, "name", r->name, "error",
			 r->why, "health", health_words[health_of_daemon(r)], "denied",
			 r->err == -EACCES ? json_true() : NULL);
}

json_t *status_replies_json(const struct reports *daemons, bool exports)
{
	json_t *list = json_array();

	FOR_EACH (r, *daemons)
		if (r->export == exports)
			json_array_append_new(list, status_reply_json(r));
	return list;
}

static json_t *cluster_json(const struct survey *s)
{
	json_t *nodes = json_array(), *volumes = json_array();

	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct meta_node *n = &s->nodes.node[i];
		const struct node_live *live = &s->nodes.live[i];
		uint64_t blocks = live->answers ? live->info.blocks : n->blocks;

		json_array_append_new(
			nodes, json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:s, s:I, s:I, s:I}",
					 "name", n->name, "address", n->addr, "state",
					 node_state_words[survey_node(s, i).state], "why",
					 live->why, "witness", n->witness, "drained", n->drained,
					 "store", cli_uuid(&n->store), "size",
					 (json_int_t)(blocks * XBD_BLOCK_SIZE), "free",
					 (json_int_t)(live->info.blocks_free * XBD_BLOCK_SIZE),
					 "shards", (json_int_t)live->info.shards));
	}
	FOR_EACH (v, s->volumes)
		json_array_append_new(
			volumes,
			json_pack("{s:s, s:I, s:i, s:s, s:s, s:i, s:s}", "name", v->name, "size",
				  (json_int_t)v->size, "replicas", (int)v->replicas, "state",
				  volume_state_words[v->state], "health", health_words[v->health],
				  "copies", (int)v->complete, "owner", v->owner));
	return json_pack("{s:o, s:o}", "nodes", nodes, "volumes", volumes);
}

static json_t *host_status_json(const struct survey *s, const struct waiting_list *waiting)
{
	json_t *list = json_array();

	FOR_EACH (w, *waiting)
		json_array_append_new(list, json_pack("{s:s, s:s, s:b}", "name", w->name, "why",
						      w->why, "standby", w->standby));
	return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o*}", "health",
			 health_words[survey_health(s)], "exports",
			 status_replies_json(&s->daemons, true), "waiting", list, "nodes",
			 status_replies_json(&s->daemons, false), "devices", map_list(), "warnings",
			 findings_json(&s->findings), "notes", findings_json(&s->notes), "cluster",
			 s->nodes.live ? cluster_json(s) : NULL);
}

/* Ends with the subjects that are worst off, as far as they fit. */
static void print_headline(const struct survey *s)
{
	enum health health = survey_health(s);
	int width = 0;

	printf("%s%s%s: %s", health ? out_red() : "", health_words[health], out_plain(),
	       health_meanings[health]);
	FOR_EACH (f, s->findings) {
		const struct finding *first = s->findings.at;

		while (first < f && (first->level != health || strcmp(first->name, f->name)))
			first++;
		if (health && first == f && f->level == health && width < 100)
			width += printf("%s%s", width ? ", " : ": ", f->name);
	}
	putchar('\n');
}

static void print_text(const struct survey *s, const struct waiting_list *waiting)
{
	const char *heading = "\nstandby exports:\n";
	json_t *devices = map_list();

	print_headline(s);
	status_print_findings(&s->findings);
	status_print_tables(s);
	if (json_array_size(devices))
		putchar('\n');
	map_print(devices);
	json_decref(devices);
	FOR_EACH (w, *waiting)
		if (w->standby) {
			printf("%s  %s: %s\n", heading, w->name, w->why);
			heading = "";
		}
	status_print_notes(s);
}

/* 0, or CMD_FAILED after a message. Leaves the daemons' status in *before for the next call. */
static int show(struct cli *c, struct reports *before, enum health *health)
{
	struct survey s = {.cl = &c->cluster};
	struct waiting_list waiting;
	int err = collect(c, before, &s, &waiting);

	if (!err && cmd_opt(&c->line, "watch") && isatty(STDOUT_FILENO))
		fputs("\033[H\033[2J", stdout);
	if (!err && c->line.json)
		cli_json(c->line.nargs && s.daemons.n == 1 ? status_reply_json(s.daemons.at)
							   : host_status_json(&s, &waiting));
	else if (!err && cmd_opt(&c->line, "health"))
		print_headline(&s);
	else if (!err)
		print_text(&s, &waiting);
	*health = survey_health(&s);
	reports_free(before);
	*before = s.daemons;
	s.daemons = (struct reports){0};
	survey_free(&s);
	free(waiting.at);
	return err;
}

int cmd_status(struct cli *c)
{
	static const int exit_codes[] = {[HEALTH_GOOD] = CMD_OK,
					 [HEALTH_DEGRADED] = CMD_FAILED,
					 [HEALTH_UNKNOWN] = CMD_FAILED,
					 [HEALTH_AT_RISK] = CMD_AT_RISK,
					 [HEALTH_DOWN] = CMD_DOWN};
	struct reports before = {0};
	enum health health;
	int err = show(c, &before, &health);

	while (!err && cmd_opt(&c->line, "watch")) {
		if (!isatty(STDOUT_FILENO) && !c->line.json)
			putchar('\n');
		err = fflush(stdout) ? CMD_FAILED : 0; /* the reader is gone */
		if (!err) {
			clock_sleep_ms(WATCH_MS);
			err = show(c, &before, &health);
		}
	}
	reports_free(&before);
	if (err || cmd_opt(&c->line, "health"))
		return err ? err : exit_codes[health];
	return cmd_opt(&c->line, "check") && health ? CMD_FAILED : CMD_OK;
}
