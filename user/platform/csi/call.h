/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * One call. It runs in a process of its own, which may block and need not free memory. Functions
 * return a grpc_code; for an error they leave the message in `why`.
 */
#ifndef XBD_CSI_CALL_H
#define XBD_CSI_CALL_H

#include <stdbool.h>

#include "csi.pb-c.h"
#include "platform/csi/grpc.h"
#include "platform/csi/names.h"

struct settings {
	const char *endpoint;
	const char *registration; /* NULL = no socket for the kubelet's registry */
	const char *api;	  /* the socket of "kubectl proxy"; NULL = not the host's service */
	const char *config;	  /* NULL = xbd's default */
	const char *state_dir;
	bool is_verbose;
};

struct call {
	const struct settings *settings;
	const void *request;
	uint8_t *reply;
	size_t reply_size;
	int exit_status;   /* of the last program; -1 = it did not exit */
	char xbd_code[32]; /* of the last program that failed */
	char why[GRPC_ERROR_MAX];
};

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

__attribute__((format(printf, 2, 3))) void call_explain(struct call *c, const char *fmt, ...);
#define FAIL(c, code, ...) (call_explain(c, __VA_ARGS__), (int)(code))
/* INVALID_ARGUMENT if a field of the request is missing. */
#define REQUIRE(c, is_set, field)                                                                  \
	((is_set) ? 0 : FAIL(c, GRPC_INVALID_ARGUMENT, "%s is required", field))

/* INTERNAL, with the text of errno. */
int call_fail_errno(struct call *c, const char *action, const char *object);
int call_reply(struct call *c, const ProtobufCMessage *message);

/*
 * ABORTED if another call has this lock. It is held until the call and all programs that it has
 * started have ended, even if the driver is restarted meanwhile.
 */
int call_lock(struct call *c, const char *kind, const char *name);

#endif
