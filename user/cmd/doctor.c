/* SPDX-License-Identifier: BSD-2-Clause */
/* doctor, detach: the network path of each daemon. */
#include "control/query/daemons.h"
#include "cmd/host.h"
#include "cmd/status.h"
#include "sys/net/attach/detach.h"

#define SAMPLE_MS 300u

static void print_notes(const struct findings *notes)
{
	FOR_EACH (f, *notes) {
		printf("  %s [%s]\n", f->cause, finding_table[f->code].code);
		if (*f->remedy)
			printf("    -> %s\n", f->remedy);
	}
}

/* Packets of the past do not show that traffic still takes this path. */
static const char *describe_use(const struct rung_status *now, const struct report *before)
{
	if (before && before->status)
		FOR_EACH (r, before->status->net.rungs)
			if (!strcmp(r->part, now->part) && !strcmp(r->name, now->name) &&
			    r->packets < now->packets)
				return "in use";
	return now->packets ? "ready; it handles no packets now"
			    : "ready; it has handled no packet yet";
}

static void print_daemon(const struct daemon_status *s, const struct report *before)
{
	FOR_EACH (r, s->net.rungs) {
		const struct finding_row *row = &finding_table[diagnose_rung(r)];

		if (r->used)
			printf("  %-16s  %-20s %s\n", r->part, r->name, describe_use(r, before));
		else
			printf("  %-16s  %-20s no: %s [%s]\n%41s-> %s\n", r->part, r->name, r->why,
			       row->code, "", row->remedy);
	}
	FOR_EACH (k, s->net.keys)
		printf("  %-16s  %lld, fingerprint %s%s\n", "key", k->id, k->fingerprint,
		       k->signs ? ", in use" : "");
	FOR_EACH (p, s->nodes) {
		printf("  %-16s  %-20s fragments of %lld bytes%s%s\n", "path to node", p->name,
		       p->frag_len, *p->frag_why ? ": " : "", p->frag_why);
		FOR_EACH (a, p->paths)
			if (p->paths.n > 1)
				printf("%41s%s: %s%s\n", "", a->address, a->condition,
				       a->used ? ", in use" : "");
	}
}

static json_t *daemon_json(const struct report *r, const struct findings *notes)
{
	const struct daemon_status *s = r->status ? r->status : &(struct daemon_status){0};
	const json_t *net = s->net.json;

	FOR_EACH (rung, s->net.rungs) {
		const struct finding_row *row = &finding_table[diagnose_rung(rung)];

		if (!rung->used)
			PACK_INTO(rung->json, "{s:s, s:s}", "code", row->code, "advice",
				  row->remedy);
	}
	return json_pack("{s:s, s:s, s:s, s:s, s:O?, s:O?, s:O?, s:O?, s:o}", "kind", r->kind,
			 "name", r->name, "health", health_words[health_of_daemon(r)], "firewall",
			 net ? finding_table[diagnose_firewall(&s->net)].cause : "",
			 "broken_offloads", json_object_get(net, "broken_offloads"), "rungs",
			 json_object_get(net, "rungs"), "keys", json_object_get(net, "keys"),
			 "nodes", json_object_get(s->json, "nodes"), "findings",
			 findings_json(notes));
}

/* out: the list for --json, or NULL. */
static void show_daemon(const struct report *r, const struct reports *before, json_t *out)
{
	struct findings notes = {0};

	if (r->status)
		diagnose_network(&notes, r);
	if (out) {
		json_array_append_new(out, daemon_json(r, &notes));
	} else {
		printf("%s %s%s\n", r->kind, r->name, r->status ? "" : ": no reply");
		if (r->status)
			print_daemon(r->status, reports_find(before, r->kind, r->name));
		print_notes(&notes);
	}
	findings_free(&notes);
}

/* How this host differs from what "xbd host apply" has set up. */
static void show_host(struct cli *c, const struct reports *daemons, json_t *out)
{
	struct findings notes = {0};
	json_t *problems = json_array();

	findings_about(&notes, "host", "", HEALTH_NOTE);
	host_find_problems(c, daemons, &notes);
	FOR_EACH (f, notes)
		PACK_ITEM(problems, "{s:s, s:s, s:s}", "code", finding_table[f->code].code, "what",
			  f->cause, "advice", f->remedy);
	if (notes.n && out) {
		PACK_ITEM(out, "{s:s, s:s, s:O}", "kind", "host", "name", "", "problems", problems);
	} else if (notes.n) {
		puts("this host (xbd host)");
		print_notes(&notes);
	}
	json_decref(problems);
	findings_free(&notes);
}

int cmd_doctor(struct cli *c)
{
	struct survey s = {.cl = &c->cluster};
	json_t *out = c->line.json ? json_array() : NULL;
	const char *name = c->line.arg[0];
	struct reports before = {0};

	if (!out)
		(void)daemons_query(&before, c->conf.run_dir, name, "status");
	for (struct deadline d = {SAMPLE_MS}; before.n && !cluster_wait(s.cl, &d);)
		;
	(void)daemons_query(&s.daemons, c->conf.run_dir, name, "status");
	survey_daemons(&s);
	FOR_EACH (r, s.daemons)
		show_daemon(r, &before, out);
	reports_free(&before);
	waiting_list(&s.waiting, c->conf.run_dir, name);
	FOR_EACH (w, s.waiting)
		if (!out)
			printf("%s %s: %s\n", w->standby ? "standby" : "export", w->name, w->why);
	if (!s.daemons.n && !s.waiting.n && !out)
		printf("no xbd daemon has a control socket in %s: start one and try again\n",
		       c->conf.run_dir);
	if (!name) {
		show_host(c, &s.daemons, out);
		(void)survey_query_nodes(&s);
	}
	for (size_t i = 0; s.nodes.live && i < s.nodes.n; i++) {
		struct node_view n = survey_node(&s, i);

		(void)diagnose_identity(&s.findings, &n);
	}
	if (!out)
		status_print_findings(&s.findings);
	else if (s.findings.n)
		PACK_ITEM(out, "{s:s, s:s, s:o}", "kind", "cluster", "name", "", "warnings",
			  findings_json(&s.findings));
	survey_free(&s);
	return out ? cli_json(c, out) : CMD_OK;
}

/* ctx: a list for --json, or NULL. */
static void tell_detached(void *ctx, const char *program, const char *interface)
{
	if (ctx)
		PACK_ITEM(ctx, "{s:s, s:s}", "interface", interface, "program", program);
	else
		printf("%s: %s detached\n", interface, program);
}

int cmd_detach(struct cli *c)
{
	const char *dir = c->conf.node.pin_dir;
	json_t *list = c->line.json ? json_array() : NULL;
	int n = net_detach_programs(tell_detached, list), pins;

	if (n < 0)
		json_decref(list);
	if (n == -EPERM)
		return cli_error(c, -EPERM, "no permission to list BPF programs: run it as root");
	if (n < 0)
		return cli_fail(c, "cannot detach the programs from the network interfaces: %s",
				xbd_strerror(n));
	pins = dir[0] ? net_unpin_maps(dir) : 0;
	if (list)
		return cli_pack(c, "{s:o, s:i}", "detached", list, "maps_removed", pins);
	if (pins)
		printf("%s: %d map%s removed\n", dir, pins, PLURAL(pins));
	if (!n && !pins)
		puts("no xbd programs are attached");
	return CMD_OK;
}
