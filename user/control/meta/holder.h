/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A holder has locks with a text. A keeper serves any number of holders with one thread and one
 * connection: it renews their locks, and takes them again after a failure, or when the metadata has
 * moved. Without a text it is not connected. Any thread may call these functions.
 */
#ifndef XBD_META_HOLDER_H
#define XBD_META_HOLDER_H

#include "control/meta/lock.h"

#define LOCK_HOLDER_LOCKS    2u
#define LOCK_HOLDER_RENEW_MS 2000 /* also the backoff after an error */

struct lock_keeper_options {
	unsigned ttl_s;	     /* 0 = META_LOCK_TTL_S */
	unsigned timeout_ms; /* of etcd, at most; 0 = as configured */
	int end_ms;	     /* for the release, and again for its cancellation */
};

/* Each attempt appends another suffix to the stems, so that a new text leaves no gap. */
struct lock_holder_options {
	char stem[LOCK_HOLDER_LOCKS][32]; /* "" = no more */
	bool has_random_suffix;		  /* else 0 and 1 in turn */
	bool owns_keeper;		  /* it is freed with this holder, also after an error */
};

struct lock_holder;
struct lock_keeper;

/* NULL, with errno, if memory or descriptors are exhausted. */
struct lock_keeper *lock_keeper_new(const struct xbd_conf *conf,
				    const struct lock_keeper_options *options);
/*
 * Releases all locks, and waits for that as the options say. Remaining holders get no more locks,
 * and still need lock_holder_free. NULL is fine.
 */
void lock_keeper_free(struct lock_keeper *k);
/* Keeps k valid for a thread that may outlive lock_keeper_free. NULL is fine for both. */
struct lock_keeper *lock_keeper_get(struct lock_keeper *k);
void lock_keeper_put(struct lock_keeper *k);

/* NULL, with errno, if memory is exhausted or k is NULL. */
struct lock_holder *lock_holder_new(struct lock_keeper *k,
				    const struct lock_holder_options *options);
/* Never blocks. "" releases the locks. Fails only if memory or a thread is lacking. */
int lock_holder_set(struct lock_holder *h, const char *text);
/* Waits for the first attempt after lock_holder_set, and returns its result. Others may follow. */
int lock_holder_await(struct lock_holder *h, char *why, size_t why_size);
/* Waits only if it owns its keeper. NULL is fine. */
void lock_holder_free(struct lock_holder *h);

#endif
