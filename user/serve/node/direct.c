/* SPDX-License-Identifier: BSD-2-Clause */
/* Offers the disk and the shared tables to the exports of this host, for direct reads. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include "serve/node/private.h"
#include "sys/net/attach/direct_offer.h"

#define SEALS (F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_FUTURE_WRITE | F_SEAL_SEAL)

_Static_assert(sizeof(pthread_mutex_t) <= sizeof(((struct shared_head *)NULL)->lock), "it fits");

static void *map_tables(void *ctx, uint64_t bytes)
{
	struct node_direct *o = ctx;
	int fd = memfd_create("xbd-tables", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	void *memory = MAP_FAILED;

	XBD_ASSERT(!o->memory);
	if (fd >= 0 && !ftruncate(fd, (off_t)bytes))
		memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (memory != MAP_FAILED && !fcntl(fd, F_ADD_SEALS, SEALS)) {
		*o = (struct node_direct){.memory = memory, .bytes = bytes, .memory_fd = fd};
		return memory;
	}
	if (memory != MAP_FAILED)
		munmap(memory, bytes);
	if (fd >= 0)
		close(fd);
	return NULL;
}

static void unmap_tables(void *ctx)
{
	struct node_direct *o = ctx;

	XBD_ASSERT(o->memory && !o->head);
	munmap(o->memory, o->bytes);
	close(o->memory_fd);
	*o = (struct node_direct){0};
}

void node_share_tables(struct node_daemon *d, const char *path)
{
	/* Seeks cost far more than the node does, and it orders them among the volumes. */
	if (io_disk_honors_nowait(d->disk) && !d->conf->node.witness && !io_disk_is_hard_disk(path))
		store_share_tables(d->store, map_tables, unmap_tables, &d->direct);
}

/* False if this C library has another layout of a mutex. */
static bool hold_tables(struct shared_head *head)
{
	pthread_mutex_t *lock = (pthread_mutex_t *)head->lock;
	pthread_mutexattr_t kind;
	bool is_held = !pthread_mutexattr_init(&kind) &&
		       !pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED) &&
		       !pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST) &&
		       !pthread_mutex_init(lock, &kind) && !pthread_mutex_lock(lock);

	if (!is_held || (head->holder & SHARED_HOLDER_MASK) == (uint32_t)gettid())
		return is_held;
	pthread_mutex_unlock(lock);
	return false;
}

void node_update_offer(struct node_daemon *d)
{
	struct node_direct *o = &d->direct;
	const bool is_paused = replica_limits_volumes(d->replica);
	struct disk_limits l;

	if (o->head->is_paused != is_paused)
		__atomic_store_n(&o->head->is_paused, is_paused, __ATOMIC_RELAXED);
	if (node_now(d) < o->limits_due_ns)
		return;
	/* sysfs may wait for a hung disk, which here stops no other disk's volumes. */
	l = io_disk_read_limits(d->disk);
	o->limits_due_ns = node_now(d) + NS_S;
	__atomic_store_n(&o->head->limits.bytes, l.bytes, __ATOMIC_RELAXED);
	__atomic_store_n(&o->head->limits.boundary, l.boundary, __ATOMIC_RELAXED);
	__atomic_store_n(&o->head->limits.phase, l.phase, __ATOMIC_RELAXED);
}

void node_offer_reads(struct node_daemon *d)
{
	struct shared_head *head = store_describe_shared(d->store);
	struct node_direct *o = &d->direct;

	if (!head || !hold_tables(head))
		return;
	o->head = head;
	o->offer = direct_offer_open(&head->store, io_disk_open_again(d->disk), o->memory_fd);
}

void node_withdraw_reads(struct node_daemon *d)
{
	struct node_direct *o = &d->direct;

	if (o->head)
		pthread_mutex_unlock((pthread_mutex_t *)o->head->lock);
	direct_offer_close(o->offer);
	o->head = NULL;
	o->offer = NULL;
}

void node_free_store(struct node_daemon *d)
{
	store_free(d->store);
	d->store = NULL;
}
