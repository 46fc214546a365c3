/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume in use by this process: the coordinator, its network path, and the storage nodes as the
 * cluster's records and the nodes themselves describe them. It runs on its user's event loop, in
 * the thread of that loop. Users are the exporting process (user/export) and the library
 * (user/lib).
 *
 * The files of this directory:
 *   client          start and end, and the steps of a turn
 *   plan            what the cluster's records say about a volume
 *   request_queue   requests that may not wait for ever when the volume is not served
 *   transport       messages of the coordinator to the nodes and back
 *   nodes           the storage nodes; node_address: where each of them is; record_watch: changes
 *                   of the records while the volume is in use
 *   relay           requests of commands on other hosts
 *   serving         whether requests can be done now
 *   growth          the volume grows while it is in use
 *   standby         the volume is left to another host, or taken from one
 *   moves           replicas that move to other nodes
 *   event_log       what the coordinator reports, as lines for people
 *   status          answers on the control socket
 */
#ifndef XBD_VOLUME_H
#define XBD_VOLUME_H

#include "admin/admin.h"
#include "admin/keys.h"
#include "volume/node_address.h"
#include "volume/request_queue.h"
#include "config/config.h"
#include "coordinator/standby.h"
#include "io/log.h"
#include "net/net.h"

#define VOLUME_WHY_MAX	 1024
#define VOLUME_SUMMON_MS 10000u /* how long a standby tries to get the volume when told to */

struct volume_node {
	char name[XBD_NAME_MAX + 1];
	struct sockaddr_storage addr; /* with port */
	socklen_t addr_len;
	struct xbd_uuid store; /* zero: not known */
};

/* Everything is borrowed until volume_close. */
struct volume_config {
	const struct xbd_conf *conf; /* all but the groups `node` and `metrics` is used */
	const char *volume;	     /* name */
	struct xbd_uuid uuid;	     /* of the volume */
	uint64_t size;		     /* bytes, multiple of XBD_BLOCK_SIZE */
	uint32_t shard_blocks;	     /* as in struct co_config */
	const struct volume_node *nodes;
	uint32_t nnodes;		      /* 1..CO_NODES_MAX */
	const struct co_shard_config *shards; /* node[]: index into nodes, XBD_SLOT_NONE = none */
	uint32_t nshards;
	bool read_only; /* said in the status; the user keeps to it */
	/*
	 * Open the volume for moves and repairs only: every other user goes first, which ends this
	 * one by -XBD_EFENCED. Its control socket is of the kind "maintenance".
	 */
	bool maintenance;
	/* Whoever may not make the control socket does without: no error. */
	bool admin_optional;
	bool stands_by;	       /* its control socket is of the kind "standby" */
	bool standby_named;    /* the record names this host */
	uint32_t standby_rank; /* its place there, or the one behind all that are named */
	uint32_t digest;       /* of the record, as by meta_volume_digest() */
};

/* What the client tells its user. Callbacks must not call the client. */
struct volume_ops {
	/* One line for people; vol->about says more. */
	void (*log)(void *ctx, bool warning, const struct log_subject *about, const char *text);
	/* No other owner can have this epoch of a shard any more; `before` is the last one in which
	 * a store was synced. Comes before any store is changed. May be NULL. */
	void (*owned)(void *ctx, uint32_t shard, uint32_t before);
	/* The volume has this size from now on. NULL = it keeps the one that it was opened with. */
	void (*grown)(void *ctx, uint64_t size);
	/* Add to the answers "status" and "stats" of the control socket. */
	void (*add_status)(void *ctx, json_t *answer);
	void (*add_stats)(void *ctx, json_t *answer);
};

struct record_watch;

