/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/ancestry.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "control/query/lost.h"

/* The bases come second: one that the head has named is freed only when nothing needs it. */
int ancestry_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  struct ancestry *out)
{
	AUTO(book_blocks) bases = {0};
	struct xbd_book_head head;
	int err;

	memset(out, 0, sizeof(*out));
	if (!v->has_book)
		return 0;
	err = book_read_start(cl, nodes, v, XBD_BOOK_HEAD, &head, sizeof(head))
		      ?: book_read_range(cl, nodes, v, XBD_BOOK_BASES,
					 XBD_BOOK_PINS - XBD_BOOK_BASES, &bases);
	out->has_head = head.magic;
	out->flags = head.flags;
	out->has_base = head.base;
	FOR_EACH (b, bases) {
		if (b->block == head.base)
			out->depth = b->base.depth;
		if (!uuid_equal(&b->base.volume, &v->uuid))
			out->origin = b->base;
	}
	return err > 0 ? -ENOTCONN : err;
}

int ancestry_read_pins(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       struct pin_list *out)
{
	AUTO(book_blocks) blocks = {0};
	int err = v->has_book ? book_read_range(cl, nodes, v, XBD_BOOK_PINS,
						XBD_BOOK_BLOCKS - XBD_BOOK_PINS, &blocks)
			      : 0;

	*out = (struct pin_list){calloc(blocks.n * XBD_BLOCK_PINS + 1, sizeof(*out->at))};
	for (size_t i = 0; out->at && i < blocks.n; i++) {
		const struct xbd_book_pins *pins = (const void *)blocks.at[i].data;

		for (uint32_t k = 0; k < XBD_BLOCK_PINS; k++)
			if (pins->pin[k].block)
				out->at[out->n++] = pins->pin[k];
	}
	return out->at ? err : cluster_fail_memory(cl);
}

bool ancestry_may_lack_pins(struct cluster *cl, const struct nodes *nodes,
			    const struct meta_volume *v)
{
	struct book_query q = {.block = XBD_BOOK_HEAD, .v = v};

	return v->has_book && !book_read_quickly(cl, nodes, &q, 1) &&
	       GUARD(PINS_MAY_BE_LOST, lost_may_precede(q.synced));
}

int ancestry_is_pinned(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	AUTO(meta_volumes) all = {0};
	struct pin_list pins;
	int err = ancestry_read_pins(cl, nodes, v, &pins);
	bool is_pinned = pins.n;

	free(pins.at);
	if (is_pinned || (!err && !ancestry_may_lack_pins(cl, nodes, v)))
		return is_pinned;
	err = cluster_list_volumes(cl, &all);
	FOR_EACH (clone, all)
		is_pinned |= uuid_equal(&clone->origin.volume, &v->uuid);
	return err ?: is_pinned;
}

int ancestry_is_trimmed(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	AUTO(book_blocks) book = {0};
	struct xbd_book_head head;
	int err = book_read_start(cl, nodes, v, XBD_BOOK_HEAD, &head, sizeof(head))
			  ?: book_read_snapshots(cl, nodes, v, &book);

	if (err)
		return err > 0 ? -ENOTCONN : err;
	return head.flags & XBD_HEAD_DELETED &&
	       (!book.n || uuid_equal(&head.trimmed_to, &book.at[book.n - 1].snapshot.id));
}

const struct meta_volume *ancestry_find(const struct meta_volume *all, size_t n,
					const struct xbd_uuid *uuid)
{
	for (size_t i = 0; i < n; i++)
		if (uuid_equal(&all[i].uuid, uuid))
			return &all[i];
	return NULL;
}

unsigned ancestry_count_replicas(const struct meta_volume *v)
{
	unsigned fewest = v->replicas;

	for (uint32_t i = 0; i < v->nshards; i++) {
		unsigned members = 0;

		META_MEMBERS (&v->shards[i], k)
			members += !(v->shards[i].joining >> k & 1);
		fewest = (unsigned)min_u64(fewest, members);
	}
	return fewest;
}

