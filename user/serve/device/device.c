/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/device/device.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "serve/device/system_files.h"
#include "sys/io/file.h"

#define SECTOR_BYTES 512u
#define KERNEL_MS    30000u /* what the kernel begins with */

#define UBLK_RECORD "%s/xbd/.ublk%u"

/* A file of one line, without its end. False if it cannot be read, or is longer. */
static bool read_line(const char *path, char *text, size_t size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n;

	if (fd < 0)
		return false;
	n = read(fd, text, size);
	close(fd);
	if (n <= 0 || (size_t)n == size)
		return false;
	text[n] = 0;
	text[strcspn(text, "\n")] = 0;
	return true;
}

static uint64_t read_number(const char *sys, const char *device, const char *file)
{
	char path[256], text[32];

	snprintf(path, sizeof(path), "%s/%s/%s", sys, device, file);
	return read_line(path, text, sizeof(text)) ? strtoull(text, NULL, 10) : 0;
}

/* "xbd:VOLUME:LINE" */
static bool is_ours(struct mapped_device *d)
{
	const char *name = d->backend + 4;
	char *mark = strstr(d->backend, DEVICE_SHARED);
	size_t len;

	if (strncmp(d->backend, "xbd:", 4))
		return false;
	len = strcspn(name, ":");
	if (!len || !name[len] || len > XBD_NAME_MAX)
		return false;
	memcpy(d->volume, name, len);
	d->volume[len] = 0;
	d->is_shared = mark;
	if (mark)
		*mark = 0;
	return true;
}

/* It differs if other software has deleted the device and used its number again. 0 = no device. */
static unsigned long long ublk_inode(const char *dev, uint32_t index)
{
	char path[256];
	struct stat st;

	snprintf(path, sizeof(path), "%s/ublkc%u", dev, index);
	return stat(path, &st) ? 0 : st.st_ino;
}

int ublk_device_record(const char *dev, uint32_t index, const char *backend)
{
	char path[256];
	struct new_file f;
	int err;

	snprintf(path, sizeof(path), UBLK_RECORD, dev, index);
	if (!backend)
		return unlink(path) ? -errno : 0;
	err = file_begin(&f, AT_FDCWD, path, NULL, 0644);
	if (err)
		return err;
	(void)fchmod(f.fd, 0644); /* the export reads it, whatever the umask */
	fprintf(f.out, "%s:%llu\n", backend, ublk_inode(dev, index));
	return file_commit(&f, FILE_NO_SYNC);
}

static bool read_ublk_backend(const char *dev, struct mapped_device *d)
{
	char path[256], text[DEVICE_BACKEND_MAX + 24], *inode;

	snprintf(path, sizeof(path), UBLK_RECORD, dev, d->index);
	inode = read_line(path, text, sizeof(text)) ? strrchr(text, ':') : NULL;
	if (!inode || strtoull(inode + 1, NULL, 10) != ublk_inode(dev, d->index))
		return false;
	snprintf(d->backend, sizeof(d->backend), "%.*s", (int)(inode - text), text);
	return true;
}

/* Is it a volume's device? d has is_ublk and index. */
static bool look(const char *sys, const char *dev, bool is_brief, struct mapped_device *d)
{
	char path[256];

	snprintf(d->name, sizeof(d->name), "%s%u", d->is_ublk ? "ublkb" : "nbd", d->index);
	snprintf(path, sizeof(path), "%s/%s/backend", sys, d->name);
	if (!(d->is_ublk ? read_ublk_backend(dev, d)
			 : read_line(path, d->backend, sizeof(d->backend))) ||
	    !is_ours(d))
		return false;
	if (!is_brief || d->is_ublk)
		d->size = read_number(sys, d->name, "size") * SECTOR_BYTES;
	if (is_brief)
		return true;
	d->sector_size = (uint32_t)read_number(sys, d->name, "queue/logical_block_size");
	d->read_only = read_number(sys, d->name, "ro") != 0;
	return true;
}

static bool is_numbered(const char *name, const char *prefix)
{
	size_t len = strlen(prefix);

	return !strncmp(name, prefix, len) && name[len] &&
	       !name[len + strspn(name + len, "0123456789")];
}

static int is_nbd(const struct dirent *e)
{
	return is_numbered(e->d_name, "nbd");
}

static int is_ublk_record(const struct dirent *e)
{
	return is_numbered(e->d_name, ".ublk");
}

static unsigned list_devices(const char *sys, const char *dev, const char *volume, bool is_brief,
			     struct mapped_device *d, unsigned max)
{
	char records[256];
	unsigned found = 0;

	snprintf(records, sizeof(records), "%s/xbd", dev);
	for (int is_ublk = 0; is_ublk < 2; is_ublk++) {
		struct dirent **e = NULL;
		int n = scandir(is_ublk ? records : sys, &e, is_ublk ? is_ublk_record : is_nbd,
				versionsort);

		for (int i = 0; i < n; i++) {
			struct mapped_device one = {
				is_ublk,
				(uint32_t)strtoul(strpbrk(e[i]->d_name, "0123456789"), NULL, 10)};

			free(e[i]);
			if (!look(sys, dev, is_brief, &one) ||
			    (volume && strcmp(volume, one.volume)))
				continue;
			if (found < max)
				d[found] = one;
			found++;
		}
		free(e);
	}
	return found;
}

unsigned device_list_in(const char *sys, const char *dev, const char *volume,
			struct mapped_device *d, unsigned max)
{
	return list_devices(sys, dev, volume, false, d, max);
}

unsigned device_list_briefly(struct mapped_device *d, unsigned max)
{
	return list_devices(SYS_BLOCK, "/dev", NULL, true, d, max);
}

unsigned device_list(const char *volume, struct mapped_device *d, unsigned max)
{
	return device_list_in(SYS_BLOCK, "/dev", volume, d, max);
}

int device_set_timeout(const char *sys, const char *name, unsigned ms)
{
	char text[16];

	snprintf(text, sizeof(text), "%u", ms ? ms : KERNEL_MS);
	return system_write(text, "%s/%s/queue/io_timeout", sys, name);
}

/* Is it the device or one of its partitions? */
static bool is_on(const char *source, const struct mapped_device *d)
{
	char name[32];
	size_t len = (size_t)snprintf(name, sizeof(name), "/dev/%s", d->name);

	return !strncmp(source, name, len) && (!source[len] || source[len] == 'p');
}

void device_mount_point(const struct mapped_device *d, char *buf, size_t size)
{
	struct system_mount m;
	char real[PATH_MAX];

	buf[0] = 0;
	FOR_LINES (line, "/proc/self/mountinfo")
		if (!buf[0] && system_parse_mount(line, &m) && m.source[0] == '/' &&
		    is_on(realpath(m.source, real) ? real : m.source, d))
			snprintf(buf, size, "%s", m.point);
}
