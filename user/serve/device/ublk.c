/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * ublk devices. This process controls the device, and passes its character device to the export,
 * which serves the queues. If any step is interrupted, the next `xbd map` continues or starts over.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/sector.h"
#include "serve/device/drivers.h"
#include "serve/device/ublk_control.h"
#include "sys/io/clock.h"

#define REQUIRED      (UBLK_F_USER_RECOVERY | UBLK_F_USER_RECOVERY_REISSUE)
#define BLOCK_SHIFT   12
#define RANGE_SECTORS (1u << 21)
/* If all tags were in use, Linux 6.12 notices a dead server only by a request's timeout. */
#define RECOVERY_MS 45000
#define POLL_MS	    20

#define COMMAND(...) ublk_control(&(struct ublk_command){__VA_ARGS__})

static uint64_t line_of(const char *backend)
{
	return strtoull(strrchr(backend, ':') + 1, NULL, 16);
}

static int get_features(uint64_t *features)
{
	return COMMAND(UBLK_OP_GET(UBLK_NR_GET_FEATURES), UBLK_NO_DEVICE, features,
		       sizeof(*features));
}

static int check_support(const struct device_source *s, uint64_t *features, char *why)
{
	int err;

	if (!s->serves_ublk)
		return DEVICE_FAIL(
			-ENODEV, "the export of volume %s runs a version without ublk: restart it",
			s->volume);
	err = get_features(features);
	if (err == -ENOENT) {
		device_run((const char *[]){"modprobe", "-q", "ublk_drv", NULL});
		err = get_features(features);
	}
	if (err || (*features & REQUIRED) != REQUIRED)
		return DEVICE_FAIL(
			-ENODEV,
			"ublk is not available (%s): it needs Linux 6.5 or later with the "
			"ublk_drv module; use --driver nbd",
			strerror(err ? -err : EOPNOTSUPP));
	return 0;
}

static int get_info(const struct mapped_device *d, struct ublksrv_ctrl_dev_info *info, char *why)
{
	int err = COMMAND(UBLK_OP_GET(UBLK_CMD_GET_DEV_INFO), d->index, info, sizeof(*info));

	if (!err && info->ublksrv_flags != line_of(d->backend))
		err = -ESTALE;
	return err ? DEVICE_FAIL(err, "cannot query /dev/%s: %s", d->name, strerror(-err)) : 0;
}

/* No volatile cache is announced: writes are durable when they complete. */
static int set_parameters(const struct mapped_device *d, uint64_t size, bool read_only)
{
	struct ublk_params p = {
		.len = sizeof(p),
		.types = UBLK_PARAM_TYPE_BASIC | UBLK_PARAM_TYPE_DISCARD,
		.basic = {.attrs = read_only ? UBLK_ATTR_READ_ONLY : 0,
			  .logical_bs_shift = sector_shift(d->sector_size),
			  .physical_bs_shift = BLOCK_SHIFT,
			  .io_min_shift = BLOCK_SHIFT,
			  .io_opt_shift = BLOCK_SHIFT,
			  .max_sectors = UBLK_REQUEST_BYTES >> UBLK_SECTOR_SHIFT,
			  .dev_sectors = size >> UBLK_SECTOR_SHIFT},
		.discard = {.discard_granularity = 1u << BLOCK_SHIFT,
			    .max_discard_sectors = RANGE_SECTORS,
			    .max_write_zeroes_sectors = RANGE_SECTORS,
			    .max_discard_segments = 1},
	};

	return COMMAND(UBLK_OP_SET(UBLK_CMD_SET_PARAMS), d->index, &p, sizeof(p));
}

