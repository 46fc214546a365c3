/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/guard.h"
#include "sys/io/clock.h"
#include "sys/io/clofork.h"
#include "sys/io/foreign.h"

#define PAUSE_MS 10u
#define NO_GROUP ((gid_t) - 1)

/* Besides root and this process's user. */
struct parties {
	uid_t user;
	gid_t group;
	bool is_everybody;
};

static bool lists_id(const char *numbers, unsigned long id)
{
	for (char *end;; numbers = end) {
		unsigned long number = strtoul(numbers, &end, 10);

		if (end == numbers || number == id)
			return end != numbers;
	}
}

/* By the real IDs, because a set-user-ID program keeps its caller's descriptors. */
static bool is_party(pid_t pid, const struct parties *p)
{
	char path[32], *line = NULL;
	bool found = false;
	size_t room = 0;
	unsigned id;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/status", pid);
	f = fopen(path, "re");
	if (!f) /* it has ended, or a sandbox hides it */
		return errno != ENOENT || !kill(pid, 0);
	while (!found && getline(&line, &room, f) > 0) {
		if (sscanf(line, "Uid: %u", &id) == 1)
			found = !id || id == geteuid() || id == p->user;
		else if (sscanf(line, "Gid: %u", &id) == 1)
			found = id == p->group;
		else if (!strncmp(line, "Groups:", 7))
			found = lists_id(line + 7, p->group);
	}
	free(line);
	fclose(f);
	return found;
}

/* Some file systems report another device to stat() than to /proc/locks; the inode is the same. */
static bool find_file_in_locks(int fd, char text[64])
{
	char path[48], *line = NULL;
	unsigned high = 0, low = 0;
	int mount = -1, id = -2;
	size_t room = 0;
	struct stat st;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/thread-self/fdinfo/%d", fd);
	f = fstat(fd, &st) ? NULL : fopen(path, "re");
	if (!f)
		return false;
	while (mount < 0 && getline(&line, &room, f) > 0)
		(void)sscanf(line, "mnt_id: %d", &mount);
	fclose(f);
	f = fopen("/proc/thread-self/mountinfo", "re");
	while (f && id != mount && getline(&line, &room, f) > 0)
		(void)sscanf(line, "%d %*d %u:%u", &id, &high, &low);
	if (f)
		fclose(f);
	free(line);
	snprintf(text, 64, "%02x:%02x:%llu", id == mount ? high : major(st.st_dev),
		 id == mount ? low : minor(st.st_dev), (unsigned long long)st.st_ino);
	return true;
}

/* A holder in another PID namespace is not listed, and counts as a party. */
static bool has_stranger(int fd, const struct parties *p)
{
	char wanted[64], file[64], line[256];
	FILE *f = !p->is_everybody && find_file_in_locks(fd, wanted) ? fopen("/proc/locks", "re")
								     : NULL;
	bool found = false;
	int pid;

	if (!f)
		return false;
	while (!found && fgets(line, sizeof(line), f))
		found = sscanf(line, "%*s FLOCK %*s %*s %d %63s", &pid, file) == 2 && pid > 0 &&
			!strcmp(file, wanted) && !GUARD(LOCK_AWAITS_PARTY, is_party(pid, p));
	fclose(f);
	return found;
}

static struct parties find_parties(const struct lock *l)
{
	struct stat st;

	if (l->guard_path)
		return (struct parties){.group = !stat(l->guard_path, &st) && st.st_mode & S_IRGRP
							 ? st.st_gid
							 : NO_GROUP};
	if (fstat(l->fd, &st))
		return (struct parties){.is_everybody = true};
	return (struct parties){st.st_uid, st.st_mode & S_IWGRP ? st.st_gid : NO_GROUP,
				st.st_mode & S_IWOTH};
}

/* Reading suffices for flock(), and works in a sandbox where the file system is read-only. */
static int open_guard(const struct lock *l, int flags)
{
	return foreign_open(l->guard_path ? AT_FDCWD : l->fd, l->guard_path ?: LOCK_GUARD_NAME,
			    O_RDONLY | flags, 0600);
}

/* Each party must be able to open the file, whoever creates it. */
static int make_guard(const struct lock *l, const struct parties *p)
{
	int fd = open_guard(l, 0);

	if (fd != -ENOENT)
		return fd;
	if (l->guard_path) /* without an installation */
		(void)mkdir(ROOT_RUN_DIR, 0755);
	fd = open_guard(l, O_CREAT | O_EXCL);
	if (fd < 0)
		return open_guard(l, 0);
	if (!fchown(fd, geteuid() ? (uid_t)-1 : p->user, p->group) && p->group != NO_GROUP)
		(void)fchmod(fd, 0660);
	return fd;
}

static void close_guard(struct lock *l)
{
	if (l->guard >= 0) {
		(void)flock(l->guard, LOCK_UN);
		clofork_close(l->guard);
	}
	l->guard = -1;
}

/* The second look proves that no party has the public file; later ones will find the guard. */
static int pass_stranger(struct lock *l)
{
	const struct parties p = find_parties(l);

	if (!has_stranger(l->fd, &p))
		return -EWOULDBLOCK;
	l->guard = clofork_set(make_guard(l, &p));
	if (l->guard >= 0 && !GUARD(LOCK_PASSES_ALONE, flock(l->guard, LOCK_EX | LOCK_NB)) &&
	    has_stranger(l->fd, &p))
		return 0;
	close_guard(l);
	return -EWOULDBLOCK;
}

int lock_try(struct lock *l)
{
	l->guard = -1;
	if (flock(l->fd, LOCK_EX | LOCK_NB))
		return errno == EWOULDBLOCK || errno == EINTR ? pass_stranger(l) : -errno;
	l->guard = clofork_set(open_guard(l, 0));
	if (l->guard < 0 || !GUARD(LOCK_SEES_GUARD, flock(l->guard, LOCK_SH | LOCK_NB)))
		return 0;
	lock_release(l);
	return -EWOULDBLOCK;
}

int lock_take(struct lock *l, unsigned ms)
{
	int err = lock_try(l);

	for (unsigned waited = 0; err == -EWOULDBLOCK && (ms == LOCK_FOREVER || waited < ms);
	     waited += PAUSE_MS) {
		clock_sleep_ms(PAUSE_MS);
		err = lock_try(l);
	}
	return err;
}

void lock_release(struct lock *l)
{
	close_guard(l);
	(void)flock(l->fd, LOCK_UN);
}

bool lock_is_held_by_stranger(int dir)
{
	const struct parties p = find_parties(&(struct lock){.fd = dir});

	return has_stranger(dir, &p);
}
