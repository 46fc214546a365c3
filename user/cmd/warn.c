/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/warn.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cluster/copies.h"
#include "cluster/daemons.h"
#include "cluster/health.h"
#include "cmd/cause.h"
#include "core/epochs.h"
#include "keys/keys.h"

#define SPACE_LOW_PERCENT 10
#define CERTIFICATE_DAYS  14

struct warn {
	json_t *list;
	const char *kind, *name;
	const char *node;  /* that is to blame, or NULL */
	enum health level; /* of what is added */
	bool public_said;
};

static void add_warning(struct warn *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

static void add_warning(struct warn *w, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	json_array_append_new(w->list, json_pack("{s:s, s:s, s:s, s:s, s:s*}", "kind", w->kind,
						 "name", w->name, "text", text, "level",
						 health_word(w->level), "node", w->node));
}

static int find_rank(const char *const *words, const char *word)
{
	int i = 0;

	for (; words[i]; i++)
		if (!strcmp(words[i], word))
			return i;
	return i;
}

const char *warn_phase(const json_t *answer)
{
	static const char *const order[] = {"serving",	 "accepting", "resolving", "opening",
					    "suspended", "dead",      NULL};
	const json_t *shard;
	const char *worst = "serving";
	size_t i;

	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		const char *phase = daemon_text(shard, "phase");

		if (find_rank(order, phase) > find_rank(order, worst))
			worst = phase;
	}
	if (daemon_true(answer, "dead"))
		return "dead";
	if (!strcmp(worst, "serving") && !daemon_true(answer, "serving"))
		return "opening";
	return worst;
}

int warn_badness(const char *state)
{
	static const char *const order[] = {"synced", "lagging", "learner", "full", "down", NULL};

	if (!strcmp(state, "left")) /* no replica any more: it lacks nothing */
		return -1;
	return find_rank(order, state);
}

static bool has_shard_with(const json_t *answer, const char *flag)
{
	const json_t *shard;
	size_t i;

	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		if (daemon_true(shard, flag))
			return true;
	}
	return false;
}

static void check_phase(struct warn *w, const json_t *answer)
{
	const char *p = warn_phase(answer);

	if (!strcmp(p, "serving"))
		return;
	if (!strcmp(p, "dead"))
		add_warning(w, "another host has taken over this volume: this export serves "
			       "nothing any more; stop it, or restart it to take the volume back");
	else if (has_shard_with(answer, "superseded"))
		add_warning(w, "requests wait: " COPIES_WHY_SUPERSEDED);
	else if (has_shard_with(answer, "old_copy"))
		add_warning(w, "requests wait: a store is a clone or an old copy, and lacks "
			       "acknowledged writes. Stop it and bring back the original (\"xbd "
			       "node add NAME ADDRESS\" if the address differs) or the other "
			       "replicas; see \"Cloned disks\" in xbd(7)");
	else if (!strcmp(p, "suspended"))
		add_warning(w, "requests wait: no majority of the replicas can be reached and has "
			       "room; bring the nodes that are down back");
	else
		add_warning(w,
			    "requests wait until the volume is open (%s): this needs a majority of "
			    "the replicas of every shard",
			    p);
}

/* While those disks are being refilled, the warnings about their nodes say enough. */
static void check_lost_disks(struct warn *w, const json_t *answer)
{
	const json_t *shard, *r;
	size_t i, k;

	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		long long n = daemon_number(shard, "n"), wanted = daemon_number(shard, "wanted");

		json_array_foreach(json_object_get(shard, "replicas"), k, r)
		{
			if (n >= wanted || strcmp(daemon_text(r, "state"), "down"))
				continue;
			add_warning(w, COPIES_WHY_FEWER, (unsigned)n, (unsigned)wanted);
			return;
		}
	}
}

/* True = none is left, which is then why requests wait. */
static bool check_epochs(struct warn *w, const json_t *answer)
{
	const json_t *shard;
	long long highest = 0;
	size_t i;

	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		if (daemon_number(shard, "epoch") > highest)
			highest = daemon_number(shard, "epoch");
	}
	if (epoch_warning((uint64_t)highest))
		add_warning(w, "%s", epoch_warning((uint64_t)highest));
	return highest >= XBD_EPOCH_MAX && !strcmp(warn_phase(answer), "opening");
}

/* What is said about one node's replicas of all shards of an export. */
struct tally {
	const char *node;
	unsigned down, full, no_space, behind;
	const char *silence; /* why it is down */
	long long lag, idle_ms;
};

/* Before that the export does not know which replicas are behind. */
static bool is_open(const char *phase)
{
	return !strcmp(phase, "serving") || !strcmp(phase, "suspended");
}

