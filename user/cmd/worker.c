/* SPDX-License-Identifier: BSD-2-Clause */
/* worker add, remove and list */
#include "base/json_text.h"
#include "cmd/cli.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/query/workers.h"
#include "serve/export/worker.h"

#define ADD_S	  60u
#define REMOVE_MS (VOLUME_STOP_MS + 30000u)
#define POLL_MS	  50u

struct change {
	struct cli *c;
	json_t *workers; /* as from workers_list(); only without --worker */
	json_t *begun;	 /* the worker's name, by volume */
	json_t *results;
	struct deadline deadline;
	int status;
};

/* The only worker, or with `volume` the only one that has it. NULL with cl->why and *err. */
static const char *choose_worker(struct change *ch, const char *volume, int *err)
{
	struct cluster *cl = &ch->c->cluster;
	const char *found = cmd_opt(&ch->c->line, "worker");
	char names[256] = "";
	unsigned n = 0;

	if (found)
		return found;
	for (size_t i = 0; i < json_array_size(ch->workers); i++) {
		const json_t *w = json_array_get(ch->workers, i);

		if (volume ? !workers_find_volume(w, volume)
			   : service_owns_worker(get_text(w, "name")))
			continue;
		found = get_text(w, "name");
		ADD_ITEM(names, "%s", found);
		n++;
	}
	if (n > 1)
		*err = cluster_fail(cl, -EINVAL, "choose one of the workers %s with --worker",
				    names);
	else if (!n && volume)
		*err = cluster_fail(
			cl, -XBD_ENOTFOUND,
			"no worker that replies has volume %s: see \"xbd worker list\"; "
			"an export of one volume stops with SIGTERM",
			volume);
	else if (!n)
		*err = cluster_fail(cl, -XBD_ENOTFOUND,
				    "no worker runs on this host: start one with \"xbd export "
				    "--worker NAME\"");
	return n == 1 ? found : NULL;
}

static int begin_change(struct change *ch)
{
	struct cli *c = ch->c;
	char why[WORKER_WHY_MAX];

	ch->begun = json_object();
	ch->results = json_array();
	for (unsigned i = 0; i < c->line.nargs; i++)
		if (worker_check_name(c->line.arg[i], why))
			return cli_usage(c, "%s", why);
	if (cli_check_exports(c))
		return CMD_USAGE;
	return cmd_opt(&c->line, "worker") ? 0
					   : cli_result(c, workers_list(&c->cluster, &ch->workers));
}

static int end_change(struct change *ch)
{
	if (!ch->status)
		ch->status = cli_pack(ch->c, "{s:O}", "volumes", ch->results);
	json_decref(ch->workers);
	json_decref(ch->begun);
	json_decref(ch->results);
	return ch->status;
}

/* One volume's failure does not keep the others from their change. */
static void note_result(struct change *ch, int err)
{
	ch->status = cli_result(ch->c, err) ?: ch->status;
}

static void send_change(struct change *ch, const char *worker, const char *volume, json_t *req)
{
	int err = workers_change(&ch->c->cluster, worker, req);

	if (!err)
		json_object_set_new(ch->begun, volume, json_string(worker));
	note_result(ch, err);
}

static void report_volume(struct change *ch, const char *worker, const char *volume,
			  const char *state, const char *reason)
{
	cli_print(ch->c, "volume %s in worker %s: %s%s%s\n", volume, worker, state,
		  *reason ? ": " : "", reason);
	PACK_ITEM(ch->results, "{s:s, s:s, s:s, s:s*}", "volume", volume, "worker", worker, "state",
		  state, "reason", *reason ? reason : NULL);
}

/* The failure is reported here, so the worker forgets it. */
static int take_failure(struct cluster *cl, const char *worker, const char *volume,
			const json_t *entry)
{
	(void)workers_change(cl, worker,
			     json_pack("{s:s, s:s}", "cmd", "remove", "volume", volume));
	return cluster_fail(cl, -EIO, "volume %s has failed: %s", volume,
			    get_text(entry, "reason"));
}

static int await_added(struct change *ch, const char *worker, const char *volume)
{
	struct cluster *cl = &ch->c->cluster;
	json_auto_t *entry = NULL;
	int err = workers_await(cl, worker, volume, "starting", &ch->deadline, &entry);
	const char *state = get_text(entry, "state");

	if (err)
		return err;
	if (!strcmp(state, "failed"))
		return take_failure(cl, worker, volume, entry);
	if (!entry || !strcmp(state, "stopping"))
		return cluster_fail(cl, -EIO, "volume %s was stopped: see the log of worker %s",
				    volume, worker);
	report_volume(ch, worker, volume, state, get_text(entry, "reason"));
	return 0;
}

