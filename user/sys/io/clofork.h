/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Close-on-fork for descriptors, which Linux lacks. A child of a program that links libxbd must not
 * keep sockets, BPF links or the io_uring of a volume: they would outlive the program and block its
 * successor. All functions are thread-safe, and ignore negative descriptors.
 */
#ifndef XBD_IO_CLOFORK_H
#define XBD_IO_CLOFORK_H

/* From now on fork() closes the marked descriptors in the child. 0 or negative errno. */
int clofork_enable(void);
/* Differs between a process and its children once clofork_enable has been called. */
unsigned clofork_generation(void);

/* Marks fd and returns it. The mark must be removed before fd is closed. */
int clofork_set(int fd);
void clofork_clear(int fd);
/* Removes the mark and closes fd. */
void clofork_close(int fd);

#endif