static int attach(const struct device_request *r, const struct mapped_device *d, unsigned queues,
		  char *why)
{
	char path[32];
	int fd, err;

	snprintf(path, sizeof(path), "/dev/ublkc%u", d->index);
	for (int ms = 0; (fd = open(path, O_RDWR | O_CLOEXEC)) < 0; ms += POLL_MS) {
		if (errno != EBUSY || ms >= DEVICE_GONE_MS)
			return DEVICE_FAIL(-errno, "cannot open %s: %s", path, strerror(errno));
		clock_sleep_ms(POLL_MS);
	}
	err = r->export.attach(r->export.ctx, d->backend, fd, queues, why);
	close(fd);
	return err;
}

/*
 * Starts or resumes the device. If the ring of the export `pid` closed just before, Linux 6.12
 * would leave the device live without a server, and accept no other. So hold the ring open
 * meanwhile.
 */
static int go_live(const struct device_request *r, const struct mapped_device *d, int pid,
		   uint32_t op)
{
	int ring = ublk_hold_ring(pid), err = -ESRCH;

	/* Newer kernels demand the ID of the process that has opened the character device. */
	if (ring >= 0 || r->export.is_attached(r->export.ctx) > 0)
		err = COMMAND(op, d->index, .data = (uint64_t)getpid());
	if (ring >= 0)
		close(ring);
	return err;
}

static int start_device(const struct device_request *r, const struct device_source *s,
			const struct mapped_device *d, unsigned queues, char *why)
{
	int pid = r->export.get_pid(r->export.ctx);
	char id[DEVICE_BACKEND_MAX];
	int err;

	device_format_identifier(s, d, id);
	err = device_make_dir() ?: ublk_device_record("/dev", d->index, id);
	if (!err)
		err = set_parameters(d, s->size, r->read_only || s->read_only);
	if (err)
		return DEVICE_FAIL(err, "cannot set up /dev/%s: %s", d->name, strerror(-err));
	err = attach(r, d, queues, why);
	if (err)
		return err;
	err = go_live(r, d, pid, UBLK_OP_SET(UBLK_CMD_START_DEV));
	if (err)
		return DEVICE_FAIL(err, "cannot start /dev/%s: %s", d->name, strerror(-err));
	(void)device_set_timeout(SYS_BLOCK, d->name, DEVICE_TIMEOUT_MS);
	return 0;
}

int ublk_create(const struct device_request *r, const struct device_source *s,
		struct mapped_device *d, char *why)
{
	struct ublksrv_ctrl_dev_info info = {.nr_hw_queues = UBLK_QUEUES_MAX,
					     .queue_depth = UBLK_DEPTH,
					     .max_io_buf_bytes = UBLK_REQUEST_BYTES,
					     .dev_id = UBLK_NO_DEVICE,
					     .ublksrv_flags = line_of(s->backend)};
	char ignored[DEVICE_WHY_MAX];
	uint64_t features = 0;
	int err = check_support(s, &features, why);

	if (err)
		return err;
	info.flags = REQUIRED | (features & UBLK_FEATURE_UPDATE_SIZE);
	err = COMMAND(UBLK_OP_SET(UBLK_CMD_ADD_DEV), UBLK_NO_DEVICE, &info, sizeof(info));
	if (err) /* Linux 6.12 allows 64 devices by default */
		return DEVICE_FAIL(-ENODEV,
				   "cannot create a ublk device (%s): check the parameter "
				   "ublks_max of the ublk_drv module, or use --driver nbd",
				   strerror(-err));
	d->is_ublk = true;
	d->index = info.dev_id;
	snprintf(d->name, sizeof(d->name), "ublkb%u", d->index);
	snprintf(d->backend, sizeof(d->backend), "%s", s->backend);
	err = start_device(r, s, d, info.nr_hw_queues, why);
	if (err)
		(void)ublk_remove(r, d, -1, ignored);
	return err;
}

