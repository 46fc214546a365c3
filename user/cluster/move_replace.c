/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Moves of volumes with as many replicas as there are slots. The record of the volume names either
 * the old node or the new one, so it follows the export: the old node stays in it until the export
 * has accepted the new one. Nothing in the record says that a copy is on its way. But the old node
 * still has its copy, and the export says which node it uses: that tells a command that goes on
 * with what another has begun.
 */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/ask.h"
#include "cluster/copies.h"
#include "cluster/move.h"
#include "cluster/shards.h"
#include "meta/move.h"

#define ASK_TIMEOUT_MS 1000u
#define PAUSE_MS       500u
#define LEASE_MS       COPIES_REST_MS /* the longest that an owner counts after it was heard last */

/* Replicas that have everything, without the one in `slot`. */
static unsigned count_complete(const struct daemon_status *status, uint32_t index, int slot)
{
	unsigned n = 0;

	for (int i = 0; i < (int)XBD_REPLICAS_MAX; i++)
		n += i != slot &&
		     status_replica(status, index, (uint8_t)i)->state == CO_REPLICA_SYNCED;
	return n;
}

int move_replace(struct move *m, const struct daemon_status *status, uint32_t index)
{
	struct meta_shard *s = &m->v.shards[index];
	struct meta_member to = node_member(m->to);
	int slot;

	if (!status)
		return cluster_fail(
			m->cl, -EOPNOTSUPP,
			"volume %s has %u replicas, so the new replica replaces the old one "
			"immediately: this needs an export on this host, or on another host if the "
			"metadata is in etcd; start one, or use \"xbd node drain\"",
			m->v.name, m->v.replicas);
	slot = meta_move_replace(s, m->from->name, &to);
	if (slot < 0)
		return cluster_fail(
			m->cl, slot,
			"shard %u has no free replica slot: its former nodes have not deleted "
			"their data yet; bring them back online, or restart the export",
			s->id);
	if (strcmp(status_replica(status, index, (uint8_t)slot)->node, m->to->name) &&
	    count_complete(status, index, slot) <= m->v.replicas / 2)
		return cluster_fail(m->cl, -EAGAIN,
				    "volume %s has %u replicas, so the new replica replaces the "
				    "old one immediately: too few other replicas are in sync for "
				    "that; retry when \"xbd status\" shows that they are",
				    m->v.name, m->v.replicas);
	m->replaced[index] = (uint8_t)(slot + 1);
	return 0;
}

/* Has the old node still a copy of these shards, though it is no member? */
static void ask_old_node(struct move *m, const uint32_t *index, unsigned n)
{
	struct wire_call calls[WIRE_CALLS_MAX];

	for (unsigned i = 0; i < n; i++)
		calls[i] = node_info_call(m->from, m->v.shards[index[i]].id);
	if (n)
		ask_run(m->cl, calls, n, ASK_TIMEOUT_MS);
	for (unsigned i = 0; i < n; i++)
		if (!calls[i].err && calls[i].info.flags & XBD_INFO_HELD)
			m->replaced[index[i]] =
				(uint8_t)(meta_find_slot(&m->v.shards[index[i]], m->to->name) + 1);
}

int move_find_replaced(struct move *m, const struct daemon_status *status)
{
	uint32_t index[WIRE_CALLS_MAX];
	unsigned n = 0;

	m->replaced = calloc(m->v.nshards, sizeof(*m->replaced));
	if (!m->replaced)
		return cluster_fail(m->cl, -ENOMEM, "out of memory");
	for (uint32_t i = 0; i < m->v.nshards; i++) {
		const struct meta_shard *s = &m->v.shards[i];
		int to = meta_find_slot(s, m->to->name);

		if (to < 0 || s->joining || meta_find_slot(s, m->from->name) >= 0)
			continue;
		if (!strcmp(status_replica(status, i, (uint8_t)to)->node, m->from->name)) {
			m->replaced[i] = (uint8_t)(to + 1); /* the export was not told */
			continue;
		}
		index[n++] = i;
		if (n == WIRE_CALLS_MAX) {
			ask_old_node(m, index, n);
			n = 0;
		}
	}
	ask_old_node(m, index, n);
	return 0;
}

struct acceptance {
	const struct move *m;
	const struct daemon_status *status; /* NULL = the export has accepted all shards */
};

/* Puts the new node into the metadata of the shards for which the export uses it. */
static int name_new_node(struct meta_volume *v, void *ctx)
{
	const struct acceptance *a = ctx;
	const struct move *m = a->m;
	struct meta_member to = node_member(m->to);
	bool changed = false;

	for (uint32_t i = 0; i < m->v.nshards && i < v->nshards; i++) {
		uint8_t slot = (uint8_t)(m->replaced[i] - 1);

		if (!m->replaced[i] ||
		    (a->status && strcmp(status_replica(a->status, i, slot)->node, m->to->name)))
			continue;
		changed |= meta_move_replace(&v->shards[i], m->from->name, &to) >= 0;
	}
	return changed;
}

static int write_record(const struct move *m, const struct daemon_status *status)
{
	return cluster_edit_volume(m->cl, m->v.name, name_new_node,
				   &(struct acceptance){m, status});
}

/* It may have accepted some of the shards before it refused one. */
static void record_accepted(struct move *m)
{
	char why[CLUSTER_WHY_MAX];
	struct daemon_status *status;

	memcpy(why, m->cl->why, sizeof(why)); /* the caller wants the refusal */
	if (!move_export_find(m, &status) && status && write_record(m, status))
		cluster_note(m->cl, "%s", m->cl->why);
	status_free(status);
	memcpy(m->cl->why, why, sizeof(why));
}

int move_replace_tell(struct move *m)
{
	sigset_t stop, before;
	int err;

	/* who stops the command now does so when the record is written */
	sigemptyset(&stop);
	sigaddset(&stop, SIGINT);
	sigaddset(&stop, SIGTERM);
	sigaddset(&stop, SIGHUP);
	sigprocmask(SIG_BLOCK, &stop, &before);
	err = move_export_tell(m);
	if (err)
		record_accepted(m);
	else
		err = write_record(m, NULL);
	sigprocmask(SIG_SETMASK, &before, NULL);
	return err;
}

/* The lease that the old node gave last may still run. */
static int drop_copies(const struct move *m)
{
	int err = shards_drop(m->cl, &m->v, m->from, m->replaced);

	for (unsigned ms = 0; err == -EBUSY && ms < LEASE_MS; ms += PAUSE_MS) {
		cluster_sleep_ms(m->cl, PAUSE_MS);
		err = shards_drop(m->cl, &m->v, m->from, m->replaced);
	}
	return err;
}

void move_drop_replaced(const struct move *m)
{
	bool any = false;

	for (uint32_t i = 0; m->replaced && i < m->v.nshards; i++)
		any |= m->replaced[i];
	if (any && drop_copies(m))
		cluster_note(m->cl,
			     "node %s has not deleted its old replicas: %s; the manager or "
			     "\"xbd rebalance\" frees them later",
			     m->from->name, m->cl->why);
}
