/* SPDX-License-Identifier: BSD-2-Clause */
/* Writes and parses the stream of proto/stream.md. Sans-I/O: the caller has the buffers. */
#ifndef XBD_STREAM_FORMAT_H
#define XBD_STREAM_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/stream.h"

/* The most that one call writes or needs. */
#define STREAM_STEP_MAX                                                                            \
	(XBD_STREAM_DATA_MAX + 2 * (sizeof(struct xbd_stream_record) + XBD_STREAM_SUM))
#define STREAM_WHY_MAX 160

struct stream_run {
	uint32_t type; /* XBD_STREAM_* */
	uint64_t offset, len;
	const uint8_t *data; /* DATA */
};

/* One direction of one stream. */
struct stream {
	struct xbd_stream_header header;
	uint64_t bytes;		  /* written or parsed */
	uint64_t offset;	  /* in the volume: the end of the last run */
	bool has_ended;		  /* the sum is written or verified */
	char why[STREAM_WHY_MAX]; /* after an error, which is final */

	/* private */
	struct evp_md_ctx_st *sum, *copy;
	struct stream_run zeroes; /* not written yet, because the next run may continue them */
};

/* 0 or -ENOMEM; stream_free follows either. */
int stream_init(struct stream *s);
void stream_free(struct stream *s);

/* These return the number of bytes written to `out`, or -EIO. Magic and version are filled in. */
[[nodiscard]] int stream_write_header(struct stream *s, const struct xbd_stream_header *h,
				      uint8_t *out);
[[nodiscard]] int stream_write_run(struct stream *s, const struct stream_run *run, uint8_t *out);
/* The zeroes that stream_write_run has held back, if any. */
[[nodiscard]] int stream_flush(struct stream *s, uint8_t *out);
[[nodiscard]] int stream_write_end(struct stream *s, uint8_t *out);

/*
 * Parses and verifies the next element, and returns its length: first the header (run->type is 0),
 * then the runs, whose data points into `in`, then XBD_STREAM_END. 0: it needs more bytes.
 * -EBADMSG: damaged; -XBD_EFORMAT: not a stream, or one of another version; -EIO.
 */
[[nodiscard]] int stream_parse(struct stream *s, const uint8_t *in, size_t len,
			       struct stream_run *run);
/* The input has ended with `left` bytes that stream_parse did not take. 0 or -ENODATA. */
[[nodiscard]] int stream_parse_eof(struct stream *s, size_t left);

#endif
