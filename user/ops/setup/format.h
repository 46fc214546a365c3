/* SPDX-License-Identifier: BSD-2-Clause */
/* Makes an empty store on a disk or in a file. */
#ifndef XBD_SETUP_FORMAT_H
#define XBD_SETUP_FORMAT_H

#include "ops/setup/setup.h"

/* How a disk or file is formatted; 0 = the default. */
struct store_request {
	const char *path;
	uint64_t file_size; /* if the file is to be created */
	uint64_t journal_bytes;
	uint32_t shards_max;
	bool force; /* overwrite data */
	bool quick; /* do not write a new file once */
};

struct formatted {
	struct xbd_uuid store;
	uint64_t size, memory; /* of the disk; what a daemon needs for the store, or 0; bytes */
};

int format_store(struct cluster *cl, const struct store_request *r, struct formatted *out);
void format_describe(const struct setup *u, const char *path, const struct formatted *f);
/* Fails if formatting would be refused for the path or its content. */
int format_check(struct cluster *cl, const struct store_request *r);
/*
 * Makes a file of `size` bytes with an empty store for `shards_max` shards. It appears at `path`
 * only when it is whole; if there is a file by then, that one stays.
 */
int format_new_file(struct cluster *cl, const char *path, uint64_t size, uint32_t shards_max);

#endif
