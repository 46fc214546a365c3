/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/status.h"

#include <unistd.h>

#include "control/query/daemons.h"
#include "control/query/service.h"
#include "cmd/map.h"
#include "serve/device/device.h"
#include "sys/io/clock.h"

#define WATCH_MS 2000

static int check_query(struct cli *c, int err, const char *name, bool found)
{
	if (err)
		return cli_file_error(c, err, "read", c->conf.run_dir);
	if (name && !found)
		return cli_error(c, -XBD_ENOTFOUND,
				 "no node or export \"%s\" has a control socket in %s", name,
				 c->conf.run_dir);
	return 0;
}

static bool pause_for(struct cli *c, unsigned ms)
{
	for (struct deadline d = {.timeout_ms = ms}; !cluster_wait(&c->cluster, &d);)
		;
	return !process_is_stopping();
}

int status_query(struct cli *c, struct reports *out, const char *name, const char *cmd)
{
	int err = daemons_query(out, c->conf.run_dir, name, cmd);

	return check_query(c, err, name, out->n);
}

/* Scripts that query one daemon, or only the health, should not wait for a rate they do not get. */
static bool shows_rates(struct cli *c)
{
	return !cmd_opt(&c->line, "health") && !(c->line.json && c->line.nargs);
}

/*
 * 0, or CMD_FAILED after a message. before: the daemons at an earlier time. If it is empty and a
 * resync runs, this takes a second to measure the rate.
 */
static int collect(struct cli *c, struct reports *before, struct survey *s)
{
	const char *name = c->line.arg[0];
	int err = survey_query_daemons(s, name);

	if (daemons_are_denied(&s->daemons))
		return cli_error(c, -EPERM,
				 "health unknown: no permission to query the daemons; use sudo");
	if (!before->n && shows_rates(c) && diagnose_is_resyncing(&s->daemons) &&
	    pause_for(c, 1000)) {
		*before = s->daemons;
		(void)daemons_query(&s->daemons, c->conf.run_dir, name, "status");
	}
	survey_all(s, name, c->line.config);
	diagnose_resync_rates(&s->findings, before, &s->daemons);
	if (shows_rates(c) && survey_has_rebuilds(s)) {
		const int64_t since_ms = clock_now_ms();

		if (pause_for(c, 1000))
			survey_time_rebuilds(s, since_ms);
	}
	return check_query(c, err, name,
			   s->daemons.n || s->waiting.n || device_list(name, NULL, 0) ||
				   survey_health(s) ==
					   HEALTH_DOWN || /* the service cannot be queried */
				   (name && service_offers(&c->cluster, name)));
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

		PACK_ITEM(nodes, "{s:s, s:s, s:s, s:s, s:b, s:b, s:s, s:I, s:I, s:I, s:s}", "name",
			  n->name, "address", n->addr, "state",
			  node_state_words[survey_node(s, i).state], "why", live->why, "witness",
			  n->witness, "drained", n->drained, "store", UUID_TEXT(&n->store), "size",
			  BYTES(blocks), "free", BYTES(live->info.blocks_free), "shards",
			  (json_int_t)live->info.shards, "host", survey_node_host(s, i));
	}
	FOR_EACH (v, s->volumes)
		PACK_ITEM(volumes, "{s:s, s:I, s:i, s:s, s:s, s:i, s:s, s:s, s:s*}", "name",
			  v->name, "size", (json_int_t)v->size, "replicas", (int)v->replicas,
			  "state", volume_state_words[v->state], "health", health_words[v->health],
			  "copies", (int)v->complete, "owner", v->owner, "owner_host",
			  v->owner_host, "label", *v->label ? v->label : NULL);
	return json_pack("{s:o, s:o}", "nodes", nodes, "volumes", volumes);
}

static json_t *local_nodes_json(const struct survey *s)
{
	json_auto_t *replies = status_replies_json(&s->daemons, false);
	const struct host_view *self = survey_find_self(s);
	json_t *list = json_deep_copy(replies);

	for (size_t i = 0; i < json_array_size(list); i++)
		PACK_INTO(json_array_get(list, i), "{s:s}", "host", self ? self->name : "");
	return list;
}

/* NULL without the metadata. */
static json_t *manager_json(const struct survey *s)
{
	if (!s->has_upkeep)
		return NULL;
	return json_pack("{s:b, s:b}", "active", s->has_manager, "paused", s->is_manager_paused);
}

json_t *status_json(const struct survey *s)
{
	json_t *list = json_array();

	FOR_EACH (w, s->waiting)
		PACK_ITEM(list, "{s:s, s:s, s:b}", "name", w->name, "why", w->why, "standby",
			  w->standby);
	return json_pack(
		"{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o*, s:o*, s:o, s:o, s:o*, s:O*, s:O*}",
		"health", health_words[survey_health(s)], "exports",
		status_replies_json(&s->daemons, true), "waiting", list, "nodes",
		local_nodes_json(s), "devices", map_list(), "warnings", findings_json(&s->findings),
		"notes", findings_json(&s->notes), "cluster",
		s->nodes.live ? cluster_json(s) : NULL, "etcd", etcd_members_json(&s->etcd),
		"mirrors", mirrors_json(&s->mirrors), "hosts", hosts_json(&s->hosts, &s->volumes),
		"manager", manager_json(s), "remote_clients", s->clients, "backups", s->backups);
}

/* A standby has no status of its volume, but has clients. */
static json_t *named_status_json(struct cli *c, const struct survey *s)
{
	json_auto_t *standby = NULL;
	json_t *status;

	if (s->daemons.n == 1)
		return status_reply_json(s->daemons.at);
	status = status_json(s);
	if (!daemon_call(&c->cluster, "standby", c->line.arg[0], "status", &standby))
		json_object_set(status, "clients", json_object_get(standby, "clients"));
	return status;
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
		if (f->is_consequence && health != HEALTH_DOWN)
			continue;
		if (health && first == f && f->level == health && width < 100)
			width += printf("%s%s", width ? ", " : ": ", f->name);
	}
	putchar('\n');
}

static void print_text(const struct survey *s)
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
	FOR_EACH (w, s->waiting)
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
	int err = collect(c, before, &s);

	if (!err && cmd_opt(&c->line, "watch") && isatty(STDOUT_FILENO))
		fputs("\033[H\033[2J", stdout);
	if (!err && c->line.json)
		cli_json(c, c->line.nargs ? named_status_json(c, &s) : status_json(&s));
	else if (!err && cmd_opt(&c->line, "health"))
		print_headline(&s);
	else if (!err)
		print_text(&s);
	*health = survey_health(&s);
	reports_free(before);
	*before = s.daemons;
	s.daemons = (struct reports){0};
	survey_free(&s);
	return err;
}

int cmd_status(struct cli *c)
{
	struct reports before = {0};
	enum health health;
	int err = show(c, &before, &health);

	while (!err && cmd_opt(&c->line, "watch")) {
		if (!isatty(STDOUT_FILENO) && !c->line.json)
			putchar('\n');
		/* fflush() fails if the reader is gone */
		err = fflush(stdout) || !pause_for(c, WATCH_MS) ? CMD_FAILED
								: show(c, &before, &health);
	}
	reports_free(&before);
	if (err || cmd_opt(&c->line, "health"))
		return err ? err : health_exit_codes[health];
	return cmd_opt(&c->line, "check") && health ? CMD_FAILED : CMD_OK;
}
