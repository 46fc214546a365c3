/* SPDX-License-Identifier: BSD-2-Clause */
#include "meta/file_lock.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/paths.h"
#include "meta/backend.h"

#define TEXT_MAX 512

/* The last holder may have removed the file between the open and the lock. */
static int open_locked(int dir, const char *path)
{
	for (;;) {
		int fd = openat(dir, path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644), err;
		struct stat held, named;

		if (fd < 0)
			return -errno;
		if (fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}) ||
		    fstat(fd, &held)) {
			err = errno == EAGAIN || errno == EACCES ? -EBUSY : -errno;
			close(fd);
			return err;
		}
		if (!fstatat(dir, path, &named, 0) && named.st_ino == held.st_ino)
			return fd;
		close(fd);
	}
}

int file_lock_take(int dir, json_t *held, const char *name, const char *text)
{
	char path[META_KEY_MAX];
	int fd;

	snprintf(path, sizeof(path), META_KIND_LOCK "/%s", name);
	if (path_make_dir_at(dir, META_KIND_LOCK) && errno != EEXIST)
		return -errno;
	fd = open_locked(dir, path);
	if (fd < 0)
		return fd;
	(void)fchmod(fd, 0644);
	if (!ftruncate(fd, 0)) /* the lock holds without its text, as on a full file system */
		dprintf(fd, "%s", text);
	if (!json_object_set_new(held, name, json_integer(fd)))
		return 0;
	close(fd);
	return -ENOMEM;
}

/* Child processes share the descriptor, so closing it is not enough. */
void file_lock_release(int dir, json_t *held, const char *name)
{
	const json_t *fd = json_object_get(held, name);
	char path[META_KEY_MAX];

	if (!fd)
		return;
	snprintf(path, sizeof(path), META_KIND_LOCK "/%s", name);
	(void)unlinkat(dir, path, 0);
	(void)fcntl((int)json_integer_value(fd), F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
	close((int)json_integer_value(fd));
	json_object_del(held, name);
}

static void add_if_held(int locks, const char *name, json_t *texts)
{
	int fd = openat(locks, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct flock lock = {.l_type = F_RDLCK};
	char text[TEXT_MAX];
	ssize_t n;

	if (fd < 0)
		return;
	if (!fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK) {
		n = read(fd, text, sizeof(text));
		json_object_set_new(texts, name, json_stringn_nocheck(text, n > 0 ? (size_t)n : 0));
	}
	close(fd);
}

int file_lock_list(int dir, json_t *texts)
{
	int fd = openat(dir, META_KIND_LOCK, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *locks = fd < 0 ? NULL : fdopendir(fd);
	int err = locks || errno == ENOENT ? 0 : -errno;

	if (!locks) {
		if (fd >= 0)
			close(fd);
		return err;
	}
	for (const struct dirent *e; (e = readdir(locks));)
		if (e->d_name[0] != '.')
			add_if_held(dirfd(locks), e->d_name, texts);
	closedir(locks);
	return 0;
}
