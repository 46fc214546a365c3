/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Watches what the metadata says about a volume's nodes, size and limits: they may be changed by a
 * command here or on another host, or by a new copy of its directory. A directory is read once a
 * second, and seldom while the volume is idle; etcd reports changes. One thread does that for all
 * volumes of a hub: when the file system or server hangs, they stay in use. It also keeps this
 * host's last copies of what is in etcd up to date, and takes requests that come by etcd.
 *
 * None of these functions blocks, except record_thread_free.
 */
#ifndef XBD_VOLUME_RECORD_WATCH_H
#define XBD_VOLUME_RECORD_WATCH_H

#include "volume/plan.h"

struct record_watch;

/* They run in the loop, which then wakes the volume's task. They must not stop a watch. */
struct record_watch_ops {
	/* The record of this node has changed. */
	void (*node)(void *ctx, const struct volume_node *node);
	/* The volume is larger than before. numbers_reused: the cluster gives out numbers of shards
	 * for the second time. NULL = of no interest. */
	void (*grown)(void *ctx, const struct volume_plan *plan, bool numbers_reused);
	/* The rate limits have changed. Only if `grown` is set. */
	void (*limits)(void *ctx, const struct rate_limits *limits);
	/* The record has a book. It is repeated with any other news. Only if `grown` is set. */
	void (*book)(void *ctx);
	/* A command on another host sends a request (control/meta/relay.h). Returns a new
	 * reference. NULL = no reply: this process does not own the volume. */
	json_t *(*request)(void *ctx, const json_t *request);
};

/* What the other site of a mirror has replied after a boot. */
struct boot_news {
	struct intent_asked asked;
	bool lacks_manager;
	bool is_queued; /* a manager is getting replies for other mirrors */
};

/* Sets vol->records; `vol` is the ctx. Changes count from vol->cfg on. 0 or negative errno. */
int record_watch_start(struct volume *vol, const struct record_watch_ops *ops);
/* One more node to watch. w may be NULL, here and below. */
void record_watch_add(struct record_watch *w, const struct volume_node *node);
void record_watch_set_rest(struct record_watch *w, bool rests, bool stands_by);
/* As by meta_volume_digest(), if ops->grown is set; 0 = not read yet. A change wakes the task. */
uint32_t record_watch_digest(const struct record_watch *w);
/* The last attempt to read the metadata has failed. */
bool record_watch_is_failing(struct record_watch *w);
/* As node_addresses.find_store, by the metadata as it was last read. */
int record_watch_find_store(struct record_watch *w, const struct xbd_uuid *store,
			    char name[XBD_NAME_MAX + 1]);
/* Read a directory now. */
void record_watch_wake(struct record_watch *w);
/* Begins to poll for the boot_news of this mirror; NULL ends that. */
void record_watch_poll_boot(struct record_watch *w, const struct xbd_uuid *mirror);
/* Zeroes until the metadata has been read. */
struct boot_news record_watch_boot_news(struct record_watch *w);
void record_watch_stop(struct record_watch *w);

/* For hub_free, after all watches have stopped. Waits a second at most. NULL is fine. */
void record_thread_free(struct record_thread *t);

#endif
