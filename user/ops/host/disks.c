/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Disks and partitions. A store is known by its superblock. All else stays closed if it is in use,
 * and is only read if not.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/guard.h"
#include "ops/host/content.h"
#include "ops/host/inventory.h"
#include "ops/host/tree.h"
#include "engine/store/store.h"

#define BLOCK	       4096u
#define STORE_SIZE_MIN (256ull << 20) /* smaller ones are no candidates */

struct disks {
	struct inventory *inv;
	const char *root;
	struct tree_names by_id, by_path;
};

/* ---- stores ---------------------------------------------------------------------------------- */

/* 0 = the first block is one, 1 = only a later copy is. -1 = none. */
static int find_label(int fd, struct xbd_uuid *store)
{
	char block[BLOCK];

	for (unsigned i = 0; i < STORE_LABELS; i++)
		if (pread(fd, block, BLOCK, (off_t)i * STORE_LABEL_STEP) == BLOCK &&
		    store_read_label(block, store))
			return i > 0;
	return -1;
}

/* What lies on an open disk; `why` as for the disk. */
static enum server_disk_kind look_at(int fd, struct server_disk *d)
{
	int label = find_label(fd, &d->store), found;
	char what[80] = "";

	if (!label)
		return SERVER_STORE;
	found = content_find(fd, what, sizeof(what));
	/* the first superblock of a store may be damaged, but not a file system */
	if (label == 1 && found == CONTENT_STORE)
		return SERVER_STORE;
	d->store = (struct xbd_uuid){{0}};
	if (found < 0)
		snprintf(d->why, sizeof(d->why), "cannot be read: %s", strerror(-found));
	else if (found)
		snprintf(d->why, sizeof(d->why), "holds %s", what);
	return found ? SERVER_OTHER : SERVER_BLANK;
}

/* ---- who uses a disk ------------------------------------------------------------------------- */

static bool is_mounted(const char *root, const char *number, char *where, size_t size)
{
	char path[PATH_MAX], line[4096], dev[32], at[100];
	bool found = false;
	FILE *f;

	snprintf(path, sizeof(path), "%s/proc/self/mountinfo", root);
	f = fopen(path, "re");
	while (f && !found && fgets(line, sizeof(line), f)) {
		found = sscanf(line, "%*d %*d %31s %*s %99s", dev, at) == 2 && !strcmp(dev, number);
		if (found)
			snprintf(where, size, "%s", at);
	}
	if (f)
		fclose(f);
	return found;
}

static bool is_swap(const char *root, const char *device)
{
	char path[PATH_MAX], line[512], name[256];
	bool found = false;
	FILE *f;

	snprintf(path, sizeof(path), "%s/proc/swaps", root);
	f = fopen(path, "re");
	while (f && !found && fgets(line, sizeof(line), f))
		found = sscanf(line, "%255s", name) == 1 && !strcmp(tree_last(name), device);
	if (f)
		fclose(f);
	return found;
}

static bool has_partitions(const char *dir, const char *device)
{
	struct tree_names names = tree_list("%s", dir);
	bool found = false;

	for (size_t i = 0; i < names.n && !found; i++)
		found = !strncmp(names.name[i], device, strlen(device)) &&
			tree_exists("%s/%s/partition", dir, names.name[i]);
	tree_free(&names);
	return found;
}

/* Fills `why` and returns true if the kernel uses the disk for something. */
static bool is_in_use(const char *root, const char *dir, struct server_disk *d)
{
	struct tree_names holders = tree_list("%s/holders", dir);
	char number[32], where[100];

	tree_line(number, sizeof(number), "%s/dev", dir);
	if (holders.n)
		snprintf(d->why, sizeof(d->why), "used by %s", holders.name[0]);
	else if (is_mounted(root, number, where, sizeof(where)))
		snprintf(d->why, sizeof(d->why), "mounted at %s", where);
	else if (is_swap(root, d->device))
		snprintf(d->why, sizeof(d->why), "used as swap space");
	else if (has_partitions(dir, d->device))
		snprintf(d->why, sizeof(d->why), "has partitions");
	tree_free(&holders);
	return d->why[0];
}

/* ---- names ----------------------------------------------------------------------------------- */

enum link_rank { LINK_WORLD_WIDE, LINK_NAMESPACE, LINK_LONG_NAMESPACE, LINK_OTHER, LINK_UNFIT };

static bool begins_with(const char *text, const char *with)
{
	return !strncmp(text, with, strlen(with));
}

/* nvme-MODEL_SERIAL_NSID, or a partition of that. A serial number has more digits. */
static bool has_namespace(const char *link)
{
	const char *id = strrchr(link, '_');
	size_t digits = id ? strspn(++id, "0123456789") : 0;

	return begins_with(link, "nvme-") && digits && digits <= 4 &&
	       (!id[digits] || begins_with(id + digits, "-part"));
}

/* nvme-MODEL_SERIAL leads to whichever namespace of its disk udev has handled last. */
static enum link_rank rank_link(const char *link)
{
	if (begins_with(link, "lvm-pv-uuid-")) /* it ends with the disk's former content */
		return LINK_UNFIT;
	if (begins_with(link, "nvme-eui.") || begins_with(link, "nvme-uuid.") ||
	    begins_with(link, "wwn-"))
		return LINK_WORLD_WIDE;
	if (has_namespace(link))
		return LINK_NAMESPACE;
	return begins_with(link, "nvme-nvme.") ? LINK_LONG_NAMESPACE : LINK_OTHER;
}

