/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Work on a cluster: nodes are made known, volumes made, grown, moved and deleted, keys replaced.
 *
 * Nothing here prints or ends the process. A function that fails returns a negative errno or
 * XBD_E*, and then cluster.why has one line for people: what is wrong and what to do about it. What
 * they should know although all went well goes to cluster.note. All calls block; a cluster is used
 * by one thread at a time.
 *
 * From top to bottom, each file calls only those below it:
 *
 *   survey                            collects what health/ diagnoses
 *   manager                           the loop that acts unasked
 *   balance_run                       the same loop for a command: drain, rebalance, replica count
 *   clone                             makes a clone; pins: releases parents that it no longer needs
 *   pin_queue                         concurrent clones are pinned by one request
 *   encryption                        the keys of encrypted volumes
 *   schedule, snapshot                snapshots are taken, deleted and compared
 *   owner                             a volume's owner changes its book
 *   step, replicas                    one step of a plan is carried out
 *   balance                           the plan, by user/placement
 *   maintenance                       whether a machine can be spared
 *   view                              metadata and what the nodes say, as of now
 *   scratch                           temporary volumes on all nodes, for benchmarks
 *   pending, leftovers                what killed commands and absent nodes have left behind
 *   rebuild                           records that are lost or old are made anew
 *   volume, move, node, key_rotation  what is done, a function for each purpose
 *   look_up, reconcile, holdings      a volume's record against what the stores hold
 *   move_export                       the part of a move that the volume's export does
 *   take_over                         failover: standbys, handover, whether a volume is free
 *   lost                              disks that are declared lost
 *   cuts                              which replicas have which snapshots
 *   copies                            what the nodes say of the copies of a volume
 *   view_plan, book_records           snapshots and bases, for their readers
 *   ancestry                          what the books say of clones and parents
 *   book                              a volume's book, read from its stores
 *   plan                              which nodes get the shards of a volume
 *   shards                            making and dropping shards on their nodes
 *   identity                          clones: two stores with one UUID
 *   key_survey                        which node knows which key
 *   nodes                             the nodes that the metadata knows
 *   ask                               questions to nodes, with the keys of this machine
 *   wire_call                         questions to nodes, over UDP
 *   daemons                           questions to the daemons of this host, by their sockets
 *   claim                             locks between commands and managers
 *   cluster                           metadata and texts, for all of them
 */
#ifndef XBD_CLUSTER_H
#define XBD_CLUSTER_H

#include "config/config.h"
#include "meta/meta.h"

#define CLUSTER_WHY_MAX	   1024
#define CLUSTER_PUT_TRIES  20 /* of a record that others change concurrently */
#define CLUSTER_SILENT_MAX 16

struct cluster {
	const struct xbd_conf *conf; /* borrowed: meta, etcd, key_file, run_dir, cluster are used */
	void (*note)(void *ctx,
		     const char *text); /* one line for people; NULL = nobody reads them */
	void *note_ctx;
	struct meta *meta;		  /* from cluster_open on */
	char why[CLUSTER_WHY_MAX];	  /* of the last failure */
	char keys_why[CONF_WHY_MAX + 32]; /* why the key file cannot be used */
	const char *command;		  /* "node drain": shown to those who wait for its locks */
	/* Addresses that did not respond a moment ago: see ask_quickly(). */
	struct sockaddr_storage silent[CLUSTER_SILENT_MAX];
	unsigned nsilent;
	int64_t silent_ms;
	/* The same for book_read(), which also remembers nodes that refuse. */
	struct sockaddr_storage absent[CLUSTER_SILENT_MAX];
	unsigned nabsent;
	int64_t absent_ms;
	/* The export that was last sent export.move_rate. */
	struct xbd_uuid limited_volume;
	int64_t limited_pid;
};

/* Open the metadata, once; create: make the directory if there is none. */
int cluster_open(struct cluster *cl, bool create);
/* A cluster that was never opened is fine. */
void cluster_close(struct cluster *cl);

/* For a child process: opens the metadata anew, and leaves the parent's connection and locks alone.
 */
int cluster_open_in_child(struct cluster *cl);
/* Sleeps, and keeps this process's locks meanwhile. */
void cluster_sleep_ms(struct cluster *cl, unsigned ms);

/*
 * Read a volume's record, edit it and write it back; repeats if another writer was faster. `edit`
 * returns 1 to write, 0 if there is no change, or an error with cl->why.
 */
int cluster_edit_volume(struct cluster *cl, const char *name,
			int (*edit)(struct meta_volume *v, void *ctx), void *ctx);

/* For the files of this library: put the text into cl->why and return err. */
int cluster_fail(struct cluster *cl, int err, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* The same with what the metadata says of its last error. */
int cluster_fail_meta(struct cluster *cl, int err);
void cluster_note(const struct cluster *cl, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

#endif
