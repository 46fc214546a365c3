/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Files that another user can replace at any time, such as those in run_dir when root looks at
 * them. No function here follows a link there, waits for a FIFO, or reads without a bound. What
 * they return is still that user's text.
 */
#ifndef XBD_IO_FOREIGN_H
#define XBD_IO_FOREIGN_H

#include <stddef.h>
#include <sys/types.h>
#include <sys/un.h>

#define DAEMONS_RUN_DIR	 "/run/xbd"	 /* belongs to the user xbd */
#define ROOT_RUN_DIR	 "/run/xbd-root" /* only root writes there; as in tmpfiles.conf */
#define AGENT_REPORT	 ROOT_RUN_DIR "/agent.json"
#define AGENT_REPORT_MAX 65536u

/*
 * Like openat(), for a regular file. Below a directory `at`, no part of the path may be a link;
 * with AT_FDCWD, the last part. A file with several names is not opened for writing. Returns a
 * descriptor, or -errno with errno set: ELOOP for a link, EINVAL for any other unsuitable file.
 */
int foreign_open(int at, const char *path, int flags, mode_t mode);
/* The whole file and a NUL, to be freed. NULL with errno set: EFBIG above `max` bytes. */
char *foreign_read(const char *path, size_t max);
/* Removes a file, or a directory with its contents. Stays on its file system. */
void foreign_remove_tree(const char *path);
/* Connects `fd` to a socket, through no link but an absolute one of root. 0, or -errno with errno
 * set. */
int foreign_connect(int fd, const struct sockaddr_un *to);
/* For a socket that this process has just bound. group: -1 = unchanged. 0 or -errno. */
int foreign_set_socket_access(const char *path, gid_t group, mode_t mode);

/*
 * Where this process keeps state that no other user needs: run_dir, unless this is root and run_dir
 * belongs to another user. Then it is in ROOT_RUN_DIR, and is created.
 */
void own_run_dir(const char *run_dir, char *dir, size_t size);

#endif
