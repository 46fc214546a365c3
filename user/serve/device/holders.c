/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/device/holders.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include <linux/loop.h>

#include "serve/device/system_files.h"

static bool has_device(const struct holders *h, dev_t device)
{
	for (size_t i = 0; i < h->ndevices; i++)
		if (h->devices[i] == device)
			return true;
	return false;
}

/* Returns true if it is new. */
static bool add_device(struct holders *h, dev_t device)
{
	dev_t *more;

	if (!device || has_device(h, device))
		return false;
	more = reallocarray(h->devices, h->ndevices + 1, sizeof(*more));
	if (!more) {
		h->err = -ENOMEM;
		return false;
	}
	h->devices = more;
	h->devices[h->ndevices++] = device;
	return true;
}

static void add_holder(struct holders *h, enum holder_kind kind, uint64_t id, const char *name)
{
	struct holder *more;
	char *copy;

	for (size_t i = 0; i < h->n; i++) {
		if (h->at[i].id == id && !strcmp(h->at[i].name, name)) {
			h->at[i].kind =
				kind; /* a submount can turn out to be on a stacked device */
			return;
		}
	}
	more = reallocarray(h->at, h->n + 1, sizeof(*more));
	copy = more ? strdup(name) : NULL;
	h->at = more ?: h->at;
	if (copy)
		h->at[h->n++] = (struct holder){kind, id, copy};
	else
		h->err = -ENOMEM;
}

/* id 0 = any. */
static bool has_mount(const struct holders *h, unsigned id)
{
	for (size_t i = 0; i < h->n; i++)
		if (h->at[i].kind <= HOLDER_SUBMOUNT && (!id || h->at[i].id == id))
			return true;
	return false;
}

/* Is it one of the block devices, or a file on one? Does not wait for a network file system. */
static bool has_file(const struct holders *h, const char *path)
{
	struct statx st;

	if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_TYPE, &st))
		return false;
	return has_device(h, makedev(st.stx_dev_major, st.stx_dev_minor)) ||
	       (S_ISBLK(st.stx_mode) &&
		has_device(h, makedev(st.stx_rdev_major, st.stx_rdev_minor)));
}

static bool has_node(const struct holders *h, const char *path)
{
	return !strncmp(path, "/dev/", strlen("/dev/")) && has_file(h, path);
}

/* name: "dm-0". 0 = there is no such device. */
static dev_t read_device_number(const char *name)
{
	unsigned major = 0, minor = 0;

	FOR_LINES (line, "/sys/class/block/%s/dev", name)
		(void)sscanf(line, "%u:%u", &major, &minor);
	return makedev(major, minor);
}

static void add_stacked_device(struct holders *h, const char *name)
{
	dev_t device = read_device_number(name);

	if (add_device(h, device))
		add_holder(h, HOLDER_DEVICE, device, name);
}

static void find_stacked_devices(struct holders *h, dev_t device)
{
	FOR_PATHS (path, "/sys/dev/block/%u:%u/*/partition", major(device), minor(device))
		add_device(h, read_device_number(basename(dirname(path))));
	FOR_PATHS (path, "/sys/dev/block/%u:%u/holders/*", major(device), minor(device))
		add_stacked_device(h, basename(path));
}

static void find_loop_devices(struct holders *h)
{
	FOR_PATHS (path, SYS_BLOCK "/loop*/loop") {
		const char *name = basename(dirname(path));
		struct loop_info64 info;
		char node[64];
		int fd;

		snprintf(node, sizeof(node), "/dev/%s", name);
		fd = open(node, O_RDONLY | O_CLOEXEC);
		if (fd < 0) { /* in a sandbox, or without privileges */
			FOR_LINES (file, SYS_BLOCK "/%s/loop/backing_file", name)
				if (has_file(h, file))
					add_stacked_device(h, name);
			continue;
		}
		if (!ioctl(fd, LOOP_GET_STATUS64, &info) &&
		    (has_device(h, info.lo_device) || has_device(h, info.lo_rdevice)))
			add_stacked_device(h, name);
		close(fd);
	}
}

static bool has_overlay(const struct holders *h, const struct system_mount *m)
{
	const char *option = strstr(m->options, ",upperdir=/");
	char path[PATH_MAX];

	return option && sscanf(option, ",upperdir=%4095[^,]", path) == 1 &&
	       has_file(h, system_unescape(path));
}

/* Btrfs and overlays have device numbers of their own. Submounts only block the unmount. */
static void find_mounts(struct holders *h)
{
	struct system_mount m;

	FOR_LINES (line, "/proc/self/mountinfo") {
		if (!system_parse_mount(line, &m))
			continue;
		if (has_node(h, m.source) || (has_mount(h, 0) && has_overlay(h, &m)))
			add_device(h, m.device);
		if (has_device(h, m.device))
			add_holder(h, HOLDER_MOUNT, m.id, m.point);
		else if (has_mount(h, m.parent))
			add_holder(h, HOLDER_SUBMOUNT, m.id, m.point);
	}
}

