/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/move.h"
#include "meta/move.h"

#define POLL_MS	     200
#define WAIT_MS	     15000 /* for the export to do it, and the new stores to drop their data */
#define LOOKS	     2	   /* in a row: as in move.c */
#define BATCH_SHARDS 128

struct cancel {
	struct move m;
	const char *from;
	uint32_t cancelled;
};

static int find_export(struct move *m, struct daemon_status **status)
{
	int err = move_export_find(m, status);

	if (!err && !*status)
		return cluster_fail(m->cl, -ENOTCONN, "the export of volume %s has exited",
				    m->v.name);
	return err;
}

/* The slot that joins shard `index` in place of a replica on `from`; -1 = no such move. */
static int find_joining(const struct meta_volume *v, uint32_t index, const char *from,
			const struct move_shards *only)
{
	const struct meta_shard *s = &v->shards[index];

	if (!s->joining || !s->leaving || !move_includes(only, index))
		return -1;
	if (from && strcmp(s->member[__builtin_ctz(s->leaving)].node, from))
		return -1;
	return __builtin_ctz(s->joining);
}

/* What became of the new replica, as the export says. */
enum fate { FATE_GOES, FATE_GONE, FATE_COUNTS };

static enum fate find_fate(const struct meta_volume *v, const struct daemon_status *status,
			   uint32_t index, uint8_t to)
{
	uint8_t from = (uint8_t)__builtin_ctz(v->shards[index].leaving);
	enum co_replica_condition old = status_replica(status, index, from)->state;

	if (status_replica(status, index, to)->state == CO_REPLICA_NONE)
		return FATE_GONE;
	return old == CO_REPLICA_NONE || old == CO_REPLICA_LEFT ? FATE_COUNTS : FATE_GOES;
}

/* Ask the export to give up what it has not finished. Returns how many replicas are on their way
 * still. */
static int ask_export(struct move *m, const char *from, uint32_t *going)
{
	struct daemon_status *status;
	json_t *shards = json_array();
	int err = find_export(m, &status);

	*going = 0;
	if (!err && !status->serving)
		*going = 1; /* it may have lost the volume, and not know it yet */
	for (uint32_t i = 0; !err && i < m->v.nshards; i++) {
		int to = find_joining(&m->v, i, from, m->only);

		if (to < 0 || find_fate(&m->v, status, i, (uint8_t)to) != FATE_GOES)
			continue;
		++*going;
		if (json_array_size(shards) < BATCH_SHARDS)
			json_array_append_new(shards, json_pack("[i,i]", (int)i, to));
	}
	status_free(status);
	if (!err && json_array_size(shards))
		return move_export_cancel(m, shards);
	json_decref(shards);
	return err;
}

/* Removes the target nodes from the metadata. */
static int forget_moves(struct meta_volume *v, void *ctx)
{
	struct cancel *c = ctx;
	struct move m = {.cl = c->m.cl, .remote = c->m.remote, .v = *v};
	struct daemon_status *status;
	int err = find_export(&m, &status);

	/* until it serves, finished moves cannot be told from unfinished ones */
	if (!err && !status->serving)
		err = cluster_fail(m.cl, -EAGAIN,
				   "volume %s is still being opened: run this command again when "
				   "it serves I/O",
				   v->name);
	c->cancelled = 0;
	for (uint32_t i = 0; !err && i < v->nshards; i++) {
		int to = find_joining(v, i, c->from, c->m.only);
		struct meta_shard *s = &v->shards[i], was = *s;

		if (to >= 0 && find_fate(v, status, i, (uint8_t)to) != FATE_COUNTS)
			c->cancelled += meta_move_cancel(s, (uint8_t)to);
		else if (to >= 0)
			meta_move_end(s, was.member[__builtin_ctz(was.leaving)].node,
				      was.member[to].node);
	}
	status_free(status);
	return err ? err : 1;
}

int move_cancel(struct cluster *cl, const char *volume, const char *from,
		const struct move_shards *only, bool remote, uint32_t *cancelled)
{
	struct cancel c = {.m = {.cl = cl, .remote = remote, .only = only}, .from = from};
	unsigned looks = LOOKS;
	uint32_t going = 1;
	int err = meta_volume_get(cl->meta, volume, &c.m.v);

	if (err)
		return cluster_fail_meta(cl, err);
	for (unsigned ms = 0; !err && looks && ms < WAIT_MS; ms += POLL_MS) {
		err = ask_export(&c.m, from, &going);
		looks = going ? LOOKS : looks - 1;
		cluster_sleep_ms(cl, POLL_MS);
	}
	if (!err && going)
		cluster_note(cl,
			     "a target node of the move of volume %s does not respond: its partial "
			     "replicas remain until the manager or \"xbd rebalance\" frees them",
			     volume);
	if (!err)
		err = cluster_edit_volume(cl, volume, forget_moves, &c);
	*cancelled = c.cancelled;
	meta_volume_free(&c.m.v);
	return err;
}
