/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/filesystem.h"

#include <blkid.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "platform/csi/parameters.h"
#include "platform/csi/run.h"
#include "sys/io/file.h"

#define BLANK_BYTES (1u << 20)
#define TYPE_MAX    32

/* Bits of e2fsck's exit status. */
#define FSCK_CORRECTED	 3
#define FSCK_UNCORRECTED 4

/*
 * This link exists while mkfs runs, so that the remains of an interrupted one may be overwritten.
 * Its target is the device's backend, so it does not count after another host has had the volume.
 */
static void marker_path(const struct call *c, const char *id, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s.mkfs", c->settings->state_dir, id);
}

void filesystem_forget(const struct call *c, const char *id)
{
	char marker[PATH_MAX];

	marker_path(c, id, marker);
	unlink(marker);
}

static bool is_format_unfinished(const char *marker, const struct block_device *d)
{
	char backend[sizeof(d->backend)] = "";

	return readlink(marker, backend, sizeof(backend) - 1) > 0 && !strcmp(backend, d->backend);
}

static int format(struct call *c, const char *marker, const struct block_device *d, const char *fs)
{
	int err = file_symlink(d->backend, marker), code;

	if (err)
		return FAIL(c, GRPC_INTERNAL, "cannot create %s: %s", marker, strerror(-err));
	code = run_program(c, RUN_LONG_TIMEOUT_S,
			   strcmp(fs, "xfs") ? WORDS("mkfs.ext4", "-q", "-F", "-m0", d->path)
					     : WORDS("mkfs.xfs", "-q", "-f", d->path));
	return code ?: unlink(marker) ? call_fail_errno(c, "remove", marker) : GRPC_OK;
}

/* type is "" only if the device has no signature and starts with zeroes. */
static int identify(struct call *c, int fd, const struct block_device *d, char type[TYPE_MAX])
{
	static char start[BLANK_BYTES];
	ssize_t n = pread(fd, start, sizeof(start), 0);
	const char *found = "unknown data";
	blkid_probe probe;
	int res;

	if (n <= 0 || (n < d->size && n < (ssize_t)sizeof(start)))
		return FAIL(c, GRPC_INTERNAL, "cannot read %s: see dmesg", d->path);
	probe = blkid_new_probe();
	res = !probe || blkid_probe_set_device(probe, fd, 0, 0) ? -1 : blkid_do_safeprobe(probe);
	if (!res)
		(void)blkid_probe_lookup_value(probe, "TYPE", &found, NULL);
	if (res == 1 && !start[0] && !memcmp(start, start + 1, (size_t)n - 1))
		found = "";
	snprintf(type, TYPE_MAX, "%s", found);
	blkid_free_probe(probe);
	return res == -1 ? FAIL(c, GRPC_INTERNAL, "cannot probe %s", d->path) : GRPC_OK;
}

/* It can still be mounted in another mount namespace, and e2fsck would refuse it then. */
static bool is_mounted(const struct block_device *d)
{
	int fd = open(d->path, O_RDONLY | O_EXCL | O_CLOEXEC);

	if (fd < 0)
		return errno == EBUSY;
	close(fd);
	return false;
}

/*
 * e2fsck replays the journal, and reads the rest only if an error was recorded. XFS checks itself
 * when it is mounted, and has no repair that is safe without an administrator.
 */
static int check(struct call *c, const char *id, const struct block_device *d, const char *fs)
{
	int code;

	if (strcmp(fs, "ext4") || is_mounted(d))
		return GRPC_OK;
	code = run_program(c, RUN_LONG_TIMEOUT_S, WORDS("e2fsck", "-p", d->path));
	if (!code || c->exit_status < 0)
		return code;
	if (c->exit_status & FSCK_UNCORRECTED)
		return FAIL(
			c, GRPC_FAILED_PRECONDITION,
			"volume %s needs a manual repair: see \"File systems\" in xbd-csi(8); %s",
			id, c->why);
	if (c->exit_status & ~FSCK_CORRECTED)
		return code;
	fprintf(stderr, "xbd-csi: e2fsck has repaired volume %s\n", id);
	return GRPC_OK;
}

int filesystem_prepare(struct call *c, const char *id, const struct block_device *d, const char *fs,
		       bool is_writable)
{
	char marker[PATH_MAX], type[TYPE_MAX] = "";
	int fd, code;

	marker_path(c, id, marker);
	if (!is_format_unfinished(marker, d)) {
		fd = open(d->path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			return call_fail_errno(c, "open", d->path);
		code = identify(c, fd, d, type);
		close(fd);
		if (code || !strcmp(type, fs))
			return code || !is_writable ? code : check(c, id, d, fs);
	}
	if (*type)
		return FAIL(c, GRPC_FAILED_PRECONDITION,
			    "volume %s holds %s, not %s: see \"File systems\" in xbd-csi(8)", id,
			    type, fs);
	if (!is_writable)
		return FAIL(c, GRPC_FAILED_PRECONDITION, "volume %s is read-only and blank", id);
	code = format(c, marker, d, fs);
	if (code && d->size < fs_min_size(fs))
		return FAIL(c, code, "%s; expand the claim to %lld MiB", c->why,
			    (long long)fs_min_size(fs) >> 20);
	return code;
}

static bool has_ext4_errors(const char *device)
{
	char path[PATH_MAX], first = '0';
	int fd;

	snprintf(path, sizeof(path), "/sys/fs/ext4%s/errors_count", strrchr(device, '/'));
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	if (read(fd, &first, 1) != 1)
		first = '0';
	close(fd);
	return first != '0';
}

/* The kernel refuses to grow an ext4 file system that has had errors since its last check. */
int filesystem_grow(struct call *c, const char *device, const char *path, const char *fs)
{
	int code = run_program(c, RUN_LONG_TIMEOUT_S,
			       strcmp(fs, "xfs") ? WORDS("resize2fs", device)
						 : WORDS("xfs_growfs", "-d", path));

	if (code && has_ext4_errors(device))
		return FAIL(c, code,
			    "the file system has had errors: stop its pods, and it is checked and "
			    "grown when they start; %s",
			    c->why);
	return code;
}
