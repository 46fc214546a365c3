/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What was asked for or has been noticed, and must outlive the process that knew it. Intents have
 * keys of their own, because older versions refuse node and volume records with unknown fields.
 * They move with the metadata, but are in no backup.
 */
#ifndef XBD_META_INTENT_H
#define XBD_META_INTENT_H

#include "control/meta/meta.h"

/* X(NAME, word): the UUID is that of a volume, of a store, or zero. */
#define INTENT_KINDS(X)                                                                            \
	X(CREATE, "create") /* volume: it gets shards that its record may never name */            \
	X(DELETE, "delete") /* volume; number: its epoch, which shows whether it was used since */ \
	X(PURGE, "purge")   /* volume: it has no record any more, but some stores have shards */   \
	X(RENAME, "rename") /* volume: from `name` to `target` */                                  \
	X(GROUP, "group")   /* group snapshot: see ops/volume/partial_group.h */                   \
	X(SCRATCH, "scratch") /* volume: deleted once its edit claim ends */                       \
	X(PINS, "pins")	      /* volume: see ops/volume/pins.h; target: the UUID of its parent */  \
	X(SILENT, "silent")   /* volume; number: the epoch of an owner that never closed it */     \
	X(SPACE, "space")     /* volume; number: its blocks after a copy; target: since when */    \
	X(MIRROR, "mirror")   /* a mirror's ID; text: why its last round failed */                 \
	X(RETENTION, "retention")     /* volume; number: schedule_digest() as last set */          \
	X(MAINTENANCE, "maintenance") /* store; number: since when */                              \
	X(DOWN, "down")		      /* store; number: since when; target: ms seen down */        \
	X(STALL, "stall")	      /* view_stall_key(); number: failed steps; text: why */      \
	X(OUT, "out")		      /* store: it was given up; number: when */                   \
	X(UNKNOWN, "unknown")	      /* store; number: shards that the metadata does not know */  \
	X(PAUSE, "pause")	      /* of the manager; number: since when */                     \
	X(BACKUP, "backup")	      /* number: when the last one was made */

enum intent_kind {
#define X(name, word) INTENT_##name,
	INTENT_KINDS(X)
#undef X
		INTENT_END
};

struct meta_intent {
	uint64_t version;
	enum intent_kind kind;
	struct xbd_uuid uuid;
	char name[XBD_NAME_MAX + 1], target[XBD_NAME_MAX + 1];
	uint64_t number; /* times are seconds since 1970 */
	char text[320];	 /* optional */
};

struct meta_intents {
	struct meta_intent *at; /* sorted by kind and UUID */
	size_t n;
};

/* Kinds of a later version are left out. The caller frees out->at, also after an error. */
int meta_intents_load(struct meta *m, struct meta_intents *out);
/* uuid: NULL = zero. */
const struct meta_intent *meta_intents_find(const struct meta_intents *all, enum intent_kind kind,
					    const struct xbd_uuid *uuid);
/* Replaces the one of the same kind and UUID, if there is any. */
int meta_intent_set(struct meta *m, const struct meta_intent *intent);
/* No error if there is none. */
int meta_intent_clear(struct meta *m, enum intent_kind kind, const struct xbd_uuid *uuid);

#endif
