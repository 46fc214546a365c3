/* SPDX-License-Identifier: BSD-2-Clause */
/* Human-readable output of "xbd status". */
#include "base/json_text.h"
#include "cmd/client.h"
#include "cmd/status.h"
#include "cmd/volume.h"

static bool is_same(const struct finding *a, const struct finding *b)
{
	return !strcmp(a->kind, b->kind) && !strcmp(a->cause, b->cause) &&
	       !strcmp(a->remedy, b->remedy) && a->is_consequence == b->is_consequence &&
	       (!a->is_consequence || !strcmp(a->host, b->host));
}

/* The notes of many nodes, and those on the machines of many volumes, differ only in details. */
static bool is_same_note(const struct finding *a, const struct finding *b)
{
	bool is_alike = a->code == FINDING_REPLICAS_SHARE_MACHINE ||
			a->code == FINDING_REPLICAS_SHARE_DISK ||
			(!strcmp(a->kind, "node") && !strcmp(b->kind, "node"));

	return is_same(a, b) || (a->code == b->code && is_alike);
}

/* Whether two findings share a line. */
typedef bool match_fn(const struct finding *a, const struct finding *b);

static bool is_first(const struct findings *l, const struct finding *f, match_fn *matches)
{
	const struct finding *first = l->at;

	while (!matches(first, f))
		first++;
	return first == f;
}

/* "  nodes a, b: ". Returns the column. */
static int print_subjects(const struct findings *l, const struct finding *f, match_fn *matches)
{
	const char *separator = " ";
	bool texts_differ = false;
	unsigned n = 0;
	int column;

	FOR_EACH (other, *l)
		n += matches(f, other);
	column = printf("  %s%s%s", f->is_consequence ? "  - " : "", f->kind, PLURAL(n));
	FOR_EACH (other, *l)
		if (matches(f, other)) {
			column += printf("%s%s", separator, other->name);
			separator = ", ";
			texts_differ |= !is_same(f, other);
		}
	if (texts_differ)
		column += printf(" (shown for %s)", f->name);
	return column + printf(": ");
}

static void print_finding(const struct findings *l, const struct finding *first, match_fn *matches)
{
	char text[FINDING_TEXT_MAX];
	struct finding f = *first;
	long long seconds = f.resync_rate > 0 ? f.resync_bytes / f.resync_rate : 0;
	const char *bound = f.code == FINDING_REPLICAS_RESYNCING ? "at most" : "at least";
	int column = print_subjects(l, first, matches);

	if (f.resync_rate > 0) /* progress takes the place of the remedy, which a resync lacks */
		snprintf(f.remedy, sizeof(f.remedy), "%s %s, %s/s, about %lld:%02lld:%02lld left",
			 bound, SIZE_TEXT((uint64_t)f.resync_bytes),
			 SIZE_TEXT((uint64_t)f.resync_rate), seconds / 3600, seconds / 60 % 60,
			 seconds % 60);
	else if (f.resync_bytes >= 0)
		snprintf(f.remedy, sizeof(f.remedy), "%s %s%s", bound,
			 SIZE_TEXT((uint64_t)f.resync_bytes),
			 f.resync_rate ? "" : ", no progress at the moment");
	finding_line(&f, text);
	out_text(text_sanitize(text), column, f.is_consequence ? 8 : 6);
}

enum section { SECTION_ACTION, SECTION_PROGRESS, SECTION_NOTE };

static enum section section_of(const struct finding *f)
{
	return f->level == HEALTH_NOTE ? SECTION_NOTE
	       : *f->remedy	       ? SECTION_ACTION
				       : SECTION_PROGRESS;
}

static bool is_of_down_host(const struct finding *f)
{
	return f->code == FINDING_HOST_DOWN || f->is_consequence;
}

/* The survey has put them in order. Returns whether there are any. */
static bool print_down_hosts(const struct findings *l, const char *heading)
{
	bool has_any = l->n && l->at->code == FINDING_HOST_DOWN;

	if (has_any)
		printf("\n%s%s%s\n", out_red(), heading, out_plain());
	FOR_EACH (f, *l)
		if (is_of_down_host(f) && is_first(l, f, is_same))
			print_finding(l, f, is_same);
	return has_any;
}

static void print_findings(const struct findings *l, const char *heading, enum section section)
{
	for (unsigned level = HEALTH_END; level-- > 0;)
		FOR_EACH (f, *l) {
			if (f->level != level || section_of(f) != section || is_of_down_host(f) ||
			    !is_first(l, f, is_same))
				continue;
			if (heading)
				printf("\n%s%s%s\n", section == SECTION_ACTION ? out_red() : "",
				       heading, out_plain());
			heading = NULL;
			print_finding(l, f, is_same);
		}
}

