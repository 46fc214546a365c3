/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An open volume behind the block layer: the coordinator, its datapath, and the storage nodes. It
 * runs on the event loop of its user, the export daemon or libxbd. Nothing above it calls co_*.
 *
 *   volume          startup, shutdown, and the steps of a loop iteration
 *   stop            waits for lagging replicas before the volume closes
 *   plan            the volume's metadata; opener: the ways to open it
 *   request_queue   fails requests that wait too long for a quorum
 *   hub             the network that the volumes of a loop share; lane: what arrives there
 *   transport       messages between the coordinator and the nodes
 *   nodes           the storage nodes; node_address: their addresses
 *   record_watch    metadata changes while the volume is open, by one thread for a hub
 *   growth          the volume grows while it is open
 *   handover        sans-I/O: the volume moves between hosts; standby drives it, with standby_query
 *   book            drives the ledger: snapshots, keys
 *   writers         the book's table of remote writers
 *   mirror_gate     clients wait after a boot for the other site's reply; boot_watch reads it
 *   snapshot        a snapshot is served in place of the volume, by reader and view_lookup
 *   base            the snapshot that a clone or a rollback reads from
 *   resume          an owner returns after the volume was opened without clients
 *   moves           replicas move to other nodes
 *   state           queries and logging; event_log: log messages for the coordinator's events
 *   status          replies on the control socket
 */
#ifndef XBD_VOLUME_H
#define XBD_VOLUME_H

#include "control/admin/admin.h"
#include "control/admin/keys.h"
#include "volume/handover.h"
#include "volume/hub.h"
#include "volume/node_address.h"
#include "volume/opener.h"
#include "volume/request_queue.h"
#include "sys/config/config.h"
#include "engine/coordinator/closing.h"
#include "engine/coordinator/standby.h"
#include "sys/io/log.h"
#include "sys/io/loop_task.h"
#include "sys/keys/cipher.h"
#include "sys/net/net.h"

#define VOLUME_WHY_MAX	 1024
#define VOLUME_SUMMON_MS 10000u /* how long a standby tries to get the volume when told to */

struct reader;
struct view_plan;
struct volume_plan;

struct volume_node {
	char name[XBD_NAME_MAX + 1];
	struct sockaddr_storage addr; /* with port */
	socklen_t addr_len;
	char more[XBD_MORE_TEXT];
	struct xbd_uuid store; /* zero: not known */
};

/* Everything is borrowed until volume_close. */
struct volume_config {
	const struct xbd_conf *conf; /* all but the groups `node` and `metrics` is used */
	/* NULL = it has one of its own, whose turn is part of volume_receive and volume_send. */
	struct hub *hub;
	struct loop_task *task; /* runs its steps; NULL = they run in every turn */
	enum volume_opener opener;
	const char *volume;    /* name */
	struct xbd_uuid uuid;  /* of the volume */
	uint64_t size;	       /* bytes, multiple of XBD_BLOCK_SIZE */
	uint32_t sector_size;  /* see base/sector.h */
	uint32_t padding;      /* likewise; `size` includes it */
	uint32_t shard_blocks; /* as in struct co_config */
	const struct volume_node *nodes;
	uint32_t nnodes;		      /* 1..CO_NODES_MAX */
	const struct co_shard_config *shards; /* node[]: index into nodes, XBD_SLOT_NONE = none */
	uint32_t nshards;
	const struct view_plan *snapshot; /* it is read instead of the volume, without shards */
	const char *program;		  /* the name of its user, unless that is an export */
	bool read_only;
	bool is_clone;			   /* it is not served before its book has a head */
	const struct volume_key *key;	   /* NULL = none; only volume_open reads it */
	struct rate_limits limits;	   /* when it is opened */
	uint32_t channels_max;		   /* as in struct blk_config */
	size_t buffer_bytes;		   /* its mem_bytes */
	bool only_checks, yields_at_first; /* as in struct co_config */
	bool receives;	/* for `xbd receive`: its unfinished work does not keep this client out */
	bool takes_use; /* as by co_use_take(), before any client */
	bool is_raw;	/* of an encrypted volume without its key: data is ciphertext */
	/* Whoever may not make the control socket does without: no error. */
	bool admin_optional;
	bool no_admin;	       /* no control socket */
	bool standby_named;    /* the record names this host */
	uint32_t standby_rank; /* its place there, or the one behind all that are named */
	uint32_t free_epoch;   /* as in co_standby_take_if_free; 0 = a standby watches first */
	bool is_steady;	       /* see volume_set_steady */
	uint32_t digest;       /* of the record, as by meta_volume_digest() */
	bool is_cached;	       /* that record may be from this host's cached copy */
};

