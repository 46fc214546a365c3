/* SPDX-License-Identifier: BSD-2-Clause */
/* xbd host: this machine as a storage server with several disks. */
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/daemons.h"
#include "cmd/cli.h"
#include "cmd/host.h"
#include "config/nets.h"
#include "config/text.h"
#include "host/apply.h"
#include "host/settings.h"

/* ctx: a list for --json, or NULL. */
static void tell_line(void *ctx, const char *line)
{
	if (ctx)
		json_array_append_new(ctx, json_string(line));
	else
		puts(line);
}

/* The machine, its plan and its daemons; NULL after a message. host_end() follows. */
static struct host *start(struct cli *c, struct reports *daemons)
{
	struct host *h = calloc(1, sizeof(*h));
	char why[CONF_WHY_MAX];

	(void)daemons_query(daemons, c->conf.run_dir, NULL, "status");
	if (!h) {
		cli_fail(c, "out of memory");
	} else if (host_read(h, &c->conf, c->line.config, daemons, why, sizeof(why))) {
		cli_fail(c, "%s", why);
		host_free(h);
		free(h);
		h = NULL;
	}
	return h;
}

static void end(struct host *h, struct reports *daemons)
{
	if (h)
		host_free(h);
	free(h);
	reports_free(daemons);
}

int cmd_host_plan(struct cli *c)
{
	struct reports daemons;
	struct host *h = start(c, &daemons);
	int err = CMD_FAILED;

	if (h && c->line.json) {
		err = cli_json(host_json(h));
	} else if (h) {
		host_print(h);
		err = CMD_OK;
	}
	end(h, &daemons);
	return err;
}

/* NULL = it does not run. */
static const struct daemon_status *find_node(const struct reports *daemons, const char *name)
{
	const struct report *r = reports_find(daemons, "node", name);

	return r ? r->status : NULL;
}

/* A running daemon goes on as it was started. */
static void print_restarts(const struct apply *a, const struct reports *daemons)
{
	const struct server_plan *p = &a->host->plan;

	for (size_t i = 0; i < p->seats; i++)
		if (a->changed[i] && find_node(daemons, p->seat[i].name))
			cli_note("%s is running with outdated settings: restart its xbdd",
				 p->seat[i].name);
}

/* With --json: what tell_line() has collected. */
static void print_steps(const struct apply *a)
{
	if (a->ctx)
		cli_json(json_pack("{s:b, s:o}", "dry_run", a->dry_run, "steps", a->ctx));
}

int cmd_host_undo(struct cli *c)
{
	struct apply a = {.tell = tell_line, .dry_run = cmd_opt(&c->line, "dry-run")};
	char dir[CONF_PATH_MAX];
	int err = CMD_OK;

	a.ctx = c->line.json ? json_array() : NULL;
	if (!conf_node_dir(c->line.config, dir, sizeof(dir)) && apply_undo(&a, dir))
		err = cli_fail(c, "%s", a.why);
	print_steps(&a);
	return err;
}

int cmd_host_apply(struct cli *c)
{
	struct apply a = {.tell = tell_line,
			  .dry_run = cmd_opt(&c->line, "dry-run"),
			  .cards_only = cmd_opt(&c->line, "cards")};
	struct reports daemons;
	int err = CMD_FAILED;

	if (cmd_opt(&c->line, "undo"))
		return cmd_host_undo(c);
	a.ctx = c->line.json ? json_array() : NULL;
	a.host = start(c, &daemons);
	if (a.host)
		err = apply_plan(&a) ? cli_fail(c, "%s", a.why) : CMD_OK;
	print_steps(&a);
	if (!err && !a.dry_run)
		print_restarts(&a, &daemons);
	end(a.host, &daemons);
	return err;
}

/* ---- one store ------------------------------------------------------------------------------- */

static bool is_away(const char *listen)
{
	struct sockaddr_storage addr;
	socklen_t len;

	return !text_addr(listen, XBD_PORT, &addr, &len, NULL, 0) && !is_own_address(&addr, len);
}

/* Other stores keep an address that is away, but without its card there can be no flow rule. */
static void print_away(const struct server_plan *p)
{
	char listen[SERVER_ADDRESS_MAX + 8];

	for (size_t i = 0; i < p->seats; i++) {
		settings_listen(&p->seat[i], listen, sizeof(listen));
		if (p->seat[i].queues && is_away(listen))
			cli_note("the address of node %s is not configured on this machine: when "
				 "it is, run \"xbd host apply --cards\" to install the flow rules "
				 "of its NIC",
				 p->seat[i].name);
	}
}

static int check_own_address(const struct cli *c, const char *listen)
{
	if (!listen || !is_away(listen))
		return 0;
	return cli_fail(c, "--listen: this machine does not have the address %s", listen);
}

/* A file is a store of this machine once somebody says so; a disk always is. */
static int add_store(struct cli *c, struct host *h, const char *path)
{
	const struct known_wish wish = {.name = cmd_opt(&c->line, "replaces")
							?: cmd_opt(&c->line, "name"),
					.listen = cmd_opt(&c->line, "listen"),
					.replace = cmd_opt(&c->line, "replaces")};
	char why[CONF_WHY_MAX];

	if (inventory_find_disk(&h->inv, path) < 0 && inventory_add_file(&h->inv, path) < 0)
		return cli_fail(c, "%s cannot be read as a store", path);
	if (check_own_address(c, wish.listen))
		return CMD_FAILED;
	if ((wish.name || wish.listen) &&
	    known_wish_store(&h->known, &h->inv, path, &wish, why, sizeof(why)))
		return cli_fail(c, "%s", why);
	for (size_t i = 0; i < h->known.seats; i++)
		inventory_add_address(&h->inv, h->known.seat[i].address);
	h->keep = true;
	return host_plan(h, why, sizeof(why)) ? cli_fail(c, "%s", why) : 0;
}

static const struct server_seat *find_seat(const struct host *h, const char *path)
{
	int disk = inventory_find_disk(&h->inv, path);

	for (size_t i = 0; i < h->plan.seats; i++)
		if (disk >= 0 && h->plan.seat[i].disk == disk)
			return &h->plan.seat[i];
	return NULL;
}

int host_seat_store(struct cli *c, const char *path, struct host_seat *out)
{
	struct apply a = {.tell = tell_line};
	const struct server_seat *seat = NULL;
	struct reports daemons;
	struct known *before = calloc(1, sizeof(*before));
	int err = CMD_FAILED;

	a.host = start(c, &daemons);
	if (a.host && before) {
		*before = a.host->known;
		err = add_store(c, a.host, path);
	}
	if (!err && apply_plan(&a))
		err = cli_fail(c, "%s", a.why);
	if (!err)
		seat = find_seat(a.host, path);
	if (!err && !seat)
		err = cli_fail(c, "%s is a clone of another store on this machine", path);
	if (seat) {
		memcpy(out->name, seat->name, sizeof(seat->name));
		settings_listen(seat, out->listen, sizeof(out->listen));
		out->store = seat->store;
		for (size_t i = 0; i < before->seats; i++)
			out->inherited |= !strcmp(before->seat[i].name, seat->name) &&
					  !uuid_equal(&before->seat[i].store, &seat->store);
		out->alone = a.host->plan.seats == 1;
		a.changed[seat - a.host->plan.seat] = false; /* the caller starts it anew */
		print_restarts(&a, &daemons);
		print_away(&a.host->plan);
	}
	free(before);
	end(a.host, &daemons);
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

void host_find_problems(const struct cli *c, const struct reports *daemons, struct findings *l)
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