static void find_swap(struct holders *h)
{
	FOR_LINES (line, "/proc/swaps") {
		line[strcspn(line, " \t")] = 0;
		if (line[0] == '/' && has_file(h, system_unescape(line)))
			add_holder(h, HOLDER_SWAP, 0, line);
	}
}

/* This host can be an initiator of its own NVMe target. */
static void find_local_initiator(struct holders *h, const char *namespace)
{
	FOR_LINES (served, "%s/device_uuid", namespace)
		FOR_PATHS (disk, SYS_BLOCK "/nvme*")
			FOR_LINES (uuid, "%s/uuid", disk)
				if (!strcmp(uuid, served))
					add_stacked_device(h, basename(disk));
}

static void find_targets(struct holders *h, enum holder_kind kind, const char *pattern,
			 const char *attribute)
{
	FOR_PATHS (dir, "%s", pattern) {
		bool is_enabled = false;

		FOR_LINES (line, "%s/enable", dir)
			is_enabled = line[0] == '1';
		FOR_LINES (path, "%s/%s", dir, attribute) {
			if (!is_enabled || path[0] != '/' || !has_file(h, path))
				continue;
			add_holder(h, kind, 0, dir);
			find_local_initiator(h, dir);
		}
	}
}

/*
 * Every sandboxed service has copies of the host's mounts, which an unmount on the host removes
 * too. So a copy counts only if it is private, or has outlived the original.
 */
static bool has_own_mount(const struct holders *h, const char *process)
{
	struct stat theirs, ours;
	struct system_mount m;
	char path[64];
	bool found = false;

	snprintf(path, sizeof(path), "%s/ns/mnt", process);
	if (stat(path, &theirs) || stat("/proc/self/ns/mnt", &ours) || theirs.st_ino == ours.st_ino)
		return false;
	FOR_LINES (line, "%s/mountinfo", process)
		found |= system_parse_mount(line, &m) &&
			 (has_device(h, m.device) || has_node(h, m.source)) &&
			 !(m.propagates && has_mount(h, 0));
	return found;
}

static bool has_open_file(const struct holders *h, const char *process)
{
	bool found = false;

	FOR_PATHS (path, "%s/{cwd,root,fd/*}", process)
		found = found || has_file(h, path);
	if (found) /* reading its maps could wait for a page fault on the volume */
		return true;
	FOR_LINES (line, "%s/maps", process) {
		const char *path = strchr(line, '/');
		unsigned major, minor;

		found |= path && sscanf(line, "%*s %*s %*s %x:%x", &major, &minor) == 2 &&
			 (has_device(h, makedev(major, minor)) || has_node(h, path));
	}
	return found;
}

static void find_processes(struct holders *h)
{
	FOR_PATHS (process, "/proc/[1-9]*") {
		long pid = strtol(process + strlen("/proc/"), NULL, 10);
		char name[64];

		if (pid == getpid() || !(has_open_file(h, process) || has_own_mount(h, process)))
			continue;
		FOR_LINES (command, "%s/comm", process) {
			snprintf(name, sizeof(name), "%ld (%s)", pid, command);
			/* udev reads a device after each writer has closed it */
			if (strcmp(command, HOLDERS_FLUSHER) && strcmp(command, "(udev-worker)"))
				add_holder(h, HOLDER_PROCESS, (uint64_t)pid, name);
		}
	}
}

static void find_stacks(struct holders *h, const struct mapped_device *d, unsigned n)
{
	size_t done = 0;

	*h = (struct holders){0};
	for (unsigned i = 0; i < n; i++)
		add_device(h, read_device_number(d[i].name));
	while (done < h->ndevices) {
		while (done < h->ndevices)
			find_stacked_devices(h, h->devices[done++]);
		find_mounts(h);
		find_loop_devices(h);
		find_targets(h, HOLDER_NVME_TARGET, NVMET_DIR "/subsystems/*/namespaces/*",
			     "device_path");
		find_targets(h, HOLDER_SCSI_TARGET, LIO_DIR "/core/*/*", "udev_path");
	}
}

int holders_find(struct holders *h, const struct mapped_device *d, unsigned n)
{
	find_stacks(h, d, n);
	find_swap(h);
	find_processes(h);
	return h->err;
}

static bool has_any_swap(void)
{
	bool found = false;

	FOR_LINES (line, "/proc/swaps")
		found |= line[0] == '/';
	return found;
}

int holders_find_swap(struct holders *h, const struct mapped_device *d, unsigned n)
{
	*h = (struct holders){0};
	if (!has_any_swap())
		return 0;
	find_stacks(h, d, n);
	while (h->n)
		free(h->at[--h->n].name);
	find_swap(h);
	return h->err;
}

void holders_free(struct holders *h)
{
	for (size_t i = 0; i < h->n; i++)
		free(h->at[i].name);
	free(h->at);
	free(h->devices);
}

const char *holder_prefix(const struct holder *h)
{
	static const char *const prefixes[] = {
#define X(name, text) text,
		HOLDER_KINDS(X)
#undef X
	};

	return prefixes[h->kind];
}
