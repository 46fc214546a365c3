/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/health.h"

#include <string.h>

#include "cluster/daemons.h"
#include "core/epochs.h"

const char *health_word(enum health h)
{
	static const char *const words[] = {
#define X(name, word, text) word,
		HEALTHS(X)
#undef X
	};

	return words[h];
}

const char *health_text(enum health h)
{
	static const char *const texts[] = {
#define X(name, word, text) text,
		HEALTHS(X)
#undef X
	};

	return texts[h];
}

enum health health_find(const char *word)
{
	for (unsigned h = 0; h < HEALTH_END; h++)
		if (!strcmp(health_word(h), word))
			return h;
	return HEALTH_DOWN;
}

static unsigned at_most(unsigned n, unsigned limit)
{
	return n < limit ? n : limit;
}

/* While a replica moves there is one more than wanted: that one does not count yet. */
void health_count_copies(const json_t *shard, struct copy_count *n)
{
	const json_t *r;
	bool witness = false, witness_up = false;
	size_t i;

	*n = (struct copy_count){.wanted = (unsigned)daemon_number(shard, "n"),
				 .needed = (unsigned)daemon_number(shard, "w"),
				 .served = !strcmp(daemon_text(shard, "phase"), "serving")};
	json_array_foreach(json_object_get(shard, "replicas"), i, r)
	{
		const char *state = daemon_text(r, "state");
		bool up =
			strcmp(state, "down") && strcmp(state, "unknown") && strcmp(state, "left");

		if (daemon_true(r, "witness")) {
			witness = true;
			witness_up = up;
			continue;
		}
		n->up += up;
		n->room += up && strcmp(state, "full") && !daemon_true(r, "full");
		n->complete += !strcmp(state, "synced");
	}
	n->complete = at_most(n->complete, n->wanted);
	n->room = at_most(n->room, n->wanted);
	n->up = at_most(n->up, n->wanted) + witness_up;
	n->votes = n->wanted + witness;
	/* disks that were declared lost have no vote, but their replicas are missing */
	if (daemon_number(shard, "wanted") > n->wanted)
		n->wanted = (unsigned)daemon_number(shard, "wanted");
}

/* Requests need a majority of the votes, data needs a copy that is complete, and new data room. */
enum health health_of_copies(const struct copy_count *n)
{
	if (!n->served || n->room < n->needed)
		return HEALTH_DOWN;
	if (n->complete >= n->wanted && n->up >= n->votes && n->room >= n->wanted)
		return HEALTH_GOOD;
	if (n->up <= n->votes / 2 + 1 || n->complete <= 1 || n->room <= n->needed)
		return HEALTH_AT_RISK;
	return HEALTH_DEGRADED;
}

static enum health health_of_export(const json_t *answer)
{
	enum health worst = HEALTH_GOOD;
	const json_t *shard;
	size_t i;

	if (daemon_true(answer, "dead") || !daemon_true(answer, "serving"))
		return HEALTH_DOWN;
	json_array_foreach(json_object_get(answer, "shards"), i, shard)
	{
		struct copy_count n;
		enum health h;

		health_count_copies(shard, &n);
		h = health_of_copies(&n);
		if (daemon_number(shard, "epoch") >= EPOCH_READ_ONLY)
			h = HEALTH_DOWN;
		else if (daemon_number(shard, "epoch") >= EPOCH_WARN && h == HEALTH_GOOD)
			h = HEALTH_DEGRADED;
		worst = h > worst ? h : worst;
	}
	return worst;
}

enum health health_of_daemon(const json_t *answer)
{
	const json_t *store = json_object_get(answer, "store");

	if (!answer)
		return HEALTH_DOWN;
	if (!store)
		return health_of_export(answer);
	if (daemon_true(store, "failed"))
		return HEALTH_DOWN;
	return daemon_true(store, "no_space") ? HEALTH_AT_RISK : HEALTH_GOOD;
}
