/* SPDX-License-Identifier: BSD-2-Clause */
/* Which backup each volume is restored from, if several folders have one. Pure. */
#ifndef XBD_OPS_BACKUP_CHOICE_H
#define XBD_OPS_BACKUP_CHOICE_H

#include "ops/backup/series.h"

enum verdict {
	PICK_TAKEN,
	PICK_DEPARTED,	 /* only earlier backups of a group have it, and nobody has asked for it */
	PICK_SUPERSEDED, /* the rival is a later backup of this volume, or of a successor */
	PICK_AMBIGUOUS,	 /* the rival is another volume, which had this name at the same time */
};

/* The newest backup of a volume in one folder. It may be damaged. */
struct pick {
	size_t folder;
	const struct backup *backup;
	struct xbd_uuid uuid; /* zero = no manifest can be read */
	char name[XBD_NAME_MAX + 1];
	uint64_t since; /* the time of its oldest backup there */
	bool is_restorable;
	enum verdict verdict;
	const struct pick *rival;
};

/* Starts zeroed. The caller frees `at`. */
struct picks {
	struct pick *at;
	size_t n;
};

/* Adds the volumes of a folder, up to its backup `top`. name: of the folder. False: no memory. */
bool picks_add(struct picks *all, size_t folder, const char *name, const struct series *s,
	       const struct backup *top);
/* Gives each name to at most one pick. only: a volume that was asked for, or NULL. */
void picks_decide(struct picks *all, const char *only);

#endif
