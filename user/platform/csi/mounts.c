/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "platform/csi/mount_options.h"
#include "platform/csi/parameters.h"

#define MOUNTS "/proc/self/mounts"

static struct mount describe(const struct mntent *e)
{
	struct mount m = {.exists = true,
			  .is_block = !strcmp(e->mnt_type, "devtmpfs"),
			  .is_read_only = hasmntopt(e, "ro")};
	const char *node = m.is_block ? e->mnt_dir : e->mnt_fsname;
	struct stat st;

	snprintf(m.fs, sizeof(m.fs), "%s", e->mnt_type);
	if ((m.is_block || !strncmp(node, "/dev/", strlen("/dev/"))) && !stat(node, &st) &&
	    S_ISBLK(st.st_mode) && st.st_nlink)
		m.device = st.st_rdev;
	return m;
}

/* Resolves only the directory, because a failed file system can refuse a lookup of its root. */
static bool resolve(const char *path, char resolved[2 * PATH_MAX])
{
	char dir[PATH_MAX], base[PATH_MAX];
	size_t n;

	snprintf(dir, sizeof(dir), "%s", path);
	snprintf(base, sizeof(base), "%s", path);
	if (!realpath(dirname(dir), resolved))
		return false;
	n = strcmp(resolved, "/") ? strlen(resolved) : 0;
	snprintf(resolved + n, PATH_MAX, "/%s", basename(base));
	return true;
}

/* device: 0 = look for the path itself. */
static int scan(struct call *c, const char *path, dev_t device, struct mount *m)
{
	char resolved[2 * PATH_MAX], line[4 * PATH_MAX];
	struct mntent e;
	FILE *table;

	*m = (struct mount){0};
	if (!resolve(path, resolved))
		return errno == ENOENT ? GRPC_OK : call_fail_errno(c, "resolve", path);
	table = setmntent(MOUNTS, "re");
	if (!table)
		return call_fail_errno(c, "open", MOUNTS);
	while (getmntent_r(table, &e, line, sizeof(line)))
		if (device ? describe(&e).device == device && strcmp(strrchr(e.mnt_dir, '/') ?: "",
								     strrchr(resolved, '/') ?: "")
			   : !strcmp(e.mnt_dir, resolved))
			*m = describe(&e);
	endmntent(table);
	return GRPC_OK;
}

int mount_find(struct call *c, const char *path, struct mount *m)
{
	return scan(c, path, 0, m);
}

int mount_find_user(struct call *c, dev_t device, const char *staging, struct mount *m)
{
	return scan(c, staging, device, m);
}

int mount_file_system(struct call *c, const char *device, const char *path,
		      const Csi__Capability *capability)
{
	struct mount_options o;

	if (!mount_options_parse(capability, &o))
		return FAIL(c, GRPC_INVALID_ARGUMENT, "the mount options are too long");
	if (!mount(device, path, capability_fs(capability), o.flags, o.data))
		return GRPC_OK;
	if (errno == EUCLEAN || errno == EBADMSG)
		return FAIL(c, GRPC_FAILED_PRECONDITION,
			    "the file system on %s is damaged: see dmesg, and \"File systems\" in "
			    "xbd-csi(8)",
			    device);
	return FAIL(c, GRPC_INTERNAL,
		    "cannot mount %s at %s: %s; check the mount options and dmesg", device, path,
		    strerror(errno));
}

/* The mount is read-only before it appears, so an interruption cannot leave it writable. */
int mount_bind(struct call *c, const char *source, const char *path, bool is_read_only)
{
	struct mount_attr attr = {.attr_set = is_read_only ? MOUNT_ATTR_RDONLY : 0};
	int fd = open_tree(AT_FDCWD, source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC), code = GRPC_OK;

	if (fd < 0)
		return call_fail_errno(c, "bind", source);
	if (mount_setattr(fd, "", AT_EMPTY_PATH, &attr, sizeof(attr)) ||
	    move_mount(fd, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH))
		code = call_fail_errno(c, "mount", path);
	close(fd);
	return code;
}

int mount_remove(struct call *c, const char *path)
{
	struct mount m;
	int code;

	while (!(code = mount_find(c, path, &m)) && m.exists)
		if (umount2(path, UMOUNT_NOFOLLOW))
			return call_fail_errno(c, "unmount", path);
	return code;
}

/* The kernel detaches all mounts on a directory that is removed. */
int mount_remove_copies(struct call *c, const char *directory)
{
	if (!rmdir(directory) && mkdir(directory, 0750) && errno != EEXIST)
		return call_fail_errno(c, "create", directory);
	return GRPC_OK;
}
