/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * `xbd send` and `xbd receive` (proto/stream.md). The calls block, and fail as those of cluster/
 *do.
 *
 *	send.c      writes the changes of a snapshot as a stream
 *	receive.c   applies a stream to a volume; abort.c undoes that
 *	admit.c     whether a stream fits a volume; compare.c: whether the volume has changed
 *	target.c    the open volume of a receive
 *	changes.c   reads the blocks that differ between two snapshots
 *	pipe.c      the file descriptor, on the event loop
 *	format.c    sans-I/O: the writer and the parser
 */
#ifndef XBD_STREAM_STREAM_H
#define XBD_STREAM_STREAM_H

#include "cluster/step.h"
#include "stream/format.h"

struct transfer {
	struct cluster *cl;
	const char *volume;
	int fd;
	const volatile sig_atomic_t *stop; /* set by a signal handler */
	/* Called often, and at least every TRANSFER_TICK_NS. */
	void (*progress)(struct transfer *t);

	/* Results, which `progress` may read too. Call stream_init first. */
	struct stream stream;
	uint64_t offset; /* in the volume: what is below is sent, or durable */
};

#define TRANSFER_TICK_NS    (200 * NS_MS)
#define TRANSFER_TIMEOUT_MS 60000u /* of nodes; the other end of the stream has none */

/* from: the name of an older snapshot, or NULL. start: of a resumed stream. */
int stream_send(struct transfer *t, const char *snapshot, const char *from, uint64_t start);

struct receive {
	struct transfer transfer;
	struct stepper *stepper; /* its nodes are loaded */
	bool thin;		 /* for growing the volume */
	/* Creates the volume, with a book, for a full stream. Reports its own errors. */
	int (*create)(struct receive *r, uint64_t size, bool encrypted);

	/* Results. */
	bool is_repeated;   /* the volume had the snapshot already */
	bool is_unfinished; /* after an error: it can be resumed at transfer.offset */
};

int stream_receive(struct receive *r);
/* Returns the volume to the older snapshot, or empties it. *note: of the receive; zero = none. */
int stream_abort(struct receive *r, struct xbd_book_receive *note);

#endif
