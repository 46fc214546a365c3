/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/grpc.h"

#include <endian.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"

#define PREFIX 5u /* before each message: a flag for compression, and the length */

struct stream {
	int32_t id; /* 0 = the slot is free */
	bool is_complete;
	char path[GRPC_PATH_MAX];
	uint8_t *body; /* the request, and later the reply */
	size_t size, sent;
};

struct grpc {
	nghttp2_session *session;
	grpc_request_fn *on_request;
	void *ctx;
	const uint8_t *pending;
	ssize_t npending;
	struct stream streams[GRPC_STREAMS_MAX];
};

static struct stream *find_slot(struct grpc *g, int32_t id)
{
	for (unsigned i = 0; i < GRPC_STREAMS_MAX; i++)
		if (g->streams[i].id == id)
			return &g->streams[i];
	return NULL;
}

static struct stream *find_receiving(struct grpc *g, int32_t id)
{
	struct stream *s = id ? find_slot(g, id) : NULL;

	return s && !s->is_complete ? s : NULL;
}

static nghttp2_nv make_header(const char *name, const char *value)
{
	return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value)};
}

static ssize_t read_reply(nghttp2_session *session, int32_t id, uint8_t *buf, size_t size,
			  uint32_t *flags, nghttp2_data_source *source, void *ctx)
{
	const nghttp2_nv status = make_header("grpc-status", "0");
	struct stream *s = source->ptr;

	size = min_u64(size, s->size - s->sent);
	memcpy(buf, s->body + s->sent, size);
	s->sent += size;
	if (s->sent < s->size)
		return (ssize_t)size;
	*flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
	return nghttp2_submit_trailer(session, id, &status, 1)
		       ? NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE
		       : (ssize_t)size;
}

static int submit_message(struct grpc *g, struct stream *s, const void *data, size_t size)
{
	const nghttp2_nv headers[] = {make_header(":status", "200"),
				      make_header("content-type", "application/grpc")};
	const nghttp2_data_provider provider = {.source.ptr = s, .read_callback = read_reply};
	uint32_t length = htobe32((uint32_t)size);
	uint8_t *body = calloc(1, PREFIX + size);

	if (!body)
		return NGHTTP2_ERR_NOMEM;
	memcpy(body + 1, &length, sizeof(length));
	memcpy(body + PREFIX, data, size);
	free(s->body);
	s->body = body;
	s->size = PREFIX + size;
	return nghttp2_submit_response(g->session, s->id, headers, 2, &provider);
}

static int submit_error(struct grpc *g, int32_t id, int code, const uint8_t *text, size_t size)
{
	char status[12], message[3 * GRPC_ERROR_MAX + 1] = "";
	nghttp2_nv headers[4] = {make_header(":status", "200"),
				 make_header("content-type", "application/grpc")};

	for (size_t i = 0, at = 0; i < size && i < GRPC_ERROR_MAX; i++) {
		bool is_plain = text[i] > ' ' && text[i] <= '~' && text[i] != '%';

		at += (size_t)snprintf(message + at, sizeof(message) - at,
				       is_plain ? "%c" : "%%%02X", text[i]);
	}
	snprintf(status, sizeof(status), "%d", code);
	headers[2] = make_header("grpc-status", status);
	headers[3] = make_header("grpc-message", message);
	return nghttp2_submit_response(g->session, id, headers, 4, NULL);
}

void grpc_reply(struct grpc *g, int32_t stream, int code, const void *data, size_t size)
{
	struct stream *s = find_slot(g, stream);

	if (s &&
	    (code ? submit_error(g, stream, code, data, size) : submit_message(g, s, data, size)))
		(void)nghttp2_submit_rst_stream(g->session, 0, stream, NGHTTP2_INTERNAL_ERROR);
}

