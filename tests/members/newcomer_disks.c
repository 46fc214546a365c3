/* SPDX-License-Identifier: BSD-2-Clause */
/* The disks of a host that joins: files that begin with a struct first_sector. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/store/recovery/format.h"
#include "ops/host/content.h"
#include "ops/host/flush_time.h"
#include "ops/host/marker.h"
#include "ops/setup/offline.h"
#include "ops/setup/setup.h"
#include "tests/control/seam/replace.h"
#include "joins.h"

struct first_sector {
	enum content content;
	struct content_label label;
};

static char open_path[CONF_PATH_MAX];
static struct disk open_disk;

static struct first_sector read_sector(const char *path)
{
	struct first_sector s = {0};
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd >= 0 && (read(fd, &s, sizeof(s)) < 0 || close(fd)))
		violation("cannot read %s", path);
	return s;
}

void disk_write(const char *path, enum content content, const struct content_label *label)
{
	const struct first_sector s = {content, *label};
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	XBD_ASSERT(write(fd, &s, sizeof(s)) == sizeof(s) && !ftruncate(fd, DISK_BYTES) &&
		   !close(fd));
}

REPLACE(int, content_find, int fd, char *what, size_t size)
{
	struct first_sector s = {0};

	snprintf(what, size, "data");
	return pread(fd, &s, sizeof(s), 0) < 0 ? -errno : (int)s.content;
}

REPLACE(bool, content_read_label, const char *path, struct content_label *out)
{
	const struct first_sector s = read_sector(path);

	*out = s.label;
	return s.content == CONTENT_STORE;
}

REPLACE(int, inventory_add_file, struct inventory *inv, const char *path)
{
	const struct first_sector s = read_sector(path);
	struct server_disk *d;

	if (s.content != CONTENT_STORE)
		return -1;
	inv->disk = inventory_grow(inv->disk, inv->disks, sizeof(*inv->disk));
	d = &inv->disk[inv->disks];
	*d = (struct server_disk){.kind = SERVER_STORE, .store = s.label.store, .numa = -1};
	snprintf(d->path, sizeof(d->path), "%s", path);
	return (int)inv->disks++;
}

/* The partitions of a disk are files with its name and their numbers. */
static void name_part(struct divided *parts, const char *disk)
{
	snprintf(parts->path[parts->n], sizeof(*parts->path), "%s%u", disk, parts->n + 1);
}

REPLACE(void, divide_list, const char *disk, struct divided *out)
{
	for (*out = (struct divided){0}; name_part(out, disk), !access(out->path[out->n], F_OK);)
		out->n++;
}

REPLACE(int, divide_disk, const char *disk, unsigned n, bool overwrites, char *why, size_t why_size)
{
	struct divided parts;

	if (read_sector(disk).content && !overwrites)
		return text_why(why, why_size, -EEXIST, "it already contains data");
	__wrap_divide_list(disk, &parts);
	for (unsigned i = 0; i < parts.n; i++)
		if (disk_is_in_use(parts.path[i]))
			return text_why(why, why_size, -EBUSY, "it is in use");
	if (!take_step())
		return text_why(why, why_size, -EINTR, "killed");
	while (parts.n)
		XBD_ASSERT(!REAL(unlink)(parts.path[--parts.n]));
	disk_write(disk, CONTENT_KNOWN, &(struct content_label){0});
	for (; parts.n < n; parts.n++) {
		name_part(&parts, disk);
		disk_write(parts.path[parts.n], CONTENT_NONE, &(struct content_label){0});
	}
	return 0;
}

/* Unlike files, partitions are found without settings that name them. */
REPLACE(void, inventory_read_disks, struct inventory *inv, const char *root)
{
	struct divided parts;

	__wrap_divide_list(DISK_D, &parts);
	for (unsigned i = 0; i < parts.n; i++) {
		if (__wrap_inventory_add_file(inv, parts.path[i]) >= 0)
			continue;
		inv->disk = inventory_grow(inv->disk, inv->disks, sizeof(*inv->disk));
		inv->disk[inv->disks] = (struct server_disk){.kind = SERVER_BLANK, .numa = -1};
		memcpy(inv->disk[inv->disks++].path, parts.path[i], sizeof(*parts.path));
	}
}

/* The file grows while its space is allocated. */
REPLACE(int, fallocate64, int fd, int mode, off64_t offset, off64_t len)
{
	for (int part = 3; part <= 4; part++)
		if (!take_step() || ftruncate(fd, offset + len / 4 * part))
			return errno = EINTR, -1;
	return 0;
}

REPLACE(int, offline_open_disk, struct offline *o, const char *path, bool look, const char **why)
{
	struct stat st;

	*o = (struct offline){0};
	*why = "it is in use";
	if (disk_is_in_use(path))
		return -XBD_EINUSE;
	XBD_ASSERT(!stat(path, &st));
	open_disk.size = (uint64_t)st.st_size;
	snprintf(open_path, sizeof(open_path), "%s", path);
	return 0;
}

/* The old superblock goes first, and the new one comes last. */
REPLACE(int, offline_format, struct offline *o, const struct store_format_args *args)
{
	const struct first_sector old = read_sector(open_path);

	if (!take_step())
		return -EINTR;
	FOR_NODES (n)
		if (old.content == CONTENT_STORE && uuid_equal(&n->record.store, &old.label.store))
			violation("the store of node %s is formatted", n->record.name);
	if (open_disk.size != DISK_BYTES)
		violation("%s is formatted before it has its size", open_path);
	disk_write(open_path, CONTENT_NONE, &(struct content_label){0});
	if (!take_step())
		return -EINTR;
	disk_write(open_path, CONTENT_STORE, &(struct content_label){args->uuid, args->cluster});
	return 0;
}

REPLACE(void, io_disk_info, const struct io_disk *d, struct io_disk_info *out)
{
	struct stat st;

	XBD_ASSERT(!stat(open_path, &st));
	*out = (struct io_disk_info){.id = {.device = st.st_dev, .instance = st.st_ino}};
}

STUB(struct disk *, io_disk_get, &open_disk, struct io_disk *d)
STUB(int, marker_write, take_step() ? 0 : -EINTR, int fd)
STUB(int, offline_reopen, -EIO, struct offline *o, uint64_t table_cache)
/* The first step of offline_format stands for the wipe too. */
STUB(bool, store_fits, false, uint64_t bytes, const struct store_format_args *args)
STUB(int64_t, flush_time_measure, faults.flush_ns, const char *path)
