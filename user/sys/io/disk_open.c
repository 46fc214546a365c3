/* SPDX-License-Identifier: BSD-2-Clause */
/* Opening a file or block device as a disk: what it is, how it must be talked to. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/minmax.h"
#include "sys/io/disk_impl.h"
#include "sys/io/patience.h"
#include "sys/io/process_name.h"

#define LOOKED_AT_MS 10000u /* udevd and its like let go sooner, even where all is slow */

struct open_ctx {
	const char *path;
	struct disk_probe *p;
	bool read_only;
	char *why;
	size_t why_size;
};

#define FAIL(c, err, fmt, ...)                                                                     \
	text_why((c)->why, (c)->why_size, err, "%s: " fmt, (c)->path, ##__VA_ARGS__)

/* A line of /proc/locks: is it a lock that is held on the file? */
static bool is_held(const char *line, const struct stat *st, bool *shared, int *pid)
{
	unsigned dev_major, dev_minor;
	unsigned long inode;
	char kind[8];

	if (sscanf(line, "%*d: FLOCK %*s %7s %d %x:%x:%lu", kind, pid, &dev_major, &dev_minor,
		   &inode) != 5)
		return false; /* of another sort, or only waited for */
	*shared = !strcmp(kind, "READ");
	return inode == st->st_ino && dev_major == major(st->st_dev) &&
	       dev_minor == minor(st->st_dev);
}

/* Names a process that has the file locked; false if there is none. *shared: it is a read lock, as
 * udevd takes while it probes a disk. */
static bool holder_text(const struct stat *st, bool *shared, char *text, size_t size)
{
	FILE *f = fopen("/proc/locks", "re");
	bool found = false;
	char line[256];
	int pid = 0;

	XBD_ASSERT(size > 0);
	while (f && !found && fgets(line, sizeof(line), f))
		found = is_held(line, st, shared, &pid);
	if (f)
		fclose(f);
	if (found)
		process_describe(pid, text, size);
	return found;
}

/* Somebody has the disk. *looked_at: only to read, as udevd does after each write to a disk. */
static int in_use(struct open_ctx *c, const struct stat *st, bool *looked_at)
{
	char who[80];

	if (holder_text(st, looked_at, who, sizeof(who)))
		return FAIL(c, -XBD_EINUSE, "in use by %s%s", who,
			    *looked_at ? ", which has locked it for reading" : "");
	return FAIL(c, -XBD_EINUSE,
		    "in use: mounted, part of another device, or locked by another process");
}

/* A partition's queue is its parent's. With O_NONBLOCK, io_uring reads it without a thread. */
int disk_open_attr(dev_t dev, const char *name)
{
	static const char *const dirs[] = {"", "../"};

	for (unsigned i = 0; i < 2; i++) {
		char path[128];
		int fd;

		snprintf(path, sizeof(path), "/sys/dev/block/%u:%u/%s%s", major(dev), minor(dev),
			 dirs[i], name);
		fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
		if (fd >= 0)
			return fd;
	}
	return -ENOENT;
}

/* Its first line. */
static int sysfs_attr(dev_t dev, const char *name, char *buf, size_t size)
{
	int fd = disk_open_attr(dev, name);
	ssize_t n;

	if (fd < 0)
		return fd;
	n = read(fd, buf, size - 1);
	close(fd);
	if (n <= 0)
		return -ENOENT;
	buf[n] = '\0';
	buf[strcspn(buf, "\n")] = '\0';
	return 0;
}

/* 0 = not known. */
static uint64_t number_attr(dev_t dev, const char *name)
{
	char attr[64];

	return sysfs_attr(dev, name, attr, sizeof(attr)) ? 0 : strtoull(attr, NULL, 10);
}

bool io_disk_is_hard_disk(const char *path)
{
	char attr[64];
	struct stat st;
	dev_t dev;

	if (stat(path, &st))
		return false;
	dev = S_ISBLK(st.st_mode) ? st.st_rdev : st.st_dev;
	/* Loop devices and virtio disks claim to rotate, whatever is behind them. */
	return number_attr(dev, "queue/rotational") && major(dev) != LOOP_MAJOR &&
	       sysfs_attr(dev, "cache_type", attr, sizeof(attr));
}

int io_disk_open_again(const struct io_disk *d)
{
	char path[32];
	int fd;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", d->fd);
	fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

/*
 * Nothing reports it, and accepting the flag proves nothing: file systems and md sleep for a tag of
 * the disk below, device mapper can be moved onto md while it is open, and nbd sleeps on its
 * socket. These drivers only queue a request.
 */
bool disk_name_honors_nowait(const char *name)
{
	static const char *const drivers[] = {"nvme", "sd", "vd", "xvd", "loop", "ublkb"};

	for (size_t i = 0; i < sizeof(drivers) / sizeof(*drivers); i++)
		if (!strncmp(name, drivers[i], strlen(drivers[i])))
			return true;
	return false;
}

bool io_disk_honors_nowait(const struct io_disk *d)
{
	const dev_t dev = d->info.id.device;
	char link[64], path[PATH_MAX];

	snprintf(link, sizeof(link), "/sys/dev/block/%u:%u", major(dev), minor(dev));
	return d->info.block_device && d->info.direct && realpath(link, path) &&
	       disk_name_honors_nowait(strrchr(path, '/') + 1);
}

struct disk_limits io_disk_read_limits(const struct io_disk *d)
{
	const dev_t dev = d->info.id.device;
	const uint64_t bytes = min_u64(number_attr(dev, "queue/max_sectors_kb") << 10,
				       number_attr(dev, "queue/max_segments") * DISK_BLOCK_MAX);
	const uint64_t boundary = number_attr(dev, "queue/chunk_sectors") * 512;
	struct disk_limits l = {.bytes = (uint32_t)min_u64(bytes, DISK_PIECE)};

	XBD_ASSERT(d->info.block_device);
	l.bytes -= l.bytes % DISK_BLOCK_MAX;
	if (boundary && boundary <= UINT32_MAX) {
		l.boundary = (uint32_t)boundary;
		l.phase = (uint32_t)(number_attr(dev, "start") * 512 % boundary);
	}
	return l;
}

bool io_disk_has_write_cache(const struct io_disk *d)
{
	char attr[64];
	struct stat st;

	if (!d->info.block_device)
		return d->disk.volatile_cache;
	return fstat(d->fd, &st) ||
	       sysfs_attr(st.st_rdev, "queue/write_cache", attr, sizeof(attr)) ||
	       strcmp(attr, "write through") != 0;
}

/* A partition may begin in the middle of a unit. */
static void probe_discard_unit(struct disk_probe *p, dev_t dev)
{
	uint64_t unit = number_attr(dev, "queue/discard_granularity");
	uint64_t phase = number_attr(dev, "discard_alignment");

	if (unit > UINT32_MAX || phase >= unit)
		return;
	p->discard_unit = (uint32_t)unit;
	p->discard_phase = (uint32_t)phase;
}

static int probe_block_device(struct open_ctx *c, int fd, dev_t dev)
{
	struct disk_probe *p = c->p;
	int ssz = 0;

	p->block_device = true;
	p->id = (struct io_disk_id){.device = dev, .instance = number_attr(dev, "diskseq")};
	p->thin = true; /* nothing tells */
	if (ioctl(fd, BLKGETSIZE64, &p->size) || ioctl(fd, BLKSSZGET, &ssz) || ssz <= 0)
		return FAIL(c, -errno, "cannot read the device's size: %s", strerror(errno));
	p->block_size = (uint32_t)ssz;
	p->mem_align = p->block_size;
	/* A write cache can be enabled at any time, so the store always flushes. */
	p->volatile_cache = true;
	p->discard = number_attr(dev, "queue/discard_max_bytes") > 0;
	p->rotational = number_attr(dev, "queue/rotational");
	probe_discard_unit(p, dev);
	return 0;
}

static int probe_file(struct open_ctx *c, int fd, const struct stat *st)
{
	struct disk_probe *p = c->p;
	struct statfs fs;
	bool tmpfs;

	if (fstatfs(fd, &fs))
		return FAIL(c, -errno, "statfs: %s", strerror(errno));
	p->id = (struct io_disk_id){.device = st->st_dev, .instance = st->st_ino};
	tmpfs = fs.f_type == TMPFS_MAGIC;
	p->size = (uint64_t)st->st_size;
	/* Page cache takes anything; where direct I/O hides its rules, 4096 always fits. */
	p->block_size = tmpfs || !p->direct ? 512 : DISK_BLOCK_MAX;
	p->mem_align = tmpfs || !p->direct ? 1 : DISK_BLOCK_MAX;
	p->volatile_cache = !tmpfs;
	p->memory = tmpfs;
	p->rotational = number_attr(st->st_dev, "queue/rotational");
	p->thin = (uint64_t)st->st_blocks * 512 < p->size;
	/* A file that has all its space keeps it: what it gave back others could take for good.
	 * Past its end a hole changes nothing, but tells whether the file system can make any. */
	p->discard = !c->read_only && p->thin &&
		     fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, st->st_size,
			       DISK_BLOCK_MAX) == 0;
	return 0;
}

/* What the kernel (6.1 and later) says about direct I/O. False = it does not want any. */
static bool probe_dioalign(int fd, struct disk_probe *p)
{
#ifdef STATX_DIOALIGN
	struct statx sx;

	if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &sx) || !(sx.stx_mask & STATX_DIOALIGN))
		return true;
	if (!sx.stx_dio_offset_align || !sx.stx_dio_mem_align)
		return false;
	p->block_size = max_u64(sx.stx_dio_offset_align, 512);
	p->mem_align = sx.stx_dio_mem_align;
