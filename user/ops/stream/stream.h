/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * `xbd send` and `xbd receive` (proto/stream.md). The calls block, and fail with cl->why.
 *
 *	send.c      writes the changes of a snapshot as a stream
 *	receive.c   applies a stream to a volume; abort.c undoes that
 *	verify.c    checks a stream without a cluster
 *	admit.c     whether a stream fits a volume; compare.c: whether the volume has changed
 *	target.c    the open volume of a receive; target_book.c, keys.c: its book and keys
 *	changes.c   reads the blocks that differ between two snapshots
 *	pipe.c      the file descriptor, on the event loop
 *	format.c    sans-I/O: the writer and the parser; layers.c: several streams as one
 */
#ifndef XBD_STREAM_STREAM_H
#define XBD_STREAM_STREAM_H

#include "base/time.h"
#include "ops/op.h"
#include "ops/stream/layers.h"
#include "engine/health/ranges.h"
#include "ops/volume/request.h"

/* Tells the sender of a mirror that the receiver is working, also while it reads no input. */
struct heartbeat {
	int fd; /* 0 = none are sent */
	int64_t worked_ms, sent_ms;
};

#define HEARTBEAT    ' '
#define HEARTBEAT_MS 5000

struct transfer {
	struct cluster *cl;
	const char *volume;
	int fd;
	/* Called often, and at least every TRANSFER_TICK_NS. An error ends the transfer. May be
	 * NULL. */
	int (*progress)(struct transfer *t);
	bool force;	  /* receive: also if the volume's last user has not closed it */
	bool only_checks; /* the volume is opened so that an unresponsive owner can resume */
	bool zeroes_lost; /* send: blocks without a good copy become zeroes */
	bool is_mirror;	  /* more follows the stream, and the other end has a timeout */
	uint64_t limit;	  /* send: bytes per second; 0 = none */
	/* send: a limit that is shared. Returns the nanoseconds to pause. May be NULL. */
	uint64_t (*pace)(struct transfer *t, size_t bytes);
	void *ctx;
	struct heartbeat *heartbeat; /* receive: may be NULL */

	/* Results, which `progress` may read too. Call stream_init first. */
	struct stream stream;
	uint64_t offset; /* in the volume: what is below is sent, or durable */
	uint64_t moved;	 /* bytes that have passed `fd` */
	struct ranges lost;
};

#define TRANSFER_TICK_NS    (200 * NS_MS)
#define TRANSFER_TIMEOUT_MS 60000u /* of nodes; the other end of the stream has none */

/* For a timer that only ends the wait of the event loop. */
struct loop_timer;
static inline void transfer_wake(struct loop_timer *timer)
{
}

/* from: the name of an older snapshot, or NULL. start: of a resumed stream. */
int stream_send(struct transfer *t, const char *snapshot, const char *from, uint64_t start);

/* Reads `fd` to its end, with a receiver's checks of the format. Uses only cl->why. */
int stream_verify(struct cluster *cl, int fd, struct stream *s);
/* The same, and passes each checked element of stream_parse to `take`, whose error ends it. */
typedef int stream_take_fn(void *ctx, struct stream_run *run);
int stream_read(struct cluster *cl, int fd, struct stream *s, stream_take_fn *take, void *ctx);
/* The same for only the header, which is then in *s. */
int stream_read_header(struct cluster *cl, int fd, struct stream *s);

struct receive {
	struct transfer transfer;
	struct volume_request request; /* for creating or growing the volume */
	uint64_t input_bytes;	       /* 0 = unknown, as of a pipe */
	struct layers *layers; /* or NULL; they replace transfer.fd, and create the volume */

	/* Results. */
	bool is_repeated;   /* the volume had the snapshot already */
	bool is_unfinished; /* after an error: it can be resumed at transfer.offset */
};

int stream_receive(struct receive *r);
/* *note: of an unfinished receive; zero = none. */
int stream_read_note(struct cluster *cl, const char *volume, struct xbd_book_receive *note);
/* Returns the volume to the older snapshot, or empties it. *note: of the receive; zero = none. */
int stream_abort(struct receive *r, struct xbd_book_receive *note);

#endif