static void count_replicas(struct tally *t, const json_t *answer)
{
	const json_t *shard, *r;
	size_t i, k;

	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		bool open = is_open(daemon_text(shard, "phase"));

		json_array_foreach(json_object_get(shard, "replicas"), k, r)
		{
			int bad = warn_badness(daemon_text(r, "state"));

			if (strcmp(daemon_text(r, "node"), t->node))
				continue;
			t->down += bad >= 4;
			if (*daemon_text(r, "silence")) {
				t->silence = daemon_text(r, "silence");
				t->idle_ms = daemon_number(r, "idle_ms");
			}
			t->full += bad == 3 || json_is_true(json_object_get(r, "full"));
			t->no_space += json_is_true(json_object_get(r, "no_space"));
			t->behind += open && (bad == 1 || bad == 2);
			t->lag += daemon_number(r, "lag_regions");
		}
	}
}

/* What the export and this command know of a node; NULL = nothing. */
static const json_t *node_named(const json_t *answer, const char *name)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(answer, "nodes"), i, node)
	{
		if (!strcmp(daemon_text(node, "name"), name))
			return node;
	}
	return NULL;
}

/* Warn of a node that is down because of its address or keys. False = the cause is another. */
static bool explain_address(struct warn *w, const json_t *node, const char *name)
{
	const char *keys = daemon_text(node, "keys"), *stranger = daemon_text(node, "stranger");
	const char *said_at = daemon_text(node, "said_at"), *address = daemon_text(node, "address");
	bool lost = json_object_get(node, "address") && !*address;

	if (*stranger)
		add_warning(w,
			    "at %s, the address of node %s, node %s answers: say where node %s is "
			    "by \"xbd node add %s ADDRESS\"",
			    address, name, stranger, name, name);
	else if (*said_at)
		add_warning(w,
			    "node %s is said to be at %s, but its store does not answer there: "
			    "check that xbdd runs there and that the network works",
			    name, said_at);
	else if (lost)
		add_warning(w,
			    "another node has the address that node %s had: say where it is by "
			    "\"xbd node add %s ADDRESS\"",
			    name, name);
	else if (*keys)
		add_warning(w, "node %s runs, but %s", name, keys);
	return *stranger || *said_at || lost || *keys;
}

static void check_node(struct warn *w, const json_t *answer, const char *node)
{
	const json_t *known = node_named(answer, node), *up = json_object_get(answer, "uptime_ms");
	struct tally t = {.node = node, .silence = ""};
	bool late = daemon_true(known, "late");
	char why[768];

	count_replicas(&t, answer);
	if (late && !*t.silence)
		t.silence = "busy";
	if (daemon_true(known, "cloned"))
		add_warning(w,
			    "two stores claim the identity of node %s: the one at %s, which this "
			    "export continues to use, and the one at %s. Stop the clone, and make "
			    "sure that \"xbd node list\" shows the address of the original",
			    node, daemon_text(known, "address"), daemon_text(known, "said_at"));
	if (*daemon_text(known, "stranger")) { /* it answers, but nothing is filled there */
		t.down += t.behind;
		t.behind = 0;
	}
	if (t.down && !explain_address(w, known, node)) {
		cause_text(&(struct cause){.node = node,
					   .silence = t.silence,
					   .idle_ms = t.idle_ms,
					   .known = known,
					   .young = up && json_integer_value(up) < YOUNG_MS},
			   why, sizeof(why));
		add_warning(w, "%u replica%s on node %s %s down: %s", t.down,
			    t.down == 1 ? "" : "s", node, t.down == 1 ? "is" : "are", why);
	}
	if (t.no_space)
		add_warning(w,
			    "the storage below the store of node %s is full: new data is refused, "
			    "or is missing there; add space there, and it goes on by itself",
			    node);
	else if (t.full)
		add_warning(
			w,
			"node %s is full: writes that need more space fail, or are missing there, "
			"until volumes are deleted or trimmed, or the node gets a larger disk",
			node);
	if (t.behind) {
		add_warning(w,
			    "%u replica%s on node %s %s behind and being brought up to date (%lld "
			    "regions to go)",
			    t.behind, t.behind == 1 ? "" : "s", node, t.behind == 1 ? "is" : "are",
			    t.lag);
		json_object_set_new(json_array_get(w->list, json_array_size(w->list) - 1),
				    "resync_bytes",
				    json_integer(t.lag * XBD_REGION_BLOCKS * XBD_BLOCK_SIZE));
	}
}

/* Every node once, in order of appearance. */
static void check_replicas(struct warn *w, const json_t *answer)
{
	json_t *seen = json_object();
	const json_t *shard, *r;
	size_t i, k;

	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		json_array_foreach(json_object_get(shard, "replicas"), k, r)
		{
			const char *node = daemon_text(r, "node");

			if (json_object_get(seen, node))
				continue;
			json_object_set_new(seen, node, json_true());
			w->node = node;
			check_node(w, answer, node);
			w->node = NULL;
		}
	}
	json_decref(seen);
}

static void warn_of_opening(struct warn *w, const json_t *opening)
{
	add_warning(w, "its store is being opened (%s, %lld %%), then it serves",
		    daemon_text(opening, "step"), daemon_number(opening, "percent"));
	json_object_set_new(json_array_get(w->list, json_array_size(w->list) - 1), "passes",
			    json_true());
}