#endif
	return true;
}

static int open_direct(struct open_ctx *c, const struct stat *st, int *fd, bool *looked_at)
{
	/* O_EXCL on a block device: not while it is mounted or belongs to another driver. */
	int flags = (c->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC |
		    (S_ISBLK(st->st_mode) ? O_EXCL : 0);

	*fd = open(c->path, flags | O_DIRECT);
	c->p->direct = *fd >= 0;
	if (*fd < 0 && errno == EINVAL)
		*fd = open(c->path, flags);
	if (*fd >= 0)
		return 0;
	if (errno == EROFS || errno == EACCES || errno == EPERM)
		return FAIL(c, -errno, "%s: the daemon's user needs write access to the store",
			    strerror(errno));
	if (errno == EBUSY)
		return in_use(c, st, looked_at);
	return FAIL(c, -errno, "cannot open: %s", strerror(errno));
}

static int check_geometry(struct open_ctx *c)
{
	struct disk_probe *p = c->p;

	if (p->block_size > DISK_BLOCK_MAX || (p->block_size & (p->block_size - 1)))
		return FAIL(c, -EINVAL,
			    "logical block size %u is not supported (must be 512 to 4096)",
			    p->block_size);
	p->size -= p->size % p->block_size;
	if (!p->size && p->block_device)
		return FAIL(c, -XBD_ETOOSMALL, DISK_NO_CAPACITY);
	if (!p->size)
		return FAIL(c, -XBD_ETOOSMALL, "is empty: set the file's size first");
	return 0;
}

static int lock_and_probe(struct open_ctx *c, int fd, const struct stat *st, bool *looked_at)
{
	int err;

	/* Any user that can open the file can read the volumes, and take this lock. */
	if (!c->read_only && S_ISREG(st->st_mode) && st->st_mode & S_IRWXO)
		(void)fchmod(fd, st->st_mode & 07770);
	if (flock(fd, LOCK_EX | LOCK_NB))
		return errno == EWOULDBLOCK ? in_use(c, st, looked_at)
					    : FAIL(c, -errno, "cannot lock: %s", strerror(errno));
	err = S_ISBLK(st->st_mode) ? probe_block_device(c, fd, st->st_rdev) : probe_file(c, fd, st);
	if (err)
		return err;
	if (c->p->direct && !probe_dioalign(fd, c->p)) {
		if (fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) & ~O_DIRECT))
			return FAIL(c, -errno, "cannot disable direct I/O: %s", strerror(errno));
		c->p->direct = false;
		c->p->mem_align = 1;
	}
	/* After a failed writeback, the page cache has clean pages that the disk lacks. */
	if (!c->p->direct && !c->read_only) {
		if (fdatasync(fd))
			return FAIL(c, -errno, "cannot flush: %s", strerror(errno));
		(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	}
	return check_geometry(c);
}

