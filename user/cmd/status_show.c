/* SPDX-License-Identifier: BSD-2-Clause */
/* Human-readable output of "xbd status". */
#include <stdio.h>
#include <string.h>

#include "cmd/out.h"
#include "cmd/status.h"
#include "cmd/volume_limits.h"

static bool is_same(const struct finding *a, const struct finding *b)
{
	return !strcmp(a->kind, b->kind) && !strcmp(a->cause, b->cause) &&
	       !strcmp(a->remedy, b->remedy);
}

static void print_finding(const struct findings *l, const struct finding *first)
{
	char text[FINDING_TEXT_MAX];
	struct finding f = *first;
	long long seconds = f.resync_rate > 0 ? f.resync_bytes / f.resync_rate : 0;
	const char *separator = " ";
	unsigned n = 0;
	int column;

	FOR_EACH (other, *l)
		n += is_same(&f, other);
	column = printf("  %s%s", f.kind, n == 1 ? "" : "s");
	FOR_EACH (other, *l)
		if (is_same(&f, other)) {
			column += printf("%s%s", separator, other->name);
			separator = ", ";
		}
	if (f.resync_rate > 0) /* progress takes the place of the remedy, which a resync lacks */
		snprintf(f.remedy, sizeof(f.remedy),
			 "at most %s, %s/s, about %lld:%02lld:%02lld left",
			 cli_size((uint64_t)f.resync_bytes), cli_size((uint64_t)f.resync_rate),
			 seconds / 3600, seconds / 60 % 60, seconds % 60);
	else if (f.resync_bytes >= 0)
		snprintf(f.remedy, sizeof(f.remedy), "at most %s%s",
			 cli_size((uint64_t)f.resync_bytes),
			 f.resync_rate ? "" : ", no progress at the moment");
	out_text(finding_line(&f, text), column + printf(": "), 6);
}

enum section { SECTION_ACTION, SECTION_PROGRESS, SECTION_NOTE };

static enum section section_of(const struct finding *f)
{
	return f->level == HEALTH_NOTE ? SECTION_NOTE
	       : *f->remedy	       ? SECTION_ACTION
				       : SECTION_PROGRESS;
}

static void print_findings(const struct findings *l, const char *heading, enum section section)
{
	for (unsigned level = HEALTH_END; level-- > 0;)
		FOR_EACH (f, *l) {
			const struct finding *first = l->at;

			while (!is_same(first, f))
				first++;
			if (first != f || f->level != level || section_of(f) != section)
				continue;
			if (heading)
				printf("\n%s%s%s\n", section == SECTION_ACTION ? out_red() : "",
				       heading, out_plain());
			heading = NULL;
			print_finding(l, f);
		}
}

void status_print_findings(const struct findings *l)
{
	print_findings(l, "needs attention:", SECTION_ACTION);
	print_findings(l, "in progress, no action needed:", SECTION_PROGRESS);
	print_findings(l, "for information:", SECTION_NOTE);
}

/* "node1 synced, node2 lagging": the worst state on each node. */
static void replicas_cell(struct out *o, const struct daemon_status *s)
{
	struct node_tallies nodes;
	char text[1024] = "";
	size_t at = 0;

	status_tally(s, &nodes);
	FOR_EACH (t, nodes) {
		unsigned state = CO_REPLICA_UNKNOWN; /* the states are ordered from worst to best */

		while (state < CO_REPLICA_LEFT && !t->in[state])
			state++;
		if (at < sizeof(text))
			at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%s %s",
					       at ? ", " : "", t->node, status_states[state]);
	}
	out_cell(o, "%s", text);
}

static void skip_cells(struct out *o, unsigned n)
{
	while (n--)
		out_cell(o, "%s", "");
}

/* False if the row is complete, because the daemon did not reply. */
static bool start_row(struct out *o, const struct report *r, unsigned columns)
{
	out_cell(o, "%s", r->name);
	if (r->status)
		return true;
	out_cell(o, "%s", health_of_daemon(r) == HEALTH_UNKNOWN ? "unknown" : "no answer");
	skip_cells(o, columns - 2);
	return false;
}

static void export_cells(struct out *o, const struct daemon_status *s)
{
	long long low = s->shards.n ? s->shards.at[0].epoch : 0, high = 0;

	FOR_EACH (shard, s->shards) {
		low = shard->epoch < low ? shard->epoch : low;
		high = shard->epoch > high ? shard->epoch : high;
	}
	out_cell(o, "%s", status_phases[status_phase(s)]);
	if (s->snapshot.json)
		out_cell(o, "%s", "-");
	else
		out_cell(o, low == high ? "%lld" : "%lld-%lld", low, high);
	out_cell(o, "%s", cli_cell((uint64_t)s->volume.size));
	out_cell(o, "%s", *s->program ? s->program : NUMBER(s->clients));
	out_cell(o, "%s", s->net.mode);
	out_cell(o, "%s", s->volume.mode);
	replicas_cell(o, s);
}

