/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs `xbd map` and `xbd unmap` for a mapped device, or asks root to. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "serve/export/private.h"
#include "serve/export/root_request.h"
#include "sys/io/process.h"

/* A child process. It may outlive its volume. */
struct helper {
	struct loop_cb cb;
	struct list_node link;
	struct program program;
	int pidfd;
	bool is_awaited; /* at the end of this process */
};

static struct list helpers = {{&helpers.ends, &helpers.ends}};

static void free_helper(struct helper *h)
{
	if (h->pidfd >= 0)
		close(h->pidfd);
	list_remove(&h->link);
	free(h);
}

static void reap_helper(struct loop_cb *cb, int res, unsigned cqe_flags)
{
	struct helper *h = container_of(cb, struct helper, cb);

	(void)program_wait(&h->program, 0);
	free_helper(h);
}

/* SIGCHLD cannot be ignored: other volumes need the exit status of their key commands. */
static void watch_helper(struct loop *l, struct helper *h)
{
	LIST_FOR_EACH_SAFE (struct helper, old, &helpers, link)
		if (old->pidfd < 0 && program_wait(&old->program, 0))
			free_helper(old);
	h->cb.fn = reap_helper;
	h->pidfd = (int)syscall(SYS_pidfd_open, h->program.pid, 0);
	list_append(&helpers, &h->link);
	if (h->pidfd >= 0)
		io_uring_prep_poll_add(loop_sqe(l, &h->cb), h->pidfd, POLLIN);
}

/* A service manager would kill them with this process. */
void export_wait_for_unmaps(void)
{
	LIST_FOR_EACH_SAFE (struct helper, h, &helpers, link) {
		while (h->is_awaited && !program_wait(&h->program, UINT_MAX))
			;
		free_helper(h);
	}
}

void export_start_xbd(const struct export *x, const char *word, const char *option, bool is_awaited)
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
	struct helper *h;
	int err = -ENOMEM;

	if (geteuid()) { /* whoever started this as another user calls "xbd map --again" */
		(void)root_request_send(x->args->volume.volume);
		return;
	}
	h = calloc(1, sizeof(*h));
	if (h) {
		h->program = (struct program){.words = argv,
					      .path = "/proc/self/exe",
					      .in = PROGRAM_NULL,
					      .out = PROGRAM_NULL};
		h->is_awaited = is_awaited;
		err = program_start(&h->program);
	}
	if (!err) {
		watch_helper(x->frontend_args.loop, h);
		return;
	}
	export_warn(x, "cannot start xbd %s: %s", word, strerror(-err));
	free(h);
}
