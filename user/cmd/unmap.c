/* SPDX-License-Identifier: BSD-2-Clause */
/* unmap: the block device of a volume goes, with all that was written to it on the volume */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/map.h"

#define FLUSH_MS 10000
#define GONE_MS	 2000

/*
 * Write what the kernel still keeps of the device. In a process of its own, for it takes as long as
 * the volume does not answer.
 */
static int flush(const char *path)
{
	struct pollfd p = {.events = POLLIN};
	int end[2], status = 0, fd;
	pid_t pid;

	if (pipe2(end, O_CLOEXEC))
		return -errno;
	pid = fork();
	if (!pid) {
		close_range(3, (unsigned)end[1] - 1, 0);
		close_range((unsigned)end[1] + 1, ~0u, 0);
		fd = open(path, O_RDONLY | O_CLOEXEC);
		_exit(fd < 0 || fsync(fd) ? errno : 0);
	}
	close(end[1]);
	p.fd = end[0];
	fd = pid < 0 ? -errno : poll(&p, 1, FLUSH_MS);
	close(end[0]);
	if (fd <= 0)
		return fd ? fd : -ETIMEDOUT;
	waitpid(pid, &status, 0);
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -EIO;
}

/* Nobody else uses the device, and all is written. Returns a file that keeps others away, or -1
 * after a message. */
static int take_device(struct cli *c, const struct nbd_device *d)
{
	char path[32], mounted[PATH_MAX];
	int fd, err;

	snprintf(path, sizeof(path), "/dev/nbd%u", d->index);
	fd = open(path, O_RDONLY | O_EXCL | O_CLOEXEC);
	if (fd < 0 && errno == EBUSY) {
		map_mounted_at(d->index, mounted, sizeof(mounted));
		cli_fail(c, "volume %s is in use: %s%s", d->volume,
			 *mounted ? "mounted on " : "another program holds its device", mounted);
		return -1;
	}
	err = fd < 0 ? -errno : flush(path);
	if (!err)
		return fd;
	if (fd >= 0)
		close(fd);
	if (err == -ETIMEDOUT)
		cli_fail(c,
			 "volume %s does not answer, and not all is written: export it again, "
			 "or give --force and lose that",
			 d->volume);
	else
		cli_fail(c, "%s: %s; --force takes it away all the same", path, strerror(-err));
	return -1;
}

/* A program that has it open keeps an empty device until it closes it. */
static void wait_until_gone(const struct nbd_device *d)
{
	struct nbd_device now;

	for (int ms = 0; ms < GONE_MS; ms += 50) {
		if (!nbd_device_list(NBD_DEVICES, d->volume, &now, 1))
			return;
		usleep(50000);
	}
	cli_note("a program still has /dev/nbd%u open, and gets errors from it", d->index);
}

int map_take_away(struct cli *c, const struct nbd_device *d, bool force)
{
	struct nbd_kernel k;
	int fd = -1, err = map_begin(c, &k);

	if (err)
		return err;
	if (!force) {
		fd = take_device(c, d);
		if (fd < 0)
			return CMD_FAILED;
	}
	err = nbd_kernel_disconnect(&k, d->index);
	if (fd >= 0)
		close(fd);
	close(k.fd);
	if (err)
		return cli_fail(c, "the kernel does not take /dev/nbd%u away: %s", d->index,
				strerror(-err));
	/* For who uses the kernel's device next. Earlier it would wait for all requests. */
	(void)nbd_device_set_patience(NBD_DEVICES, d->index, 0);
	map_unlink(d->volume);
	wait_until_gone(d);
	return CMD_OK;
}

int cmd_unmap(struct cli *c)
{
	const char *volume = c->line.arg[0];
	char why[CMD_WHY_MAX];
	struct nbd_device d;
	int err;

	if (text_name(volume, "volume name", why, sizeof(why)))
		return cli_fail(c, "%s", why);
	if (!nbd_device_list(NBD_DEVICES, volume, &d, 1)) {
		map_unlink(volume);
		return cli_fail(c, "volume %s is no block device of this host", volume);
	}
	err = map_take_away(c, &d, cmd_opt(&c->line, "force"));
	if (err || !c->line.json)
		return err;
	return cli_json(json_pack("{s:s, s:b}", "volume", volume, "mapped", false));
}
