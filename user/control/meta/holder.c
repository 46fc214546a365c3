/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/holder.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/error.h"
#include "base/list.h"
#include "sys/io/clock.h"
#include "sys/io/file.h"
#include "sys/io/thread.h"

#define PENDING 1

struct lock_holder {
	struct lock_holder_options o;
	struct lock_keeper *keeper;

	/* Under the keeper's mutex. */
	struct list_node link;
	char *text;   /* NULL = it wants no locks */
	bool is_due;  /* the thread should make an attempt */
	bool is_busy; /* it makes one, without the mutex */
	bool is_done; /* the locks are as `text` says */
	bool is_held, is_freed;
	int result; /* of the first attempt, or PENDING */
	char why[META_WHY_MAX];
	pthread_cond_t tried;

	uint64_t suffix; /* the thread's */
};

struct lock_keeper {
	struct xbd_conf conf;
	struct lock_keeper_options o;
	int wake_fd, cancel_fd; /* the latter ends a request to etcd */
	unsigned users;		/* atomic */

	pthread_mutex_t mutex;
	struct list holders;
	struct thread_job job;
	bool has_ended;

	/* The thread's. */
	struct meta *meta; /* NULL = no locks are held */
	json_t *held;	   /* by name: a connection does not conflict with itself */
	int failure;	   /* of the connection: it stands for all attempts of this pass */
	char why[META_WHY_MAX];
};

#define LOCK_NAME(h, i, suffix) name_lock(h, i, suffix, (char[XBD_NAME_MAX + 1]){0})

static const char *name_lock(const struct lock_holder *h, unsigned i, uint64_t suffix, char *name)
{
	snprintf(name, XBD_NAME_MAX + 1, "%s-%" PRIx64, h->o.stem[i], suffix);
	return name;
}

static unsigned count_locks(const struct lock_holder *h)
{
	unsigned n = 0;

	while (n < LOCK_HOLDER_LOCKS && *h->o.stem[n])
		n++;
	return n;
}

static void disconnect(struct lock_keeper *k)
{
	meta_close(k->meta);
	k->meta = NULL;
	json_object_clear(k->held);
	pthread_mutex_lock(&k->mutex);
	LIST_FOR_EACH (struct lock_holder, h, &k->holders, link) {
		h->is_due |= h->is_held && !h->is_busy;
		h->is_held = false;
	}
	pthread_mutex_unlock(&k->mutex);
}

/* The end of the connection releases the last ones. */
static void release_locks(struct lock_keeper *k, const struct lock_holder *h, uint64_t suffix,
			  unsigned n)
{
	while (k->meta && n--) {
		json_object_del(k->held, LOCK_NAME(h, n, suffix));
		if (json_object_size(k->held))
			meta_unlock(k->meta, LOCK_NAME(h, n, suffix));
		else
			disconnect(k);
	}
}

static int connect_once(struct lock_keeper *k)
{
	const struct meta_options o = {
		.etcd = &k->conf.etcd, .lock_ttl_s = k->o.ttl_s, .stop_fd = &k->cancel_fd};

	if (!k->meta)
		k->failure = meta_open_with(&k->meta, k->conf.meta, &o, k->why, sizeof(k->why));
	return k->failure;
}

static int note_failure(struct lock_keeper *k, int err)
{
	if (err == META_EUNREACHABLE || err == -ECANCELED)
		k->failure = err;
	return text_why(k->why, sizeof(k->why), err, "%s", meta_why(k->meta));
}

/* All or none. A request that has failed may have taken its lock. */
static int take_locks(struct lock_keeper *k, struct lock_holder *h, const char *text)
{
	unsigned n = 0;
	int err = 0;

	h->suffix ^= 1;
	if (h->o.has_random_suffix)
		err = xbd_random(&h->suffix, sizeof(h->suffix));
	err = err ?: connect_once(k);
	while (!err && n < count_locks(h)) {
		const char *name = LOCK_NAME(h, n, h->suffix);

		if (json_object_get(k->held, name)) {
			err = -EBUSY;
			break;
		}
		n++;
		err = json_object_set_new(k->held, name, json_true())
			      ? -ENOMEM
			      : meta_lock(k->meta, name, text);
		if (err)
			note_failure(k, err);
	}
	if (err)
		release_locks(k, h, h->suffix, n);
	return err;
}

