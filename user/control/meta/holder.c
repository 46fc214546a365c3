/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/holder.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/file.h"
#include "sys/io/thread.h"

struct lock_holder {
	struct lock_holder_options o;
	struct xbd_conf conf;
	struct thread_job job;
	int wake_fd, cancel_fd; /* the latter ends a request to etcd */
	char *next;		/* atomic: the text that the thread has yet to take */
	bool has_ended;		/* atomic */

	/* The thread's, once it runs. */
	struct meta *meta; /* NULL = the locks are not held */
	char *text;
	uint64_t suffix;
};

#define LOCK_NAME(h, i, suffix) name_lock(h, i, suffix, (char[XBD_NAME_MAX + 1]){0})

static const char *name_lock(const struct lock_holder *h, unsigned i, uint64_t suffix, char *name)
{
	snprintf(name, XBD_NAME_MAX + 1, "%s-%" PRIx64, h->o.stem[i], suffix);
	return name;
}

static void drop_locks(struct lock_holder *h)
{
	meta_close(h->meta);
	h->meta = NULL;
}

static int take_locks(struct lock_holder *h, char *why, size_t why_size)
{
	const struct meta_options o = {
		.etcd = &h->conf.etcd, .lock_ttl_s = h->o.ttl_s, .stop_fd = &h->cancel_fd};
	const bool was_held = h->meta;
	const uint64_t before = h->suffix;
	int err = 0;

	h->suffix ^= 1;
	if (h->o.has_random_suffix)
		err = xbd_random(&h->suffix, sizeof(h->suffix));
	if (!err && !was_held)
		err = meta_open_with(&h->meta, h->conf.meta, &o, why, why_size);
	for (unsigned i = 0; !err && i < LOCK_HOLDER_LOCKS && *h->o.stem[i]; i++) {
		err = meta_lock(h->meta, LOCK_NAME(h, i, h->suffix), h->text);
		if (err)
			text_why(why, why_size, err, "%s", meta_why(h->meta));
		else if (was_held)
			meta_unlock(h->meta, LOCK_NAME(h, i, before));
	}
	if (err)
		drop_locks(h);
	return err;
}

/* The connection outlasts other errors: its lease may survive an election in etcd. */
static bool has_lost_locks(struct meta *m)
{
	int err = meta_renew_locks(m);

	return err == -ENOLCK || (!err && meta_has_moved(m));
}

static void keep_locks(void *arg)
{
	struct lock_holder *h = arg;
	eventfd_t count;

	while (!__atomic_load_n(&h->has_ended, __ATOMIC_SEQ_CST)) {
		char *next = __atomic_exchange_n(&h->next, NULL, __ATOMIC_SEQ_CST);
		bool is_new = next && (!h->text || strcmp(h->text, next));

		if (next) {
			free(h->text);
			h->text = next;
		}
		if (h->meta && (!*h->text || has_lost_locks(h->meta)))
			drop_locks(h);
		if (*h->text && (is_new || !h->meta))
			(void)take_locks(h, NULL, 0);
		if (poll(&(struct pollfd){h->wake_fd, POLLIN, 0}, 1,
			 *h->text ? LOCK_HOLDER_RENEW_MS : -1) > 0)
			(void)eventfd_read(h->wake_fd, &count);
	}
	drop_locks(h);
}

struct lock_holder *lock_holder_new(const struct xbd_conf *conf,
				    const struct lock_holder_options *options)
{
	struct lock_holder *h = calloc(1, sizeof(*h));

	if (!h)
		return NULL;
	h->o = *options;
	h->conf = *conf;
	if (h->o.timeout_ms && h->conf.etcd.timeout_ms > h->o.timeout_ms)
		h->conf.etcd.timeout_ms = h->o.timeout_ms;
	h->wake_fd = eventfd(0, EFD_CLOEXEC);
	h->cancel_fd = eventfd(0, EFD_CLOEXEC);
	if (h->wake_fd >= 0 && h->cancel_fd >= 0)
		return h;
	lock_holder_free(h);
	errno = EMFILE;
	return NULL;
}

int lock_holder_take(struct lock_holder *h, const char *text, char *why, size_t why_size)
{
	XBD_ASSERT(!h->job.is_running && !h->text);
	h->text = strdup(text);
	return h->text ? take_locks(h, why, why_size)
		       : text_why(why, why_size, -ENOMEM, "out of memory");
}

int lock_holder_set(struct lock_holder *h, const char *text)
{
	char *copy = strdup(text);

	if (!copy)
		return -ENOMEM;
	free(__atomic_exchange_n(&h->next, copy, __ATOMIC_SEQ_CST));
	if (!h->job.is_running)
		return thread_job_start(&h->job, keep_locks, h);
	(void)eventfd_write(h->wake_fd, 1);
	return 0;
}

static bool end_thread(struct lock_holder *h, int fd)
{
	(void)eventfd_write(fd, 1);
	return thread_job_wait(&h->job, h->o.end_ms);
}

void lock_holder_free(struct lock_holder *h)
{
	if (!h)
		return;
	__atomic_store_n(&h->has_ended, true, __ATOMIC_SEQ_CST);
	if (h->job.is_running && !end_thread(h, h->wake_fd) && !end_thread(h, h->cancel_fd)) {
		pthread_detach(h->job.thread); /* it hangs in a file system, and keeps h */
		return;
	}
	drop_locks(h);
	if (h->wake_fd >= 0)
		close(h->wake_fd);
	if (h->cancel_fd >= 0)
		close(h->cancel_fd);
	free(h->next);
	free(h->text);
	free(h);
}
