/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Atomic replacement of a file: write a temporary file, fsync, rename, fsync the directory. Readers
 * see the old contents or the new, also after a crash. All calls block and return 0 or -errno.
 */
#ifndef XBD_IO_FILE_H
#define XBD_IO_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

struct new_file {
	FILE *out; /* the caller writes here; file_commit() reports any error */
	int fd;	   /* of `out`, for fchmod and fchown */
	int at;
	const char *path;
	char temporary[PATH_MAX];
	bool visible; /* after file_commit(): readers may see the new file, even if it failed */
};

enum file_flags {
	FILE_EXCLUSIVE = 1, /* fail with -EEXIST instead of replacing a file */
	FILE_NO_SYNC = 2,   /* atomic, but not durable: for files in /run */
};

/*
 * Paths are relative to the directory `at`, or AT_FDCWD. `temporary` is NULL for a unique name next
 * to `path`; a fixed name needs a lock. The umask applies to `mode`. On success, call
 * file_commit().
 */
[[nodiscard]] int file_begin(struct new_file *f, int at, const char *path, const char *temporary,
			     mode_t mode);
/* Always closes the file, and leaves no temporary file behind. */
[[nodiscard]] int file_commit(struct new_file *f, enum file_flags flags);
/* In place of file_commit(): keeps the old file. */
void file_abort(struct new_file *f);

/* Both steps. Keeps the mode of the old file; a new file gets 0644. */
[[nodiscard]] int file_replace(const char *path, const char *text);
/* Durable unlink. *visible: as in struct new_file. */
[[nodiscard]] int file_remove(int at, const char *path, bool *visible);
/* Durable rename within one directory. */
[[nodiscard]] int file_move(const char *from, const char *to);
/* Creates or atomically replaces a symbolic link. Not durable. */
int file_symlink(const char *target, const char *path);

/* These continue after short transfers, and wait if `fd` is non-blocking. */
[[nodiscard]] int file_write_all(int fd, const void *data, size_t len);
/* Returns fewer than `len` bytes only at the end of the input. */
[[nodiscard]] ssize_t file_read_all(int fd, void *data, size_t len);
/* fsync, unless `fd` is a pipe or the like. */
[[nodiscard]] int file_sync(int fd);

/*
 * Formats "cannot VERB PATH: cause", and returns the error for a caller of the command or library.
 * There, errno values such as ENOSPC and ELOOP describe the cluster (control/errors.h).
 */
int file_fail(char *why, size_t why_size, int err, const char *verb, const char *path);
#define FILE_FAIL(why, ...) file_fail(why, sizeof(why) / sizeof((why)[0]), __VA_ARGS__)
/* Only the error. Errors of xbd/error.h stay as they are, here and below. */
int file_error(int err);
/* Likewise for a socket, child process or device: -EIO if the errno would describe the cluster. */
int system_error(int err);

#endif
