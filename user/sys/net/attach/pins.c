/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/attach/pins.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/maps.h"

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
