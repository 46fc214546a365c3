/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/status.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cluster/daemons.h"
#include "cluster/health.h"
#include "cmd/key.h"
#include "cmd/map.h"
#include "cmd/out.h"
#include "cmd/resync.h"
#include "cmd/status_show.h"
#include "cmd/survey.h"
#include "cmd/waiting.h"
#include "cmd/warn.h"
#include "io/clock.h"

#define WATCH_S 2

/* All that one look finds. */
struct look {
	json_t *daemons, *warnings;
	json_t *waiting; /* exports, see waiting.h */
	json_t *cluster; /* NULL without the cluster's records, or if one daemon is asked for */
	enum health health;
};

static void release_look(struct look *l)
{
	json_decref(l->daemons);
	json_decref(l->warnings);
	json_decref(l->waiting);
	json_decref(l->cluster);
}

/* Without a daemon nobody knows how this host's volumes are, unless the nodes tell. */
static void warn_of_nothing(const struct cli *c, struct look *l)
{
	bool answers = false;
	char host[64] = "", text[512];
	const json_t *n;
	size_t i;

	json_array_foreach(json_object_get(l->cluster, "nodes"), i, n)
	{
		answers |= !strcmp(daemon_text(n, "state"), "running");
	}
	(void)gethostname(host, sizeof(host) - 1);
	snprintf(
		text, sizeof(text),
		"nothing of xbd runs here: no daemon has a control socket in %s. Start the storage "
		"daemon or the export; \"journalctl -b -g xbd\" may say why it ended",
		c->conf.run_dir);
	json_array_append_new(l->warnings,
			      json_pack("{s:s, s:s, s:s, s:s}", "kind", "host", "name", host,
					"text", text, "level",
					health_word(answers ? HEALTH_DEGRADED : HEALTH_DOWN)));
}

/* An export that waits until another host ends is as it should be; others lack something. */
static void warn_of_waiting(struct look *l)
{
	char text[1400];
	const json_t *w;
	size_t i;

	json_array_foreach(l->waiting, i, w)
	{
		if (daemon_true(w, "standby"))
			continue;
		snprintf(text, sizeof(text), "it serves nothing yet, but waits: %s",
			 daemon_text(w, "why"));
		json_array_append_new(l->warnings,
				      json_pack("{s:s, s:s, s:s, s:s}", "kind", "export", "name",
						daemon_text(w, "name"), "text", text, "level",
						health_word(HEALTH_DOWN)));
	}
}

/* key: the member that has the word. */
static enum health find_worst(const json_t *list, const char *key)
{
	enum health worst = HEALTH_GOOD;
	const json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
	{
		enum health h = health_find(daemon_text(o, key));

		worst = h > worst ? h : worst;
	}
	return worst;
}

static enum health judge(const struct look *l)
{
	enum health warned = find_worst(l->warnings, "level");
	enum health volumes = find_worst(json_object_get(l->cluster, "volumes"), "health");

	return volumes > warned ? volumes : warned;
}

/* Scripts that ask one daemon, or only for the health, shall not wait for what they do not get. */
static bool shows_rates(const struct cli *c)
{
	return !cmd_opt(&c->line, "health") && !(c->line.json && c->line.nargs);
}

/*
 * 0, or CMD_FAILED after a message. before: the daemons at an earlier look, or NULL; then, if there
 * is a resync, this takes a second to find out how fast it is.
 */
static int take_look(struct cli *c, const json_t *before, struct look *l)
{
	const char *problem, *name = c->line.arg[0];
	json_t *first = NULL;

	*l = (struct look){.daemons = daemons_ask(c->conf.run_dir, "status", name, &problem)};
	l->waiting = waiting_list(c->conf.run_dir, name);
	if (problem || (name && !json_array_size(l->daemons) && !json_array_size(l->waiting))) {
		release_look(l);
		if (problem)
			return cli_fail(c, "cannot read %s: %s", c->conf.run_dir, problem);
		return cli_fail(c, "no node or export \"%s\" has a control socket in %s", name,
				c->conf.run_dir);
	}
	if (daemons_are_denied(l->daemons)) {
		release_look(l);
		return cli_fail(c, "only the user that runs the daemons may ask them: use sudo");
	}
	if (!before && shows_rates(c) && resync_is_running(l->daemons)) {
		before = first = l->daemons;
		clock_sleep_ms(1000);
		l->daemons = daemons_ask(c->conf.run_dir, "status", name, &problem);
	}
	key_explain(c, l->daemons);
	l->warnings = warn_all(l->daemons);
	if (before)
		resync_add_rates(l->warnings, before, l->daemons);
	json_decref(first);
	if (!name)
		l->cluster = survey_cluster(c, l->daemons, l->warnings);
	warn_of_waiting(l);
	if (!json_array_size(l->daemons) && !json_array_size(l->waiting))
		warn_of_nothing(c, l);
	l->health = judge(l);
	return 0;
}

