/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/file_lock.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "sys/config/paths.h"
#include "control/meta/backend.h"
#include "control/meta/lock.h"
#include "sys/io/clofork.h"

#define STALE_S 3600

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

static int lock_file(int dir, const char *name, const char *text)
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
	return fd;
}

/* A read lock on one byte of the directory itself needs no write access. */
static int lock_byte(int dir, off_t at)
{
	struct flock lock = {.l_type = F_RDLCK, .l_start = at, .l_len = 1};
	int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int err = fd < 0 || fcntl(fd, F_OFD_SETLK, &lock) ? -errno : 0;

	if (err && fd >= 0)
		close(fd);
	return err ?: fd;
}

int file_lock_take(int dir, json_t *held, const char *name, const char *text)
{
	uint64_t number = meta_lock_number(name);
	int fd = lock_file(dir, name, text);

	if (number)
		fd = clofork_set(fd < 0 ? lock_byte(dir, (off_t)number) : fd);
	if (fd < 0)
		return fd;
	if (!json_object_set_new(held, name, json_integer(fd)))
		return 0;
	clofork_close(fd);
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
	clofork_close((int)json_integer_value(fd));
	json_object_del(held, name);
}

static void add_if_held(int locks, const char *name, json_t *texts)
{
	int fd = openat(locks, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct flock lock = {.l_type = F_RDLCK};
	char text[META_LOCK_TEXT_MAX];
	struct stat st;
	ssize_t n;

	if (fd < 0)
		return;
	if (!fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK) {
		n = read(fd, text, sizeof(text));
		json_object_set_new(texts, name, json_stringn_nocheck(text, n > 0 ? (size_t)n : 0));
	} else if (lock.l_type == F_UNLCK && meta_lock_number(name) && !fstat(fd, &st) &&
		   time(NULL) - st.st_mtime > STALE_S) {
		(void)unlinkat(locks, name, 0); /* its holder was killed, and the name is unique */
	}
	close(fd);
}

/* The lowest locked byte from `first` on; 0 = none. The kernel reports any lock of a range. */
static off_t find_byte(int dir, off_t first)
{
	off_t found = 0;

	while (found != first) {
		struct flock lock = {
			.l_type = F_WRLCK, .l_start = first, .l_len = found ? found - first : 0};

		if (fcntl(dir, F_OFD_GETLK, &lock) || lock.l_type == F_UNLCK ||
		    lock.l_start < first)
			break;
		found = lock.l_start;
	}
	return found;
}

static void add_bytes(int dir, json_t *texts)
{
	char name[XBD_NAME_MAX + 1];

	for (off_t at = 0; at < INT64_MAX && (at = find_byte(dir, at + 1));) {
		snprintf(name, sizeof(name), META_LOCK_READ "%llx", (unsigned long long)at);
		json_object_set_new(texts, name, json_string(""));
	}
}

int file_lock_list(int dir, json_t *texts)
{
	int fd = openat(dir, META_KIND_LOCK, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *locks = fd < 0 ? NULL : fdopendir(fd);
	int err = locks || errno == ENOENT ? 0 : -errno;

	add_bytes(dir, texts);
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
