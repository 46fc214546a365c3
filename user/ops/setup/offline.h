/* SPDX-License-Identifier: BSD-2-Clause */
/* A store that no daemon serves, for the commands that work on it directly. */
#ifndef XBD_SETUP_OFFLINE_H
#define XBD_SETUP_OFFLINE_H

#include "sys/io/disk.h"
#include "sys/io/loop.h"
#include "engine/store/store.h"

struct offline {
	struct loop loop;
	struct io_disk *disk;
	struct store *store;
	struct loop_hook hook;
	bool running; /* open or close has not ended */
	int err;
	char why[512];
};

/*
 * Opens disk and store; look: for reading only. 0 or negative error; *why gets one line that names
 * `path`, valid until offline_free, which follows in any case.
 */
int offline_open(struct offline *o, const char *path, bool look, const char **why);
/* The same for the disk alone. */
int offline_open_disk(struct offline *o, const char *path, bool look, const char **why);
int offline_format(struct offline *o, const struct store_format_args *args);
/* Opens the formatted store as a daemon would, without writing to it. */
int offline_reopen(struct offline *o, uint64_t table_cache);
/* Closes a store that was opened for writing. */
int offline_close(struct offline *o);
void offline_free(struct offline *o);

#endif
