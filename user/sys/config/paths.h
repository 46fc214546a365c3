/* SPDX-License-Identifier: BSD-2-Clause */
/* Directories that settings name. */
#ifndef XBD_PATHS_H
#define XBD_PATHS_H

/* Make a directory and those above it that are missing. 0 or negative errno; 0 if it exists. */
int path_make_dir(const char *dir);
/* The same for the directory that a file is in. */
int path_make_dir_of(const char *file);
/* One directory with mode 0755, whatever the umask. 0, or -errno with errno set. */
int path_make_dir_at(int at, const char *dir);

#endif
