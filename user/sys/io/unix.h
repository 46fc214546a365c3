/* SPDX-License-Identifier: BSD-2-Clause */
/* Unix stream sockets: listening on a path, and passing descriptors. */
#ifndef XBD_IO_UNIX_H
#define XBD_IO_UNIX_H

#include <sys/socket.h>
#include <sys/types.h>

#define UNIX_WHY     256
#define UNIX_FDS_MAX 8u

/* The file of a Unix socket. */
struct unix_file {
	char path[108];
	dev_t dev;
	ino_t ino;
};

/* Who may connect, besides the owner. */
struct unix_access {
	mode_t mode; /* 0 = 0660 */
	gid_t group; /* (gid_t)-1 = that of the process */
};

/*
 * access: NULL = mode 0660. A socket file that nobody listens on is replaced; the directory is
 * locked meanwhile, so two servers that start at once cannot both take it. Returns a descriptor,
 * or a negative errno with the reason in `why` (UNIX_WHY bytes).
 */
int unix_listen(const char *path, const struct unix_access *access, struct unix_file *file,
		char *why);
/* Does not wait for the lock: -EADDRINUSE while another process has it. */
int unix_try_listen(const char *path, const struct unix_access *access, struct unix_file *file,
		    char *why);
/* Remove the file, if it is still the one that was made. */
void unix_remove_file(const struct unix_file *file);

/* For msg_control. */
union unix_control {
	char bytes[CMSG_SPACE(UNIX_FDS_MAX * sizeof(int))];
	struct cmsghdr header;
};

/* Like send(), but never blocks, and passes `fd` unless that is negative. */
ssize_t unix_send(int socket, const void *data, size_t len, int fd);
/* Returns how many received descriptors are in `fds`. Those beyond `max` are closed. */
unsigned unix_take_fds(struct msghdr *m, int *fds, unsigned max);

#endif