static void refuse(struct grpc *g, struct stream *s, int code, const char *why)
{
	s->is_complete = true;
	grpc_reply(g, s->id, code, why, strlen(why));
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *ctx)
{
	struct stream *s = find_slot(ctx, 0);

	if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
		return 0;
	if (!s)
		return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
	s->id = frame->hd.stream_id;
	return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
		     size_t name_size, const uint8_t *value, size_t size, uint8_t flags, void *ctx)
{
	struct stream *s = find_receiving(ctx, frame->hd.stream_id);

	if (s && !strcmp((const char *)name, ":path") && size < sizeof(s->path) &&
	    !memchr(value, 0, size))
		memcpy(s->path, value, size + 1);
	return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
		   size_t size, void *ctx)
{
	struct stream *s = find_receiving(ctx, id);
	uint8_t *body;

	if (!s || !size)
		return 0;
	body = s->size + size <= PREFIX + GRPC_MESSAGE_MAX ? realloc(s->body, s->size + size)
							   : NULL;
	if (!body) {
		refuse(ctx, s, GRPC_RESOURCE_EXHAUSTED, "the request is too large");
		return 0;
	}
	memcpy(body + s->size, data, size);
	s->body = body;
	s->size += size;
	return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *ctx)
{
	struct grpc *g = ctx;
	struct stream *s = find_receiving(g, frame->hd.stream_id);
	uint32_t length = 0;

	if (!s || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
	    !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM))
		return 0;
	s->is_complete = true;
	if (s->size >= PREFIX)
		memcpy(&length, s->body + 1, sizeof(length));
	if (s->size < PREFIX || be32toh(length) != s->size - PREFIX)
		refuse(g, s, GRPC_INTERNAL, "a request must be exactly one message");
	else if (s->body[0])
		refuse(g, s, GRPC_UNIMPLEMENTED, "compression is not supported");
	else
		g->on_request(g->ctx, &(struct grpc_request){g, s->id, s->path, s->body + PREFIX,
							     s->size - PREFIX});
	return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *ctx)
{
	struct stream *s = find_slot(ctx, id);

	if (s) {
		free(s->body);
		*s = (struct stream){0};
	}
	return 0;
}

static int open_session(struct grpc *g)
{
	const nghttp2_settings_entry limit = {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
					      GRPC_STREAMS_MAX};
	nghttp2_session_callbacks *callbacks = NULL;
	nghttp2_option *option = NULL;
	int err = nghttp2_session_callbacks_new(&callbacks) ?: nghttp2_option_new(&option);

	if (!err) {
		nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks,
									on_begin_headers);
		nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
		nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
		nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
		nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
		/* Some clients send the socket's path as :authority, which HTTP forbids. */
		nghttp2_option_set_no_http_messaging(option, 1);
		err = nghttp2_session_server_new2(&g->session, callbacks, g, option);
	}
	nghttp2_option_del(option);
	nghttp2_session_callbacks_del(callbacks);
	return err ?: nghttp2_submit_settings(g->session, 0, &limit, 1);
}

void grpc_free(struct grpc *g)
{
	if (!g)
		return;
	nghttp2_session_del(g->session);
	for (unsigned i = 0; i < GRPC_STREAMS_MAX; i++)
		free(g->streams[i].body);
	free(g);
}

struct grpc *grpc_new(grpc_request_fn *on_request, void *ctx)
{
	struct grpc *g = calloc(1, sizeof(*g));

	if (!g || open_session(g)) {
		grpc_free(g);
		return NULL;
	}
	g->on_request = on_request;
	g->ctx = ctx;
	return g;
}

bool grpc_receive(struct grpc *g, const uint8_t *bytes, size_t size)
{
	return nghttp2_session_mem_recv(g->session, bytes, size) >= 0;
}

ssize_t grpc_pending(struct grpc *g, const uint8_t **bytes)
{
	if (!g->npending)
		g->npending = nghttp2_session_mem_send(g->session, &g->pending);
	*bytes = g->pending;
	if (!g->npending && !nghttp2_session_want_read(g->session) &&
	    !nghttp2_session_want_write(g->session))
		return -1;
	return g->npending;
}

void grpc_sent(struct grpc *g, size_t size)
{
	g->pending += size;
	g->npending -= (ssize_t)size;
}
