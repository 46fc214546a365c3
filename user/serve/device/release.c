/* SPDX-License-Identifier: BSD-2-Clause */
/* Takes down what is stacked on mapped devices, from the top, so that all its data is written. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/swap.h>
#include <unistd.h>
#include <linux/dm-ioctl.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <linux/major.h>
#include <linux/raid/md_u.h>

#include "serve/device/holders.h"
#include "serve/device/system_files.h"
#include "sys/io/clock.h"

#define TERMINATE_MS 90000 /* as systemd gives the processes that outlive their units */
#define KILL_MS	     10000
#define BUSY_MS	     3000 /* udev and exiting processes keep a device busy for a moment */
#define POLL_MS	     100

struct release {
	const char *spared;
	void (*report)(const struct holder *h);
	int64_t kill_at_ms;
};

static int control(const char *name, int flags, unsigned long request, void *argument)
{
	char path[64];
	int fd, err;

	snprintf(path, sizeof(path), "/dev/%s", name);
	fd = open(path, O_RDONLY | O_CLOEXEC | flags);
	if (fd < 0)
		return -errno;
	err = ioctl(fd, request, argument) ? -errno : 0;
	close(fd);
	return err;
}

static int disconnect_nvme(const char *name)
{
	int err = control(name, O_EXCL, BLKFLSBUF, NULL);

	FOR_PATHS (path, SYS_BLOCK "/%s/device/{.,nvme*}/delete_controller", name)
		err = err ?: system_write("1", "%s", path);
	return err;
}

static int remove_device(const struct holder *h)
{
	struct dm_ioctl dm = {.version = {DM_VERSION_MAJOR}, .data_size = sizeof(dm), .dev = h->id};

	if (!strncmp(h->name, "dm-", 3))
		return control("mapper/control", 0, DM_DEV_REMOVE, &dm);
	if (!strncmp(h->name, "md", 2))
		return control(h->name, O_EXCL, STOP_ARRAY, NULL);
	if (!strncmp(h->name, "loop", 4))
		return control(h->name, O_EXCL, LOOP_CLR_FD, NULL);
	return strncmp(h->name, "nvme", 4) ? -EOPNOTSUPP : disconnect_nvme(h->name);
}

/* Its path can lead to another mount, which covers it. */
static bool is_visible(const struct holder *h)
{
	struct statx st;

	return !statx(AT_FDCWD, h->name, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_MNT_ID, &st) &&
	       st.stx_mnt_id == h->id;
}

