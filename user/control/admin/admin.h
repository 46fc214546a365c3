/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The control socket of a daemon: RUN_DIR/KIND-NAME.sock, mode 0600. A client sends one line of
 * JSON
 * {"cmd":"status"} and gets one line of JSON back, then the connection ends. An error is
 * {"error":"text"}. Server side: on the event loop. Client side: blocking, with a time limit.
 *
 * Every daemon answers at least "status" and "stats" (control/admin/json.h says what stands in
 * them).
 */
#ifndef XBD_ADMIN_H
#define XBD_ADMIN_H

#include <jansson.h>
#include <stddef.h>

#include "sys/io/loop.h"

#define ADMIN_WHY_MAX	      512
#define ADMIN_CLIENTS_MAX     8	   /* connections served at once; more wait */
#define ADMIN_REQUEST_MAX     4096 /* bytes of a request */
#define ADMIN_CALL_TIMEOUT_MS 5000
#define ADMIN_PATH_MAX	      108 /* bytes of a socket address's path with its NUL */
#define ADMIN_PATH_LONG                                                                            \
	"run_dir is too long: the path of the daemon's control socket would exceed 107 "           \
	"characters; set a shorter run_dir"

struct admin;
struct loop_task;

/* What a handler returns that does not know the answer yet: it is called again soon. */
extern json_t *const admin_later;

struct admin_handler {
	const char *cmd;
	/* Returns a new reference, which becomes the answer; NULL = {"error":"out of memory"}.
	 * req: the whole request, borrowed. If a descriptor came with it, that is its member "fd",
	 * also borrowed. */
	json_t *(*fn)(void *ctx, const json_t *req);
};

/* The one of `handlers`, which end with {NULL}, for this command; NULL = there is none. */
const struct admin_handler *admin_find_handler(const struct admin_handler *handlers,
					       const char *cmd);

/* RUN_DIR/KIND-NAME.sock into buf. -ENAMETOOLONG if it does not fit a socket address, which people
 * are told by ADMIN_PATH_LONG. */
int admin_path(char *buf, size_t size, const char *run_dir, const char *kind, const char *name);

/* RUN_DIR, NODE: {"error", "dead"}, for the agent, while a node cannot open its store at its start.
 */
#define ADMIN_FAILURE_PATH "%s/node-%s.failed"

/*
 * Open the socket and serve it. The directory is made if needed (mode 0755). A stale socket is
 * replaced; one that is served by another process is -XBD_EINUSE. handlers: ended by {NULL},
 * borrowed. why gets one line on failure.
 */
int admin_open(struct admin **out, struct loop *l, const char *path,
	       const struct admin_handler *handlers, void *ctx, char *why, size_t why_size);
/* Wakes the task after each call of a handler. */
void admin_set_task(struct admin *a, struct loop_task *task);
/* Removes the socket and returns at once. Not from one of its handlers. NULL is fine. */
void admin_close(struct admin *a);

/*
 * Client: ask `cmd` at `path`. 0: *out is a new reference, the answer. Otherwise negative errno,
 * -ECONNREFUSED / -ENOENT (nobody serves it), -ETIMEDOUT (does not answer), -EPROTO (bad answer or
 * {"error":..}); why gets one line.
 */
int admin_call(const char *path, const char *cmd, json_t **out, char *why, size_t why_size);
/* The same with a whole request: {"cmd":..,...}, at most ADMIN_REQUEST_MAX bytes as compact JSON,
 * else -EMSGSIZE. */
int admin_request(const char *path, const json_t *req, json_t **out, char *why, size_t why_size);

/* Client: one of several questions that are asked at the same time. */
struct admin_question {
	const char *path;	 /* of the control socket */
	const json_t *request;	 /* as for admin_request */
	const int *fd;		 /* passed with it; NULL = none */
	json_t *answer;		 /* a new reference; NULL after an error */
	int err;		 /* as admin_request returns it */
	char why[ADMIN_WHY_MAX]; /* if err: one line */
};
/*
 * All of them together take no longer than timeout_ms. They use a quarter of the process's
 * descriptors at most; -EMFILE: daemons that do not reply have held those until the timeout.
 */
void admin_ask(struct admin_question *q, unsigned n, unsigned timeout_ms);

/* Client: 0 if a daemon serves `path`, or an error as of admin_pid. Never waits. */
int admin_probe(const char *path);
/* Client: does a process have this stream socket, of any protocol? Leaves nothing in its backlog.
 */
bool admin_is_bound(const char *path);
/* Client: process id of the daemon that serves `path`, or negative errno. */
int admin_pid(const char *path);

#endif
