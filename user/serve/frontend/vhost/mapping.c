/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/vhost/mapping.h"

#include <fcntl.h>
#include <signal.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/minmax.h"
#include "sys/io/pages.h"
#include "sys/io/thread.h"

#define STEP_BYTES (16u << 20) /* the kernel unmaps this much in about a millisecond */

struct range {
	struct list_node link;
	uint8_t *base;
	size_t bytes;
};

static struct {
	pthread_mutex_t mutex;
	struct list ranges;
	bool has_thread;
} unmapper = {PTHREAD_MUTEX_INITIALIZER, {{&unmapper.ranges.ends, &unmapper.ranges.ends}}};

static struct list watches = {{&watches.ends, &watches.ends}};
static struct sigaction old_action;

/* From offset 0, because the offset need not be aligned to the file's page size. */
bool vhost_mapping_open(int fd, struct vhost_mapping *m)
{
	struct stat st;
	uint64_t end;
	uint8_t *base;

	if (ckd_add(&end, m->offset, m->size) || fstat(fd, &st) || !S_ISREG(st.st_mode) ||
	    (uint64_t)st.st_size < end)
		return false;
	m->mapped = (end + (uint64_t)st.st_blksize - 1) / (uint64_t)st.st_blksize *
		    (uint64_t)st.st_blksize;
	m->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	if (m->fd < 0)
		return false;
	base = mmap(NULL, m->mapped, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, fd, 0);
	if (base == MAP_FAILED) {
		close(m->fd);
		return false;
	}
	(void)munlock(base, m->mapped); /* the process may lock all that it maps */
	(void)madvise(base, m->mapped, MADV_DONTDUMP);
	m->data = base + m->offset;
	return true;
}

/* NULL: the thread must end. */
static struct range *take_range(void)
{
	struct range *r;

	pthread_mutex_lock(&unmapper.mutex);
	r = LIST_FIRST(struct range, &unmapper.ranges, link);
	if (r)
		list_remove(&r->link);
	unmapper.has_thread = r;
	pthread_mutex_unlock(&unmapper.mutex);
	return r;
}

/* In steps, because the loop cannot map anything while the kernel drops pages. */
static void *unmap_ranges(void *unused)
{
	for (struct range *r; (r = take_range()); free(r)) {
		for (size_t at = 0; at < r->bytes; at += STEP_BYTES)
			pages_discard(r->base + at, min_u64(r->bytes - at, STEP_BYTES));
		munmap(r->base, r->bytes);
	}
	return NULL;
}

static bool queue_range(struct range *r)
{
	pthread_t thread;
	bool is_queued;

	pthread_mutex_lock(&unmapper.mutex);
	is_queued = unmapper.has_thread;
	if (!is_queued && !thread_start(&thread, unmap_ranges, NULL, 0)) {
		pthread_detach(thread);
		is_queued = unmapper.has_thread = true;
	}
	if (is_queued)
		list_append(&unmapper.ranges, &r->link);
	pthread_mutex_unlock(&unmapper.mutex);
	return is_queued;
}

/* After the client has exited, this frees all memory of its guest, which can take seconds. */
void vhost_mapping_close(const struct vhost_mapping *m)
{
	struct range *r = m->mapped > STEP_BYTES ? malloc(sizeof(*r)) : NULL;

	close(m->fd);
	if (r)
		*r = (struct range){.base = m->data - m->offset, .bytes = m->mapped};
	if (r && queue_range(r))
		return;
	free(r);
	munmap(m->data - m->offset, m->mapped);
}

static bool replace_if_at(const struct vhost_mapping *m, const void *address)
{
	uintptr_t base = (uintptr_t)m->data - m->offset;

	return m->data && (uintptr_t)address - base < m->mapped &&
	       mmap((void *)base, m->mapped, PROT_READ | PROT_WRITE,
		    MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0) != MAP_FAILED;
}

static bool replace_mapping(const struct vhost_device *d, const void *address)
{
	for (unsigned i = 0; i < d->memory.count; i++)
		if (replace_if_at(&d->memory.region[i].map, address))
			return true;
	return replace_if_at(&d->memory.log, address) || replace_if_at(&d->area, address);
}

static void handle_fault(int signo, siginfo_t *info, void *context)
{
	LIST_FOR_EACH (struct vhost_fault_watch, w, &watches, link) {
		if (info->si_code <= 0 || !replace_mapping(w->device, info->si_addr))
			continue;
		w->has_faulted = true;
		w->device->error = VHOST_FAULT_TEXT;
		w->device->has_work = true;
		/* The access may be the copy of a write, whose zeroes must not reach the volume. */
		w->device->channel.fenced = true;
		return;
	}
	sigaction(SIGBUS, &old_action, NULL);
	raise(SIGBUS);
}

void vhost_fault_watch_start(struct vhost_fault_watch *w, struct vhost_device *d)
{
	const struct sigaction action = {.sa_sigaction = handle_fault, .sa_flags = SA_SIGINFO};

	if (list_is_empty(&watches))
		sigaction(SIGBUS, &action, &old_action);
	*w = (struct vhost_fault_watch){.device = d};
	list_append(&watches, &w->link);
}

void vhost_fault_watch_stop(struct vhost_fault_watch *w)
{
	list_remove(&w->link);
	if (list_is_empty(&watches))
		sigaction(SIGBUS, &old_action, NULL);
}
