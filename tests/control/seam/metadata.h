/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the metadata server. */
#ifndef CONTROL_SEAM_METADATA_H
#define CONTROL_SEAM_METADATA_H

#include "control/meta/backend.h"
#include "seam.h"

#define KEYS_MAX 256u

struct lease {
	uint64_t expires;
};

struct entry {
	const char *key, *text; /* no text: deleted */
	uint64_t version;
	struct lease *lease; /* of a lock */
	struct volume_record volume;
	bool ends_transaction;
};

/* Sorted by key. */
struct table {
	struct entry at[KEYS_MAX];
	unsigned n;
};

/* pages.c: the step before a request, and the reply. *pinned belongs to the session. */
void pages_announce(const struct meta_cursor *c);
int pages_read(const struct table *now, uint64_t revision, struct table **pinned,
	       struct meta_cursor *c, meta_found_fn *found, void *arg);

#endif