static void node_cells(struct out *o, const struct daemon_status *s)
{
	const struct store_status *store = &s->store;

	if (store->opening.json)
		out_cell(o, "opening, %lld %%", store->opening.percent);
	else
		out_cell(o, "%s",
			 node_state_words[store->failed	    ? NODE_FAILED
					  : store->no_space ? NODE_NO_SPACE
							    : NODE_RUNNING]);
	out_cell(o, "%s", s->listen);
	out_cell(o, "%s", s->net.mode);
	out_cell(o, "%s", cli_cell((uint64_t)(store->slots - store->slots_free) * XBD_BLOCK_SIZE));
	out_cell(o, "%s", cli_cell((uint64_t)store->slots * XBD_BLOCK_SIZE));
	out_cell(o, "%lld", store->shards);
	out_cell(o, "%s", cli_cell((uint64_t)store->mem_bytes));
	out_cell(o, "%s", store->uuid);
}

static void volume_row(struct out *o, const struct volume_view *v)
{
	out_cell(o, "%s", v->name);
	out_cell(o, "%s", volume_state_words[v->state]);
	skip_cells(o, 1);
	out_cell(o, "%s", cli_cell(v->size));
	skip_cells(o, 3);
	out_cell(o, v->state == VOLUME_UNKNOWN ? "-" : "%u of %u replicas in sync%s%s", v->complete,
		 v->replicas, *v->owner ? ", owner " : "", v->owner);
}

static void remote_node_row(struct out *o, const struct survey *s, size_t i)
{
	const struct meta_node *n = &s->nodes.node[i];
	const struct node_live *live = &s->nodes.live[i];
	uint64_t blocks = live->answers ? live->info.blocks : n->blocks;

	out_cell(o, "%s", n->name);
	out_cell(o, "%s", node_state_words[survey_node(s, i).state]);
	out_cell(o, "%s", n->addr);
	skip_cells(o, 1);
	out_cell(o, "%s",
		 live->answers ? cli_cell((blocks - live->info.blocks_free) * XBD_BLOCK_SIZE) : "");
	out_cell(o, "%s", cli_cell(blocks * XBD_BLOCK_SIZE));
	out_cell(o, "%s", live->answers ? NUMBER(live->info.shards) : "");
	skip_cells(o, 1); /* only its own host knows its memory */
	out_cell(o, "%s", cli_uuid(&n->store));
}

void status_print_tables(const struct survey *s)
{
	static const char *const export_heads[] = {"EXPORT", "STATE",	 ">EPOCH",
						   ">SIZE",  ">CLIENTS", "MODE",
						   "WRITES", "REPLICAS", NULL};
	static const char *const node_heads[] = {"NODE",  "STATE",   "ADDRESS", "MODE",	 ">USED",
						 ">SIZE", ">SHARDS", ">MEMORY", "STORE", NULL};
	struct out *exports = out_new(export_heads), *nodes = out_new(node_heads);

	FOR_EACH (r, s->daemons)
		if (r->export && start_row(exports, r, 8))
			export_cells(exports, r->status);
		else if (!r->export && start_row(nodes, r, 9))
			node_cells(nodes, r->status);
	FOR_EACH (v, s->volumes)
		if (!reports_find(&s->daemons, "export", v->name))
			volume_row(exports, v);
	for (size_t i = 0; s->nodes.live && i < s->nodes.n; i++)
		if (!reports_find(&s->daemons, "node", s->nodes.node[i].name))
			remote_node_row(nodes, s, i);
	out_print_apart(exports, stdout);
	out_print_apart(nodes, stdout);
}

static void print_limits(const struct survey *s)
{
	const char *heading = "\nrate limits:\n";

	FOR_EACH (r, s->daemons) {
		const struct limits_status *l = r->status ? &r->status->limits : NULL;

		if (!l || (!l->iops && !l->bandwidth))
			continue;
		printf("%s  %s  %s; %lld requests delayed so far\n", heading, r->name,
		       limits_text(&(struct rate_limits){(uint64_t)l->bandwidth, (uint32_t)l->iops,
							 (uint32_t)l->burst_s}),
		       l->delayed);
		heading = "";
	}
}

static void print_sockets(const struct survey *s, bool vhost)
{
	const char *heading =
		vhost ? "\nvhost-user clients connect to:\n" : "\nNBD clients connect to:\n";

	FOR_EACH (r, s->daemons) {
		if (!r->status)
			continue;
		FOR_EACH (a, r->status->access) {
			if (vhost != !strncmp(a->address, "vhost-user:", strlen("vhost-user:")))
				continue;
			printf("%s  %s  %s: %s\n", heading, r->name, a->address, a->access);
			heading = "";
		}
	}
}

void status_print_notes(const struct survey *s)
{
	struct findings notes = {0};

	FOR_EACH (r, s->daemons)
		if (r->status)
			diagnose_datapath(&notes, r);
	print_sockets(s, false);
	print_sockets(s, true);
	print_limits(s);
	FOR_EACH (f, notes)
		printf("%s  %s %s: %s [%s]\n", f == notes.at ? "\nnotes:\n" : "", f->kind, f->name,
		       f->cause, finding_table[f->code].code);
	if (s->notes.n && !notes.n)
		puts("\nnotes:");
	FOR_EACH (f, s->notes)
		print_finding(&(struct findings){f, 1}, f);
	findings_free(&notes);
}