static inline bool volume_names_host(const struct volume_config *cfg)
{
	return cfg->standby_named || (opener_is_on_demand(cfg->opener) && !cfg->standby_rank);
}

/* Callbacks must not call the volume. A program and maintenance have only the first two. */
struct volume_ops {
	void (*log)(void *ctx, bool warning, const struct log_subject *about, const char *text);
	/* After each loop iteration of volume_stop; false ends its wait. May be NULL. */
	bool (*continue_stop)(void *ctx);
	/* This host owns `epoch` of the first shard, and no store has changed in it yet. `before`
	 * is the last epoch in which a store was synced. One shard is enough: a writer needs all.
	 */
	void (*owned)(void *ctx, uint32_t before, uint32_t epoch);
	/* Add to the answers "status" and "stats" of the control socket. */
	void (*add_status)(void *ctx, json_t *answer);
	void (*add_stats)(void *ctx, json_t *answer);
	/* False: a status that can wait should be asked for again soon. May be NULL. */
	bool (*is_status_ready)(void *ctx);
	/* Cheap: may add_status report a device that serves no I/O? May be NULL. */
	bool (*is_stalled)(void *ctx);
	/* Before the snapshot `id`: has the host write back what it caches of the volume. Called
	 * while it returns -EINPROGRESS, which ends after `ms` with -ETIMEDOUT. May be NULL. */
	int (*sync)(void *ctx, const struct xbd_uuid *id, uint64_t ms);
	/* Answers the command "frontend", like struct admin_handler. May be NULL. */
	json_t *(*control)(void *ctx, const json_t *req);

	/* Only volume_run_standby calls the rest. */
	/* The volume is served, for the first time or again. */
	void (*acquired)(void *ctx, const struct handover_verdict *verdict);
	/* A standby has learned that its writers are old ones. */
	void (*overwritten)(void *ctx, const struct handover_verdict *verdict);
	/* As in struct handover_hooks. */
	bool (*is_pinned)(void *ctx);
	bool (*has_device)(void *ctx);
	bool (*has_shared_device)(void *ctx);
	/* What a standby waits for, and whether that is normal. NULL: it owns the volume. */
	void (*waiting)(void *ctx, bool well, const char *text);
};

struct volume_standby {
	uint64_t since_ns;
	uint64_t waiters_ns;	     /* since when clients have been waiting; 0 = none are */
	uint64_t wants_unused_until; /* a command has requested the volume if it is unused */
	uint64_t look_up_at;	     /* when the metadata may be read again */
	struct volume_plan *plan;    /* the result; NULL = the caller's is in use */
	uint64_t check_at;	     /* ... and when it may be checked for a deletion */
	bool is_dropped;	     /* a store no longer has the first shard */
	uint32_t digest;	     /* of the metadata in use */
	bool reloaded;		     /* because the stores were newer than the metadata */
	bool announces;		     /* it has just handed over, and reloads the metadata next */
	bool reported_well;
	const char *reported;
	bool has_checked_name;
	struct standby_query *query; /* NULL = none is pending */
	uint64_t query_ns;	     /* when it began */
};

struct volume_resume {
	enum { RESUME_OFF, RESUME_ARMED, RESUME_CHECKING, RESUME_REOPENING } state;
	uint32_t epoch; /* of the first shard: the last one that this process owned */
	/* What the stores have reported of later epochs. */
	bool was_used, was_maintained, has_moved;
	bool may_reopen; /* they have said enough */
	uint64_t fenced_ns, query_at;
	uint32_t fenced_shard, fenced_by; /* for the log */
	uint64_t retired;		  /* by node: it has dropped the first shard */
};

/* Owner: use.c */
struct volume_use {
	uint64_t closing;   /* the word that closes this process's last epoch; 0 = it had none */
	uint64_t reported;  /* the word of the last report; 0 = XBD_WANT_DONE ... */
	uint64_t confirmed; /* ... and the nodes that have replied to it */
	uint64_t send_at;   /* 0 = that report has ended */
	uint64_t until;
	bool has_client;   /* the present coordinator has served one */
	bool was_attached; /* this host has had a client since it last reported none */
	bool clients_stay, is_ending;
};

enum gate_state { GATE_NONE, GATE_PROBING, GATE_WAITING, GATE_OPEN, GATE_DIVERGED };

