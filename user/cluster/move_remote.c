/* SPDX-License-Identifier: BSD-2-Clause */
/* A move that the export on another host does. It learns of it from etcd; the stores say how far it
 * is. */
#include <errno.h>
#include <time.h>

#include "cluster/copies.h"
#include "cluster/holdings.h"
#include "cluster/move.h"

#define POLL_MS	   500u
#define ASK_MS	   1000u
#define PATIENCE   60u /* looks without an owner, or without a copy on the new node */
#define DROP_LOOKS 120u

bool move_is_remote(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	struct copies copies = {0};
	bool owned = meta_is_remote(cl->meta) && !copies_ask(&copies, cl, nodes, v) &&
		     copies_are_owned(&copies);

	copies_free(&copies);
	return owned;
}

/* What the stores hold of one shard that moves. */
struct sighting {
	const struct xbd_record *newest;
	bool on_old, on_new;
};

static struct sighting find_shard(const struct move *m, const struct holdings *h, uint32_t id)
{
	struct sighting s = {0};

	for (const struct holding *o = h->all; o < h->all + h->n; o++) {
		if (o->id != id || !uuid_equal(&o->rec.volume, &m->v.uuid))
			continue;
		if (!s.newest || o->rec.bal > s.newest->bal)
			s.newest = &o->rec;
		s.on_old |= !o->retired && &m->nodes->node[o->node] == m->from;
		s.on_new |= !o->retired && &m->nodes->node[o->node] == m->to;
	}
	return s;
}

/* A record without the old store among the former members is made only once the move is agreed. */
static bool has_moved(const struct xbd_record *rec, uint8_t from, uint8_t to)
{
	return rec && !uuid_zero(&rec->member[to]) && uuid_zero(&rec->member[from]) &&
	       uuid_zero(&rec->base[from]);
}

/* *begun: each replica has got to the new node, if only in part. */
static int look_at_stores(const struct move *m, struct move_progress *p, bool *begun)
{
	struct holdings h;
	int err = holdings_ask(&h, m->cl, m->nodes, &m->v, ASK_MS);
	uint8_t from, to;

	*p = (struct move_progress){0};
	*begun = true;
	for (uint32_t i = 0; !err && i < m->v.nshards; i++) {
		struct sighting s;

		if (!move_slots(m, i, &from, &to))
			continue;
		s = find_shard(m, &h, m->v.shards[i].id);
		*begun &= s.on_new;
		p->moved += has_moved(s.newest, from, to);
		p->left += has_moved(s.newest, from, to) && s.on_old;
	}
	if (!err && h.silent[m->to - m->nodes->node])
		p->trouble = "does not answer";
	holdings_free(&h);
	return err;
}

int move_remote_wait(struct move *m, move_progress_fn *fn, void *ctx)
{
	const struct timespec pause = {.tv_nsec = POLL_MS * 1000000l};
	unsigned unowned = 0, unbegun = 0, undropped = 0;
	struct move_progress p;
	bool begun;

	for (;; nanosleep(&pause, NULL)) {
		int err = look_at_stores(m, &p, &begun);

		if (err || (p.moved == m->count && (!p.left || ++undropped > DROP_LOOKS)))
			return err;
		if (!fn(ctx, &p))
			return cluster_fail(m->cl, -ECANCELED, "the move was stopped");
		unowned = move_is_remote(m->cl, m->nodes, &m->v) ? 0 : unowned + 1;
		unbegun = begun || p.trouble ? 0 : unbegun + 1;
		if (unowned > PATIENCE)
			return cluster_fail(
				m->cl, -ETIMEDOUT,
				"no host has volume %s any more: the next export goes on with "
				"the move; give this command again then",
				m->v.name);
		if (unbegun > PATIENCE)
			return cluster_fail(
				m->cl, -ETIMEDOUT,
				"the host that has volume %s does not begin the move: see "
				"its log, or give this command there",
				m->v.name);
	}
}
