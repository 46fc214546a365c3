/* SPDX-License-Identifier: BSD-2-Clause */
#include "csi/filesystem.h"

#include <blkid.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "csi/run.h"
#include "io/file.h"

#define BLANK_BYTES (1u << 20)
#define TYPE_MAX    32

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

int filesystem_prepare(struct call *c, const char *id, const struct block_device *d, const char *fs,
		       bool may_format)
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
			return code;
	}
	if (*type)
		return FAIL(c, GRPC_FAILED_PRECONDITION,
			    "volume %s holds %s, not %s: see \"File systems\" in xbd-csi(8)", id,
			    type, fs);
	if (!may_format)
		return FAIL(c, GRPC_FAILED_PRECONDITION, "volume %s is read-only and blank", id);
	return format(c, marker, d, fs);
}

int filesystem_grow(struct call *c, const char *device, const char *path, const char *fs)
{
	return run_program(c, RUN_LONG_TIMEOUT_S,
			   strcmp(fs, "xfs") ? WORDS("resize2fs", device)
					     : WORDS("xfs_growfs", "-d", path));
}
