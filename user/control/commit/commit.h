/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The one gate for changes of the metadata, and for permits to destroy data.
 *
 *	struct commit c = {.cl = cl, .nodes = &nodes};
 *
 *	commit_put_volume(&c, &v);
 *	commit_clear_intent(&c, INTENT_CREATE, &v.uuid);
 *	err = commit_apply(&c);
 *
 * All changes are applied at once, and only under these conditions:
 *
 *	condition			error			applies to
 *	the caller's claims are held	-ENOLCK			all commits and permits
 *	records are as they were read	-XBD_ESTALE, _EEXISTS	all commits and permits
 *	a manager is not paused		-ECANCELED		permits, and commits with records
 *	the stores know nothing newer	-ERR_METADATA_OUTDATED	permits, and commits that raise
 *
 * A change of a volume's record raises the revision in the same transaction. After META_EUNSURE the
 * commit may have been applied, or be applied yet. List the changes in an order in which an older
 * release may find only the first ones: see meta/backend.h.
 */
#ifndef XBD_CONTROL_COMMIT_H
#define XBD_CONTROL_COMMIT_H

#include "control/query/revision.h"

#define COMMIT_ENTRIES_MAX 8u

enum commit_if_outdated {
	OUTDATED_REFUSE,
	/* Applied without a new revision. The stores' revision is raised instead, or a copy of the
	 * metadata with their revision would pass for current, though it lacks this change. */
	OUTDATED_ADVANCE_STORES,
	OUTDATED_REBUILD, /* known to be outdated; commit_end_rebuild follows */
};

struct commit_entry {
	enum {
		ENTRY_PUT_VOLUME,
		ENTRY_DELETE_VOLUME,
		ENTRY_EXPECT_VOLUME,
		ENTRY_PUT_NODE,
		ENTRY_DELETE_NODE, /* the last that counts as a record */
		ENTRY_PUT_ADDRESSES,
		ENTRY_ADD_SIGHTING,
		ENTRY_PUT_CLUSTER,
		ENTRY_PUT_TEXT,
		ENTRY_SET_INTENT,
		ENTRY_CLEAR_INTENT,
		ENTRY_DELETE_INTENT,
		ENTRY_ANNOUNCE,
	} kind;
	union {
		const struct meta_volume *volume;
		const struct meta_node *node;
		const struct meta_cluster *cluster;
		struct {
			const char *key, *text;
			uint64_t version;
		} raw;
		struct meta_intent intent;
	};
	uint64_t *version; /* gets that of the new record; may be NULL */
	unsigned step;	   /* of the transaction */
};

/* Starts zeroed, except for the first five fields. It borrows records, and copies intents. */
struct commit {
	struct cluster *cl;
	const struct nodes *nodes; /* saves a round trip if they were queried; may be NULL */
	bool raises;		   /* also without a change of a volume */
	bool ignores_claims;	   /* only for an intent that asks for a cleanup */
	enum commit_if_outdated if_outdated;
	struct xbd_uuid renamed; /* see commit_list_rename */
	const char *new_name;
	unsigned n;
	struct commit_entry at[COMMIT_ENTRIES_MAX];
};

/* A put expects the record's version, where 0 = it does not exist, and sets the new one. */
void commit_put_volume(struct commit *c, struct meta_volume *v);
void commit_delete_volume(struct commit *c, const struct meta_volume *v);
void commit_expect_volume(struct commit *c, const struct meta_volume *v);
/* Replaces the record `old` by `renamed`, and ends an interrupted rename of the volume. */
void commit_move_volume(struct commit *c, const struct meta_volume *old,
			struct meta_volume *renamed);
/* Raises the revision, with the entry by which stores expose the volume's former names. */
void commit_list_rename(struct commit *c, const struct xbd_uuid *volume, const char *name);

void commit_put_node(struct commit *c, struct meta_node *n);
void commit_delete_node(struct commit *c, const struct meta_node *n);
/* Stores n->more, which commit_put_node leaves alone. */
void commit_put_addresses(struct commit *c, const struct meta_node *n);
/* Records that n->store has replied at n->addr: see meta/addresses.h. */
void commit_add_sighting(struct commit *c, const struct meta_node *n);
void commit_put_cluster(struct commit *c, struct meta_cluster *record);
/* For a key whose format the caller owns. */
void commit_put_text(struct commit *c, const char *key, const char *text, uint64_t version);

/* These two take effect whatever is stored. uuid: NULL = zero. */
void commit_set_intent(struct commit *c, const struct meta_intent *i);
void commit_clear_intent(struct commit *c, enum intent_kind kind, const struct xbd_uuid *uuid);
/* Only if it is as it was read. */
void commit_delete_intent(struct commit *c, const struct meta_intent *i);

/* Without changes, it only checks the conditions. */
[[nodiscard]] int commit_apply(struct commit *c);

/* The proof that all conditions held a moment ago. Lint keeps its field to commit.c. */
struct permit {
	struct xbd_uuid permitted_volume;
};

/* c has only commit_expect_volume, if anything. Use the permit at once. */
[[nodiscard]] int commit_permit(struct commit *c, const struct xbd_uuid *volume,
				struct permit *out);
void permit_assert(const struct permit *p, const struct xbd_uuid *volume);

/* Makes rebuilt metadata current: its revision then includes every one that a store may keep. */
[[nodiscard]] int commit_end_rebuild(struct cluster *cl, const struct nodes *nodes,
				     const struct revisions *r);

/* shortcuts.c: commits that many operations make. */

[[nodiscard]] int commit_check_claims(struct cluster *cl);
[[nodiscard]] int intent_store(struct cluster *cl, const struct meta_intent *i);
[[nodiscard]] int intent_remove(struct cluster *cl, enum intent_kind kind,
				const struct xbd_uuid *uuid);
/* Stores an intent that asks for a cleanup, also after the caller has lost its claims. */
[[nodiscard]] int intent_leave(struct cluster *cl, const struct meta_intent *i);

/*
 * Reads a volume's record, edits it and commits it; repeats if another writer was faster. `edit`
 * gets a copy of *base, to which it adds commit_put_volume if there is a change.
 */
[[nodiscard]] int
commit_edit_volume(const struct commit *base, const char *name,
		   int (*edit)(struct commit *c, struct meta_volume *v, void *ctx), void *ctx);
/* The book remembers remote NBD writers. */
[[nodiscard]] int commit_add_book(struct cluster *cl, const struct meta_volume *v);
/*
 * Raises the generation of a volume whose disks are declared lost: see query/lost.h. Opens the
 * metadata. If that cannot be reached or written, this is only a note.
 */
[[nodiscard]] int commit_generation(struct cluster *cl, const struct meta_volume *v, uint64_t gen);

#endif