/* The connection outlasts other errors: its lease may survive an election in etcd. */
static void check_connection(struct lock_keeper *k, bool may_have_moved)
{
	int err = k->meta && !k->failure ? meta_renew_locks(k->meta) : -ENOTCONN;

	if (err == -ENOLCK || (!err && may_have_moved && meta_has_moved(k->meta)))
		disconnect(k);
	else if (err && err != -ENOTCONN)
		note_failure(k, err);
}

static void destroy_holder(struct lock_holder *h)
{
	list_remove(&h->link);
	pthread_cond_destroy(&h->tried);
	free(h->text);
	free(h);
}

static void report_result(struct lock_holder *h, int err, const char *why)
{
	if (h->result != PENDING)
		return;
	h->result = text_why(h->why, sizeof(h->why), err, "%s", *why ? why : xbd_strerror(err));
	pthread_cond_signal(&h->tried);
}

/* With the mutex, which it releases meanwhile. */
static int change_locks(struct lock_keeper *k, struct lock_holder *h)
{
	char *text = h->text ? strdup(h->text) : NULL;
	const bool was_held = h->is_held;
	const uint64_t before = h->suffix;
	int err = 0;

	k->why[0] = 0;
	if (h->text && !text)
		return -ENOMEM;
	h->is_busy = true;
	pthread_mutex_unlock(&k->mutex);
	if (text)
		err = take_locks(k, h, text);
	if (was_held)
		release_locks(k, h, before, count_locks(h));
	pthread_mutex_lock(&k->mutex);
	h->is_busy = false;
	h->is_held = text && !err;
	free(text);
	return err;
}

/* False = none is due. */
static bool serve_next(struct lock_keeper *k)
{
	struct lock_holder *h;

	pthread_mutex_lock(&k->mutex);
	h = k->has_ended ? NULL : LIST_FIRST(struct lock_holder, &k->holders, link);
	while (h && !h->is_due)
		h = LIST_NEXT(struct lock_holder, h, &k->holders, link);
	if (h) {
		int err;

		h->is_due = false;
		err = k->failure ?: change_locks(k, h);
		h->is_done = !err;
		report_result(h, err, k->why);
		if (h->is_freed && !h->is_held)
			destroy_holder(h);
	}
	pthread_mutex_unlock(&k->mutex);
	return h;
}

/* False = the thread ends. */
static bool begin_pass(struct lock_keeper *k, bool retries, bool *is_wanted)
{
	bool has_ended;

	*is_wanted = false;
	pthread_mutex_lock(&k->mutex);
	LIST_FOR_EACH (struct lock_holder, h, &k->holders, link) {
		*is_wanted |= h->text != NULL;
		h->is_due |= retries && !h->is_done;
	}
	has_ended = k->has_ended;
	pthread_mutex_unlock(&k->mutex);
	k->failure = 0;
	return !has_ended;
}

static void keep_locks(void *arg)
{
	struct lock_keeper *k = arg;
	int64_t renew_at = 0, left_ms = 0;
	bool is_wanted;
	eventfd_t count;

	while (begin_pass(k, left_ms <= 0, &is_wanted)) {
		if (!is_wanted)
			disconnect(k);
		check_connection(k, true);
		while (serve_next(k))
			check_connection(k, false);
		if (left_ms <= 0)
			renew_at = clock_now_ms() + LOCK_HOLDER_RENEW_MS;
		left_ms = renew_at - clock_now_ms();
		if (left_ms > 0 && poll(&(struct pollfd){k->wake_fd, POLLIN, 0}, 1,
					is_wanted ? (int)left_ms : -1) > 0)
			(void)eventfd_read(k->wake_fd, &count);
		left_ms = renew_at - clock_now_ms();
	}
	disconnect(k);
	lock_keeper_put(k);
}

struct lock_keeper *lock_keeper_new(const struct xbd_conf *conf,
				    const struct lock_keeper_options *options)
{
	struct lock_keeper *k = calloc(1, sizeof(*k));
	int err;

	if (!k)
		return NULL;
	k->o = *options;
	k->conf = *conf;
	if (k->o.timeout_ms && k->conf.etcd.timeout_ms > k->o.timeout_ms)
		k->conf.etcd.timeout_ms = k->o.timeout_ms;
	k->users = 1;
	pthread_mutex_init(&k->mutex, NULL);
	list_init(&k->holders);
	k->held = json_object();
	k->wake_fd = eventfd(0, EFD_CLOEXEC);
	k->cancel_fd = eventfd(0, EFD_CLOEXEC);
	if (k->held && k->wake_fd >= 0 && k->cancel_fd >= 0)
		return k;
	err = k->held ? EMFILE : ENOMEM;
	lock_keeper_put(k);
	errno = err;
	return NULL;
}