static json_t *make_addition(const struct cmd_line *line, const char *volume)
{
	return json_pack("{s:s, s:s, s:b, s:b, s:b, s:b}", "cmd", "add", "volume", volume, "wait",
			 !!cmd_opt(line, "wait"), "standby", !!cmd_opt(line, "standby"),
			 "take_over", !!cmd_opt(line, "take-over"), "read_only",
			 !!cmd_opt(line, "read-only"));
}

int cmd_worker_add(struct cli *c)
{
	unsigned timeout_ms = (unsigned)cmd_opt_number(&c->line, "timeout", ADD_S) * 1000;
	struct change ch = {c, .deadline = {timeout_ms, POLL_MS}};
	const char *worker = NULL;
	int err = 0;

	ch.status = begin_change(&ch);
	if (!ch.status)
		worker = choose_worker(&ch, NULL, &err);
	note_result(&ch, err);
	for (unsigned i = 0; worker && i < c->line.nargs; i++)
		send_change(&ch, worker, c->line.arg[i], make_addition(&c->line, c->line.arg[i]));
	for (unsigned i = 0; worker && i < c->line.nargs; i++)
		if (json_object_get(ch.begun, c->line.arg[i]))
			note_result(&ch, await_added(&ch, worker, c->line.arg[i]));
	return end_change(&ch);
}

static int await_removed(struct change *ch, const char *worker, const char *volume)
{
	struct cluster *cl = &ch->c->cluster;
	json_auto_t *entry = NULL;
	int err = workers_await(cl, worker, volume, "stopping", &ch->deadline, &entry);

	if (err)
		return err;
	if (!strcmp(get_text(entry, "state"), "failed"))
		return take_failure(cl, worker, volume, entry);
	report_volume(ch, worker, volume, "removed", "");
	return 0;
}

static void remove_volumes(struct change *ch)
{
	const struct cmd_line *line = &ch->c->line;

	for (unsigned i = 0; i < line->nargs; i++) {
		const char *volume = line->arg[i];
		int err = 0;
		const char *worker = choose_worker(ch, volume, &err);

		note_result(ch, err);
		if (worker)
			send_change(ch, worker, volume,
				    json_pack("{s:s, s:s}", "cmd", "remove", "volume", volume));
	}
	for (unsigned i = 0; i < line->nargs; i++) {
		const char *worker = get_text(ch->begun, line->arg[i]);

		if (*worker)
			note_result(ch, await_removed(ch, worker, line->arg[i]));
	}
}

int cmd_worker_remove(struct cli *c)
{
	struct change ch = {c, .deadline = {REMOVE_MS, POLL_MS}};

	ch.status = begin_change(&ch);
	if (!ch.status)
		remove_volumes(&ch);
	return end_change(&ch);
}

static void add_rows(struct out *table, const json_t *worker)
{
	const json_t *volumes = json_object_get(worker, "volumes");
	const char *name = get_text(worker, "name"), *error = get_text(worker, "error");
	const char *pid = *error ? "" : FORMAT("%lld", daemon_number(worker, "pid"));

	if (!json_array_size(volumes))
		OUT_ROW(table, name, pid, "", *error ? "unknown" : "", error);
	for (size_t i = 0; i < json_array_size(volumes); i++) {
		const json_t *v = json_array_get(volumes, i);

		OUT_ROW(table, name, pid, get_text(v, "volume"), get_text(v, "state"),
			get_text(v, "reason"));
	}
}

int cmd_worker_list(struct cli *c)
{
	json_auto_t *workers = NULL;
	int err = cli_result(c, workers_list(&c->cluster, &workers));
	struct out *table;

	if (err)
		return err;
	table = OUT_NEW("WORKER", ">PID", "VOLUME", "STATE", "REASON");
	for (size_t i = 0; i < json_array_size(workers); i++)
		add_rows(table, json_array_get(workers, i));
	cli_table(c, table);
	if (!json_array_size(workers))
		cli_print(c, "no worker has a control socket in %s\n", c->conf.run_dir);
	return cli_pack(c, "{s:O}", "workers", workers);
}
