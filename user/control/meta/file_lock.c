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
#include "sys/io/foreign.h"
#include "sys/io/lock.h"

#define STALE_S	   3600
#define REPLACE_MS 1000u

/* By its directory, which may become a link. */
static void remove_file(int dir, const char *path)
{
	int locks = openat(dir, META_KIND_LOCK, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (locks < 0)
		return;
	(void)unlinkat(locks, path + sizeof(META_KIND_LOCK), 0);
	close(locks);
}

static bool has_name(int fd, int dir, const char *path)
{
	struct stat held, named;

	return !fstat(fd, &held) && !fstatat(dir, path, &named, AT_SYMLINK_NOFOLLOW) &&
	       named.st_ino == held.st_ino;
}

/*
 * Every user can put a read lock on the file of a killed holder; xbd takes only write locks. Such a
 * file is given up. A read lock of our own keeps holders off it meanwhile. False: it has a holder.
 */
static bool pass_readers(int fd, int dir, const char *path)
{
	struct lock lock = {.fd = dir};

	if (fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK}) ||
	    lock_take(&lock, REPLACE_MS))
		return false;
	if (has_name(fd, dir, path))
		remove_file(dir, path);
	lock_release(&lock);
	return !has_name(fd, dir, path);
}

/* The last holder may have removed the file between the open and the lock. */
static int open_locked(int dir, const char *path)
{
	for (;;) {
		int fd = foreign_open(dir, path, O_RDWR | O_CREAT, 0600), err = 0;

		if (fd < 0)
			return fd;
		if (fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}))
			err = errno == EAGAIN || errno == EACCES ? -EBUSY : -errno;
		else if (has_name(fd, dir, path))
			return fd;
		if (err == -EBUSY && pass_readers(fd, dir, path))
			err = 0;
		close(fd);
		if (err)
			return err;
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
	remove_file(dir, path);
	(void)fcntl((int)json_integer_value(fd), F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
	clofork_close((int)json_integer_value(fd));
	json_object_del(held, name);
}

static void add_if_held(int locks, const char *name, json_t *texts)
{
	int fd = foreign_open(locks, name, O_RDONLY, 0);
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
	int fd = openat(dir, META_KIND_LOCK, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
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
