/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/snapshots.h"

#include "base/guard.h"
#include "control/query/ask.h"
#include "control/query/cuts.h"
#include "engine/core/record.h"
#include "ops/snapshot/snapshot.h"

#define FREE_SHARE   10u /* with less, a store takes no snapshot */
#define MARGIN_SHARE 32u

const char *backup_name_snapshot(const struct backup *b, char name[XBD_NAME_MAX + 1])
{
	snprintf(name, XBD_NAME_MAX + 1, BACKUP_SNAPSHOT_PREFIX "%s", b->name);
	return name;
}

static int read_snapshots(struct cluster *cl, const struct meta_volume *v, struct book_blocks *out)
{
	AUTO(nodes) nodes = {0};
	int res = cluster_open(cl, false) ?: nodes_load(cl, &nodes);

	res = res ?: book_read_snapshots(cl, &nodes, v, out);
	return res > 0 ? -ENOTCONN : res;
}

static bool is_visible(const struct book_block *b)
{
	return !(b->snapshot.flags & XBD_SNAPSHOT_HIDDEN);
}

int backup_find_snapshot(struct cluster *cl, const struct meta_volume *v, const struct xbd_uuid *id,
			 struct xbd_book_snapshot *out)
{
	AUTO(book_blocks) book = {0};
	int err = read_snapshots(cl, v, &book);

	FOR_EACH (b, book) {
		if (err || !is_visible(b) || !uuid_equal(&b->snapshot.id, id))
			continue;
		if (out)
			*out = b->snapshot;
		return 1;
	}
	return err;
}

int backup_find_restored(struct cluster *cl, const struct meta_volume *v, struct xbd_uuid *out)
{
	AUTO(book_blocks) book = {0};
	const int err = read_snapshots(cl, v, &book);

	FOR_EACH (b, book)
		if (backup_owns_snapshot(b->snapshot.name)) {
			*out = b->snapshot.id;
			return 1;
		}
	return err;
}

static int take_answer(void *is_written, struct wire_call *call)
{
	*(bool *)is_written |= !call->err && call->info.flags & XBD_INFO_WRITTEN;
	return 0;
}

int backup_was_written_since(struct cluster *cl, const struct meta_volume *v,
			     const struct xbd_book_snapshot *s)
{
	bool is_written = false;
	struct ask a = {
		.cl = cl, .timeout_ms = WIRE_TIMEOUT_MS, .take = take_answer, .ctx = &is_written};
	AUTO(nodes) nodes = {0};
	int err = nodes_load(cl, &nodes);

	FOR_ALL_MEMBERS (v, i, k) {
		const struct meta_node *n = nodes_find(&nodes, node_in(v, i, k));
		const struct xbd_send question = {.type = XBD_T_INFO,
						  .shard = v->shards[i].id,
						  .ver = i < s->nshards ? s->cut[i] : 0,
						  .ver2 = XBD_INFO_CHECKED,
						  .commit = rec_volume_tag(&v->uuid)};

		if (n)
			ask_add(&a, node_call(n, question, XBD_T_INFO_R, (struct call_tag){0}));
	}
	return ask_finish(&a) ?: err ?: is_written;
}

static bool is_obsolete(const struct book_block *b, const struct backup *kept)
{
	const char *name = b->snapshot.name;

	return is_visible(b) && backup_owns_snapshot(name) &&
	       !(kept && !strcmp(name, BACKUP_SNAPSHOT(kept)));
}

int backup_drop_snapshots(struct cluster *cl, const char *volume, const struct backup *kept)
{
	AUTO(book_blocks) book = {0};
	AUTO(meta_volume) v = {0};
	int err = cluster_get_volume(cl, volume, &v) ?: read_snapshots(cl, &v, &book), n = 0;

	FOR_EACH (b, book) {
		int res;

		if (err || !is_obsolete(b, kept))
			continue;
		res = snapshot_delete(cl, volume, b->snapshot.name, OP_KEEP_OWNER);
		n += res >= 0;
		if (res < 0 && res != -EBUSY && res != -XBD_ENOTFOUND)
			err = res;
	}
	return err ?: n;
}

/* It has little free space, or little that is not promised to some volume. */
static bool is_short(const struct node_live *live)
{
	return live->free < live->blocks / FREE_SHARE ||
	       live->free < live->reserve + live->blocks / MARGIN_SHARE;
}

/* Within the size of a volume that is not thin, its snapshots take no other volume's space. */
bool backup_takes_scarce_space(const struct copies *c, const struct nodes *nodes)
{
	FOR_ALL_MEMBERS (c->v, i, k) {
		const struct meta_node *n = nodes_find(nodes, node_in(c->v, i, k));
		const struct copy *copy = &c->of[i][k];
		const uint64_t promised = c->v->thin ? 0 : meta_shard_blocks(c->v, i);

		if (n && copy->kept && copy->used + copy->kept > promised &&
		    is_short(&nodes->live[n - nodes->node]))
			return true;
	}
	return false;
}

static bool holds_scarce_space(struct cluster *cl, const struct nodes *nodes,
			       const struct meta_volume *v)
{
	AUTO(copies) c = {0};
	bool is_any_short = false;

	for (size_t i = 0; i < nodes->n; i++)
		is_any_short |= is_short(&nodes->live[i]);
	return is_any_short && !copies_ask(&c, cl, nodes, v) &&
	       !cuts_survey_all(&c, 1, cl, nodes) && backup_takes_scarce_space(&c, nodes);
}

int backup_release_space(struct cluster *cl, const char *volume)
{
	const int n = backup_drop_snapshots(cl, volume, NULL);

	if (n > 0)
		cluster_record(cl,
			       "deleted the snapshot of the last backup of %s, because a store is "
			       "nearly full: the next backup is a full one",
			       volume);
	return n;
}

void backup_give_way(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	if (GUARD(BACKUP_SPARES_OTHERS, holds_scarce_space(cl, nodes, v)))
		(void)backup_release_space(cl, v->name);
}