/* A frozen file system blocks its users, and keeps its device after an unmount. */
static void prepare_holder(const struct holder *h)
{
	struct dm_ioctl resume = {
		.version = {DM_VERSION_MAJOR}, .data_size = sizeof(resume), .dev = h->id};
	int fd;

	if (h->kind == HOLDER_DEVICE)
		FOR_LINES (line, SYS_BLOCK "/%s/dm/suspended", h->name)
			if (line[0] == '1')
				(void)control("mapper/control", 0, DM_DEV_SUSPEND, &resume);
	if (h->kind != HOLDER_MOUNT || !is_visible(h))
		return;
	fd = open(h->name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return;
	(void)ioctl(fd, FITHAW, 0);
	(void)syncfs(fd); /* in case a later step blocks */
	close(fd);
}

/*
 * A target stops listening altogether. Its initiators then reconnect after the boot, whereas they
 * would give up a disk that a listening target no longer has.
 */
static int remove_holder(const struct holder *h)
{
	switch (h->kind) {
	case HOLDER_MOUNT:
		/* It is clean then, even if a mount in another namespace remains. */
		if (is_visible(h))
			(void)mount(NULL, h->name, NULL, MS_REMOUNT | MS_RDONLY, NULL);
		return umount2(h->name, UMOUNT_NOFOLLOW);
	case HOLDER_SUBMOUNT:
		return is_visible(h) ? umount2(h->name, UMOUNT_NOFOLLOW | MNT_DETACH) : -EBUSY;
	case HOLDER_DEVICE:
		return remove_device(h);
	case HOLDER_SWAP:
		return swapoff(h->name);
	case HOLDER_NVME_TARGET:
		FOR_PATHS (link, NVMET_DIR "/ports/*/subsystems/*")
			unlink(link);
		return system_write("0", "%s/enable", h->name);
	case HOLDER_SCSI_TARGET:
		FOR_PATHS (path, LIO_DIR "/*/*/tpgt_*/enable")
			(void)system_write("0", "%s", path);
		return -EBUSY; /* it keeps the device, but has no more requests */
	default:
		return -EBUSY;
	}
}

/* Those that are busy refuse, except a target with a local initiator. */
static void remove_holders(const struct release *r, const struct holders *all)
{
	bool has_initiator = false;

	for (size_t i = 0; i < all->n; i++) {
		has_initiator |= !strncmp(all->at[i].name, "nvme", 4);
		/* Otherwise, unmounting /dev/pts in a chroot would also unmount the host's. */
		if (all->at[i].kind == HOLDER_SUBMOUNT)
			(void)mount(NULL, all->at[i].name, NULL, MS_SLAVE, NULL);
	}
	for (size_t i = all->n; i-- > 0;)
		if (!(has_initiator && all->at[i].kind == HOLDER_NVME_TARGET) &&
		    !remove_holder(&all->at[i]))
			r->report(&all->at[i]);
}

static bool may_terminate(const struct release *r, const struct holder *h)
{
	bool may = h->kind == HOLDER_PROCESS && h->id != 1 && (pid_t)h->id != getppid();
	char word[260];

	if (!may || strstr(h->name, " (xbd)") || strstr(h->name, " (xbdd)"))
		return false;
	FOR_LINES (line, "/proc/%d/cgroup", (pid_t)h->id) {
		for (const char *unit; (unit = strsep(&line, "/"));) {
			snprintf(word, sizeof(word), " %s ", unit);
			may &= !strstr(unit, ".service") || !strstr(r->spared, word);
		}
	}
	return may;
}

/* False if it has exited. */
static bool read_process(pid_t pid, int *terminal)
{
	char state = 'Z';

	FOR_LINES (line, "/proc/%d/stat", pid)
		(void)sscanf(strrchr(line, ')') ?: "", ") %c %*d %*d %*d %d", &state, terminal);
	return state != 'Z';
}

static void terminate(pid_t pid)
{
	int terminal = 0;

	kill(pid, SIGTERM);
	if (read_process(pid, &terminal) && terminal) /* an interactive shell ignores SIGTERM */
		kill(pid, SIGHUP);
	kill(pid, SIGCONT);
}

/* Each is signaled once; the children that it starts to save its data are not. */
static bool end_processes(const struct release *r, const struct holders *all)
{
	bool any = false;
	int terminal;

	for (size_t i = 0; i < all->n; i++) {
		if (!may_terminate(r, &all->at[i]))
			continue;
		r->report(&all->at[i]);
		terminate((pid_t)all->at[i].id);
		any = true;
	}
	for (size_t i = 0; i < all->n; i++) {
		pid_t pid = (pid_t)all->at[i].id;

		while (may_terminate(r, &all->at[i]) && read_process(pid, &terminal)) {
			if (clock_now_ms() > r->kill_at_ms)
				kill(pid, SIGKILL);
			if (clock_now_ms() > r->kill_at_ms + KILL_MS)
				return false;
			clock_sleep_ms(POLL_MS);
		}
	}
	return any && clock_now_ms() < r->kill_at_ms + KILL_MS;
}

void holders_release(const struct mapped_device *d, unsigned n, const char *spared,
		     void (*report)(const struct holder *h))
{
	struct release r = {.spared = spared, .report = report};
	struct holders all;
	size_t fewest = SIZE_MAX;
	int64_t until = 0;
	bool progress;

	(void)holders_find(&all, d, n);
	for (size_t i = 0; i < all.n; i++)
		prepare_holder(&all.at[i]);
	holders_free(&all);
	r.kill_at_ms = clock_now_ms() + TERMINATE_MS;
	do {
		(void)holders_find(&all, d, n);
		progress = end_processes(&r, &all);
		if (!progress)
			remove_holders(&r, &all);
		progress |= all.n < fewest;
		fewest = all.n < fewest ? all.n : fewest;
		holders_free(&all);
		if (progress)
			until = clock_now_ms() + BUSY_MS;
		else
			clock_sleep_ms(POLL_MS);
	} while (fewest && clock_now_ms() < until);
}

int holders_sync(const struct mapped_device *d)
{
	struct holders h;
	int err = holders_find(&h, d, 1);

	for (const struct holder *m = h.at; !err && m < h.at + h.n; m++) {
		const int fd = m->kind == HOLDER_MOUNT ? open(m->name, O_RDONLY | O_CLOEXEC) : -1;

		if (fd < 0)
			continue;
		err = syncfs(fd) ? -errno : 0;
		close(fd);
	}
	holders_free(&h);
	return err;
}
