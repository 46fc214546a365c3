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
#include "engine/replica/replica.h"
#include "engine/store/background.h"

#define STORE_RUNS 1 /* node_daemon.store_err: the store is being opened or closed */

struct node_daemon {
	struct daemon daemon;
	const struct xbd_conf *conf;
	char listen[XBD_ADDR_TEXT]; /* with port */
	struct io_disk *disk;
	struct store *store;
	struct background background;
	struct replica *replica;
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
	bool net_tried; /* while the store was being opened */
	bool no_space;	/* the storage below the store is full, and the log says so */
	bool hung;	/* the disk completes no requests, and the log says so */
	bool failed;	/* the store is out of service, and the log says so */
	int store_err;	/* how the opening or closing of the store ended, or STORE_RUNS */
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
void node_follow_allow(struct node_daemon *d);

/* opening.c */
extern const struct net_ops node_opening_ops;
/* Has opening taken so long that other hosts should see its progress? */
bool node_opening_needs_net(const struct node_daemon *d);
/* A turn in which only the store has work. */
int node_turn_opening(struct node_daemon *d, bool may_sleep);

/* turn.c */
int node_turn(struct daemon *daemon, bool may_sleep);
extern const struct net_ops node_net_ops;
extern const struct replica_ops node_replica_ops;
/* One line on how packets come in, and why not in a better way; nothing if it was said already. */
void node_log_net(struct node_daemon *d);

/* store.c: after the store was opened; 0 or -ENOMEM. */
int node_store_opened(struct node_daemon *d, uint64_t took_ns);
/* One line on what the store is. */
void node_log_store(const struct node_daemon *d);
/* Called in each turn: logs findings, and drives the background work. */
void node_tend_store(struct node_daemon *d);
/* When that is wanted next. */
uint64_t node_store_deadline(const struct node_daemon *d);

/* The path of the control socket, which may be too long; then the socket. An error is logged. */
int node_plan_admin(struct node_daemon *d);
int node_start_admin(struct node_daemon *d);

#endif