struct volume_gate {
	enum gate_state state;
	bool is_suspended, has_diverged;
	uint64_t generation;	      /* of the mirror */
	uint64_t since_ns, due_ns;    /* 0 = none */
	uint64_t heard_ns, served_ns; /* the last message with a quorum; the same while open */
	uint64_t replied, uptime_ms[CO_NODES_MAX]; /* by node */
	uint64_t booted_ms;			   /* the uptime of the stores at since_ns */
};

struct ledger;
struct reader;
struct record_watch;

struct volume {
	const struct volume_config *cfg;      /* points to the next */
	struct volume_config config;	      /* size and shards as they are now */
	struct co_shard_config *grown_shards; /* of `config`, once it has grown */
	uint64_t grown_size;		      /* that these shards make up */
	uint64_t wanted_size;		      /* it grows to that; 0 = it does not */
	bool is_outgrown;		      /* only a new opening gets the recorded size */
	const struct volume_ops *ops;
	void *ctx;
	struct loop *loop;
	struct co *co;
	struct ledger *ledger;	 /* lives as long as `co` */
	struct reader *snapshot; /* takes the place of `co` and `ledger` */
	struct reader *base;	 /* NULL = the volume has none */
	bool base_runs;		 /* in maintenance, it starts only with its first request */
	struct hub_member member;
	struct net *net; /* of its lane */
	struct admin *admin;
	char admin_path[ADMIN_PATH_MAX];
	uint64_t admin_at;	 /* when the control socket is to get its new name; 0 = it has it */
	uint64_t summoned_until; /* a command has told the standby to get the volume */
	uint64_t moved_until;	 /* a command that changes its replicas awaits the result */
	uint64_t start_ns;
	uint64_t leave_at;	  /* it has become the secondary of a mirror; 0 = it has not */
	uint64_t poll_due_at;	  /* a command will fetch the result of its change by then */
	bool is_displaced;	  /* another process has asked `xbd mirror serve` to close it */
	uint64_t move_rate;	  /* as in co_limit_moves() */
	char why[VOLUME_WHY_MAX]; /* volume_open has failed: one line */

	/* The storage nodes, by node index. There are never fewer: moves bring new ones. */
	struct volume_node node[CO_NODES_MAX];
	uint32_t nnodes;
	struct node_addresses addresses;
	struct record_watch *records;	       /* NULL = only commands tell of new addresses */
	uint32_t peer[CO_NODES_MAX];	       /* handle of its address, or NODE_ADDRESS_NONE */
	struct volume_node said[CO_NODES_MAX]; /* the last report of each node */
	uint32_t said_peer[CO_NODES_MAX];      /* ... and the handle that its address had then */
	uint8_t node_of_peer[NET_PEERS_MAX];   /* node index by handle; UINT8_MAX = none */

	struct co_closing closing;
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
	int book_state;
	uint64_t book_generation;
	uint8_t silence[CO_NODES_MAX]; /* enum co_silence by node index */
	/* By node index: longest fragments that got through so far, and whether it says that they
	 * do not now. */
	uint32_t frag_len[CO_NODES_MAX];
	bool shorter[CO_NODES_MAX];

	/* From here on, volume_reopen keeps everything. */
	struct blk blk;
	struct hub *hub, own_hub;
	struct loop_task *task;
	struct cipher *cipher; /* NULL = there is no key */
	bool stands_by;	       /* its control socket is of the kind "standby" */
	bool is_parked;	       /* see volume_park */
	struct handover handover;
	struct volume_standby standby;
	struct volume_notice {
		struct lock_holder *notice;
		bool is_set, is_used;
		uint64_t used_until; /* after it has become the owner */
		uint64_t used_at; /* when it reports the clients of this standby; 0 = it has none */
		uint64_t symptoms; /* at the last check */
		uint64_t check_at, diagnose_at;
	} notice;
	struct volume_resume resume;
	struct volume_use use;
	struct volume_gate gate;
	struct volume_writers {
		uint64_t changes; /* the last one's ID */
		bool is_awaited;  /* the block layer holds a request for the table */
		bool has_book;	  /* by the metadata; the stores may lack it yet */
		bool is_owed;	  /* a local client has written before the table was loaded */
	} writers;
	uint64_t epochs_served; /* counts the epochs in which a shard began to serve */
};

/*
 * Make all ready that can fail; *vol is zeroed. No other host is disturbed yet. An error leaves one
 * line in vol->why; volume_close comes after it, too. With a task, volume_listen is left to the
 * caller; otherwise it waits for a moment if the control socket is in use.
 */
int volume_open(struct volume *vol, struct loop *loop, const struct volume_config *cfg,
		const struct volume_ops *ops, void *ctx);
