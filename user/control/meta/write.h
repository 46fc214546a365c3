/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Changes of the metadata. Operations do not call these: they use control/commit/commit.h.
 *
 * A put or delete names the version that it has read, and fails with -XBD_ESTALE if another writer
 * was faster; version 0 = must not exist yet (-XBD_EEXISTS). A put sets the new version. Every
 * error but META_EUNSURE means that the change was not applied and never will be; only then may the
 * caller undo what the change refers to. After a success, meta_why() is empty or has a warning.
 */
#ifndef XBD_META_WRITE_H
#define XBD_META_WRITE_H

#include "control/meta/backend.h"
#include "control/meta/intent.h"
#include "control/meta/revision.h"

/* Until meta_txn_end, the functions below only add steps to *t, and set no version. */
void meta_txn_begin(struct meta *m, struct meta_txn *t);
/* Applies the steps unless err is set. Returns the first error. */
[[nodiscard]] int meta_txn_end(struct meta *m, int err);
/* Has it failed only because of steps that can be made again? */
bool meta_txn_can_retry(const struct meta_txn *t);

/* Takes text; NULL = no memory. */
int meta_put(struct meta *m, const char *key, char *text, uint64_t *version);
int meta_delete(struct meta *m, const char *key, uint64_t version);

int meta_cluster_put(struct meta *m, struct meta_cluster *c);

int meta_node_put(struct meta *m, struct meta_node *n);
/* Stores n->more, or removes the entry if that is empty. */
int meta_node_put_more(struct meta *m, const struct meta_node *n);
int meta_node_delete(struct meta *m, const char *name, uint64_t version);
/* Adds to the list of addresses.h. */
int meta_addresses_add(struct meta *m, const struct xbd_uuid *store, const char *addr);

int meta_volume_put(struct meta *m, struct meta_volume *v);
int meta_volume_delete(struct meta *m, const char *name, uint64_t version);
/* Only fails unless the record has this version. */
int meta_volume_expect(struct meta *m, const char *name, uint64_t version);

/* Replaces the one of the same kind and UUID, if there is any. */
int meta_intent_set(struct meta *m, const struct meta_intent *intent);
/* No error if there is none. uuid: NULL = zero. */
int meta_intent_clear(struct meta *m, enum intent_kind kind, const struct xbd_uuid *uuid);
/* Only if it is as it was read. */
int meta_intent_delete(struct meta *m, const struct meta_intent *intent);
/* See META_ANNOUNCE. One that an interrupted command has left is cleared instead. */
int meta_intent_announce(struct meta *m, const struct meta_intent *intent);
/* -XBD_EEXISTS if there is one. */
int meta_intent_expect_none(struct meta *m, enum intent_kind kind, const struct xbd_uuid *uuid);

/* Stores the revision that follows *r. */
int meta_revision_put_next(struct meta *m, struct meta_revision *r);

#endif
