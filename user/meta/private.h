/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the metadata: records as texts. */
#ifndef XBD_META_PRIVATE_H
#define XBD_META_PRIVATE_H

#include "meta/backend.h"
#include "meta/codec.h"
#include "meta/meta.h"

struct meta {
	const struct meta_backend_ops *ops;
	void *ctx;
	char place[CONF_PATH_MAX]; /* for messages */
	struct meta_options options;
	char why[META_WHY_MAX];
};

/* As in backend.h, with the reason in m->why. */
int meta_get(struct meta *m, const char *key, char **text, uint64_t *version);
/* Takes text; NULL = no memory. */
int meta_put(struct meta *m, const char *key, char *text, uint64_t *version);
int meta_delete(struct meta *m, const char *key, uint64_t version);
/* All zero if the records are here to stay. */
int meta_forward_get(struct meta *m, struct meta_forward *f);

#endif