void status_print_findings(const struct findings *l)
{
	static const char attention[] = "needs attention:";

	print_findings(l, print_down_hosts(l, attention) ? NULL : attention, SECTION_ACTION);
	print_findings(l, "in progress, no action needed:", SECTION_PROGRESS);
	print_findings(l, "for information:", SECTION_NOTE);
}

static const char *export_state(const struct daemon_status *s)
{
	enum co_shard_phase phase = status_phase(s);

	if (phase != CO_SERVING || status_serves_clients(s))
		return status_phases[phase];
	return s->mirror_diverged ? "diverged" : "waiting";
}

static void export_row(struct out *o, const char *name, const struct daemon_status *s)
{
	long long low = s->shards.n ? s->shards.at[0].epoch : 0, high = 0;
	char epochs[48], replicas[1024] = ""; /* "node1 synced, node2 lagging" */
	struct node_tallies nodes;

	FOR_EACH (shard, s->shards) {
		low = shard->epoch < low ? shard->epoch : low;
		high = shard->epoch > high ? shard->epoch : high;
	}
	snprintf(epochs, sizeof(epochs), low == high ? "%lld" : "%lld-%lld", low, high);
	status_tally(s, &nodes);
	FOR_EACH (t, nodes) {
		unsigned state = CO_REPLICA_UNKNOWN; /* the states are ordered from worst to best */

		while (state < CO_REPLICA_LEFT && !t->in[state])
			state++;
		ADD_ITEM(replicas, "%s %s", t->node, status_states[state]);
	}
	OUT_ROW(o, name, export_state(s), s->snapshot.json ? "" : epochs, SIZE_CELL(s->volume.size),
		*s->program ? s->program : NUMBER(s->clients), s->net.mode, s->volume.mode,
		replicas);
}

/* The store itself also counts the shards that it remembers as deleted. */
static long long count_shards(const struct survey *all, const struct store_status *store)
{
	for (size_t i = 0; all->nodes.live && i < all->nodes.n; i++)
		if (all->nodes.live[i].answers &&
		    !strcmp(UUID_TEXT(&all->nodes.node[i].store), store->uuid))
			return all->nodes.live[i].info.shards;
	return store->shards;
}

static void node_row(struct out *o, const struct survey *all, const char *name,
		     const struct daemon_status *s)
{
	const struct store_status *store = &s->store;
	enum node_state state = store->no_space ? NODE_NO_SPACE : NODE_RUNNING;
	const char *opening = FORMAT("opening, %lld %%", store->opening.percent);

	OUT_ROW(o, name,
		store->opening.json ? opening
				    : node_state_words[store->failed ? NODE_FAILED : state],
		s->listen, s->net.mode,
		SIZE_CELL((store->slots - store->slots_free) * XBD_BLOCK_SIZE),
		SIZE_CELL(BYTES(store->slots)), NUMBER(count_shards(all, store)),
		SIZE_CELL(store->mem_bytes), store->uuid);
}

static void volume_row(struct out *o, const struct volume_view *v)
{
	const char *owner = *v->owner_host ? v->owner_host : v->owner;
	const char *replicas = FORMAT("%u of %u replica%s in sync%s%s", v->complete, v->replicas,
				      PLURAL(v->replicas), *owner ? ", owner " : "", owner);

	OUT_ROW(o, v->name, volume_state_text(v->state), "", SIZE_CELL(v->size), "", "", "",
		v->state == VOLUME_UNKNOWN ? "" : replicas);
}

/* Only its own host knows its mode and memory. */
static void remote_node_row(struct out *o, const struct survey *s, size_t i)
{
	const struct meta_node *n = &s->nodes.node[i];
	const struct node_live *live = &s->nodes.live[i];
	uint64_t blocks = live->answers ? live->info.blocks : n->blocks;

	OUT_ROW(o, n->name, node_state_words[survey_node(s, i).state], n->addr, "",
		live->answers ? SIZE_CELL((blocks - live->info.blocks_free) * XBD_BLOCK_SIZE) : "",
		SIZE_CELL(BYTES(blocks)), live->answers ? NUMBER(live->info.shards) : "", "",
		UUID_TEXT(&n->store));
}

static void print_hosts(const struct host_views *all)
{
	struct out *o =
		OUT_NEW("HOST", "STATE", "ADDRESS", "ROLE", "RACK", "ZONE", "VERSION", "ETCD");

	FOR_EACH (h, *all)
		OUT_ROW(o, h->name, host_state_words[host_state(h)], h->address, h->role, h->rack,
			h->zone, get_text(h->report, "version"), host_etcd_version(h));
	out_print_apart(o);
}