/* Opens the control socket and follows the metadata. Errors as above; it may be repeated. */
int volume_listen(struct volume *vol);
void volume_stop_listening(struct volume *vol);
/* Takes the volume over, or waits or stands by as configured. Requests wait until it is served. */
void volume_start(struct volume *vol);
/* As a standby, it waits 5 s for a silent owner. As the owner, it vacates for no command. */
void volume_set_steady(struct volume *vol, bool is_steady);
/*
 * The one way to close. It starts no more requests, and runs the event loop until every live
 * replica is in sync (engine/coordinator/closing.h). Requests in flight may complete meanwhile; the
 * others never do. The caller then closes its channels, and calls volume_close.
 */
#define VOLUME_STOP_MS	       60000u
#define VOLUME_STOP_AWAITED_MS 10000u /* if clients or a command wait for the next owner */
void volume_stop(struct volume *vol, unsigned timeout_ms);
/*
 * The same in steps, without the event loop. While volume_is_open(), each turn has volume_step and
 * volume_continue_stop, and if the volume is still open, volume_send_stopping for volume_send.
 */
void volume_begin_stop(struct volume *vol, unsigned timeout_ms);
void volume_continue_stop(struct volume *vol, bool may_wait);
uint64_t volume_send_stopping(struct volume *vol);
void volume_close(struct volume *vol);
/* Before it stops: clients wait for this host's next process, so other hosts see it in use. */
void volume_park(struct volume *vol);
/* Before the stop: clients are attached and may return, so the stop is no close. */
void volume_leave_open(struct volume *vol);
/* As co_use_is_own(). */
bool volume_use_is_own(const struct volume *vol);
/* After the stop: no store has confirmed the close. */
bool volume_close_is_lost(const struct volume *vol);
/* A stop would wait for a replica or the book. */
bool volume_is_catching_up(const struct volume *vol);
/* Its record has changed: a directory is read now, as etcd reports that by itself. */
void volume_read_records(struct volume *vol);

/* The steps of a turn, in this order. First, with a hub of its own, messages of nodes. */
void volume_receive(struct volume *vol);
/* Requests that are complete by now get their outcome. */
void volume_step(struct volume *vol);
/*
 * Optional: takes part in handovers, unless it is a program, and resumes. An error is final;
 * vol->why has the cause unless logged. -EIDRM: the volume of this standby was deleted or renamed.
 */
int volume_run_standby(struct volume *vol);
/* What there is for the nodes leaves with the next hub_flush. Returns when its next turn is due. */
uint64_t volume_send(struct volume *vol);
/* Something is ready to be done, so that the turn must not wait for an event. */
bool volume_has_work(const struct volume *vol);

/* A request to change the book, as from the control socket (book.c). */
json_t *volume_handle_book(void *ctx, const json_t *req);
/* `submit` of the block layer. */
void volume_submit(void *ctx, struct co_req *req);
/* The volume is not served yet, or only just, and its stores know more than its record said: close
 * it, look it up and open it again. */
bool volume_is_outdated(struct volume *vol);
#define VOLUME_WHY_OUTDATED "the metadata of the volume is older than its stores"
/* Every shard is open and has a majority of replicas. */
bool volume_is_serving(const struct volume *vol);
/* Requests wait for the book, a rollback, or the reply of a mirror's other site. */
bool volume_holds_clients(const struct volume *vol);
/* That site was promoted: requests fail. */
bool volume_has_diverged(const struct volume *vol);
/* As co_take_space. */
int volume_take_space(struct volume *vol, uint64_t offset, uint64_t bytes);
bool volume_is_fenced(const struct volume *vol);
/* It stands by, and reaches too few nodes to tell whether the volume has an owner. */
bool volume_is_blind(const struct volume *vol);
/* False: it is a standby that may have missed a resize. */
bool volume_knows_size(const struct volume *vol);
/* It is a standby, and has not begun to take the volume. */
bool volume_only_watches(const struct volume *vol);
/* The last epoch in which this process served the shard. */
uint32_t volume_served_epoch(const struct volume *vol, uint32_t index);

/* False after volume_stop, or if a standby could not continue. */
static inline bool volume_is_open(const struct volume *vol)
{
	return vol->co || vol->snapshot;
}

/* Totals over all shards. */
struct volume_replicas {
	uint32_t total, down, suspended_shards;
};
struct volume_replicas volume_count_replicas(const struct volume *vol);
/* False = there is no such shard. */
bool volume_shard_status(const struct volume *vol, uint32_t index, struct co_shard_status *out);

#endif
