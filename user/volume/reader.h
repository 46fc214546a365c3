/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Runs the reader of a snapshot (view/view.h) on an event loop: in an export of the snapshot, in an
 * open volume for its base, or in a command. A thread reads the metadata and the books whenever the
 * stores seem to have changed, so the loop never blocks.
 */
#ifndef XBD_VOLUME_READER_H
#define XBD_VOLUME_READER_H

#include "control/query/view_plan.h"
#include "sys/io/loop_call.h"
#include "sys/keys/cipher.h"
#include "sys/net/net.h"

struct co_lane;
struct reader;

/* Borrowed until reader_close, except for `plan` and `base`. */
struct reader_config {
	const struct xbd_conf *conf;
	struct loop *loop;
	struct loop_calls *calls; /* NULL: its own, for which reader_close waits a second at most */
	struct loop_task *task;	  /* is woken by a look-up or a window; may be NULL */
	/* Its owner passes messages to reader_receive, and flushes. NULL: a UDP socket of its own.
	 */
	struct net *net;
	struct co_lane *lane; /* the windows that the users of `net` share; NULL = none */
	/* One of these two, which is copied. Requests wait until the thread has looked up a base.
	 */
	const struct view_plan *plan;
	const struct xbd_book_base *base;
	struct cipher *cipher; /* NULL: blocks are returned as stored */
	uint32_t timeout_ms;   /* as in struct view_config */
	void (*log)(void *ctx, bool warning, const char *text); /* may be NULL */
	uint64_t *serial;					/* as in struct view_config */
	/* With a shared `net`: a volume keeps the addresses of this peer. May be NULL. */
	bool (*is_peer_taken)(void *ctx, uint32_t peer);
	void *ctx;
};

/* An error leaves one line in `why`. */
int reader_open(struct reader **out, const struct reader_config *cfg, char *why, size_t why_size);
/* Unfinished requests end with -XBD_ECLOSED. NULL is fine. */
void reader_close(struct reader *r);

/* As view_submit. Requests fail with -XBD_ENOTFOUND once the snapshot has been deleted. */
void reader_submit(struct reader *r, struct co_req *req);
/* With a shared net, for a message for which view_is_reply() holds: as in view.h. */
bool reader_awaits(struct reader *r, const struct xbd_msg *m);
bool reader_is_asking(const struct reader *r, uint32_t peer);
void reader_receive(struct reader *r, const struct xbd_msg *m);
/* Once in each turn, after messages were received and before the flush. Calls `done`.
 * With a socket of its own, it does these two itself. */
void reader_step(struct reader *r);
/* When reader_step is due; 0 = now. */
uint64_t reader_deadline(const struct reader *r);
/* For a command whose reader has its own socket: one whole turn of the loop, which may wait. */
int reader_turn(struct reader *r);

struct view_status reader_status(const struct reader *r);
/* By node index, VIEW_NODES_MAX of them: the handles that it uses, else UINT32_MAX. */
const uint32_t *reader_peers(const struct reader *r);
/* The name of the node with this index; "" = none. */
const char *reader_node_name(const struct reader *r, uint32_t node);
/* Why requests fail or wait, in one line; "" = they do not. */
const char *reader_why(struct reader *r);
/* For net_ops.path_changed. */
void reader_ignore_change(void *ctx, uint32_t peer, bool has_new_address);

#endif
