/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Watches what the cluster's records say about the volume's nodes, size and limits: they may be
 * changed by a command here or on another host, or by a new copy of their directory. A directory is
 * read once in a second, and seldom while the volume rests; etcd tells of changes. A thread of its
 * own does that: when their file system or server hangs, the volume stays in use. It also keeps
 * this host's last copy of what is in etcd up to date, and takes requests that come by etcd.
 */
#ifndef XBD_VOLUME_RECORD_WATCH_H
#define XBD_VOLUME_RECORD_WATCH_H

#include "volume/plan.h"
#include "volume/relay.h"
#include "sys/io/loop.h"

struct record_watch;

/* They run in the loop. */
struct record_watch_ops {
	/* The record of this node has changed. */
	void (*node)(void *ctx, const struct volume_node *node);
	/* The volume is larger than before. numbers_reused: the cluster gives out numbers of shards
	 * for the second time. NULL = of no interest. */
	void (*grown)(void *ctx, const struct volume_plan *plan, bool numbers_reused);
	/* The rate limits have changed. Only if `grown` is set. */
	void (*limits)(void *ctx, const struct rate_limits *limits);
	/* A command on another host asks for something. */
	relay_fn *request;
};

/* Changes are counted from args->nodes on. 0 or negative errno. */
int record_watch_start(struct record_watch **out, struct loop *l, const struct volume_config *args,
		       const struct record_watch_ops *ops, void *ctx);
/* One more node to watch. w may be NULL, here and below. */
void record_watch_add(struct record_watch *w, const struct volume_node *node);
void record_watch_set_rest(struct record_watch *w, bool rests);
/* As by meta_volume_digest(), if ops->grown is set; 0 = not read yet. A change wakes the loop. */
uint32_t record_watch_digest(const struct record_watch *w);
/* As node_addresses.find_store, by the metadata as it was last read. */
int record_watch_find_store(struct record_watch *w, const struct xbd_uuid *store,
			    char name[XBD_NAME_MAX + 1]);
/* Read a directory now. */
void record_watch_wake(struct record_watch *w);
void record_watch_stop(struct record_watch *w);

#endif
