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
	json_t *results;
	struct deadline deadline;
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

static int await_change(struct change *ch, const char *worker, const char *volume, bool adds)
{
	struct cluster *cl = &ch->c->cluster;
	json_auto_t *entry = NULL;
	int err = workers_await(cl, worker, volume, adds ? "starting" : "stopping", &ch->deadline,
				&entry);
	const char *state = get_text(entry, "state");

	if (err)
		return err;
	if (!strcmp(state, "failed"))
		return take_failure(cl, worker, volume, entry);
	if (adds && (!entry || !strcmp(state, "stopping")))
		return cluster_fail(cl, -EIO, "volume %s was stopped: see the log of worker %s",
				    volume, worker);
	report_volume(ch, worker, volume, adds ? state : "removed",
		      adds ? get_text(entry, "reason") : "");
	return 0;
}

static json_t *make_request(const struct cmd_line *line, const char *volume, bool adds)
{
	return json_pack("{s:s, s:s, s:b, s:b, s:b, s:b}", "cmd", adds ? "add" : "remove", "volume",
			 volume, "wait", !!cmd_opt(line, "wait"), "standby",
			 !!cmd_opt(line, "standby"), "take_over", !!cmd_opt(line, "take-over"),
			 "read_only", !!cmd_opt(line, "read-only"));
}

/* All changes begin before one is awaited. One volume's failure does not stop the others. */
static int change_volumes(struct cli *c, bool adds, unsigned timeout_ms)
{
	json_auto_t *workers = NULL, *begun = json_object(), *results = json_array();
	struct change ch = {c, .results = results, .deadline = {timeout_ms, POLL_MS}};
	char why[WORKER_WHY_MAX];
	const char *volume;
	json_t *name;
	int status;

	for (unsigned i = 0; i < c->line.nargs; i++)
		if (worker_check_name(c->line.arg[i], why))
			return cli_usage(c, "%s", why);
	status = cli_check_exports(c);
	if (!status && !cmd_opt(&c->line, "worker"))
		status = cli_result(c, workers_list(&c->cluster, &workers));
	if (status)
		return status;
	ch.workers = workers;
	for (unsigned i = 0; i < c->line.nargs; i++) {
		int err = 0;
		const char *worker = choose_worker(&ch, adds ? NULL : c->line.arg[i], &err);

		if (!worker && adds)
			return cli_result(c, err);
		volume = c->line.arg[i];
		err = err
			      ?: workers_change(&c->cluster, worker,
						make_request(&c->line, volume, adds));
		json_object_set_new(begun, volume, err ? NULL : json_string(worker));
		status = cli_result(c, err) ?: status;
	}
	json_object_foreach(begun, volume, name) status =
		cli_result(c, await_change(&ch, json_string_value(name), volume, adds)) ?: status;
	return status ?: cli_pack(c, "{s:O}", "volumes", results);
}

int cmd_worker_add(struct cli *c)
{
	return change_volumes(c, true, (unsigned)cmd_opt_number(&c->line, "timeout", ADD_S) * 1000);
}

int cmd_worker_remove(struct cli *c)
{
	return change_volumes(c, false, REMOVE_MS);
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
