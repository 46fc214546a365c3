/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the directory backend. */
#ifndef XBD_META_FILE_H
#define XBD_META_FILE_H

#include "control/meta/backend.h"

struct file_meta {
	int dir; /* fd */
	bool this_place;
	bool has_hung_writer; /* the last list did not get the lock in time */
	json_t *locks;	      /* as in file_lock.h; NULL before the first */
	char place[256];
};

/* file.c, file_scan.c: as in struct meta_backend_ops. One page has all records. */

int file_list(void *ctx, const char *prefix, json_t *names, char *why, size_t why_size);
int file_read_page(void *ctx, struct meta_cursor *c, meta_found_fn *found, void *arg, char *why,
		   size_t why_size);

/* file_record.c */

/* As `get` of a backend. */
int file_get(void *ctx, const char *key, char **text, uint64_t *version, char *why,
	     size_t why_size);
/* text: NULL deletes it. *visible: readers may see the change, even if this fails. */
int file_store(struct file_meta *fm, const char *key, const char *text, uint64_t version,
	       bool *visible);

/* file_txn.c */

int file_transact(void *ctx, struct meta_txn *t, char *why, size_t why_size);
/* Finishes the transaction of a writer that has died, if this process may write. */
void file_recover(struct file_meta *fm);
/* -ENOLCK unless the path still leads to the open directory. */
int file_check_place(const struct file_meta *fm, char *why, size_t why_size);

struct file_owner {
	uid_t uid;
	gid_t gid;
};

/* The user xbd and its group; both are -1 if there is none. */
struct file_owner file_find_daemons(void);

#endif
