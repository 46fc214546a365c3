/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/bench/raw.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container.h"
#include "base/time.h"
#include "control/query/daemons.h"
#include "observe/trace/hist.h"
#include "sys/io/loop.h"

#define ALIGN	 4096u
#define TICK_NS	 (100 * NS_MS)
#define STALL_NS (10 * NS_S)

struct raw {
	struct loop loop;
	struct loop_timer timer;
	struct bench_result *out;
	uint64_t places, random;
	unsigned in_flight;
	bool is_ending;
	int fd, err;
};

struct slot {
	struct loop_cb cb;
	struct raw *raw;
	void *buffer;
	uint64_t began_ns;
};

/* A file would not show the limit: its holes are read without the disk. */
static int open_device(const char *path)
{
	struct stat st;

	if (stat(path, &st) || !S_ISBLK(st.st_mode))
		return -1;
	return open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
}

static int open_store(struct cluster *cl, const struct meta_node *node)
{
	struct daemon_status *status;
	json_t *reply;
	int fd = -1;

	if (daemon_call(cl, "node", node->name, "status", &reply))
		return -1;
	status = status_decode(reply);
	if (status && !strcmp(status->store.uuid, UUID_TEXT(&node->store)))
		fd = open_device(status->store.path);
	status_free(status);
	return fd;
}

int raw_open(struct cluster *cl, const struct scratch *s, const char **node)
{
	for (size_t i = 0; i < s->nodes.n; i++) {
		int fd = s->use[i].replicas ? open_store(cl, &s->nodes.node[i]) : -1;

		if (fd >= 0) {
			*node = s->nodes.node[i].name;
			return fd;
		}
	}
	return -1;
}

static void start_read(struct slot *s)
{
	struct raw *r = s->raw;
	uint32_t bytes = r->out->of.block_size;

	io_uring_prep_read(loop_sqe(&r->loop, &s->cb), r->fd, s->buffer, bytes,
			   bench_next_random(&r->random) % r->places * bytes);
	s->began_ns = loop_clock();
	r->in_flight++;
}

static void handle_read(struct loop_cb *cb, int res, unsigned cqe_flags)
{
	struct slot *s = container_of(cb, struct slot, cb);
	struct raw *r = s->raw;

	r->in_flight--;
	if (res < 0)
		r->err = res;
	if (r->err || r->is_ending)
		return;
	trace_hist_count(&r->out->hist, loop_clock() - s->began_ns);
	start_read(s);
}

static void handle_timer(struct loop_timer *t)
{
}

static void run_until(struct raw *r, uint64_t until)
{
	int err = 0;

	loop_timer_set(&r->loop, &r->timer, until);
	while (!err && r->in_flight && loop_now(&r->loop) < until)
		err = loop_receive(&r->loop, true);
	r->err = r->err ?: err;
}

static void run_reads(struct raw *r, unsigned seconds, const struct bench_watch *w)
{
	uint64_t began = loop_clock();

	do {
		run_until(r, loop_clock() + TICK_NS);
		r->out->seconds = (double)(loop_clock() - began) / NS_S;
	} while (!r->err && r->out->seconds < seconds && w->tick(w->ctx, r->out));
	r->is_ending = true;
	run_until(r, loop_clock() + STALL_NS);
}

int raw_run(int fd, const struct bench_case *c, unsigned nvolumes, unsigned seconds,
	    const struct bench_watch *w, struct bench_result *out)
{
	struct raw r = {.timer.fn = handle_timer, .out = out, .random = loop_clock() | 1, .fd = fd};
	size_t bytes = (c->block_size + ALIGN - 1) / ALIGN * ALIGN;
	unsigned depth = c->depth * nvolumes;
	off_t size = lseek(fd, 0, SEEK_END);
	struct slot *slots;
	uint8_t *buffers;
	int err;

	XBD_ASSERT(c->pattern == BENCH_READ);
	*out = (struct bench_result){.of = *c};
	if (size < (off_t)c->block_size)
		return -EINVAL;
	err = loop_init(&r.loop, depth, 1);
	if (err)
		return err;
	r.places = (uint64_t)size / c->block_size;
	slots = calloc(depth, sizeof(*slots));
	buffers = aligned_alloc(ALIGN, bytes * depth);
	for (unsigned i = 0; slots && buffers && i < depth; i++) {
		slots[i] = (struct slot){{handle_read}, &r, buffers + i * bytes};
		start_read(&slots[i]);
	}
	if (r.in_flight)
		run_reads(&r, seconds, w);
	else
		r.err = -ENOMEM;
	loop_free(&r.loop);
	free(slots);
	if (r.in_flight)		    /* a hung disk may still fill the buffers */
		return r.err ?: -ETIMEDOUT; /* NOLINT(clang-analyzer-unix.Malloc) */
	free(buffers);
	return r.err;
}