const struct meta_volume *ancestry_find_weakest(const struct meta_volume *all, size_t n,
						const struct meta_volume *v)
{
	const struct meta_volume *weakest = NULL;
	unsigned fewest = v->replicas;

	for (size_t depth = 0; depth < n && meta_is_clone(v); depth++) {
		v = ancestry_find(all, n, &v->origin.volume);
		if (!v)
			break;
		if (ancestry_count_replicas(v) < fewest) {
			fewest = ancestry_count_replicas(v);
			weakest = v;
		}
	}
	return weakest;
}

size_t ancestry_sort_first(struct meta_volume *all, size_t n, const struct xbd_uuid *uuid)
{
	const struct meta_volume *found;
	size_t moved = 0;

	for (; moved < n && (found = ancestry_find(all + moved, n - moved, uuid)); moved++) {
		const struct meta_volume v = *found;

		all[found - all] = all[moved];
		all[moved] = v;
		uuid = &all[moved].origin.volume;
	}
	return moved;
}

int ancestry_check_visible(struct cluster *cl, const struct meta_volume *v)
{
	if (!meta_is_hidden(v))
		return 0;
	return cluster_fail(cl, -EINVAL, "volume %s was deleted, and is kept only for its clones",
			    v->name);
}

static bool has_hidden(const struct book_blocks *book, const struct xbd_uuid *id)
{
	for (size_t i = 0; i < book->n; i++)
		if (uuid_equal(&book->at[i].snapshot.id, id))
			return book->at[i].snapshot.flags & XBD_SNAPSHOT_HIDDEN;
	return false;
}

/* Each parent's book is read once. */
static void mark_clones(struct cluster *cl, const struct nodes *nodes, struct meta_volume *all,
			size_t n, const struct meta_volume *parent)
{
	AUTO(book_blocks) book = {0};
	bool is_read = meta_is_hidden(parent);

	for (size_t i = 0; i < n; i++) {
		if (!uuid_equal(&all[i].origin.volume, &parent->uuid))
			continue;
		if (!is_read && book_read_snapshots(cl, nodes, parent, &book) < 0)
			break;
		is_read = true;
		all[i].origin.is_deleted =
			meta_is_hidden(parent) || has_hidden(&book, &all[i].origin.id);
	}
}

void ancestry_mark_deleted(struct cluster *cl, struct meta_volume *all, size_t n,
			   const struct xbd_uuid *parent)
{
	AUTO(nodes) nodes = {0};
	bool has_clones = false;

	for (size_t i = 0; i < n; i++)
		has_clones |= meta_is_clone(&all[i]);
	if (!has_clones || nodes_load(cl, &nodes))
		return;
	for (size_t i = 0; i < n; i++)
		if (all[i].has_book && (!parent || uuid_equal(&all[i].uuid, parent)))
			mark_clones(cl, &nodes, all, n, &all[i]);
}

static void restore_origin(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
			   const struct xbd_book_base *base, const struct meta_volume *parent)
{
	struct book_block b = {.block = base->block};
	bool is_named = parent && book_read_blocks(cl, nodes, parent, &b, 1) >= 0 &&
			uuid_equal(&b.snapshot.id, &base->snapshot) &&
			memchr(b.snapshot.name, 0, sizeof(b.snapshot.name)) &&
			!text_name(b.snapshot.name, "name", NULL, 0);

	v->origin.volume = base->volume;
	v->origin.id = base->snapshot;
	snprintf(v->origin.snapshot, sizeof(v->origin.snapshot), "%s",
		 is_named ? b.snapshot.name : "unknown");
}

int ancestry_restore(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v,
		     const struct meta_volume *all, size_t n)
{
	char name[XBD_NAME_MAX + 1];
	struct ancestry a;
	int res = ancestry_read(cl, nodes, v, &a);
	const struct meta_volume *parent = ancestry_find(all, n, &a.origin.volume);

	if (res)
		return res;
	if (a.origin.magic && !parent)
		cluster_note(
			cl,
			"volume %s is a clone of the volume with UUID %s, which was not found: "
			"add the nodes that hold it",
			v->name, UUID_TEXT(&a.origin.volume));
	if (a.origin.magic && !meta_is_clone(v)) {
		restore_origin(cl, nodes, v, &a.origin, parent);
		res = 1;
	}
	if (a.flags & XBD_HEAD_DELETED && !meta_is_hidden(v)) {
		meta_hidden_name(v, name);
		memcpy(v->name, name, sizeof(name));
		res = 1;
	}
	return res;
}