static int begin_recovery(const struct device_request *r, const struct mapped_device *d,
			  unsigned queues, char *why)
{
	int64_t until = clock_now_ms() + RECOVERY_MS;
	int err;

	while ((err = COMMAND(UBLK_OP_SET(UBLK_CMD_START_USER_RECOVERY), d->index)) == -EBUSY &&
	       clock_now_ms() < until)
		clock_sleep_ms(POLL_MS);
	if (err == -ETIME)
		return DEVICE_FAIL(err,
				   "/dev/%s is stuck in the kernel, which has lost a request of "
				   "the previous export: reboot this host; see xbd-map(1)",
				   d->name);
	if (err && err != -EINVAL) /* EINVAL: an interrupted command has begun it */
		return DEVICE_FAIL(err,
				   "the previous export has not released /dev/%s (%s): stop it, "
				   "and run \"xbd map %s\"",
				   d->name, strerror(-err), d->volume);
	return attach(r, d, queues, why);
}

static int grow(const struct device_source *s, const struct mapped_device *d, uint64_t flags,
		char *why)
{
	int err;

	if (s->size <= d->size)
		return 0;
	if (!(flags & UBLK_FEATURE_UPDATE_SIZE))
		return DEVICE_FAIL(1,
				   "/dev/%s keeps its old size, because ublk devices can grow only "
				   "with Linux 6.16 or later: unmap and map the volume",
				   d->name);
	err = COMMAND(UBLK_OP_SET(UBLK_NR_UPDATE_SIZE), d->index,
		      .data = s->size >> UBLK_SECTOR_SHIFT);
	return err ? DEVICE_FAIL(err, "cannot resize /dev/%s: %s", d->name, strerror(-err)) : 0;
}

int ublk_resume(const struct device_request *r, const struct device_source *s,
		const struct mapped_device *d, char *why)
{
	struct ublksrv_ctrl_dev_info info = {0};
	int pid = r->export.get_pid(r->export.ctx);
	int attached = r->export.is_attached(r->export.ctx);
	int err;

	if (!s->serves_ublk)
		return DEVICE_FAIL(-ENODEV,
				   "the export of volume %s runs a version that cannot serve "
				   "/dev/%s: upgrade and restart it",
				   s->volume, d->name);
	if (attached < 0)
		return DEVICE_FAIL(attached,
				   "the removal of /dev/%s was interrupted: run \"xbd unmap "
				   "--force %s\" first",
				   d->name, s->volume);
	err = get_info(d, &info, why);
	if (!err && !attached)
		err = begin_recovery(r, d, info.nr_hw_queues, why);
	if (err)
		return err;
	if (!attached || info.state != UBLK_S_DEV_LIVE)
		err = go_live(r, d, pid, UBLK_OP_SET(UBLK_CMD_END_USER_RECOVERY));
	if (err)
		return DEVICE_FAIL(err, "cannot resume /dev/%s (%s): restart the export", d->name,
				   strerror(-err));
	return grow(s, d, info.flags, why);
}

/* The kernel waits for the requests that a living export has, so that must fail them first. */
int ublk_remove(const struct device_request *r, const struct mapped_device *d, int claim, char *why)
{
	struct ublksrv_ctrl_dev_info info = {0};
	int err = get_info(d, &info, why);

	if (err)
		return err;
	err = r->export.abort(r->export.ctx, why);
	if (err == -ETIMEDOUT)
		return DEVICE_FAIL(
			err,
			"the export of volume %s does not respond: kill it, and repeat the command",
			d->volume);
	err = COMMAND(UBLK_OP_SET(UBLK_CMD_STOP_DEV), d->index, .timeout_ms = RECOVERY_MS);
	if (claim >= 0)
		close(claim);
	if (!err)
		err = COMMAND(UBLK_OP_SET(UBLK_CMD_DEL_DEV), d->index,
			      .timeout_ms = DEVICE_GONE_MS) == -ETIME;
	if (err < 0)
		return DEVICE_FAIL(err, "cannot remove /dev/%s: %s", d->name, strerror(-err));
	(void)ublk_device_record("/dev", d->index, NULL);
	return err;
}
