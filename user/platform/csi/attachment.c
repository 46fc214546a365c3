/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/attachment.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "platform/csi/volumes.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"

#define UBLK_GROWS_SINCE "6.16"
#define GROW_TIMEOUT_MS	 10000
#define GROW_BACKOFF_MS	 250

struct block_device attachment_find(const char *id)
{
	struct block_device d = {0};
	struct mapped_device mapped;
	struct stat st;

	if (!name_is_valid(id) || !device_list(id, &mapped, 1))
		return d;
	snprintf(d.path, sizeof(d.path), "/dev/%s", mapped.name);
	d.number = stat(d.path, &st) ? 0 : st.st_rdev;
	d.size = (int64_t)mapped.size;
	d.is_ublk = mapped.is_ublk;
	d.is_shared = mapped.is_shared;
	memcpy(d.backend, mapped.backend, sizeof(d.backend));
	return d;
}

/* "volume info" does not ask a standby. */
int attachment_get_volume(struct call *c, const char *id, json_t **info)
{
	int code = volume_get(c, id, info);
	json_t *status = NULL;

	if (code || !attachment_find(id).is_shared)
		return code;
	code = run_xbd(c, &status, WORDS("status", id));
	(void)json_array_extend(json_object_get(*info, "warnings"),
				json_object_get(status, "warnings"));
	return status ? GRPC_OK : code;
}

static int control_unit(struct call *c, const char *verb, const char *id)
{
	/* During a shutdown the unit is ordered to stop after the services that may wait for this.
	 */
	const char *mode = strcmp(verb, "stop") ? NULL : "--job-mode=ignore-dependencies";
	char unit[XBD_NAME_MAX + 32];
	int code;

	snprintf(unit, sizeof(unit), "xbd-csi-export@%s.service", id);
	code = run_program(c, RUN_TIMEOUT_S, WORDS("systemctl", verb, unit, mode));
	return code ? FAIL(c, code, "%s; see \"journalctl -u %s\" on the node", c->why, unit) : 0;
}

/* The unit reads this file. Without it, the export takes the volume over. */
static int set_role(struct call *c, const char *id, bool is_shared)
{
	char path[PATH_MAX];
	struct new_file file;
	int err;

	snprintf(path, sizeof(path), "%s/%s.role", c->settings->state_dir, id);
	if (!is_shared)
		return unlink(path) && errno != ENOENT ? call_fail_errno(c, "remove", path)
						       : GRPC_OK;
	err = file_begin(&file, AT_FDCWD, path, NULL, 0600);
	if (!err) {
		fputs("XBD_CSI_ROLE=--standby\n", file.out);
		err = file_commit(&file, FILE_NO_SYNC);
	}
	return err ? FAIL(c, GRPC_INTERNAL, "cannot write %s: %s", path, strerror(-err)) : GRPC_OK;
}

static int map_volume(struct call *c, const char *id, bool is_shared, struct block_device *d)
{
	struct utsname kernel;
	bool ublk_grows = !uname(&kernel) && strverscmp(kernel.release, UBLK_GROWS_SINCE) >= 0;
	int code = run_xbd(c, NULL,
			   is_shared ? WORDS("map", id, "--shared")
				     : WORDS("map", id, ublk_grows ? NULL : "--driver", "nbd"));

	*d = attachment_find(id);
	return code ?: d->number ? GRPC_OK : FAIL(c, GRPC_INTERNAL, "volume %s has no device", id);
}

/*
 * The attachment is checked again once the device exists. A node that is attached later then also
 * opens the volume later, which fences this device for good.
 */
int attachment_open(struct call *c, const char *id, bool is_shared, struct block_device *d)
{
	int code = set_role(c, id, is_shared) ?: control_unit(c, "start", id);
	bool has_device = attachment_find(id).number;

	if (code)
		return code;
	code = map_volume(c, id, is_shared, d);
	/* A disconnected NBD device remains for as long as it is mounted or open. */
	if (code == GRPC_UNAVAILABLE && has_device)
		return GRPC_FAILED_PRECONDITION;
	return code ?: host_check_attached(c, id);
}

int attachment_set_read_only(struct call *c, const struct block_device *d, bool is_read_only)
{
	int fd = open(d->path, O_RDONLY | O_CLOEXEC), flag = is_read_only;
	int code = fd < 0 || ioctl(fd, BLKROSET, &flag)
			   ? call_fail_errno(c, "set the access mode of", d->path)
			   : GRPC_OK;

	if (fd >= 0)
		close(fd);
	return code;
}

int attachment_abort(struct call *c, const char *id)
{
	return attachment_find(id).number ? run_xbd(c, NULL, WORDS("unmap", id, "--force"))
					  : GRPC_OK;
}

static bool has_lost_volume(const struct settings *settings, const char *id)
{
	struct call c = {.settings = settings};
	int code = host_check_attached(&c, id);
	json_t *info = NULL;

	(void)attachment_get_volume(&c, id, &info);
	return code == GRPC_FAILED_PRECONDITION || code == GRPC_NOT_FOUND ||
	       volume_is_fenced_here(info);
}

static int unmap_volume(struct call *c, const char *id, const struct block_device *d)
{
	/* The flag would pass to the next volume that gets this device. */
	int code = attachment_set_read_only(c, d, false) ?: run_xbd(c, NULL, WORDS("unmap", id));

	/* A node that has lost the volume cannot flush, and must not. */
	return code && has_lost_volume(c->settings, id) ? attachment_abort(c, id) : code;
}

int attachment_close(struct call *c, const char *id)
{
	struct block_device d = attachment_find(id);
	int code = d.number ? unmap_volume(c, id, &d) : GRPC_OK;

	return code ?: control_unit(c, "stop", id) ?: set_role(c, id, false);
}

int attachment_grow(struct call *c, const char *id, int64_t size, struct block_device *d)
{
	int64_t deadline;
	int code;

	if (d->size >= size)
		return GRPC_OK;
	/* An NBD connection keeps the size that it started with. I/O waits during the restart. */
	code = d->is_ublk ? GRPC_OK : control_unit(c, "restart", id);
	/* A standby is ready before it owns the volume. */
	if (!code && d->is_shared)
		code = run_xbd(c, NULL, WORDS("map", id, "--again", "--wait"));
	for (deadline = clock_now_ms() + GROW_TIMEOUT_MS; !code; clock_sleep_ms(GROW_BACKOFF_MS)) {
		if (!attachment_find(id).number)
			return FAIL(c, GRPC_FAILED_PRECONDITION, "this node has lost volume %s",
				    id);
		code = map_volume(c, id, d->is_shared, d);
		if (d->size >= size)
			break;
		if (!code && clock_now_ms() > deadline)
			code = FAIL(c, GRPC_UNAVAILABLE, "the export of %s has its old size still",
				    id);
	}
	return code;
}