static void print_members(const struct etcd_members *all)
{
	struct out *o = OUT_NEW("ETCD", "STATE", "ADDRESS", ">USED", ">SIZE");

	FOR_EACH (m, *all)
		OUT_ROW(o, m->name, etcd_member_state(m),
			*m->client_url ? m->client_url : m->peer_url,
			m->db_size ? SIZE_CELL(m->db_in_use) : "",
			m->db_size ? SIZE_CELL(m->db_size) : "");
	out_print_apart(o);
}

static void print_labels(const struct survey *s)
{
	struct out *o = OUT_NEW("VOLUME", "HEALTH", "LABEL");

	FOR_EACH (v, s->volumes)
		if (*v->label)
			OUT_ROW(o, v->name, health_words[v->health], v->label);
	out_print_apart(o);
}

void status_print_tables(const struct survey *s)
{
	struct out *exports = OUT_NEW("EXPORT", "STATE", ">EPOCH", ">SIZE", ">CLIENTS", "DATAPATH",
				      "WRITES", "REPLICAS");
	struct out *nodes = OUT_NEW("NODE", "STATE", "ADDRESS", "DATAPATH", ">USED", ">SIZE",
				    ">SHARDS", ">MEMORY", "STORE");

	FOR_EACH (r, s->daemons)
		if (!r->status)
			OUT_ROW(r->export ? exports : nodes, r->name,
				report_has_exited(r) ? "no answer" : "unknown");
		else if (r->export)
			export_row(exports, r->name, r->status);
		else
			node_row(nodes, s, r->name, r->status);
	FOR_EACH (v, s->volumes)
		if (!reports_find(&s->daemons, "export", v->name))
			volume_row(exports, v);
	for (size_t i = 0; s->nodes.live && i < s->nodes.n; i++)
		if (!reports_find(&s->daemons, "node", s->nodes.node[i].name))
			remote_node_row(nodes, s, i);
	out_print_apart(exports);
	print_labels(s);
	out_print_apart(nodes);
	out_print_apart(mirrors_table(&s->mirrors));
	out_print_apart(clients_table(s->clients));
	print_hosts(&s->hosts);
	print_members(&s->etcd);
}

static void print_limits(const struct survey *s)
{
	const char *heading = "\nrate limits:\n";

	FOR_EACH (r, s->daemons) {
		const struct limits_status *l = r->status ? &r->status->limits : NULL;

		if (!l || (!l->iops && !l->bandwidth))
			continue;
		printf("%s  %s  %s; %lld request%s delayed so far\n", heading, r->name,
		       LIMITS_TEXT((&(struct rate_limits){(uint64_t)l->bandwidth, (uint32_t)l->iops,
							  (uint32_t)l->burst_s})),
		       l->delayed, PLURAL(l->delayed));
		heading = "";
	}
}

static void print_share(const char *heading, const struct report *r, const char *verb,
			long long percent, const char *why)
{
	printf("%s  %s %s %s %lld %%%s%s\n", heading, r->kind, r->name, verb, percent,
	       *why ? ": " : "", why);
}

static void print_shares(const struct survey *s)
{
	const char *heading = "\npackets on the kernel path, of those between hosts:\n";

	FOR_EACH (r, s->daemons) {
		const struct net_status *net = r->status ? &r->status->net : NULL;

		if (!net || !net->json || net->rx_share < 0 || net->tx_share < 0)
			continue;
		print_share(heading, r, "receives", net->rx_share, net->rx_share_why);
		print_share("", r, "sends", net->tx_share, net->tx_share_why);
		heading = "";
	}
}

static void print_direct_reads(const struct survey *s)
{
	const char *heading = "\ndirect reads, of those from replicas on this host:\n";

	FOR_EACH (r, s->daemons) {
		if (!r->status || r->status->direct_share < 0)
			continue;
		print_share(heading, r, "reads", r->status->direct_share, r->status->direct_why);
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
	print_shares(s);
	print_direct_reads(s);
	if (notes.n || s->notes.n)
		puts("\nnotes:");
	FOR_EACH (f, notes)
		if (is_first(&notes, f, is_same)) {
			print_subjects(&notes, f, is_same);
			printf("%s [%s]\n", f->cause, finding_table[f->code].code);
		}
	FOR_EACH (f, s->notes)
		if (is_first(&s->notes, f, is_same_note))
			print_finding(&s->notes, f, is_same_note);
	findings_free(&notes);
}
