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

#define UBLK_GROWS_SINCE "6.16"
#define SERVICE		 "xbd-volumes.service"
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

/* "volume info" does not ask a standby, which a host becomes when it loses the volume. */
int attachment_get_volume(struct call *c, const char *id, json_t **info)
{
	int code = volume_get(c, id, info);
	json_t *status = NULL;

	if (code || !attachment_find(id).number)
		return code;
	code = run_xbd(c, &status, WORDS("status", id));
	(void)json_array_extend(json_object_get(*info, "warnings"),
				json_object_get(status, "warnings"));
	return status ? GRPC_OK : code;
}

static int start_service(struct call *c)
{
	int code = run_program(c, RUN_TIMEOUT_S, WORDS("systemctl", "start", SERVICE));

	return code ? FAIL(c, code, "%s; see \"journalctl -u " SERVICE "\" on the node", c->why)
		    : 0;
}

/* option: NULL, "--shared" or "--take-over". A raw volume may be the disk of a VM. */
static int map_volume(struct call *c, const char *id, const char *option, bool is_raw,
		      struct block_device *d)
{
	const char *words[7] = {"map", id}, **next = words + 2;
	struct utsname kernel;
	int code;

	if (uname(&kernel) || strverscmp(kernel.release, UBLK_GROWS_SINCE) < 0) {
		*next++ = "--driver";
		*next++ = "nbd";
	}
	if (is_raw)
		*next++ = "--no-probe";
	*next = option;
	code = run_xbd(c, NULL, words);
	*d = attachment_find(id);
	return code ?: d->number ? GRPC_OK : FAIL(c, GRPC_INTERNAL, "volume %s has no device", id);
}

/*
 * The attachment is checked again once the device exists. A node that is attached later then also
 * opens the volume later, which fences this device for good.
 */
int attachment_open(struct call *c, const char *id, bool is_shared, bool is_raw,
		    struct block_device *d)
{
	int code = start_service(c);
	bool has_device = attachment_find(id).number;

	if (code)
		return code;
	code = map_volume(c, id, is_shared ? "--shared" : NULL, is_raw, d);
	/* Kubernetes has given up on the node that still uses the volume. */
	if (code == GRPC_FAILED_PRECONDITION && !is_shared && !has_device)
		code = host_check_attached(c, id) ?: map_volume(c, id, "--take-over", is_raw, d);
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

/* Without a flush: its users get errors. */
static int abort_device(struct call *c, const char *id)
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
	return code && has_lost_volume(c->settings, id) ? abort_device(c, id) : code;
}

int attachment_close(struct call *c, const char *id)
{
	struct block_device d = attachment_find(id);

	return d.number ? unmap_volume(c, id, &d) : GRPC_OK;
}

int attachment_grow(struct call *c, const char *id, int64_t size, struct block_device *d)
{
	int64_t deadline;
	int code = GRPC_OK;

	if (d->size >= size)
		return GRPC_OK;
	/* Only the owner can resize a device. */
	if (d->is_shared)
		code = run_xbd(c, NULL, WORDS("volume", "handover", id));
	for (deadline = clock_now_ms() + GROW_TIMEOUT_MS; !code; clock_sleep_ms(GROW_BACKOFF_MS)) {
		if (!attachment_find(id).number)
			return FAIL(c, GRPC_FAILED_PRECONDITION, "this node has lost volume %s",
				    id);
		code = map_volume(c, id, d->is_shared ? "--shared" : NULL, false, d);
		if (d->size >= size)
			break;
		if (!code && clock_now_ms() > deadline)
			code = FAIL(c, GRPC_UNAVAILABLE, "the export of %s has its old size still",
				    id);
	}
	return code;
}
