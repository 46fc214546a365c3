/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/node/search.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container.h"
#include "base/error.h"
#include "engine/store/format.h"

#define DEVICES	     "/sys/class/block"
#define BY_PATH	     "/dev/disk/by-path/"
#define SYSFS_SECTOR 512u

static void read_label(struct candidate *c)
{
	io_uring_prep_read(loop_sqe(c->loop, &c->cb), c->fd, c->page, FMT_PAGE,
			   (uint64_t)c->copy * STORE_LABEL_STEP);
}

static void handle_label(struct loop_cb *cb, int res, unsigned flags)
{
	struct candidate *c = container_of(cb, struct candidate, cb);
	const struct fmt_super *super = c->page;

	if (res == FMT_PAGE && super->boot >= c->boot && store_read_label(super, &c->uuid)) {
		c->boot = super->boot;
		c->err = 0;
	} else if (res != FMT_PAGE && c->err) {
		c->err = res < 0 ? res : -ENODEV;
	}
	if (++c->copy < STORE_LABELS) {
		read_label(c);
		return;
	}
	close(c->fd);
	c->is_reading = false;
}

static int start_reading(struct candidate *c)
{
	c->page = aligned_alloc(FMT_PAGE, FMT_PAGE);
	if (!c->page)
		return -ENOMEM;
	c->fd = open(c->path, O_RDONLY | O_CLOEXEC | O_DIRECT);
	if (c->fd < 0 && errno == EINVAL)
		c->fd = open(c->path, O_RDONLY | O_CLOEXEC);
	if (c->fd < 0)
		return -errno;
	c->is_reading = true;
	read_label(c);
	return 0;
}

struct candidate *search_add(struct candidate **list, struct loop *l, const char *path)
{
	struct candidate *c;

	for (; *list; list = &(*list)->next)
		if (!strcmp((*list)->path, path))
			return *list;
	c = *list = calloc(1, sizeof(*c));
	if (!c)
		return NULL;
	snprintf(c->path, sizeof(c->path), "%s", path);
	c->loop = l;
	c->cb.fn = handle_label;
	c->err = start_reading(c) ?: -XBD_EFORMAT;
	return c;
}

static uint64_t read_size(const char *device)
{
	char path[PATH_MAX], text[32];
	uint64_t sectors = 0;
	FILE *f;

	snprintf(path, sizeof(path), DEVICES "/%s/size", device);
	f = fopen(path, "re");
	if (!f)
		return 0;
	if (fgets(text, sizeof(text), f))
		sectors = strtoull(text, NULL, 10);
	fclose(f);
	return sectors * SYSFS_SECTOR;
}

/* The other end of a network device may hang or be a guest's. A held one is part of another. */
static bool may_hold_any_store(const char *device)
{
	static const char *const others[] = {"sr", "fd", "nbd", "ublkb", "rbd"};
	char pattern[PATH_MAX];
	glob_t holders;
	bool is_held;

	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		if (!strncmp(device, others[i], strlen(others[i])))
			return false;
	snprintf(pattern, sizeof(pattern), DEVICES "/%s/holders/*", device);
	is_held = !glob(pattern, GLOB_NOSORT, NULL, &holders);
	globfree(&holders);
	return !is_held && read_size(device);
}

void search_add_devices(struct candidate **list, struct loop *l, uint64_t bytes, const char *known)
{
	DIR *dir = opendir(DEVICES);
	struct stat st;
	dev_t skipped = stat(known, &st) ? 0 : st.st_rdev;

	if (!dir)
		return;
	for (const struct dirent *e; (e = readdir(dir));) {
		char path[sizeof("/dev/") + NAME_MAX];

		snprintf(path, sizeof(path), "/dev/%s", e->d_name);
		if ((bytes ? read_size(e->d_name) == bytes : may_hold_any_store(e->d_name)) &&
		    !stat(path, &st) && S_ISBLK(st.st_mode) && st.st_rdev != skipped)
			(void)search_add(list, l, path);
	}
	closedir(dir);
}

bool search_is_at(const struct candidate *c, const char *place)
{
	struct stat device, st;
	bool found = false;
	glob_t links;

	if (stat(c->path, &device) || glob(BY_PATH "*", GLOB_NOSORT, NULL, &links))
		return false;
	for (char **link = links.gl_pathv; *link && !found; link++)
		found = (!place || !strcmp(*link + strlen(BY_PATH), place)) && !stat(*link, &st) &&
			st.st_rdev == device.st_rdev;
	globfree(&links);
	return found;
}

bool search_is_reading(const struct candidate *list)
{
	while (list && !list->is_reading)
		list = list->next;
	return list;
}

void search_clear(struct candidate **list)
{
	while (*list) {
		struct candidate *c = *list;

		if (c->is_reading) {
			list = &c->next;
			continue;
		}
		*list = c->next;
		free(c->page);
		free(c);
	}
}