static void check_store(struct warn *w, const json_t *s)
{
	long long slots = daemon_number(s, "slots"), left = daemon_number(s, "slots_free");
	const json_t *opening = json_object_get(s, "opening");

	if (opening)
		warn_of_opening(w, opening);
	else if (daemon_true(s, "failed"))
		add_warning(w,
			    "out of service after a disk error (%s): replace the disk, format it "
			    "and add the node again",
			    daemon_text(s, "fail_text"));
	else if (daemon_true(s, "no_space"))
		add_warning(
			w,
			"the storage below %s is full: new data is refused; reading, overwriting "
			"and trimming go on. Add space there: xbdd notices by itself",
			daemon_text(s, "path"));
	else if (slots > 0 && left * 100 / slots < SPACE_LOW_PERCENT)
		add_warning(
			w,
			"the store is %lld %% full: add nodes or delete volumes before writes fail",
			100 - left * 100 / slots);
}

static void warn_of_expiry(struct warn *w, const char *file, long long seconds)
{
	const char *what = "its certificate for NBD clients";
	const char *effect = ", so new connections fail";

	if (!strcmp(file, "ca-cert.pem")) {
		what = "a CA certificate for NBD clients";
		effect = ", so the clients of that CA cannot connect";
	} else if (!strcmp(file, "ca-crl.pem")) {
		what = "a certificate revocation list for NBD clients";
		effect = " and still applies, but may lack later revocations";
	}
	if (seconds < 0)
		add_warning(w, "%s has expired%s: put a new %s in place, which takes no restart",
			    what, effect, file);
	else
		add_warning(w,
			    "%s ends in %lld days: put a new %s in place, which takes no restart",
			    what, seconds / 86400, file);
}

static void check_tls(struct warn *w, const json_t *tls)
{
	const json_t *f;
	size_t i;

	if (!daemon_true(tls, "usable"))
		add_warning(w,
			    "its TLS files cannot be used: %s; the old ones stay in use, but the "
			    "export would not start again",
			    daemon_text(tls, "error"));
	json_array_foreach(json_object_get(tls, "files"), i, f)
	{
		if (daemon_true(f, "renew"))
			warn_of_expiry(w, daemon_text(f, "file"), daemon_number(f, "seconds"));
	}
}

/* Older exports report only their own certificate. */
static void check_certificates(struct warn *w, const json_t *answer)
{
	const json_t *a, *days;
	size_t i;

	json_array_foreach(json_object_get(answer, "access"), i, a)
	{
		days = json_object_get(a, "certificate_days");
		if (days && json_integer_value(days) < CERTIFICATE_DAYS)
			warn_of_expiry(w, "server-cert.pem", json_integer_value(days) * 86400);
	}
}

/* Said once: it is the same for all daemons of a cluster. */
static void check_keys(struct warn *w, const json_t *answer)
{
	const json_t *key;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(answer, "net"), "keys"), i, key)
	{
		if (w->public_said || daemon_number(key, "id"))
			continue;
		add_warning(w, "%s", KEYS_NO_SECRET);
		w->public_said = true;
	}
}

static void check_daemon(struct warn *w, const json_t *d)
{
	const json_t *answer = json_object_get(d, "answer");
	const char *version = daemon_text(answer, "version");
	enum health health = health_of_daemon(answer);

	w->level = answer ? HEALTH_DEGRADED : HEALTH_DOWN;
	if (!answer) {
		add_warning(w, "%s", daemon_text(d, "error"));
		return;
	}
	check_keys(w, answer);
	if (json_object_get(answer, "tls"))
		check_tls(w, json_object_get(answer, "tls"));
	else
		check_certificates(w, answer);
	if (*version && strcmp(version, XBD_VERSION_TEXT))
		add_warning(w, "runs version %s, this is %s: restart it to finish the update",
			    version, XBD_VERSION_TEXT);
	w->level = health > HEALTH_DEGRADED ? health : HEALTH_DEGRADED;
	if (!strcmp(w->kind, "export")) {
		const char *gone = daemon_text(json_object_get(answer, "net"), "address_why");

		if (check_epochs(w, answer))
			return;
		check_phase(w, answer);
		check_lost_disks(w, answer);
		if (*gone) /* the cause of all that replicas lack */
			add_warning(w,
				    "%s (export.listen): give it back to an interface, or take it "
				    "out of the settings and start the export again",
				    gone);
		else if (strcmp(warn_phase(answer), "dead"))
			check_replicas(w, answer);
	} else {
		check_store(w, json_object_get(answer, "store"));
	}
}

json_t *warn_all(const json_t *daemons)
{
	struct warn w = {.list = json_array()};
	const json_t *d;
	size_t i;

	json_array_foreach(daemons, i, d)
	{
		w.kind = daemon_text(d, "kind");
		w.name = daemon_text(d, "name");
		check_daemon(&w, d);
	}
	return w.list;
}
