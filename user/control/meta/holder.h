/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Holds locks with a text, on a connection and in a thread of its own. It renews them, and takes
 * them again after a failure, or when the metadata has moved. Without a text it is not connected.
 */
#ifndef XBD_META_HOLDER_H
#define XBD_META_HOLDER_H

#include "control/meta/lock.h"

#define LOCK_HOLDER_LOCKS    2u
#define LOCK_HOLDER_RENEW_MS 2000 /* also the backoff after an error */

/* Each attempt appends another suffix to the stems, so that a new text leaves no gap. */
struct lock_holder_options {
	char stem[LOCK_HOLDER_LOCKS][32]; /* "" = no more */
	bool has_random_suffix;		  /* else 0 and 1 in turn */
	unsigned ttl_s;			  /* 0 = META_LOCK_TTL_S */
	unsigned timeout_ms;		  /* of etcd, at most; 0 = as configured */
	int end_ms;			  /* for the release, and again for its cancellation */
};

struct lock_holder;

/* NULL, with errno, if memory or descriptors are exhausted. */
struct lock_holder *lock_holder_new(const struct xbd_conf *conf,
				    const struct lock_holder_options *options);
/* Takes the locks in the caller's thread. Only before lock_holder_set(), which keeps them. */
int lock_holder_take(struct lock_holder *h, const char *text, char *why, size_t why_size);
/* Never blocks. "" releases the locks. Fails only if memory or a thread is lacking. */
int lock_holder_set(struct lock_holder *h, const char *text);
/* NULL is fine. */
void lock_holder_free(struct lock_holder *h);

#endif
