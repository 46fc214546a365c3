/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/divide.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/error.h"
#include "engine/store/disk.h"
#include "sys/config/text.h"
#include "sys/config/uuid.h"
#include "ops/host/content.h"
#include "ops/host/signatures.h"
#include "ops/host/tree.h"
#include "sys/io/file.h"
#include "sys/io/process.h"

#define MIB	     (1ull << 20)
#define PROGRAM_MS   300000u
#define PART_MIN_MIB 256u
#define NAME_KEY     "PARTNAME=xbd-"
#define TAG_DIGITS   (2 * (size_t)UUID_TAG_BYTES)

static bool find_sysfs_dir(const char *path, char dir[PATH_MAX])
{
	struct stat st;

	if (stat(path, &st) || !S_ISBLK(st.st_mode))
		return false;
	snprintf(dir, PATH_MAX, "/sys/dev/block/%u:%u", major(st.st_rdev), minor(st.st_rdev));
	return true;
}

/* 0 = it has none. */
static uint64_t read_tag(const char *dir, const char *child)
{
	char path[2 * PATH_MAX], line[128], *end;
	uint64_t tag = 0;
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s/uevent", dir, child);
	f = fopen(path, "re");
	while (f && fgets(line, sizeof(line), f)) {
		if (strncmp(line, NAME_KEY, strlen(NAME_KEY)))
			continue;
		tag = strtoull(line + strlen(NAME_KEY), &end, 16);
		tag = end == line + strlen(NAME_KEY) + TAG_DIGITS ? tag : 0;
	}
	if (f)
		fclose(f);
	return tag;
}

void divide_tag_uuid(const char *path, struct xbd_uuid *store)
{
	char dir[PATH_MAX];
	uint64_t tag = find_sysfs_dir(path, dir) ? read_tag(dir, ".") : 0;

	for (unsigned i = 0; tag && i < UUID_TAG_BYTES; i++)
		store->b[sizeof(store->b) - 1 - i] = (uint8_t)(tag >> 8 * i);
}

void divide_list(const char *disk, struct divided *out)
{
	struct tree_names names = {0};
	unsigned last = 0;
	char dir[PATH_MAX];
	bool are_ours = true;

	*out = (struct divided){0};
	if (find_sysfs_dir(disk, dir))
		names = tree_list("%s", dir);
	for (size_t i = 0; are_ours && i < names.n; i++) {
		int64_t number = tree_number(0, "%s/%s/partition", dir, names.name[i]);

		if (number <= 0)
			continue;
		are_ours = number <= DIVIDE_PARTS_MAX && read_tag(dir, names.name[i]);
		if (are_ours)
			snprintf(out->path[number - 1], sizeof(*out->path), "/dev/%s",
				 names.name[i]);
		last = number > last ? (unsigned)number : last;
		out->n++;
	}
	if (!are_ours || last != out->n)
		out->n = 0;
	tree_free(&names);
}

static bool run_program(const char *const *words, int input)
{
	struct program p = {.words = words, .in = input};

	fflush(NULL);
	return !program_run(&p, PROGRAM_MS) && !p.status;
}

static int write_table(const char *disk, unsigned parts, uint64_t part_mib)
{
	int script = memfd_create("partitions", MFD_CLOEXEC), err;
	uint64_t tag = 0;

	if (script < 0)
		return -errno;
	err = xbd_random(&tag, UUID_TAG_BYTES);
	dprintf(script, "label: gpt\n");
	for (unsigned long long i = 0; i < parts; i++)
		dprintf(script, "start=%lluMiB, size=%lluMiB, name=xbd-%012llx\n", 1 + i * part_mib,
			(unsigned long long)part_mib, (unsigned long long)tag | 1);
	if (!err && lseek(script, 0, SEEK_SET))
		err = -errno;
	if (!err && !run_program((const char *[]){"sfdisk", "--quiet", "--lock", "--wipe=always",
						  "--wipe-partitions=always", "--", disk, NULL},
				 script))
		err = -EIO;
	/* Stores are named by the links of udev. A system without it has none. */
	if (!err)
		(void)run_program((const char *[]){"udevadm", "settle", "--timeout=30", NULL},
				  script);
	close(script);
	return err;
}

/* Old bytes there would make a repeated command take a partition for one with data. */
static int clear_edges(int fd, unsigned parts, uint64_t part_mib)
{
	for (uint64_t i = 0; i < parts; i++)
		if (ioctl(fd, BLKZEROOUT, (uint64_t[]){(1 + i * part_mib) * MIB, MIB}) ||
		    ioctl(fd, BLKZEROOUT, (uint64_t[]){(i + 1) * part_mib * MIB, MIB}))
			return -errno;
	return fsync(fd) ? -errno : 0;
}

static int prepare_disk(int fd, unsigned parts, bool overwrites, uint64_t *part_mib, char *why,
			size_t why_size)
{
	uint64_t bytes = 0;
	char what[80];
	int found = overwrites ? CONTENT_NONE : content_find(fd, what, sizeof(what));

	if (found > 0)
		return text_why(why, why_size, -EEXIST, "it already contains %s%s", what,
				content_advise(found));
	if (!found && ioctl(fd, BLKGETSIZE64, &bytes))
		found = -errno;
	if (!found && !bytes)
		return text_why(why, why_size, -XBD_ETOOSMALL, "it " DISK_NO_CAPACITY);
	*part_mib = bytes > 2 * MIB ? (bytes / MIB - 2) / parts : 0; /* a table at each end */
	if (!found && *part_mib < PART_MIN_MIB)
		return text_why(why, why_size, -XBD_ETOOSMALL,
				"each store needs at least %uM: use fewer", PART_MIN_MIB);
	if (!found && overwrites)
		found = signatures_wipe(fd);
	if (found == -EBUSY)
		return text_why(why, why_size, found, "it is in use");
	found = found ?: clear_edges(fd, parts, *part_mib);
	return found ? text_why(why, why_size, file_error(found), "%s", strerror(-found)) : 0;
}

int divide_disk(const char *disk, unsigned parts, bool overwrites, char *why, size_t why_size)
{
	uint64_t part_mib = 0;
	char dir[PATH_MAX];
	int fd, err;

	if (!find_sysfs_dir(disk, dir) || tree_exists("%s/partition", dir) ||
	    tree_number(1, "%s/ext_range", dir) <= parts)
		return text_why(why, why_size, -EINVAL,
				"it is not a whole disk that can have partitions");
	if (!run_program((const char *[]){"sh", "-c", "command -v sfdisk >/dev/null", NULL},
			 PROGRAM_NULL))
		return text_why(why, why_size, -ENOENT, "no sfdisk: install the package fdisk");
	fd = open(disk, O_RDWR | O_EXCL | O_CLOEXEC);
	if (fd < 0 && errno == EBUSY)
		return text_why(why, why_size, -EBUSY, "it is in use");
	if (fd < 0)
		return text_why(why, why_size, file_error(-errno), "%s", strerror(errno));
	err = prepare_disk(fd, parts, overwrites, &part_mib, why, why_size);
	close(fd);
	if (!err && write_table(disk, parts, part_mib))
		err = text_why(why, why_size, -EIO, "sfdisk could not write the partition table");
	return err;
}