static json_t *list_of(const json_t *daemons, const char *kind)
{
	json_t *list = json_array(), *d;
	size_t i;

	json_array_foreach((json_t *)daemons, i, d)
	{
		json_t *answer = json_object_get(d, "answer");

		if (!strcmp(daemon_text(d, "kind"), kind))
			json_array_append(list, answer ? answer : d);
	}
	return list;
}

static void print_json(const struct cli *c, const struct look *l)
{
	json_t *one = json_array_get(l->daemons, 0), *answer = json_object_get(one, "answer");

	if (c->line.nargs && json_array_size(l->daemons) == 1)
		cli_json(json_incref(answer ? answer : one));
	else
		cli_json(json_pack("{s:s, s:o, s:O, s:o, s:o, s:O, s:O*}", "health",
				   health_word(l->health), "exports", list_of(l->daemons, "export"),
				   "waiting", l->waiting, "nodes", list_of(l->daemons, "node"),
				   "devices", map_list(), "warnings", l->warnings, "cluster",
				   l->cluster));
}

/* Volumes that are block devices of this host, whether their exports run or not. */
static void print_devices(void)
{
	json_t *devices = map_list();

	if (json_array_size(devices))
		putchar('\n');
	map_print(devices);
	json_decref(devices);
}

/* Those that need nobody; warnings tell of the others. */
static void print_standbys(const json_t *waiting)
{
	bool first = true;
	const json_t *w;
	size_t i;

	json_array_foreach(waiting, i, w)
	{
		if (!daemon_true(w, "standby"))
			continue;
		printf("%s  %s: %s\n", first ? "\nexports that stand by:\n" : "",
		       daemon_text(w, "name"), daemon_text(w, "why"));
		first = false;
	}
}

/* "vol0, node2": what is worst off. */
static void worst_names(const struct look *l, char *buf, size_t size)
{
	const json_t *w;
	size_t i, at = 0;

	buf[0] = 0;
	json_array_foreach(l->warnings, i, w)
	{
		const char *name = daemon_text(w, "name");

		if (health_find(daemon_text(w, "level")) != l->health || strstr(buf, name) ||
		    at + strlen(name) + 3 > size)
			continue;
		at += (size_t)snprintf(buf + at, size - at, "%s%s", at ? ", " : "", name);
	}
}

static void print_headline(const struct look *l)
{
	char names[120];

	worst_names(l, names, sizeof(names));
	printf("%s%s%s: %s%s%s\n", l->health ? out_red() : "", health_word(l->health), out_plain(),
	       health_text(l->health), *names ? ": " : "", names);
}

static void print_text(const struct look *l)
{
	print_headline(l);
	status_print_warnings(l->warnings);
	status_print_tables(l->daemons, l->cluster);
	print_devices();
	print_standbys(l->waiting);
	status_print_access(l->daemons);
	status_print_notes(l->daemons);
}

static void show(const struct cli *c, const struct look *l)
{
	if (c->line.json)
		print_json(c, l);
	else if (cmd_opt(&c->line, "health"))
		print_headline(l);
	else
		print_text(l);
}

/* Until it is ended. */
static int watch(struct cli *c)
{
	bool terminal = isatty(STDOUT_FILENO);
	json_t *before = NULL;
	struct look l;
	int err;

	for (;;) {
		err = take_look(c, before, &l);
		json_decref(before);
		if (err)
			return err;
		if (terminal)
			fputs("\033[H\033[2J", stdout);
		show(c, &l);
		if (!terminal && !c->line.json)
			putchar('\n');
		if (fflush(stdout)) /* whoever read it is gone */
			return CMD_FAILED;
		before = json_incref(l.daemons);
		release_look(&l);
		clock_sleep_ms(WATCH_S * 1000ull);
	}
}

static int exit_status(const struct cli *c, const struct look *l)
{
	static const int of_health[] = {
		[HEALTH_GOOD] = CMD_OK,
		[HEALTH_DEGRADED] = CMD_FAILED,
		[HEALTH_AT_RISK] = CMD_AT_RISK,
		[HEALTH_DOWN] = CMD_DOWN,
	};

	if (cmd_opt(&c->line, "health"))
		return of_health[l->health];
	return cmd_opt(&c->line, "check") && l->health ? CMD_FAILED : CMD_OK;
}

int cmd_status(struct cli *c)
{
	struct look l;
	int err;

	if (cmd_opt(&c->line, "watch"))
		return watch(c);
	err = take_look(c, NULL, &l);
	if (err)
		return err;
	show(c, &l);
	err = exit_status(c, &l);
	release_look(&l);
	return err;
}
