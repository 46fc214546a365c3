/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/ancestry.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/uuid.h"
#include "cluster/text.h"
#include "meta/intent.h"

/* The bases come second: one that the head has named is freed only when nothing needs it. */
int ancestry_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  struct ancestry *out)
{
	struct book_query q = {.block = XBD_BOOK_HEAD};
	struct book_blocks bases = {0};
	struct xbd_book_head head;
	int err;

	memset(out, 0, sizeof(*out));
	if (!v->has_book)
		return 0;
	err = book_read(cl, nodes, v, &q, 1)
		      ?: book_read_range(cl, nodes, v, XBD_BOOK_BASES,
					 XBD_BOOK_PINS - XBD_BOOK_BASES, &bases);
	memcpy(&head, q.data, sizeof(head));
	out->has_head = head.magic;
	out->flags = head.flags;
	out->has_base = head.base;
	for (size_t i = 0; i < bases.n; i++)
		if (!uuid_equal(&bases.at[i].base.volume, &v->uuid))
			out->origin = bases.at[i].base;
	free(bases.at);
	return err > 0 ? -ENOTCONN : err;
}

int ancestry_read_pins(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       struct pin_list *out)
{
	struct book_blocks blocks = {0};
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
	free(blocks.at);
	return out->at ? err : cluster_fail(cl, -ENOMEM, "out of memory");
}

int ancestry_is_pinned(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	struct meta_volume *all;
	struct pin_list pins;
	int err = ancestry_read_pins(cl, nodes, v, &pins);
	bool is_pinned = pins.n;
	size_t n;

	free(pins.at);
	if (!err || is_pinned)
		return is_pinned;
	err = meta_volume_list(cl->meta, &all, &n);
	if (err)
		return cluster_fail_meta(cl, err);
	for (size_t i = 0; i < n; i++)
		is_pinned |= uuid_equal(&all[i].origin.volume, &v->uuid);
	meta_volume_list_free(all, n);
	return is_pinned;
}

int ancestry_note(struct cluster *cl, const struct meta_volume *v)
{
	struct meta_intent i = {.kind = INTENT_PINS, .uuid = v->uuid};
	int err;

	memcpy(i.name, v->name, sizeof(i.name));
	xbd_uuid_text(&v->origin.volume, i.target);
	err = meta_intent_set(cl->meta, &i);
	return err ? cluster_fail_meta(cl, err) : 0;
}

const struct meta_volume *ancestry_find(const struct meta_volume *all, size_t n,
					const struct xbd_uuid *uuid)
{
	for (size_t i = 0; i < n; i++)
		if (uuid_equal(&all[i].uuid, uuid))
			return &all[i];
	return NULL;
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
	struct book_blocks book = {0};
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
	free(book.at);
}

void ancestry_mark_deleted(struct cluster *cl, struct meta_volume *all, size_t n,
			   const struct xbd_uuid *parent)
{
	struct nodes nodes;
	bool has_clones = false;

	for (size_t i = 0; i < n; i++)
		has_clones |= meta_is_clone(&all[i]);
	if (!has_clones || nodes_load(cl, &nodes))
		return;
	for (size_t i = 0; i < n; i++)
		if (all[i].has_book && (!parent || uuid_equal(&all[i].uuid, parent)))
			mark_clones(cl, &nodes, all, n, &all[i]);
	nodes_free(&nodes);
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
