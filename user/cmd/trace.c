/* SPDX-License-Identifier: BSD-2-Clause */
#include <signal.h>
#include <unistd.h>

#include "control/admin/admin.h"
#include "base/json_text.h"
#include "cmd/status.h"
#include "control/query/daemons.h"
#include "cmd/trace.h"
#include "sys/io/clock.h"
#include "observe/trace/svg.h"
#include "cmd/chart_file.h"
#include "sys/io/file.h"

#define TICK_NS	   NS_S
#define CLEAR_TEXT "\033[H\033[J"

static bool is_named(struct cli *c, const char *name)
{
	for (unsigned i = 0; i < c->line.nargs; i++)
		if (!strcmp(c->line.arg[i], name))
			return true;
	return !c->line.nargs;
}

/* All daemons of this host, among them those that were named. 0, or CMD_FAILED after a message. */
static int find_daemons(struct cli *c, struct reports *all)
{
	int err = status_query(c, all, c->line.nargs == 1 ? c->line.arg[0] : NULL, "status");

	for (unsigned i = 0; i < c->line.nargs && !err; i++)
		if (!reports_find(all, "export", c->line.arg[i]) &&
		    !reports_find(all, "node", c->line.arg[i]))
			err = cli_error(c, -XBD_ENOTFOUND,
					"no node or export \"%s\" has a control socket in %s",
					c->line.arg[i], c->conf.run_dir);
	if (!err && !all->n)
		err = cli_error(c, -XBD_ENOTFOUND,
				"no xbd daemon has a control socket in %s: start one, or specify "
				"the directory with --run-dir",
				c->conf.run_dir);
	return err;
}

static struct tracer_daemon describe_daemon(const struct report *d, pid_t pid)
{
	const struct daemon_status *s = d->status;
	static __u32 shards[XBD_SHARDS_MAX];
	size_t n = 0;

	for (; n < s->shards.n && n < XBD_SHARDS_MAX; n++)
		shards[n] = (__u32)s->shards.at[n].id;
	return (struct tracer_daemon){
		.pid = pid,
		.export = d->export,
		.need = n ? (unsigned)s->shards.at[0].w : 0,
		.shards = shards,
		.nshards = n,
		.queues = strncmp(s->net.mode, "xdp", 3) ? 0 : (unsigned)s->net.queues,
	};
}

/* 0 or CMD_FAILED after a message. */
static int add_daemon(struct cli *c, struct tracer *t, struct trace_view *v, const struct report *d)
{
	const char *kind = d->kind, *name = d->name;
	struct tracer_daemon who;
	int pid, err;

	if (!d->status)
		return cli_fail(c, "%s", d->why);
	if (*d->status->program) {
		cli_note("volume %s is in use by the program %s through libxbd, which cannot be "
			 "traced",
			 name, d->status->program);
		return CMD_OK;
	}
	pid = admin_pid(d->path);
	if (pid < 0)
		return cli_fail(c, "%s %s: cannot determine its process ID: %s", kind, name,
				xbd_strerror(pid));
	who = describe_daemon(d, pid);
	c->cluster.why[0] = 0;
	err = tracer_add(t, &who);
	if (err)
		return cli_error(c, system_error(err), "%s %s: %s", kind, name,
				 *c->cluster.why ? c->cluster.why : xbd_strerror(err));
	v->exports += who.export;
	v->nodes += !who.export;
	v->udp_nodes += !who.export && !who.queues;
	json_array_insert_new(v->daemons, who.export ? 0 : json_array_size(v->daemons),
			      json_pack("{s:s, s:s, s:i}", "kind", kind, "name", name, "pid", pid));
	return CMD_OK;
}

/* Until the time is over, a signal comes or nobody reads the output any more. */
static int watch_daemons(struct cli *c, struct tracer *t, struct trace_view *v)
{
	uint64_t began = clock_now_ns(), left = cmd_opt_number(&c->line, "seconds", 0) * NS_S;
	bool live = !c->line.json && isatty(STDOUT_FILENO), forever = !left;
	int err = 0, signo = 0;
	sigset_t stop;

	sigemptyset(&stop);
	sigaddset(&stop, SIGINT);
	sigaddset(&stop, SIGTERM);
	sigaddset(&stop, SIGHUP);
	sigprocmask(SIG_BLOCK, &stop, NULL);
	while (!err && signo <= 0 && (forever || left) && !ferror(stdout)) {
		uint64_t ns = forever || left > TICK_NS ? TICK_NS : left;
		struct timespec ts = timespec_from_ns(ns);

		signo = sigtimedwait(&stop, NULL, &ts);
		left -= forever ? 0 : ns;
		v->seconds = (double)(clock_now_ns() - began) / 1e9;
		err = tracer_read(t, &v->hists);
		if (!live || err)
			continue;
		fputs(CLEAR_TEXT, stdout);
		trace_print(v);
		fflush(stdout);
	}
	if (err)
		return cli_error(c, system_error(err), "cannot read the histograms: %s",
				 xbd_strerror(err));
	if (c->line.json)
		return cli_json(c, trace_json(v));
	if (!live)
		trace_print(v);
	return CMD_OK;
}

/* The figures are less than the whole truth then. */
static void note_ended(const struct trace_view *v)
{
	const json_t *d;
	size_t i;

	json_array_foreach(v->daemons, i, d)
	{
		if (kill((pid_t)daemon_number(d, "pid"), 0) && errno == ESRCH)
			cli_note("%s %s exited during the trace", get_text(d, "kind"),
				 get_text(d, "name"));
	}
}

static void draw_chart(const struct trace_view *v, FILE *f)
{
	struct trace_picture p = {.hists = &v->hists, .seconds = v->seconds};
	char title[128];

	trace_title(v, title, sizeof(title));
	p.title = title;
	memcpy(p.way, v->way, sizeof(p.way));
	trace_svg(f, &p);
}

static int run_trace(struct cli *c, struct trace_view *v, const struct reports *daemons)
{
	struct tracer *t = NULL;
	size_t n = daemons->n;
	int err = tracer_open(&t, &c->cluster);

	if (err)
		return cli_result(c, system_error(err));
	/* Nodes first: what an exporting host is seen to send is then seen to arrive. */
	for (size_t i = 0; i < 2 * n && !err; i++) {
		const struct report *d = &daemons->at[i % n];

		if (d->export == (i >= n) && is_named(c, d->name))
			err = add_daemon(c, t, v, d);
	}
	if (!err) {
		err = watch_daemons(c, t, v);
		note_ended(v);
	}
	tracer_close(t);
	return err;
}

int cmd_trace(struct cli *c)
{
	static struct trace_view v;
	const char *only = cmd_opt(&c->line, "only");
	struct reports daemons;
	struct chart_file svg = {0};
	int err;

	if (only && strcmp(only, "read") && strcmp(only, "write"))
		return cli_usage(c, "--only must be read or write, not \"%s\"", only);
	v.way[XBD_TRACE_READ] = !only || !strcmp(only, "read");
	v.way[XBD_TRACE_WRITE] = !only || !strcmp(only, "write");
	if (geteuid())
		return cli_error(c, -EPERM, "tracing needs root");
	err = find_daemons(c, &daemons) ?: chart_file_begin(c, &svg);
	v.daemons = json_array();
	err = err ?: run_trace(c, &v, &daemons);
	if (!err && svg.out)
		draw_chart(&v, svg.out);
	err = chart_file_end(c, &svg, err);
	json_decref(v.daemons);
	reports_free(&daemons);
	return err;
}
