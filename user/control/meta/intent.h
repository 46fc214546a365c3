/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What was asked for or has been noticed, and must outlive the process that knew it. Intents have
 * keys of their own, because older versions refuse node and volume records with unknown fields.
 * They move with the metadata, but are in no backup.
 */
#ifndef XBD_META_INTENT_H
#define XBD_META_INTENT_H

#include "control/meta/meta.h"
#include "engine/health/backups.h"
#include "proto/book.h"

/* X(NAME, word): the comment has what the UUID and the name are of. */
#define INTENT_KINDS(X)                                                                            \
	X(CREATE, "create")   /* a volume that gets shards which its record may never name */      \
	X(DELETE, "delete")   /* a volume whose shards are being dropped */                        \
	X(PURGE, "purge")     /* a volume without a record, of which some stores have shards */    \
	X(RENAME, "rename")   /* a volume, under its old name */                                   \
	X(GROUP, "group")     /* a group snapshot: see ops/volume/partial_group.h */               \
	X(SCRATCH, "scratch") /* a volume that is deleted once its edit claim ends */              \
	X(PINS, "pins")	      /* a volume: see ops/volume/pins.h */                                \
	X(SILENT, "silent")   /* a volume that an owner has never closed */                        \
	X(ENDED, "ended")     /* a mirror whose end the other site does not know yet; a volume */  \
	X(SPACE, "space")     /* a volume for which space is reserved */                           \
	X(MIRROR, "mirror")   /* a mirror whose last round has failed */                           \
	X(ASKED, "asked")     /* a mirror whose other site was asked after a boot */               \
	X(UNFIT, "unfit")     /* a mirror, and its round for which the other site lacks space */   \
	X(LABEL, "label")     /* a volume */                                                       \
	X(RUNS, "runs")	      /* a schedule of backups */                                          \
	X(RETENTION, "retention")     /* a volume with schedules */                                \
	X(MAINTENANCE, "maintenance") /* a store */                                                \
	X(DOWN, "down")		      /* a store that the manager waits for */                     \
	X(STALL, "stall")	      /* view_stall_key() of a step that fails */                  \
	X(OUT, "out")		      /* a store that was given up */                              \
	X(UNKNOWN, "unknown")	      /* a store with shards that the metadata does not know */    \
	X(PAUSE, "pause")	      /* none: the manager is paused */                            \
	X(BACKUP, "backup")	      /* none: a backup of the metadata was made */

enum intent_kind {
#define X(name, word) INTENT_##name,
	INTENT_KINDS(X)
#undef X
		INTENT_END
};

#define INTENT_WHY_MAX 320
#define INTENT_TAG_LEN 18 /* the start of a UUID's text */

struct intent_deletion {
	uint64_t epoch; /* of the volume; a higher one shows that it was used since */
	bool with_snapshots;
};

struct intent_purge {
	bool only_unopened; /* no deletion has asked for it: it is left of a failed creation */
};

struct intent_group {
	unsigned n;
	char volume[XBD_GROUP_MAX][INTENT_TAG_LEN + 1];
};

struct intent_pins {
	struct xbd_uuid parent; /* zero = it has none */
	enum { PIN_TO_REVIEW, PIN_WAITING, PIN_MADE } state;
	uint64_t snapshot; /* PIN_WAITING: made of the snapshot's ID; at least 2 */
};

struct intent_space {
	uint64_t blocks; /* of the volume, after the copy */
	uint64_t since;
};

struct intent_asked {
	uint64_t time_ms;    /* since 1970 */
	uint64_t generation; /* of the other site; 0 = it has not replied */
};

/* A run counts as failed from its start, so a killed one needs no further write. */
struct intent_runs {
	uint64_t newest;	  /* the instant of the last complete backup; 0 = there is none */
	uint64_t started;	  /* of the last run */
	uint64_t failures;	  /* in a row */
	char why[INTENT_WHY_MAX]; /* "" = it was killed */
	struct backup_contents contents; /* of the last complete backup */
	struct backup_stock stock;
};

/* Times are seconds since 1970. */
struct meta_intent {
	uint64_t version; /* 0 = not stored */
	enum intent_kind kind;
	struct xbd_uuid uuid;
	char name[XBD_NAME_MAX + 1];
	union {
		struct intent_deletion deletion;
		struct intent_purge purge;
		struct {
			char to[XBD_NAME_MAX + 1];
		} rename;
		struct intent_group group;
		struct intent_pins pins;
		struct {
			uint64_t since;
			char via[INTENT_WHY_MAX];
		} ended;
		struct {
			uint64_t epoch; /* of that owner */
		} silent;
		struct intent_space space;
		struct intent_asked asked;
		struct intent_runs runs;
		struct {
			uint64_t blocks; /* of its volumes, at the first failure */
		} unfit;
		struct {
			char why[INTENT_WHY_MAX];
		} mirror;
		struct {
			char text[INTENT_WHY_MAX];
		} label;
		struct {
			uint64_t digest; /* schedule_digest() as last set */
		} retention;
		struct {
			uint64_t since, seen_ms;
		} down;
		struct {
			uint64_t failures;
			char why[INTENT_WHY_MAX];
		} stall;
		struct {
			uint64_t shards;
		} unknown;
		uint64_t since; /* MAINTENANCE, OUT, PAUSE and BACKUP */
	};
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
/* out->version is 0 if there is none. uuid: NULL = zero. */
int meta_intent_get(struct meta *m, enum intent_kind kind, const struct xbd_uuid *uuid,
		    struct meta_intent *out);
/* All other fields are zero. uuid and name may be NULL. */
struct meta_intent meta_intent_make(enum intent_kind kind, const struct xbd_uuid *uuid,
				    const char *name);

/* intent_codec.c: the text of an intent, for free(); NULL = no memory. */
char *meta_intent_encode(const struct meta_intent *i);
/* Sets the name and the fields of i->kind. False: the text is not valid. */
bool meta_intent_decode(const char *text, struct meta_intent *i);

#endif
