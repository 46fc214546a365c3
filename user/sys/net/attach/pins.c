/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/pins.h"

#include <bpf/bpf.h>
#include <dirent.h>
#include <errno.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "sys/net/attach/shared.h"
#include "proto/maps.h"

#define BPFFS	  "/sys/fs/bpf"
#define LINKS_DIR BPFFS "/xbd-links"

static const char *const pinned_maps[] = {"stores", "fences", "stats"};
#define PINNED (sizeof(pinned_maps) / sizeof(pinned_maps[0]))

static void format_path(char *path, const char *dir, const char *map)
{
	snprintf(path, PIN_PATH_MAX, "%.480s/v%u_%s", dir, XBD_MAPS_LAYOUT, map);
}

int pins_create(const char *dir, int stores, int fences, int stats)
{
	const int fds[PINNED] = {stores, fences, stats};
	char path[PIN_PATH_MAX];
	int err = 0;

	if (mkdir(dir, 0700) && errno != EEXIST)
		return -errno;
	for (unsigned i = 0; i < PINNED && !err; i++) {
		format_path(path, dir, pinned_maps[i]);
		(void)unlink(path); /* another store's, or left by a process that was killed */
		err = bpf_obj_pin(fds[i], path);
	}
	if (err)
		(void)pins_remove(dir);
	return err;
}

int pins_remove(const char *dir)
{
	char path[PIN_PATH_MAX];
	int n = 0;

	for (unsigned i = 0; i < PINNED; i++) {
		format_path(path, dir, pinned_maps[i]);
		n += !unlink(path);
	}
	(void)rmdir(dir);
	return n;
}

bool pins_are_possible(void)
{
	struct statfs fs;

	return !statfs(BPFFS, &fs) && (uint32_t)fs.f_type == BPF_FS_MAGIC &&
	       !eaccess(BPFFS, W_OK | X_OK);
}

/* The name starts with the network namespace, for the scripts that delete one. */
int pins_keep_link(int link_fd)
{
	struct bpf_link_info info = {0};
	uint32_t len = sizeof(info);
	char path[PIN_PATH_MAX];
	struct stat ns = {0};
	int err = bpf_obj_get_info_by_fd(link_fd, &info, &len);

	if (err || !pins_are_possible())
		return err ?: -EOPNOTSUPP;
	pins_remove_defunct();
	(void)mkdir(LINKS_DIR, 0700);
	(void)stat("/proc/thread-self/ns/net", &ns);
	snprintf(path, sizeof(path), LINKS_DIR "/%llu-%u", (unsigned long long)ns.st_ino, info.id);
	err = bpf_obj_pin(link_fd, path);
	return err == -EEXIST ? 0 : err;
}

void pins_remove_defunct(void)
{
	DIR *dir = opendir(LINKS_DIR);
	char path[PIN_PATH_MAX];

	if (!dir)
		return;
	for (const struct dirent *e; (e = readdir(dir));) {
		int fd;

		snprintf(path, sizeof(path), LINKS_DIR "/%s", e->d_name);
		fd = bpf_obj_get(path);
		if (fd < 0)
			continue;
		if (!shared_link_is_attached(fd))
			(void)unlink(path);
		close(fd);
	}
	closedir(dir);
}
