/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Watches what the cluster's records say about the nodes of the volume: they may be changed by a
 * command here or on another host, or by a new copy of their directory. A directory is read once in
 * a second, and seldom while the volume rests; etcd tells of changes. A thread of its own does
 * that: when their file system or server hangs, the volume stays in use. It also keeps this host's
 * last copy of what is in etcd up to date.
 */
#ifndef XBD_CLIENT_RECORD_WATCH_H
#define XBD_CLIENT_RECORD_WATCH_H

#include "client/client.h"
#include "io/loop.h"

struct record_watch;

/* The record of this node has changed. Runs in the loop. */
typedef void record_watch_fn(void *ctx, const struct client_node *node);

/* Changes are counted from args->nodes on. 0 or negative errno. */
int record_watch_start(struct record_watch **out, struct loop *l, const struct client_config *args,
		       record_watch_fn *fn, void *ctx);
/* One more node to watch. w may be NULL, here and below. */
void record_watch_add(struct record_watch *w, const struct client_node *node);
void record_watch_set_rest(struct record_watch *w, bool rests);
void record_watch_stop(struct record_watch *w);

#endif
