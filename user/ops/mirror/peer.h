/* SPDX-License-Identifier: BSD-2-Clause */
/* The connection to `xbd mirror serve` at the other site, and the rounds that use it. */
#ifndef XBD_OPS_MIRROR_PEER_H
#define XBD_OPS_MIRROR_PEER_H

#include "ops/mirror/catalog.h"
#include "ops/mirror/login.h"
#include "ops/mirror/request.h"
#include "ops/mirror/side.h"

/* Of one round. */
struct share {
	uint64_t limit;	  /* bytes per second for this host's streams to the site; 0 = none */
	uint64_t unpaced; /* bytes since the last wait */
	int64_t review_ms, slice_ms;
	bool has_yielded; /* it was ended to wait for a turn among the long rounds */
};

/* Starts zeroed, except for side. */
struct peer {
	struct side *side;
	struct process_link link; /* pid 0 = not connected */
	int64_t unlock_ms;	  /* when to release the site's volumes */
	unsigned timeout_ms;	  /* for a reply; 0 = the default */
	char reply_start;	  /* peer_take_heartbeats has read it; 0 = none */

	struct route route; /* open while it is connected */
	struct login login;
	int64_t connected_ms;
	struct route queue; /* open during the turn of a manager's round */
	struct share share;

	/* For the next request. */
	struct mirror_subject subject;
	struct xbd_uuid base[XBD_GROUP_MAX];

	char awaited[XBD_NAME_MAX + 1]; /* after -EAGAIN: the parent that a clone waits for */

	/* From the last reply. */
	unsigned missing; /* by index: volumes that have not joined there */
	enum link_result linked;
	char page[CATALOG_PAGE_TEXT];
	enum xbd_mirror_role role;
	uint64_t generation;
	struct xbd_uuid common, next;
	bool is_dirty;
	int64_t offset[XBD_GROUP_MAX]; /* where each stream of `next` starts; -1 = it has arrived */
};

/* link.c */

int peer_connect(struct peer *p, const struct xbd_book_mirror *m);
/* While a reply is awaited. Fails if the host is dead, and the site has another one. */
int peer_watch_host(struct peer *p, int64_t asked_ms);
/* Has any process found its host dead since it has connected? */
bool peer_host_has_failed(const struct peer *p);
void peer_close(struct peer *p);

/* share.c: before a stream, often during it, and for each output. */

void share_begin(struct peer *p);
int share_review(struct peer *p);
/* Returns the nanoseconds until the next output. */
uint64_t share_pace(struct peer *p, size_t bytes);

/* peer.c */

/* Sends `state` and the site's volumes; connects if need be. */
int peer_send(struct peer *p, enum mirror_verb verb, const struct xbd_book_mirror *state);
/* Never blocks. True: the other site has reported progress since the last call. */
bool peer_take_heartbeats(struct peer *p);
int peer_await_reply(struct peer *p);
int peer_call(struct peer *p, enum mirror_verb verb, const struct xbd_book_mirror *state);
/* While waiting for the other site: keeps the round's lock, and soon frees the volumes. */
int peer_keep_alive(struct peer *p);

/* The snapshots that the other site has of the volume m->index. */
int peer_list(struct peer *p, const struct xbd_book_mirror *m, struct catalog *out);
/* Sets p->base for these volumes, by index. */
int peer_find_bases(struct peer *p, struct xbd_book_mirror m, unsigned volumes);
/* Makes the other site the secondary of this site's locked volumes. */
int peer_create(struct peer *p);

/*
 * transmit.c: a stream of the volume m->index; adds to m->sent. The names are as for stream_send.
 * -ENODATA: a snapshot other than the round's cannot be read, and the connection is useless.
 */
int transmit_stream(struct peer *p, struct xbd_book_mirror *m, const char *snapshot,
		    const char *from);

/* series.c: after VERB_BEGIN, the streams of all volumes. */
int series_send(struct peer *p, struct xbd_book_mirror *m);

/* round.c */

/*
 * Has the other site open its volumes, and confirms this site's state. Fails unless that site is a
 * secondary; -ERR_DIVERGED if both were primary, and then the older one is marked.
 */
int round_greet(struct peer *p);
/* Returns `err`, the result of a request, unless the cause is a secondary that it can replace. */
int round_repair_peer(struct peer *p, int err);
/* After round_greet: finds the common round, and the one to resume. round_run may follow. */
int round_agree(struct peer *p);
/* Completes the round in flight, or else a new one. */
int round_run(struct peer *p);
/* After round_greet: completes the round in flight, if any, and then a new one. */
int round_catch_up(struct peer *p);
/* Loads the site under the lock that gives rounds their turns. round_end follows in any case. */
int round_begin(struct peer *p, const char *volume, unsigned flags);
int round_end(struct peer *p, struct xbd_book_mirror *out, int err);

#endif