struct volume {
	const struct volume_config *cfg;      /* points to the next */
	struct volume_config config;	      /* size and shards as they are now */
	struct co_shard_config *grown_shards; /* of `config`, once it has grown */
	uint64_t grown_size;		      /* that these shards make up */
	uint64_t wanted_size;		      /* it grows to that; 0 = it does not */
	const struct volume_ops *ops;
	void *ctx;
	struct loop *loop;
	struct co *co;
	struct net *net;
	struct key_watch key_watch;
	struct admin *admin;
	char admin_path[ADMIN_PATH_MAX];
	uint64_t admin_at;	 /* when the control socket is to get its new name; 0 = it has it */
	uint64_t summoned_until; /* a command has told the standby to get the volume */
	bool returns;		 /* set by the user: it stands by after it was fenced */
	uint64_t start_ns;
	uint64_t move_rate;	  /* as in co_limit_moves() */
	char why[VOLUME_WHY_MAX]; /* volume_open has failed: one line */

	/* The storage nodes, by node index. There are never fewer: moves bring new ones. */
	struct volume_node node[CO_NODES_MAX];
	uint32_t nnodes;
	struct node_addresses addresses;
	struct record_watch *records;	     /* NULL = only commands tell of new addresses */
	uint32_t peer[CO_NODES_MAX];	     /* handle of its address, or NODE_ADDRESS_NONE */
	uint8_t node_of_peer[NET_PEERS_MAX]; /* node index by handle; UINT8_MAX = none */
	uint64_t strangers;		     /* packets from addresses that are no node's */

	struct request_queue queue; /* on_no_quorum = io-error only */
	bool has_queue;
	bool up_to_date; /* the stores have agreed with the record */

	/* What has happened since the coordinator's last step. */
	bool has_input;	    /* requests or messages for it */
	bool phase_changed; /* a shard is served, or is not any more */
	uint64_t asked_at;  /* stores, so that a status is true; 0 = nobody waits for it */

	/* What the log has said. */
	const struct log_subject *about; /* of the lines that come now */
	bool fenced;
	uint8_t silence[CO_NODES_MAX]; /* enum co_silence by node index */
	/* By node index: longest fragments that got through so far, and whether it says that they
	 * do not now. */
	uint32_t frag_len[CO_NODES_MAX];
	bool shorter[CO_NODES_MAX];
};

/*
 * Make all ready that can fail; *vol is zeroed. No other host is disturbed yet. An error leaves one
 * line in vol->why; volume_close comes after it, too.
 */
int volume_open(struct volume *vol, struct loop *loop, const struct volume_config *cfg,
		const struct volume_ops *ops, void *ctx);
/* Open the volume. Requests may be submitted from now on: they wait until it is served. */
void volume_take(struct volume *vol);
/* In its place: open it when it is free. volume_end_standby follows once it is served. */
void volume_stand_by(struct volume *vol, const struct co_standby_config *cfg);
void volume_end_standby(struct volume *vol);
/* No request is unfinished: close the volume, or forget it if this host was fenced. Then it is as
 * after volume_open, and so are errors. */
int volume_leave(struct volume *vol, bool hands_over);
bool volume_is_summoned(const struct volume *vol);
/* Of the volume's record as it was last read; 0 = it has not been read. */
uint32_t volume_record_digest(const struct volume *vol);
/* The end in two steps: what calls from outside need, then the rest. `finished`: no request is
 * unfinished, so that the leases can be given back. */
void volume_stop(struct volume *vol, bool finished);
void volume_close(struct volume *vol);

/* The steps of a turn, in this order. First, after the loop has received, messages of nodes. */
void volume_receive(struct volume *vol);
/* Requests that are complete by now get their outcome. */
void volume_step(struct volume *vol);
/* What there is for the nodes leaves. Returns when the next turn is due. */
uint64_t volume_send(struct volume *vol);
/* Something is ready to be done, so that the turn must not wait for an event. */
bool volume_has_work(const struct volume *vol);

/* As co_submit(). */
void volume_submit(struct volume *vol, struct co_req *req);
/* The volume is not served yet, or only just, and its stores know more than its record said: close
 * it, look it up and open it again. */
bool volume_is_outdated(struct volume *vol);
#define VOLUME_WHY_OUTDATED "the stores know more of the volume than its record says"
/* Every shard is open and has a majority of replicas. */
bool volume_is_serving(const struct volume *vol);

#endif
