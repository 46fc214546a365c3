/* SPDX-License-Identifier: BSD-2-Clause */
/* The backups of one folder: which can be restored, continued and deleted. Pure. */
#ifndef XBD_OPS_BACKUP_SERIES_H
#define XBD_OPS_BACKUP_SERIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/name.h"
#include "base/uuid.h"
#include "proto/book.h"

#define BACKUP_NAME_BYTES   sizeof("2027-01-04T020000Z")
#define BACKUP_DAMAGE_BYTES 256

/* The stream of one volume. */
struct backup_file {
	char volume[XBD_NAME_MAX + 1];
	struct xbd_uuid uuid, snapshot;
	uint64_t bytes;
	uint64_t shard_size;
	bool is_thin, is_encrypted;
	bool is_inherited; /* `uuid` is of the volume that was restored from it, and continues it */
	/* Backups of version 0.1.5 lack these. */
	uint32_t replicas;   /* 0 = not known */
	uint32_t min_copies; /* not 0: in-sync mode was chosen */
	uint64_t data_bytes; /* about as much as a restore writes; 0 = not known */
	char class[XBD_NAME_MAX + 1];
};

struct backup {
	char name[BACKUP_NAME_BYTES];
	char base[BACKUP_NAME_BYTES];	  /* the backup before it; "" = it is a full one */
	uint64_t time;			  /* of its snapshots, in seconds since 1970 */
	char damage[BACKUP_DAMAGE_BYTES]; /* "" = none is known */
	bool is_marked; /* the damage is only known from an earlier verification */
	bool is_held;	/* a restore reads it */
	unsigned n;
	struct backup_file at[XBD_GROUP_MAX];
};

struct series {
	struct backup *at; /* oldest first */
	size_t n;
};

/* NULL = it lacks the volume. */
const struct backup_file *backup_find_file(const struct backup *b, const struct xbd_uuid *volume);
/*
 * The oldest backup that a restore of b reads: a full one, unless b cannot be restored. Then it is
 * the one that is damaged, or whose base is missing.
 */
const struct backup *series_find_start(const struct series *s, const struct backup *b);
bool series_can_restore(const struct series *s, const struct backup *b);
/* The backup on which the next one may build; NULL = that must be a full one. */
const struct backup *series_find_base(const struct series *s, uint32_t full_every);

struct retention {
	uint32_t chains;
	uint64_t age_s; /* one of them must have begun so long before the newest backup */
};

/* What `retain` chains cover if all of them are of full length. */
struct retention series_plan_retention(uint32_t retain, uint32_t full_every, uint32_t every_s);
/* The fewest chains that always cover this time. */
uint32_t series_count_chains(uint32_t time_s, uint32_t full_every, uint32_t every_s);
/*
 * Its volumes are known, each is in enough later full backups without known damage, and no restore
 * needs it.
 */
bool series_is_expired(const struct series *s, const struct backup *b, struct retention r);

#endif
