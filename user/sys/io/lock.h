/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An exclusive lock on a file that every user can open, such as a directory. Released versions use
 * flock() on it, which any of those users can take too, and keep.
 *
 * So there is a second file, the guard, which only the parties to the lock can open. A holder
 * normally has the exclusive flock() on the public file, and a shared one on the guard if that
 * exists. While a stranger has the public file, a holder has the exclusive flock() on the guard.
 */
#ifndef XBD_IO_LOCK_H
#define XBD_IO_LOCK_H

#include <stdbool.h>

#define LOCK_GUARD_NAME ".lock"

struct lock {
	int fd; /* the public file; borrowed */
	/* NULL: fd is a directory. Its guard is ".lock" in it, and the parties are its writers. */
	const char *guard_path; /* in ROOT_RUN_DIR: they are root and its group */
	int guard;		/* while the lock is held; -1 = none */
};

/* Does not wait. 0, -EWOULDBLOCK, or another negative errno. */
[[nodiscard]] int lock_try(struct lock *l);
/* Tries for `ms`, or with LOCK_FOREVER until it has the lock. */
[[nodiscard]] int lock_take(struct lock *l, unsigned ms);
#define LOCK_FOREVER (~0u)
/* Also if a child process shares the descriptors. */
void lock_release(struct lock *l);
/* Does a process that may not write to this directory have an flock() on it? */
bool lock_is_held_by_stranger(int dir);

#endif
