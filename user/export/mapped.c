/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The block device that `xbd map` made of the volume outlives its export: it waits for the next
 * one, which gives it a new connection. If another host has written to the volume since, the device
 * is taken away: its cached data is old, and its writes would destroy what that host wrote.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "export/private.h"
#include "io/log.h"
#include "device/device.h"

#define MAPPED_NS 250000000u

/*
 * xbd WORD VOLUME [OPTION], in a process of its own: it connects to this one, and the kernel may
 * make it wait. Its errors belong into this log; what it prints for people does not.
 */
static void start_xbd(const struct export *x, const char *word, const char *option)
{
	const char *argv[] = {"xbd",
			      "--config",
			      "/dev/null",
			      "--run-dir",
			      x->args->volume.conf->run_dir,
			      word,
			      x->args->volume.volume,
			      option,
			      NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	sigset_t none, child;
	pid_t pid;
	int err;

	if (geteuid()) /* whoever started this as another user calls "xbd map --again" */
		return;
	signal(SIGCHLD, SIG_IGN); /* nothing is left of it when it has ended */
	sigemptyset(&none);
	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setsigdefault(&attr, &child);
	err = posix_spawn(&pid, "/proc/self/exe", &files, &attr, (char **)argv, environ);
	posix_spawnattr_destroy(&attr);
	posix_spawn_file_actions_destroy(&files);
	if (err)
		log_warn("cannot start xbd %s: %s", word, strerror(err));
}

int export_plan_line(struct export *x)
{
	x->line.path = x->line_path;
	x->line.volume = x->args->volume.uuid;
	if (x->args->volume.snapshot) /* its content is the same in every export */
		memcpy(&x->line.id, &x->line.volume, sizeof(x->line.id));
	return line_path(x->line_path, sizeof(x->line_path), x->args->volume.conf->run_dir,
			 LINE_EXPORT, x->args->volume.volume);
}

void export_format_backend(const struct export *x, char *buf, size_t size)
{
	snprintf(buf, size, "xbd:%s:%016" PRIx64, x->args->volume.volume, x->line.id);
}

/* Handovers ask in every loop iteration, and the answer comes from sysfs. */
bool export_is_mapped(void *ctx)
{
	struct export *x = ctx;
	uint64_t now = daemon_now(&x->daemon);
	struct mapped_device d;

	if (now >= x->mapped_until_ns && device_list(x->args->volume.volume, &d, 1))
		x->mapped_until_ns = now + MAPPED_NS;
	return now < x->mapped_until_ns;
}

void export_own_epoch(void *ctx, uint32_t before, uint32_t epoch)
{
	struct export *x = ctx;
	int err = x->args->volume.maintenance ? 0 : line_own(&x->line, before, epoch);

	if (err)
		log_warn("cannot write %s: %s: a block device created by xbd map will not outlive "
			 "this export",
			 x->line_path, strerror(-err));
}

void export_resume_device(struct export *x)
{
	char backend[DEVICE_BACKEND_MAX];
	struct mapped_device d;

	if (!device_list(x->args->volume.volume, &d, 1))
		return;
	export_format_backend(x, backend, sizeof(backend));
	if (!strcmp(d.backend, backend)) {
		start_xbd(x, "map", NULL);
		return;
	}
	log_warn("another host has used volume %s since /dev/%s was connected: disconnecting "
		 "that device; unmount its file systems and run xbd map again",
		 x->args->volume.volume, d.name);
	start_xbd(x, "unmap", "--force");
}

void export_grow_device(struct export *x)
{
	start_xbd(x, "map", "--again");
}

void export_leave_device(struct export *x, bool fenced)
{
	struct mapped_device d;

	if (!device_list(x->args->volume.volume, &d, 1)) {
		unlink(x->line_path);
	} else if (fenced) {
		start_xbd(x, "unmap", "--force");
		while (wait(NULL) > 0 || errno == EINTR)
			;
	} else {
		log_info("I/O on /dev/%s blocks until this host exports the volume again", d.name);
	}
}