/* One try. *looked_at: it failed because somebody reads the disk for a moment. */
static int try_open(struct open_ctx *c, int *fd, bool *looked_at)
{
	struct stat st;
	int err, file = -1;

	memset(c->p, 0, sizeof(*c->p));
	if (stat(c->path, &st))
		return FAIL(c, -errno, "%s", strerror(errno));
	if (!S_ISBLK(st.st_mode) && !S_ISREG(st.st_mode))
		return FAIL(c, -EINVAL, "neither a regular file nor a block device");
	err = open_direct(c, &st, &file, looked_at);
	if (!err)
		err = lock_and_probe(c, file, &st, looked_at);
	if (err) {
		if (file >= 0)
			close(file);
		return err;
	}
	*fd = file;
	return 0;
}

int disk_probe_open(const char *path, bool read_only, int *fd, struct disk_probe *p, char *why,
		    size_t why_size)
{
	struct open_ctx c = {path, p, read_only, why, why_size};
	unsigned tries = 0, looks = 0;
	bool looked_at;
	int err;

	do {
		looked_at = false;
		err = try_open(&c, fd, &looked_at);
		if (looked_at && ++looks < LOOKED_AT_MS / PATIENCE_MS)
			tries = 0;
	} while (patience(err, &tries));
	return err;
}