/* The best link in a folder of udev's that leads to the device; "" = none. */
static void find_link(char *out, size_t size, const char *root, const char *folder,
		      const struct tree_names *links, const char *device)
{
	enum link_rank best = LINK_UNFIT;
	char target[NAME_MAX + 1];

	*out = 0;
	for (size_t i = 0; i < links->n; i++) {
		enum link_rank rank = rank_link(links->name[i]);

		tree_link(target, sizeof(target), "%s/dev/disk/%s/%s", root, folder,
			  links->name[i]);
		/* The list is sorted, so SERIAL_1 follows a SERIAL that ends like an NSID. */
		if (strcmp(target, device) || rank > best ||
		    (rank == best && rank != LINK_NAMESPACE))
			continue;
		best = rank;
		snprintf(out, size, "/dev/disk/%s/%s", folder, links->name[i]);
	}
}

static void name_disk(const struct disks *l, struct server_disk *d)
{
	char place[SERVER_PATH_MAX];

	find_link(place, sizeof(place), l->root, "by-path", &l->by_path, d->device);
	snprintf(d->place, sizeof(d->place), "%s", tree_last(place));
	find_link(d->path, sizeof(d->path), l->root, "by-id", &l->by_id, d->device);
	if (!d->path[0])
		snprintf(d->path, sizeof(d->path), "%s", place);
	if (!d->path[0])
		snprintf(d->path, sizeof(d->path), "/dev/%s", d->device);
}

/* ---- all of them ----------------------------------------------------------------------------- */

/* Real disks and their partitions. Others can hold a store, but are not offered for one; those
 * whose other end may hang, such as NBD, are not touched. */
static bool is_real(const char *dir, const char *device)
{
	return (tree_exists("%s/device", dir) || tree_exists("%s/partition", dir)) &&
	       !begins_with(device, "sr") && !begins_with(device, "fd") &&
	       !begins_with(device, "nbd") && !begins_with(device, "ublkb") &&
	       !begins_with(device, "rbd");
}

static bool may_hold_store(const char *device)
{
	return begins_with(device, "dm-") || begins_with(device, "md") ||
	       begins_with(device, "loop");
}

static void read_content(const struct disks *l, const char *dir, struct server_disk *d)
{
	char path[PATH_MAX];
	int fd;

	d->kind = SERVER_OTHER;
	if (GUARD(DISK_UNUSED, is_in_use(l->root, dir, d)))
		return;
	snprintf(path, sizeof(path), "%s/dev/%s", l->root, d->device);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0) {
		snprintf(d->why, sizeof(d->why), "cannot be opened: %s", strerror(errno));
		return;
	}
	d->kind = look_at(fd, d);
	close(fd);
	if (d->kind == SERVER_BLANK && tree_number(0, "%s/ro", dir)) {
		d->kind = SERVER_OTHER;
		snprintf(d->why, sizeof(d->why), "read-only");
	}
}

static void read_disk(const struct disks *l, const char *device)
{
	struct inventory *inv = l->inv;
	struct server_disk d = {0};
	char dir[PATH_MAX];
	bool real;

	snprintf(dir, sizeof(dir), "%s/sys/class/block/%s", l->root, device);
	real = is_real(dir, device);
	d.bytes = (uint64_t)tree_number(0, "%s/size", dir) * 512;
	if ((!real && !may_hold_store(device)) || !d.bytes || tree_number(0, "%s/hidden", dir) ||
	    strlen(device) >= sizeof(d.device))
		return;
	snprintf(d.device, sizeof(d.device), "%s", device);
	read_content(l, dir, &d);
	if (d.kind != SERVER_STORE && (!real || d.bytes < STORE_SIZE_MIN))
		return;
	name_disk(l, &d);
	d.numa = tree_numa(l->root, dir);
	inv->disk = inventory_grow(inv->disk, inv->disks, sizeof(*inv->disk));
	inv->disk[inv->disks++] = d;
}

void inventory_read_disks(struct inventory *inv, const char *root)
{
	struct disks l = {.inv = inv,
			  .root = root,
			  .by_id = tree_list("%s/dev/disk/by-id", root),
			  .by_path = tree_list("%s/dev/disk/by-path", root)};
	struct tree_names names = tree_list("%s/sys/class/block", root);

	for (size_t i = 0; i < names.n; i++)
		read_disk(&l, names.name[i]);
	tree_free(&names);
	tree_free(&l.by_id);
	tree_free(&l.by_path);
}

int inventory_add_file(struct inventory *inv, const char *path)
{
	struct server_disk d = {.kind = SERVER_STORE, .device = "file", .numa = -1};
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), label = -1;
	struct stat st;

	if (fd < 0)
		return -1;
	if (!fstat(fd, &st) && S_ISREG(st.st_mode) && strlen(path) < sizeof(d.path))
		label = find_label(fd, &d.store);
	close(fd);
	if (label < 0)
		return -1;
	d.bytes = (uint64_t)st.st_size;
	snprintf(d.path, sizeof(d.path), "%s", path);
	inv->disk = inventory_grow(inv->disk, inv->disks, sizeof(*inv->disk));
	inv->disk[inv->disks] = d;
	return (int)inv->disks++;
}

int inventory_find_disk(const struct inventory *inv, const char *path)
{
	char real[PATH_MAX];
	struct stat st;

	if (stat(path, &st) || !realpath(path, real))
		return -1;
	for (size_t i = 0; i < inv->disks; i++)
		if (S_ISBLK(st.st_mode) ? !strcmp(inv->disk[i].device, tree_last(real))
					: !strcmp(inv->disk[i].path, path))
			return (int)i;
	return -1;
}
