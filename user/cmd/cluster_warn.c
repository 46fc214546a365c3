/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/cluster_warn.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cluster/balance.h"
#include "cluster/copies.h"
#include "cluster/volume.h"
#include "core/epochs.h"
#include "frontend/nbd/credentials.h"
#include "frontend/nbd/server.h"

/* What a warning is about. */
struct about {
	json_t *warnings;
	const char *kind, *name;
	const char *node; /* that is to blame, or NULL */
	enum health level;
};

static void add_warning(const struct about *a, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

static void add_warning(const struct about *a, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	json_array_append_new(a->warnings, json_pack("{s:s, s:s, s:s, s:s, s:s*}", "kind", a->kind,
						     "name", a->name, "text", text, "level",
						     health_word(a->level), "node", a->node));
}

static struct about about_volume(json_t *warnings, const struct meta_volume *v)
{
	return (struct about){warnings, "volume", v->name, NULL, HEALTH_DEGRADED};
}

/* Copies of a volume on one node. */
struct tally {
	unsigned lost, behind;
};

static void count_copies(const struct copies *c, const struct nodes *nodes, struct tally *t)
{
	for (uint32_t i = 0; i < c->v->nshards; i++)
		META_MEMBERS (&c->v->shards[i], k) {
			const struct meta_node *n =
				nodes_find(nodes, c->v->shards[i].member[k].node);
			const struct copy *copy = &c->of[i][k];
			struct tally *of = n ? &t[n - nodes->node] : NULL;

			if (!of || c->v->shards[i].joining >> k & 1)
				continue;
			of->lost += copy->here && copy->says && !copy->held;
			of->behind += copy->held && copies_lacks(c, i, k);
		}
}

/* What an export repairs passes by itself. */
static void warn_of_copies(const struct about *a, const char *node, const struct tally *t,
			   bool owned)
{
	const char *repair = owned ? "the host that has the volume open repairs it"
				   : "no host has the volume open, so that it is not repaired: "
				     "\"xbd rebalance\" does it";
	size_t before = json_array_size(a->warnings);

	if (t->lost)
		add_warning(a,
			    "%u of its copies are missing, as the disk of node %s does not hold "
			    "them; %s",
			    t->lost, node, repair);
	if (t->behind)
		add_warning(a, "%u of its copies on node %s lack what others have; %s", t->behind,
			    node, repair);
	for (size_t i = before; owned && i < json_array_size(a->warnings); i++)
		json_object_set_new(json_array_get(a->warnings, i), "passes", json_true());
}

static void warn_of_epochs(struct about a, const struct copies *copies)
{
	uint32_t highest = 0;

	for (uint32_t i = 0; i < copies->v->nshards; i++)
		if (copies_epoch(copies, i) > highest)
			highest = copies_epoch(copies, i);
	a.level = highest >= EPOCH_READ_ONLY ? HEALTH_DOWN : HEALTH_DEGRADED;
	if (epoch_warning(highest))
		add_warning(&a, "%s", epoch_warning(highest));
}

static void warn_of_lost_disks(const struct about *a, const struct copies *c)
{
	for (uint32_t i = 0; i < c->v->nshards; i++)
		META_MEMBERS (&c->v->shards[i], k)
			if (copies_is_lost(c, i, k)) {
				add_warning(a, COPIES_WHY_FEWER, c->record[i].n, c->v->replicas);
				return;
			}
}

void cluster_warn_copies(json_t *warnings, const struct nodes *nodes, const struct copies *copies,
			 enum health level)
{
	struct tally *t = calloc(nodes->n + 1, sizeof(*t));
	struct about a = about_volume(warnings, copies->v);
	bool owned = copies_are_owned(copies);

	warn_of_epochs(a, copies);
	if (level > a.level)
		a.level = level;
	warn_of_lost_disks(&a, copies);
	if (t) {
		count_copies(copies, nodes, t);
		for (size_t i = 0; i < nodes->n; i++) {
			a.node = nodes->node[i].name;
			warn_of_copies(&a, a.node, &t[i], owned);
		}
	}
	free(t);
}

void cluster_warn_records(json_t *warnings, const char *why)
{
	char host[64] = "";
	const struct about a = {warnings, "host", host, NULL, HEALTH_DEGRADED};

	(void)gethostname(host, sizeof(host) - 1);
	add_warning(&a,
		    "not all of the cluster's records can be used, so that little is known of its "
		    "volumes and nodes: %s",
		    why);
}

static void warn_of_certificate(const struct about *a, const char *setting, const char *path)
{
	struct tls_expiry expiry;
	int64_t now = time(NULL);
	char why[NBD_WHY];

	if (!*path)
		return;
	if (tls_certificates_expiry(path, &expiry, why))
		add_warning(a, "%s cannot be used: %s", setting, why);
	else if (now > expiry.at)
		add_warning(a, "a certificate in %s (%s) has expired: renew it", path, setting);
	else if (now >= expiry.renew_at)
		add_warning(a, "a certificate in %s (%s) expires in %lld days: renew it", path,
			    setting, (long long)(expiry.at - now) / 86400);
}

void cluster_warn_etcd_certificates(json_t *warnings, const struct conf_etcd *etcd)
{
	char host[64] = "";
	const struct about a = {warnings, "host", host, NULL, HEALTH_DEGRADED};

	(void)gethostname(host, sizeof(host) - 1);
	warn_of_certificate(&a, "etcd.ca_file", etcd->ca_file);
	warn_of_certificate(&a, "etcd.cert_file", etcd->cert_file);
}

/* The fullest of the stores that a volume lies on, in percent, and the names of all that are full.
 */
static unsigned find_full_stores(const struct nodes *nodes, const struct meta_volume *v,
				 unsigned limit, char *names, size_t size)
{
	unsigned most = 0;
	size_t at = 0;

	names[0] = 0;
	for (size_t i = 0; i < nodes->n; i++) {
		const struct node_live *live = &nodes->live[i];
		const char *name = nodes->node[i].name;
		unsigned percent;

		if (!live->here || !live->blocks || nodes->node[i].witness ||
		    !node_count_shards(name, v, 1))
			continue;
		percent = (unsigned)((live->blocks - live->free) * 100 / live->blocks);
		if (percent < limit)
			continue;
		most = percent > most ? percent : most;
		if (at < size)
			at += (size_t)snprintf(names + at, size - at, "%s%s", at ? ", " : "", name);
	}
	return most;
}

void cluster_warn_full(const struct cli *c, const struct nodes *nodes, const struct meta_volume *v,
		       json_t *warnings)
{
	char names[512];
	unsigned percent = find_full_stores(nodes, v, c->conf.full_percent, names, sizeof(names));
	const struct about a = about_volume(warnings, v);

	if (percent)
		add_warning(
			&a,
			"stores of %s are %u %% full (%s): add nodes and call \"xbd rebalance\", "
			"or delete or trim data, before writes fail",
			v->name, percent, names);
}

/* What xbd rebalance or xbd node drain would do. */
void cluster_warn_step(json_t *warnings, const struct balance_step *s)
{
	const struct about a = about_volume(warnings, s->volume);
	unsigned n = s->shards;

	if (!strcmp(s->why, "apart"))
		add_warning(&a,
			    "%u of its copies on node %s share%s a machine, rack or zone with "
			    "another copy, though there is room elsewhere: \"xbd rebalance\" parts "
			    "them, for all volumes at once",
			    n, s->from->name, n == 1 ? "s" : "");
	else if (!strcmp(s->why, "drain"))
		add_warning(
			&a,
			"%u of its copies %s still on node %s, which is drained: \"xbd node drain "
			"%s\" goes on",
			n, n == 1 ? "is" : "are", s->from->name, s->from->name);
	else if (!strcmp(s->why, "begun"))
		add_warning(&a,
			    "the move of %u cop%s from node %s to node %s was begun and is not "
			    "finished: \"xbd rebalance\" goes on, with --undo it gives up",
			    n, n == 1 ? "y" : "ies", s->from->name, s->to->name);
}

void cluster_warn_unreachable(json_t *warnings, const struct copies *copies)
{
	struct about a = about_volume(warnings, copies->v);

	a.level = HEALTH_DOWN;
	for (uint32_t i = 0; i < copies->v->nshards; i++)
		if (copies_are_superseded(copies, i)) {
			add_warning(&a, "nobody can open it: " COPIES_WHY_SUPERSEDED);
			return;
		}
	add_warning(&a,
		    "no majority of its copies answers this host: requests wait, and nobody can "
		    "open it, until more of its nodes are back");
}

/* why: a sentence that may end in a question mark. */
static void warn_of_silence(const struct about *a, const struct meta_node *n, const char *why)
{
	size_t len = strlen(why);
	const char *dot = len && why[len - 1] == '?' ? "" : ".";

	if (n->witness)
		add_warning(a, "%s %s%s Volumes do without their witness until it is back", n->addr,
			    why, dot);
	else
		add_warning(a,
			    "%s %s%s If it does not come back, \"xbd node drain %s\" makes new "
			    "copies on other nodes, if there are any",
			    n->addr, why, dot, n->name);
}

bool cluster_warn_identity(json_t *warnings, const struct nodes *nodes, size_t i)
{
	const struct meta_node *n = &nodes->node[i];
	const struct node_live *live = &nodes->live[i];
	const struct meta_node *owner =
		live->answers ? nodes_find_store(nodes, n, &live->info.store) : NULL;
	const struct about a = {warnings, "node", n->name, n->name, HEALTH_DEGRADED};

	if (*live->clone_at)
		add_warning(&a,
			    "two stores claim its identity, at %s (in the metadata) and at %s: one "
			    "is a clone. Stop the clone; if that is the one in the metadata, then "
			    "run \"xbd node add %s %s\"",
			    n->addr, live->clone_at, n->name, live->clone_at);
	else if (owner)
		add_warning(&a,
			    "the store at its address %s has the identity of node %s, and is not "
			    "filled as a new disk: put the right disk back, or correct the "
			    "addresses with \"xbd node add\"",
			    n->addr, owner->name);
	return *live->clone_at || owner;
}

void cluster_warn_node(json_t *warnings, const struct meta_node *n, const char *state,
		       const char *why, enum health level)
{
	const struct about about = {warnings, "node", n->name, n->name, level}, *a = &about;

	if (!strcmp(state, "no answer"))
		warn_of_silence(a, n, why);
	else if (!strcmp(state, "failed"))
		add_warning(a,
			    "out of service after a disk error: replace its disk, format the new "
			    "one, start xbdd on it and call \"xbd node add %s %s --replace\"",
			    n->name, n->addr);
	else if (!strcmp(state, "other store"))
		add_warning(a,
			    "it has another disk than the cluster's records say: if that is new, "
			    "tell by \"xbd node add %s %s --replace\", else put the right one back",
			    n->name, n->addr);
	else if (!strcmp(state, "no space"))
		add_warning(a, "the storage below its store is full, and new data is refused: add "
			       "space there, and it goes on by itself");
}
