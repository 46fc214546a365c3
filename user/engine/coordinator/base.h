/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The coordinator's part in clones and rollback (struct xbd_book_base): blocks with old versions
 * are inherited, that is, read from a snapshot. Reading that snapshot, and the book, is the
 * caller's business.
 */
#ifndef XBD_CO_BASE_H
#define XBD_CO_BASE_H

#include "engine/coordinator/coordinator.h"

struct co_base {
	uint64_t size; /* of the snapshot, bytes; inherited blocks beyond it are zeroes */
	/* By shard index: the versions from..upto are inherited. In further shards, version 0 is.
	 * `from` is 0, unless all lower versions are known to equal the snapshot's. */
	uint64_t from[XBD_BOOK_SHARDS], upto[XBD_BOOK_SHARDS];
	/* The snapshot has a base itself: lower versions are inherited too, but are not copied. */
	bool is_stacked;
	/*
	 * Starts a CO_READ, CO_MAP or CO_EXTENTS of whole blocks of the snapshot, by the rules of
	 * co_submit. Data is not decrypted. It must not call the coordinator, but `done` and
	 * `release` may be called at any time. -ENOLINK: all blocks of the snapshot are lost.
	 */
	void (*submit)(void *ctx, struct co_req *req);
	void *ctx;
};

/* Before the first request: if the volume has a book, clients wait for co_set_base. */
void co_expect_base(struct co *co);
/* While it is set, new requests of clients fail with -EMEDIUMTYPE. */
void co_refuse_clients(struct co *co, bool refuses);
/* Independently of that, requests that have not begun pass (0), wait (-EAGAIN) or fail with `err`.
 */
void co_gate_clients(struct co *co, int err);
/* New requests of clients wait even with a quorum: for the base, a rollback or the gate. */
bool co_holds_clients(const struct co *co);
/*
 * The volume has this base, which is copied, or none (NULL); requests that waited go on. Requests
 * to the previous base are forgotten: as with co_free, its reader must not touch them afterwards.
 * 0 or -ENOMEM, which changes nothing.
 */
int co_set_base(struct co *co, uint64_t now_ns, const struct co_base *base);

/*
 * Prepares a rollback: new requests of clients wait, flattening stops, and other hosts will see
 * that the volume was written. -EINPROGRESS: call again after the next co_tick. 0: all versions so
 * far are at most upto[shard], and all later ones will be higher. -E2BIG: too many shards; or the
 * error of a write. Whatever the result, co_set_base or co_cancel_rollback must follow.
 */
int co_prepare_rollback(struct co *co, uint64_t now_ns, uint64_t upto[XBD_BOOK_SHARDS]);
void co_cancel_rollback(struct co *co);
/* The same bounds before the first co_set_base, when no client has been served. False: not yet. */
bool co_bound_versions(const struct co *co, uint64_t upto[XBD_BOOK_SHARDS]);

/* Starts to copy the inherited blocks, or resumes that after an error. Needs no key. */
void co_flatten(struct co *co, uint64_t now_ns);
/* Resumes it if lost blocks have stopped it. zeroes_lost: those of this base become zeroes. */
void co_flatten_retry(struct co *co, uint64_t now_ns, bool zeroes_lost);

struct co_base_status {
	bool has_base, rolls_back;
	uint64_t waited_ms; /* age of the oldest request to the base */
	/* -ENOENT: not started for this base; -EINPROGRESS; 0: from..upto are copied; else the
	 * error that has stopped it. */
	int flatten;
	uint64_t flatten_at, copied; /* bytes: the position in the volume, and the data written */
	uint64_t lost_at,
		lost_end; /* with -XBD_ECORRUPT: only lost blocks remain; their first run */
};
struct co_base_status co_base_status(const struct co *co);

#endif
