/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/signatures.h"

#include <blkid.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/blkpg.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "ops/host/marker.h"
#include "ops/host/tree.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define EDGE	       (1u << 20) /* bytes that are zeroed at each end */
#define SIGNATURES_MAX 1024u	  /* ZFS has up to 512 */
#define PARTITIONS_MAX 256u
#define BUSY_MS	       1000
#define SYSFS_SECTOR   512

/* ---- the kernel's partitions ---- */

struct partitions {
	unsigned n;
	struct blkpg_partition at[PARTITIONS_MAX];
};

static void list_partitions(int fd, struct partitions *out)
{
	struct tree_names names;
	struct stat st;
	char dir[64];

	out->n = 0;
	if (fstat(fd, &st) || !S_ISBLK(st.st_mode))
		return;
	snprintf(dir, sizeof(dir), "/sys/dev/block/%u:%u", major(st.st_rdev), minor(st.st_rdev));
	names = tree_list("%s", dir);
	for (size_t i = 0; i < names.n && out->n < PARTITIONS_MAX; i++) {
		const char *name = names.name[i];
		int64_t number = tree_number(0, "%s/%s/partition", dir, name);

		if (number > 0)
			out->at[out->n++] = (struct blkpg_partition){
				.pno = (int)number,
				.start = tree_number(0, "%s/%s/start", dir, name) * SYSFS_SECTOR,
				.length = tree_number(0, "%s/%s/size", dir, name) * SYSFS_SECTOR};
	}
	tree_free(&names);
}

/* udevd opens a partition for a moment after each change. */
static int change_partition(int fd, int op, struct blkpg_partition *p)
{
	struct blkpg_ioctl_arg arg = {.op = op, .datalen = sizeof(*p), .data = p};
	int64_t end = clock_now_ms() + BUSY_MS;

	while (ioctl(fd, BLKPG, &arg) && errno != ENXIO) {
		if (errno != EBUSY || clock_now_ms() >= end)
			return -errno;
		clock_sleep_ms(50);
	}
	return 0;
}

/* All or none. Only this shows a user that has not opened its partition exclusively. */
static int remove_partitions(int fd)
{
	struct partitions parts;

	list_partitions(fd, &parts);
	for (unsigned i = 0; i < parts.n; i++) {
		int err = change_partition(fd, BLKPG_DEL_PARTITION, &parts.at[i]);

		if (!err)
			continue;
		while (i-- > 0)
			(void)change_partition(fd, BLKPG_ADD_PARTITION, &parts.at[i]);
		return err;
	}
	return 0;
}

/* ---- signatures ---- */

static blkid_probe start_probe(int fd, enum signatures_kind kind)
{
	blkid_probe p = blkid_new_probe();

	if (!p || blkid_probe_set_device(p, fd, 0, 0)) {
		blkid_free_probe(p);
		return NULL;
	}
	blkid_probe_enable_superblocks(p, 1);
	blkid_probe_enable_partitions(p, 1);
	if (kind == SIGNATURES_INTACT)
		return p;
	blkid_probe_set_superblocks_flags(p, BLKID_SUBLKS_TYPE | BLKID_SUBLKS_MAGIC |
						     BLKID_SUBLKS_BADCSUM);
	blkid_probe_set_partitions_flags(p, BLKID_PARTS_MAGIC | BLKID_PARTS_FORCE_GPT);
	return p;
}

static bool has_value(blkid_probe p, const char *name, const char *value)
{
	const char *found;

	return !blkid_probe_lookup_value(p, name, &found, NULL) && !strcmp(found, value);
}

/* The marker of a store whose first superblock is damaged must not make it a foreign disk. */
static int probe_past_marker(blkid_probe p, enum signatures_kind kind)
{
	const int res = blkid_do_probe(p);

	if (!res && kind == SIGNATURES_INTACT && has_value(p, "TYPE", MARKER_TYPE) &&
	    has_value(p, "LABEL", MARKER_LABEL))
		return blkid_do_probe(p);
	return res;
}

int signatures_find(int fd, enum signatures_kind kind, char *what, size_t size)
{
	blkid_probe p = start_probe(fd, kind);
	int res = p ? probe_past_marker(p, kind) : -1;
	struct partitions parts;
	const char *type = "unknown";

	if (!res && !blkid_probe_lookup_value(p, "TYPE", &type, NULL)) {
		snprintf(what, size, "%s", type);
	} else if (!res) {
		(void)blkid_probe_lookup_value(p, "PTTYPE", &type, NULL);
		snprintf(what, size, "a partition table (%s)", type);
	}
	blkid_free_probe(p);
	if (res <= 0)
		return res ? -EIO : 1;
	if (kind == SIGNATURES_INTACT)
		return 0;
	list_partitions(fd, &parts);
	if (parts.n)
		snprintf(what, size, "partitions that only the kernel still lists");
	return parts.n > 0;
}

/* A new probe for each, because one signature can hide another. 1 = none is left. */
static int wipe_one(int fd)
{
	blkid_probe p = start_probe(fd, SIGNATURES_ALL);
	int res = p ? blkid_do_probe(p) : -1;

	if (!res && blkid_do_wipe(p, 0))
		res = -1;
	blkid_free_probe(p);
	return res < 0 ? -EIO : res;
}

static int write_zeroes(int fd, off_t at, size_t len)
{
	static char zeroes[EDGE];

	if (lseek(fd, at, SEEK_SET) < 0)
		return -errno;
	return file_write_all(fd, zeroes, len) ?: file_sync(fd);
}

/*
 * libblkid erases only magic numbers, and other tools accept what is left of ZFS labels or firmware
 * RAID. The start goes first, so that a store is gone before it is damaged.
 */
static int clear_edges(int fd)
{
	off_t size = lseek(fd, 0, SEEK_END);
	size_t len = min_u64(EDGE, (uint64_t)size);

	if (size < 0)
		return -errno;
	return write_zeroes(fd, 0, len) ?: write_zeroes(fd, size - (off_t)len, len);
}

/* QEMU takes neither O_EXCL nor flock() on the disk of a guest, but locks some of its bytes. */
static int check_locks(int fd)
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

	return !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK ? -EBUSY : 0;
}

int signatures_wipe(int fd)
{
	int res = GUARD(WIPE_NOT_LOCKED, check_locks(fd));

	res = res ?: remove_partitions(fd) ?: clear_edges(fd);
	for (unsigned n = 0; !res && n < SIGNATURES_MAX; n++)
		res = wipe_one(fd);
	if (res <= 0)
		return res ?: -EIO; /* the disk drops writes */
	return file_sync(fd);
}