struct lock_keeper *lock_keeper_get(struct lock_keeper *k)
{
	if (k)
		__atomic_add_fetch(&k->users, 1, __ATOMIC_RELAXED);
	return k;
}

void lock_keeper_put(struct lock_keeper *k)
{
	if (!k || __atomic_sub_fetch(&k->users, 1, __ATOMIC_ACQ_REL))
		return;
	LIST_FOR_EACH_SAFE (struct lock_holder, h, &k->holders, link)
		destroy_holder(h);
	if (k->wake_fd >= 0)
		close(k->wake_fd);
	if (k->cancel_fd >= 0)
		close(k->cancel_fd);
	json_decref(k->held);
	pthread_mutex_destroy(&k->mutex);
	free(k);
}

static bool end_thread(struct lock_keeper *k, int fd)
{
	(void)eventfd_write(fd, 1);
	return thread_job_wait(&k->job, k->o.end_ms);
}

static void end_keeper(struct lock_keeper *k)
{
	pthread_mutex_lock(&k->mutex);
	k->has_ended = true;
	LIST_FOR_EACH (struct lock_holder, h, &k->holders, link)
		report_result(h, -ECANCELED, "");
	pthread_mutex_unlock(&k->mutex);
	if (k->job.is_running && !end_thread(k, k->wake_fd) && !end_thread(k, k->cancel_fd))
		pthread_detach(k->job.thread); /* it hangs in a file system */
}

void lock_keeper_free(struct lock_keeper *k)
{
	if (k)
		end_keeper(k);
	lock_keeper_put(k);
}

struct lock_holder *lock_holder_new(struct lock_keeper *k,
				    const struct lock_holder_options *options)
{
	struct lock_holder *h = k ? malloc(sizeof(*h)) : NULL;

	if (!h) {
		if (k && options->owns_keeper)
			lock_keeper_free(k);
		return NULL;
	}
	*h = (struct lock_holder){.o = *options,
				  .keeper = options->owns_keeper ? k : lock_keeper_get(k),
				  .is_done = true,
				  .result = PENDING};
	pthread_cond_init(&h->tried, NULL);
	pthread_mutex_lock(&k->mutex);
	list_append(&k->holders, &h->link);
	pthread_mutex_unlock(&k->mutex);
	return h;
}

/* With the mutex. */
static int start_thread(struct lock_keeper *k)
{
	int err;

	if (k->has_ended)
		return -ECANCELED;
	if (k->job.is_running)
		return 0;
	err = thread_job_start(&k->job, keep_locks, k);
	if (!err)
		lock_keeper_get(k);
	return err;
}

/* With the mutex. Takes the text. */
static void replace_text(struct lock_holder *h, char *text)
{
	if (strcmp(h->text ?: "", text ?: "")) {
		h->is_due = true;
		(void)eventfd_write(h->keeper->wake_fd, 1);
	}
	free(h->text);
	h->text = text;
}

int lock_holder_set(struct lock_holder *h, const char *text)
{
	struct lock_keeper *k = h->keeper;
	char *copy = *text ? strdup(text) : NULL;
	int err;

	if (*text && !copy)
		return -ENOMEM;
	pthread_mutex_lock(&k->mutex);
	replace_text(h, copy);
	err = copy ? start_thread(k) : 0;
	pthread_mutex_unlock(&k->mutex);
	return err;
}

int lock_holder_await(struct lock_holder *h, char *why, size_t why_size)
{
	struct lock_keeper *k = h->keeper;

	pthread_mutex_lock(&k->mutex);
	XBD_ASSERT(h->text);
	while (h->result == PENDING)
		pthread_cond_wait(&h->tried, &k->mutex);
	pthread_mutex_unlock(&k->mutex);
	return h->result ? text_why(why, why_size, h->result, "%s", h->why) : 0;
}

void lock_holder_free(struct lock_holder *h)
{
	struct lock_keeper *k = h ? h->keeper : NULL;

	if (!h)
		return;
	if (h->o.owns_keeper)
		end_keeper(k);
	pthread_mutex_lock(&k->mutex);
	h->is_freed = true;
	if (h->is_busy || h->is_held)
		replace_text(h, NULL);
	else
		destroy_holder(h);
	pthread_mutex_unlock(&k->mutex);
	lock_keeper_put(k);
}
