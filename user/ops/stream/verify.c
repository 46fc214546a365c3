/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/stream/stream.h"
#include "sys/io/file.h"

#define BUFFER_BYTES (8 * STREAM_STEP_MAX)

/* Blocking reads, because a backup server may not allow io_uring. */
static int parse_input(struct cluster *cl, int fd, struct stream *s, uint8_t *buffer,
		       stream_take_fn *take, void *ctx)
{
	size_t held = 0;
	int res = 0;

	while (!res) {
		ssize_t n = file_read_all(fd, buffer + held, BUFFER_BYTES - held);
		struct stream_run run;
		size_t at = 0;

		if (n < 0)
			return FILE_FAIL(cl->why, (int)n, "read", "the stream");
		if (process_is_stopping())
			return cluster_fail(cl, -EINTR, "interrupted");
		if (!n)
			break;
		held += (size_t)n;
		while ((res = stream_parse(s, buffer + at, held - at, &run)) > 0) {
			const int err = take ? take(ctx, &run) : 0;

			if (err)
				return err;
			at += (size_t)res;
		}
		held -= at;
		memmove(buffer, buffer + at, held);
	}
	res = res ?: stream_parse_eof(s, held);
	return res ? cluster_fail(cl, res, "%s", s->why) : 0;
}

int stream_read_header(struct cluster *cl, int fd, struct stream *s)
{
	uint8_t bytes[sizeof(s->header) + XBD_STREAM_CHECK];
	const ssize_t n = file_read_all(fd, bytes, sizeof(bytes));
	struct stream_run run;
	int res;

	if (n < 0)
		return FILE_FAIL(cl->why, (int)n, "read", "the stream");
	if (stream_init(s)) {
		stream_free(s);
		return cluster_fail_memory(cl);
	}
	res = stream_parse(s, bytes, (size_t)n, &run) ?: stream_parse_eof(s, (size_t)n);
	stream_free(s);
	return res < 0 ? cluster_fail(cl, res, "%s", s->why) : 0;
}

int stream_read(struct cluster *cl, int fd, struct stream *s, stream_take_fn *take, void *ctx)
{
	uint8_t *buffer = malloc(BUFFER_BYTES);
	int err = stream_init(s) || !buffer ? cluster_fail_memory(cl)
					    : parse_input(cl, fd, s, buffer, take, ctx);

	stream_free(s);
	free(buffer);
	return err;
}

int stream_verify(struct cluster *cl, int fd, struct stream *s)
{
	return stream_read(cl, fd, s, NULL, NULL);
}
