/* SPDX-License-Identifier: BSD-2-Clause */
/* The volume of a receive, opened as its only writer. Blocks are written as they are stored. */
#ifndef XBD_STREAM_TARGET_H
#define XBD_STREAM_TARGET_H

#include "engine/book/keyring.h"
#include "engine/book/mirror.h"
#include "engine/book/receive.h"
#include "ops/stream/stream.h"
#include "volume/plan.h"

#define TARGET_WRITES	  128u
#define TARGET_TIMEOUT_NS (TRANSFER_TIMEOUT_MS * NS_MS)
#define TARGET_MIRROR	  "xbd mirror" /* the program in the owner's status */

struct target_write {
	struct blk_request req;
	struct iovec iov;
	bool is_pending, compares;
};

struct target {
	struct transfer *transfer;
	struct loop *loop;
	struct volume_plan plan;
	struct volume vol;
	struct target *next; /* a ring of the targets on this loop, which target_turn runs too */
	bool holds; /* for struct ledger_scratch, which may outlive the function that submits it */
	bool is_paused;	 /* its writes wait for space */
	uint64_t credit; /* bytes that it may take from the space reserved for clients */

	/* private */
	struct blk_channel channel;
	struct loop_timer timer;
	struct target_write writes[TARGET_WRITES]; /* a ring, in the order of submission */
	uint32_t first, count;
	uint32_t held;		  /* the last of them wait for space */
	uint32_t comparing;	  /* so many are reads of target_update() */
	struct stream_run zeroes; /* the rest of a run that had no room in the ring */
	uint64_t work;		  /* changes with the book, and as a restore is copied */
	uint64_t active_ns;	  /* when the last of them completed, or none was in flight */
	uint64_t running_ns;	  /* the last iteration before a request to stop */
	bool has_failed;
	_Alignas(max_align_t) uint8_t buffers[TARGET_WRITES][XBD_STREAM_DATA_MAX];
};

/* Fails if the volume is in use. Returns when its book is loaded. */
int target_open(struct transfer *transfer, struct loop *loop, struct target **out);
/* NULL is fine. */
void target_close(struct target *t);

/* One loop iteration, which waits until `deadline_ns` at most. An error is final. */
int target_turn(struct target *t, uint64_t deadline_ns);

static inline bool target_has_room(const struct target *t)
{
	return t->count < TARGET_WRITES && !t->zeroes.len;
}
/* Starts a write, and copies its data. It waits while stores have only the clients' space left. */
void target_write(struct target *t, const struct stream_run *run);
/* The same for only the blocks of data that the volume lacks. Waits for room itself. */
[[nodiscard]] int target_update(struct target *t, struct stream_run run);
/* The offset of the first write that has not succeeded; `otherwise` if all have. */
uint64_t target_first_unwritten(const struct target *t, uint64_t otherwise);
/* Waits for the writes in flight. */
[[nodiscard]] int target_drain(struct target *t);
/* The receive no longer counts as a client, which a rollback requires. */
void target_end_writes(struct target *t);
void target_resume_writes(struct target *t);
/* 1, or 0 if the whole volume reads as zeroes, or an error. */
int target_has_data(struct target *t);

/* Returns err, which is final, with cl->why. */
int target_fail(struct target *t, int err);

/* target_book.c: queues a change of the book. Gives it an id; later calls with it return its state.
 */
const struct ledger_change *target_submit(struct target *t, struct ledger_change *change);
/* Makes cl->why from a change that has failed, or from NULL. */
int target_explain(struct target *t, const struct ledger_change *change);
/* Submits the change, and waits for its end. */
[[nodiscard]] int target_change(struct target *t, struct ledger_change *change);

/* For owner.run_here. */
int target_run_request(void *ctx, const json_t *request, json_t **reply);

/* receive.c: applies the next stream of the pipe to a mirror's secondary. */
struct pipe;
int target_receive(struct target *t, struct pipe *pipe);
/* The same for all layers, after layers_init(). It makes no change of the book. */
int target_receive_layers(struct target *t, struct layers *l);
/* abort.c: returns to a snapshot, or with a zero ID to zeroes. then: the note afterwards. */
int target_restore(struct target *t, const struct xbd_uuid *older,
		   const struct xbd_book_receive *then);
/* A zeroed note ends the receive. */
[[nodiscard]] int target_store_note(struct target *t, const struct xbd_book_receive *note);

/* admit.c: whether a stream fits the volume that is to receive it. */

/* Changes nothing. An error names the cause and the remedy. */
int admit_stream(struct target *t, const struct xbd_stream_header *h);
/* For layers that replace the content. is_original: they were made of this volume. */
int admit_replacement(struct target *t, const struct layers *l, bool is_original);

/* compare.c: whether the volume of a receive is what the stream builds on. */

/*
 * *offset: of the first run in which the volume differs from its snapshot in book block `block`;
 * UINT64_MAX = there is none. It takes time by the writes since that snapshot, not by the size.
 */
int compare_with_snapshot(struct target *t, uint32_t block, uint64_t *offset);

/* Waits until the volume can take a snapshot. */
int target_await_short_chain(struct target *t);

/* keys.c: fails if the volume has no room for the stream's keys. Changes nothing. */
int target_check_keys(struct target *t, const struct xbd_stream_header *h,
		      struct keyring_news *news);
void target_report_keys(struct target *t, const struct keyring_news *news);

#endif
