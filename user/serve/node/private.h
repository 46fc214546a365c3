/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the storage daemon. */
#ifndef XBD_NODE_PRIVATE_H
#define XBD_NODE_PRIVATE_H

#include "control/admin/admin.h"
#include "control/admin/keys.h"
#include "sys/config/config.h"
#include "sys/io/daemon.h"
#include "sys/io/disk.h"
#include "sys/net/net.h"
#include "serve/node/node.h"
#include "serve/node/search.h"
#include "engine/health/reopen.h"
#include "engine/replica/replica.h"
#include "engine/store/background.h"
#include "engine/store/shared.h"

#define STORE_RUNS 1 /* node_daemon.store_err: the store is being opened or closed */

/* The store when it last served. `info.boot` is 0 if it never has. */
struct node_last {
	struct store_info info;
	struct io_disk_id id;
	uint64_t device_bytes; /* 0 = a file */
	uint32_t openings;     /* attempts since then that may have written to it */
};

struct node_counters {
	struct replica_counters replica;
	struct store_counters store;
	struct scrub_counters scrub;
	struct io_disk_info disk;
};

/* direct.c */
struct node_direct {
	void *memory; /* NULL = the store's tables are private */
	uint64_t bytes;
	int memory_fd;
	struct shared_head *head; /* while this process holds its lock */
	struct direct_offer *offer;
	uint64_t limits_due_ns; /* when the limits of the disk are read again */
};

struct node_daemon {
	struct daemon daemon;
	const struct xbd_conf *conf;
	char listen[XBD_ADDR_TEXT]; /* with port */
	struct io_disk *disk;
	struct store *store;
	struct background background;
	struct replica *replica;
	struct node_direct direct;
	struct net *net;
	struct admin *admin;
	char admin_path[ADMIN_PATH_MAX];
	struct xbd_keyring keys; /* as they were at the start */
	struct key_watch key_watch, allow_watch;
	char allow[sizeof(((struct conf_node *)NULL)->allow)]; /* in effect */
	uint64_t replica_deadline_ns;
	char net_said[512];	  /* the last line of node_log_net() */
	uint64_t opening_said_ns; /* when the log last said how far the store is */
	uint64_t full_said_ns;	  /* when the log last said that the store is full */
	bool store_open;
	bool serves;	/* the replica gets messages */
	bool net_tried; /* while the store was being opened */
	bool no_space;	/* the storage below the store is full, and the log says so */
	bool hung;	/* the disk completes no requests, and the log says so */
	bool failed;	/* the disk counts as failed, and the log says so */
	int store_err;	/* how the opening or closing of the store ended, or STORE_RUNS */
	struct reopen reopen;
	struct node_last last;
	struct candidate *candidates;
	struct node_counters closed; /* of all earlier openings */
	char why[600];		     /* the store does not serve */
};

/* The `administer` of struct replica_ops. */
void node_administer(void *ctx, const struct xbd_hdr *request, struct xbd_info *info);
/* load.c: puts struct xbd_load into the reply. */
void node_report_load(struct node_daemon *d, struct xbd_info *info);

static inline uint64_t node_now(const struct node_daemon *d)
{
	return daemon_now(&d->daemon);
}

/* allow.c: called in each turn. */
void node_follow_keys(struct node_daemon *d);
void node_follow_allow(struct node_daemon *d);

/* service.c: these run the loop until they are done, and log their errors. */
int node_open_store(struct node_daemon *d);
/* For a store that has failed. Returns when it serves again, or the daemon has to stop. */
int node_reopen_store(struct node_daemon *d);
/* Closes the store if it is open, and frees the replica and the disk. */
int node_close_store(struct node_daemon *d);
int node_start_replica(struct node_daemon *d);

/* direct.c: before the store is opened; once it serves; before it is closed or reopened. */
void node_share_tables(struct node_daemon *d, const char *path);
void node_offer_reads(struct node_daemon *d);
void node_withdraw_reads(struct node_daemon *d);
/* In each turn while there is an offer. */
void node_update_offer(struct node_daemon *d);
/* With the memory of its tables. */
void node_free_store(struct node_daemon *d);

/* opening.c */
/* What the node is doing while its store does not serve. */
const char *node_opening_step(const struct node_daemon *d, uint32_t *percent);
extern const struct net_ops node_opening_ops;
/* Has opening taken so long that other hosts should see its progress? */
bool node_opening_needs_net(const struct node_daemon *d);
/* A turn in which at most the store has work. It sleeps no longer than `until`. */
int node_turn_opening(struct node_daemon *d, uint64_t until);

/* turn.c */
int node_turn(struct daemon *daemon, bool may_sleep);
/* An error is logged. */
int node_start_net(struct node_daemon *d, bool is_opening);
extern const struct replica_ops node_replica_ops;
extern const struct net_ops node_net_ops;
/* One line on how packets come in, and why not in a better way; nothing if it was said already. */
void node_log_net(struct node_daemon *d);

/* store.c: after the store was opened; 0 or -ENOMEM. */
int node_store_opened(struct node_daemon *d, uint64_t took_ns);
void node_log_findings(struct node_daemon *d);
/* One line on what the store is. */
void node_log_store(const struct node_daemon *d);
/* Called in each turn: logs findings, and drives the background work. */
void node_tend_store(struct node_daemon *d);
/* When that is wanted next. */
uint64_t node_store_deadline(const struct node_daemon *d);

/* The path of the control socket, which may be too long; then the socket. An error is logged. */
int node_plan_admin(struct node_daemon *d);
int node_start_admin(struct node_daemon *d);
/* Since the start of the daemon. */
struct node_counters node_count(const struct node_daemon *d);

#endif
