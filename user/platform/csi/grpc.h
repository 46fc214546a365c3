/* SPDX-License-Identifier: BSD-2-Clause */
/* The server side of one gRPC connection, for unary calls. Sans-I/O. */
#ifndef XBD_CSI_GRPC_H
#define XBD_CSI_GRPC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "platform/csi/spec.h"

#define GRPC_MESSAGE_MAX 65536u /* bytes of a request */
#define GRPC_STREAMS_MAX 128u	/* calls in flight on a connection */
#define GRPC_PATH_MAX	 96u
#define GRPC_ERROR_MAX	 1024u /* longer error messages are truncated */

struct grpc;

/* Valid during the callback. */
struct grpc_request {
	struct grpc *connection;
	int32_t stream;
	const char *path; /* "/PACKAGE.SERVICE/METHOD" */
	const uint8_t *message;
	size_t size;
};

typedef void grpc_request_fn(void *ctx, const struct grpc_request *request);

/* NULL = out of memory. */
struct grpc *grpc_new(grpc_request_fn *on_request, void *ctx);
void grpc_free(struct grpc *g);

/* Returns false if the connection must be closed. */
bool grpc_receive(struct grpc *g, const uint8_t *bytes, size_t size);
/* Bytes to send, valid until grpc_sent(). 0 = none; negative = close the connection. */
ssize_t grpc_pending(struct grpc *g, const uint8_t **bytes);
void grpc_sent(struct grpc *g, size_t size);

/*
 * Completes a call, during the callback or later. `data` is the reply for GRPC_OK, and otherwise
 * the error message. Does nothing if the client has canceled the call.
 */
void grpc_reply(struct grpc *g, int32_t stream, int code, const void *data, size_t size);

#endif
