/* SPDX-License-Identifier: BSD-2-Clause */
/* Operations on nodes, and on the metadata as a whole. */
#ifndef XBD_OPS_NODE_NODE_H
#define XBD_OPS_NODE_NODE_H

#include <time.h>

#include "control/commit/commit.h"
#include "control/meta/copy.h"
#include "control/query/nodes.h"

/*
 * Ask the node at n->addr who it is, which must be n->name, and write it into the metadata, which
 * is made if there is none. The rest of *n is filled in. A node that is known gets the new address,
 * unless its store still runs at the old one; replace: it may have a new store as well. Exports on
 * this host are told, and a node that had this address before is looked for.
 */
int node_add(struct cluster *cl, struct meta_node *n, bool replace);
/*
 * Make those nodes known that a list "a,b,10.0.0.3" names by an address which no record has. What
 * else is in the list is for nodes_next(). may_move, for a rebuild: a known node gets the address
 * even if it does not answer at its old one, so that the store may be a clone.
 */
int node_add_listed(struct cluster *cl, const char *list, bool may_move);
/*
 * Checks as node_add_listed without may_move, but registers nothing: *nodes gets the nodes as they
 * would be. *has_new: the list has a new address. nodes_free follows in any case.
 */
int node_preview_listed(struct cluster *cl, const char *list, struct nodes *nodes, bool *has_new);
/* Clears the intents about a store that no node has any more. */
void node_forget_store(struct commit *c, const struct xbd_uuid *store);
/* The record of a node and what it answers itself. */
int node_ask(struct cluster *cl, const char *name, struct meta_node *n, struct xbd_info *info);

/* remove.c: forget a node that no volume lies on; with `force`, also one with a last good copy. */
int node_remove(struct cluster *cl, const char *name, bool force);

/* backup.c: backups of the metadata. */

int backup_save(struct cluster *cl, const char *path, struct meta_count *n);
/*
 * Before `snapshot` replaces the backup at `path`. If that is of another cluster, or has names that
 * a rebuild has lost, it is copied to PATH.former-TIME.
 */
int backup_keep_former(struct cluster *cl, struct meta *snapshot, const char *path);
/* The same with a snapshot of all the metadata that was begun at that time; 0 = status
 * need not know of this backup. */
int backup_save_snapshot(struct cluster *cl, struct meta *snapshot, time_t taken, const char *path,
			 struct meta_count *n);
int backup_restore(struct cluster *cl, const char *path, bool force, struct meta_count *n);

/* maintenance.c: a machine is taken down on purpose: the manager leaves the replicas of its nodes
 * where they are.
 */

struct maintenance {
	const char *node; /* stands for all nodes of its machine */
	bool end, force, dry_run;
	bool is_restart; /* the nodes return at once, so an opening may wait for them */
	/* Results: new arrays of names, also after an error. */
	json_t *nodes;	    /* of the machine */
	json_t *stopped;    /* volumes that cannot be served without them */
	json_t *lagging;    /* volumes of the machine that have a replica to resync */
	json_t *members;    /* of etcd, on the machine */
	bool ends_quorum;   /* of etcd */
	bool follows_crash; /* a stopped volume was not opened since a crash of other nodes */
};

/* Changes nothing if a volume or etcd would stop, unless forced; that is no error. */
int maintenance_change(struct cluster *cl, struct maintenance *m);

/* rebuild.c: the records are made anew, or corrected, by what the stores hold. */

struct rebuild_request {
	const char *nodes; /* "ADDRESS,...": nodes to add to those of the records; may be NULL */
	const char *names; /* "OLD=NEW,...": OLD is a volume's name or UUID; may be NULL */
	bool force;	   /* do without a majority, unknown nodes, or proof of the names */
	bool awaits_nodes; /* more will be added: spare their shards, and note no failed volume */
	/* For each volume. what: "unchanged", "corrected", "found", "renamed", "deleted", "failed".
	 */
	void (*tell)(void *ctx, const struct meta_volume *v, const char *what);
	void *ctx;
};

/* A volume that fails is noted, and the others are done; the result is an error then. */
int cluster_rebuild(struct cluster *cl, const struct rebuild_request *request);
/* The name of a volume whose real name is not known. */
void rebuild_make_name(const struct xbd_uuid *volume, char name[XBD_NAME_MAX + 1]);

/* class.c. class: or CLASS_NONE. The manager and xbd rebalance move the replicas. */
int node_set_class(struct cluster *cl, const char *name, const char *class);
/*
 * stop_waiting.c: the volumes that wait for this absent node after a crash of others open without
 * it. Appends their names to the array.
 */
int node_stop_waiting(struct cluster *cl, const char *name, json_t *volumes);

#endif
