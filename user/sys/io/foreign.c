/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/foreign.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "sys/io/file.h"

#define NO_LINK	  GUARD(FOREIGN_NO_LINK, O_NOFOLLOW)
#define DEPTH_MAX 32u
#define FD_PATH	  "/proc/self/fd"

static int close_with_error(int fd, int number)
{
	if (fd >= 0)
		close(fd);
	errno = number;
	return -number;
}

static int open_regular(int at, const char *path, int flags, mode_t mode)
{
	int fd = openat(at, path, flags | NO_LINK | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, mode);
	struct stat st;

	if (fd < 0 || fstat(fd, &st))
		return close_with_error(fd, errno);
	if (GUARD(FOREIGN_REGULAR, !S_ISREG(st.st_mode)))
		return close_with_error(fd, S_ISDIR(st.st_mode) ? EISDIR : EINVAL);
	if (GUARD(FOREIGN_ONE_NAME, (flags & O_ACCMODE) != O_RDONLY && st.st_nlink > 1))
		return close_with_error(fd, EINVAL);
	return fd;
}

int foreign_open(int at, const char *path, int flags, mode_t mode)
{
	const char *slash = at == AT_FDCWD ? NULL : strchr(path, '/');
	char name[NAME_MAX + 1];
	int dir, fd;

	XBD_ASSERT(!(flags & O_TRUNC)); /* it would act before the checks */
	if (!slash)
		return open_regular(at, path, flags, mode);
	XBD_ASSERT(!strchr(slash + 1, '/'));
	snprintf(name, sizeof(name), "%.*s", (int)(slash - path), path);
	dir = openat(at, name, O_PATH | O_DIRECTORY | NO_LINK | O_CLOEXEC);
	if (dir < 0)
		return -errno;
	fd = open_regular(dir, slash + 1, flags, mode);
	if (fd < 0)
		return close_with_error(dir, -fd);
	close(dir);
	return fd;
}

/* Takes fd. Bytes that are appended meanwhile are left out. */
char *foreign_read(const char *path, size_t max)
{
	int fd = foreign_open(AT_FDCWD, path, O_RDONLY, 0);
	struct stat st;
	char *text = NULL;
	ssize_t n;

	if (fd < 0)
		return NULL;
	if (fstat(fd, &st))
		n = -errno;
	else if (GUARD(FOREIGN_BOUNDED, (size_t)st.st_size > max))
		n = -EFBIG;
	else if (!(text = malloc((size_t)st.st_size + 1)))
		n = -ENOMEM;
	else
		n = file_read_all(fd, text, (size_t)st.st_size);
	if (n < 0 || !text) {
		free(text);
		(void)close_with_error(fd, (int)-n);
		return NULL;
	}
	close(fd);
	text[n] = 0;
	return text;
}

/* NULL = it is no directory of that file system. */
static DIR *open_directory(int at, const char *name, dev_t device)
{
	int fd = openat(at, name, O_RDONLY | O_DIRECTORY | NO_LINK | O_CLOEXEC);
	struct stat st;
	DIR *dir = fd >= 0 && !fstat(fd, &st) && st.st_dev == device ? fdopendir(fd) : NULL;

	if (!dir && fd >= 0)
		close(fd);
	return dir;
}

/* By descriptors: a directory may become a link between two calls that name it. */
void foreign_remove_tree(const char *path)
{
	struct level {
		DIR *dir;
		char name[NAME_MAX + 1];
	} levels[DEPTH_MAX], *top = levels;
	struct stat st;

	top->dir = lstat(path, &st) ? NULL : open_directory(AT_FDCWD, path, st.st_dev);
	while (top->dir) {
		const struct dirent *e = readdir(top->dir);

		if (!e) {
			closedir(top->dir);
			if (top == levels)
				break;
			(void)unlinkat(dirfd(top[-1].dir), top->name, AT_REMOVEDIR);
			top--;
		} else if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")) {
			continue;
		} else if (top + 1 < levels + DEPTH_MAX &&
			   (top[1].dir = open_directory(dirfd(top->dir), e->d_name, st.st_dev))) {
			top++;
			snprintf(top->name, sizeof(top->name), "%s", e->d_name);
		} else {
			(void)unlinkat(dirfd(top->dir), e->d_name, 0);
		}
	}
	(void)remove(path);
}

/*
 * Returns a descriptor, and in `fixed` a name that leads to this socket while that is open. Without
 * /proc it is the given name.
 */
static int pin_socket(const char *path, struct stat *st, struct sockaddr_un *fixed)
{
	int fd = open(path, O_PATH | NO_LINK | O_CLOEXEC);

	*fixed = (struct sockaddr_un){.sun_family = AF_UNIX};
	if (fd < 0 || fstat(fd, st))
		return close_with_error(fd, errno);
	if (!S_ISSOCK(st->st_mode))
		return close_with_error(fd, ECONNREFUSED); /* as connect() */
	snprintf(fixed->sun_path, sizeof(fixed->sun_path), FD_PATH "/%d", fd);
	if (access(fixed->sun_path, F_OK))
		snprintf(fixed->sun_path, sizeof(fixed->sun_path), "%s", path);
	return fd;
}

/* Another user can move such a link, but that changes no absolute target. */
static bool read_link_of_root(const char *path, struct sockaddr_un *target)
{
	int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	ssize_t len = -1;
	struct stat st;

	if (fd < 0)
		return false;
	if (!fstat(fd, &st) && S_ISLNK(st.st_mode) && !st.st_uid)
		len = readlinkat(fd, "", target->sun_path, sizeof(target->sun_path));
	close(fd);
	return len > 0 && (size_t)len < sizeof(target->sun_path) && *target->sun_path == '/';
}

int foreign_connect(int fd, const struct sockaddr_un *to)
{
	struct sockaddr_un fixed, target = {0};
	struct stat st;
	int pin = pin_socket(to->sun_path, &st, &fixed);

	if (pin == -ECONNREFUSED && read_link_of_root(to->sun_path, &target))
		pin = pin_socket(target.sun_path, &st, &fixed);
	if (pin < 0)
		return pin;
	return close_with_error(pin,
				connect(fd, (struct sockaddr *)&fixed, sizeof(fixed)) ? errno : 0);
}

/* The group first: until the mode follows, the socket is open to its owner only. */
int foreign_set_socket_access(const char *path, gid_t group, mode_t mode)
{
	struct sockaddr_un fixed;
	struct stat st;
	int pin = pin_socket(path, &st, &fixed);

	if (pin < 0)
		return pin;
	if ((group != (gid_t)-1 && fchownat(pin, "", (uid_t)-1, group, AT_EMPTY_PATH)) ||
	    chmod(fixed.sun_path, mode))
		return close_with_error(pin, errno);
	return close_with_error(pin, 0);
}

void own_run_dir(const char *run_dir, char *dir, size_t size)
{
	struct stat st;

	snprintf(dir, size, "%s", run_dir);
	if (geteuid() || stat(run_dir, &st) || !st.st_uid)
		return;
	(void)mkdir(ROOT_RUN_DIR, 0755);
	if (strcmp(run_dir, DAEMONS_RUN_DIR))
		snprintf(dir, size, ROOT_RUN_DIR "/%08x", crc32c(0, run_dir, strlen(run_dir)));
	else
		snprintf(dir, size, ROOT_RUN_DIR);
	(void)mkdir(dir, 0700);
}
