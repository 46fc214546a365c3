/* SPDX-License-Identifier: BSD-2-Clause */
#include "device/device.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECTOR_BYTES 512u
#define KERNEL_MS    30000u /* what the kernel begins with */

/* A file of one line, without its end. False if it cannot be read, or is longer. */
static bool read_line(const char *sys, uint32_t index, const char *file, char *text, size_t size)
{
	char path[256];
	ssize_t n;
	int fd;

	if (snprintf(path, sizeof(path), "%s/nbd%u/%s", sys, index, file) >= (int)sizeof(path))
		return false;
	fd = open(path, O_RDONLY | O_CLOEXEC);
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

static uint64_t read_number(const char *sys, uint32_t index, const char *file)
{
	char text[32];

	return read_line(sys, index, file, text, sizeof(text)) ? strtoull(text, NULL, 10) : 0;
}

/* "xbd:VOLUME:LINE" */
static bool is_ours(struct nbd_device *d)
{
	const char *name = d->backend + 4;
	size_t len;

	if (strncmp(d->backend, "xbd:", 4))
		return false;
	len = strcspn(name, ":");
	if (!len || !name[len] || len > XBD_NAME_MAX)
		return false;
	memcpy(d->volume, name, len);
	d->volume[len] = 0;
	return true;
}

/* Is /dev/nbdN a volume's device? */
static bool look(const char *sys, uint32_t index, struct nbd_device *d)
{
	*d = (struct nbd_device){.index = index};
	if (!read_line(sys, index, "backend", d->backend, sizeof(d->backend)) || !is_ours(d))
		return false;
	d->size = read_number(sys, index, "size") * SECTOR_BYTES;
	d->read_only = read_number(sys, index, "ro") != 0;
	return true;
}

static int is_device(const struct dirent *e)
{
	return !strncmp(e->d_name, "nbd", 3) && e->d_name[3] >= '0' && e->d_name[3] <= '9' &&
	       !e->d_name[3 + strspn(e->d_name + 3, "0123456789")];
}

unsigned nbd_device_list(const char *sys, const char *volume, struct nbd_device *d, unsigned max)
{
	struct dirent **e = NULL;
	int n = scandir(sys, &e, is_device, versionsort);
	struct nbd_device one;
	unsigned found = 0;

	for (int i = 0; i < n; i++) {
		uint32_t index = (uint32_t)strtoul(e[i]->d_name + 3, NULL, 10);

		free(e[i]);
		if (!look(sys, index, &one) || (volume && strcmp(volume, one.volume)))
			continue;
		if (found < max)
			d[found] = one;
		found++;
	}
	free(e);
	return found;
}

int nbd_device_set_timeout(const char *sys, uint32_t index, unsigned ms)
{
	char path[256], text[16];
	int fd, len, err = 0;

	snprintf(path, sizeof(path), "%s/nbd%u/queue/io_timeout", sys, index);
	len = snprintf(text, sizeof(text), "%u", ms ? ms : KERNEL_MS);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (write(fd, text, (size_t)len) != len)
		err = -errno;
	close(fd);
	return err;
}

/* /proc/self/mountinfo escapes spaces and other characters in octal: "\040". */
static void unescape(char *text)
{
	char *to = text;

	for (const char *p = text; *p; p++) {
		if (p[0] == '\\' && p[1] >= '0' && p[1] <= '3' && p[2] && p[3]) {
			*to++ = (char)((p[1] - '0') * 64 + (p[2] - '0') * 8 + (p[3] - '0'));
			p += 3;
		} else {
			*to++ = *p;
		}
	}
	*to = 0;
}

/* Is it /dev/nbdN or one of its partitions? */
static bool is_on(const char *source, uint32_t index)
{
	char name[32];
	size_t len = (size_t)snprintf(name, sizeof(name), "/dev/nbd%u", index);

	return !strncmp(source, name, len) && (!source[len] || source[len] == 'p');
}

void nbd_device_mount_point(uint32_t index, char *buf, size_t size)
{
	FILE *f = fopen("/proc/self/mountinfo", "re");
	char *line = NULL, *point, *rest, source[256], real[PATH_MAX];
	size_t room = 0;

	buf[0] = 0;
	while (f && !buf[0] && getline(&line, &room, f) > 0) {
		rest = strstr(line, " - ");
		if (!rest || sscanf(rest, " - %*s %255s", source) != 1 || source[0] != '/')
			continue;
		*rest = 0;
		if (!is_on(realpath(source, real) ? real : source, index) ||
		    sscanf(line, "%*s %*s %*s %*s %ms", &point) != 1)
			continue;
		unescape(point);
		snprintf(buf, size, "%s", point);
		free(point);
	}
	free(line);
	if (f)
		fclose(f);
}
