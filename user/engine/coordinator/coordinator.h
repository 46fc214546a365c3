/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The coordinator of one open volume: opens its shards, orders and replicates writes, reads from
 * replicas that are known to be current, and repairs replicas that lack something. It is a pure
 * state machine: no system calls, no clock, no allocation but in co_new() and co_grow(). Its caller
 * reports every event, with the time, by one of the functions below; co_deadline() says when
 *co_tick() is due. Time is nanoseconds of one monotonic clock that also counts suspend. The rules,
 *and the invariants that they keep, are in proto/replication.md.
 *
 * What the coordinator wants done leaves by the callbacks in struct co_effects, at once: there is
 * no list of effects that could overflow. A callback does little work (queue a packet, mark a
 * reply) and must not call the coordinator.
 *
 * The parts. Each calls only those below it, and tells those above by what it returns:
 *
 *	coordinator.c  what each message and each tick leads to; submit.c: requests of clients
 *	standby/       waits until the volume is free; an owner is asked for it (standby.h)
 *	compare.c      compares the replicas when a store's scrub requests it
 *	history/       cuts of snapshots are taken, and given to replicas that lack them (history.h)
 *	recovery/      a shard is opened in a new epoch: promises, records, control messages
 *	liveness/      leases; which replicas answer
 *	resync/        replicas that lack something are filled
 *	read/          one replica is asked for blocks, and its answer checked
 *	write/         versions, messages, acknowledgements, free space
 *	state/         all that is known (state.h), and questions on it
 *
 * Where to look when
 *
 *	an acknowledgement comes, in time or late	take_ack() in write/ack.c
 *	a write waits for a replica no longer		co_inflight_leave_out() and its callers
 *	a write needs fewer or other replicas		co_record_make() in recovery/record.c
 *	a write goes to one replica for all		write/relay.c
 *	a node does not answer				take_for_down() in liveness/alive.c
 *	a volume has no requests			liveness/rest.c
 *	a shard has nothing to do			state/awake.h
 *	a trim finds nothing to do			co_trim_start() in read/trim.c
 *	the disk of a node fails			note_disk_failure() in write/ack.c
 *	the disk of a node hangs			check_disk() in liveness/alive.c
 *	a node restarts					co_restart_of_node() in recovery/epoch.c
 *
 * After a restart resolve.c finds what the replica has in common with the others, and resync/ gives
 * it the rest. The table in state/replica.c has the steps of a replica in each epoch.
 */
#ifndef XBD_COORDINATOR_H
#define XBD_COORDINATOR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/pages.h"
#include "engine/coordinator/lane.h"
#include "engine/coordinator/request.h"
#include "engine/core/codec.h"
#include "proto/ackagg.h"
#include "proto/maps.h"

#define CO_NODES_MAX 64u

struct co;

enum co_event {
	CO_EVENT_OPENING,   /* arg: epoch asked for */
	CO_EVENT_SERVING,   /* shard serves; arg: epoch */
	CO_EVENT_SUSPENDED, /* quorum lost: I/O waits; arg: replicas that still give leases */
	CO_EVENT_RESUMED,
	CO_EVENT_FENCED,       /* a newer owner exists: volume closed; arg: its epoch */
	CO_EVENT_REPLICA_UP,   /* slot answers again */
	CO_EVENT_REPLICA_DOWN, /* slot does not answer; sent again if the reason turns out to be
				  another */
	CO_EVENT_SYNCED,       /* slot is synced and counts; arg: epoch */
	CO_EVENT_RESYNCED,  /* slot holds everything again; arg: blocks repaired since it lagged */
	CO_EVENT_BAD_BLOCK, /* slot returned a damaged block; arg: block */
	CO_EVENT_FAILED,    /* slot is out of service: disk error; arg: status */
	CO_EVENT_FULL,	    /* slot has no room for new blocks; arg: 1 = the rest is reserved */
	CO_EVENT_BLANK,	    /* the store in slot does not hold what the record says */
	CO_EVENT_RESTARTED, /* slot started again: asked for its promise in a new epoch */
	CO_EVENT_OLD_COPY,  /* slot was replaced by an older copy of itself: filled anew; arg: start
			     */
	CO_EVENT_GIVEN_UP,  /* opens without slot, which was declared lost; arg 1: from its damaged
			       copy */
	CO_EVENT_MOVED,	    /* slot has left the shard; drops its data when it can be reached */
	/* No other owner can have this epoch any more; arg: the last one before in which a store
	 * was synced for clients. Comes before any store is changed in it. */
	CO_EVENT_OWNED,
	/* The stores that answer lack acknowledged writes: I/O waits; arg: the last served epoch */
	CO_EVENT_WRITES_MISSING,
	/* Only disks from before a declaration of loss answer: I/O waits. */
	CO_EVENT_SUPERSEDED,
	CO_EVENT_AWAITS,      /* I/O waits for slot, which may have the only copy of a write */
	CO_EVENT_HUNG,	      /* slot is bypassed while its disk completes no requests */
	CO_EVENT_RECORD_LOST, /* no reachable replica has a good copy of block `arg` of the book */
	CO_EVENT_DAMAGED,     /* I/O waits, as replicas have lost metadata; arg: slots for --lost */
	/* For the following ones, arg is the first block << 32 | the last one. */
	CO_EVENT_DIFFERS,	  /* the scrub found that slot differs from the other replicas */
	CO_EVENT_WRITE_TORN,	  /* slot dropped writes that only absent stores may have */
	CO_EVENT_WRITE_DISCARDED, /* resync erases such a write from slot */
	CO_EVENT_WRITE_LOST,	  /* ... or one that was certainly acknowledged */
	CO_EVENT_WRITE_UNDONE,	  /* ... or one of which no other store has a trace */
	CO_EVENT_END
};

struct co_cpu_time {
	uint64_t run_ns, wait_ns; /* on a CPU, and waiting for one */
};

struct path_load;

struct co_effects {
	/* Send s to the nodes in node_mask (bit = number of the node, as in co_shard_config.node).
	 * Send a CREATE only if the node is known to have the address: another store there would
	 * be filled in its place. */
	void (*send)(void *ctx, uint64_t node_mask, const struct xbd_send *s);
	/* Something worth a log line and status. slot = XBD_SLOT_NONE if none. */
	void (*event)(void *ctx, enum co_event what, uint32_t shard, uint8_t slot, uint64_t arg);
	/* Ask a node's host whether its daemon runs: co_host. NULL = there is no way to. */
	void (*ping)(void *ctx, uint32_t node);
	/* Bytes that were sent and still wait for this host's link. NULL = not known. */
	uint64_t (*backlog)(void *ctx);
	/* Fills in how node `source` reaches node `target`, all but the slot. False, or NULL: it
	 * does not, and resync data passes this host. */
	bool (*locate)(void *ctx, uint32_t source, uint32_t target, struct xbd_copy_target *out);
	/* Encrypts or decrypts block number `block` of the volume; `in` may be `out`. Only called
	 * with co_config.has_key. */
	void (*crypt)(void *ctx, bool encrypt, uint64_t block, const uint8_t *in, uint8_t *out);
	/* The lowest cut above `after` that the book has for shard `index`; 0 = none. Only called
	 * after co_cuts_changed (history.h). NULL: the volume has no snapshots. */
	uint64_t (*next_cut)(void *ctx, uint32_t index, uint64_t after);
	/* Of the calling thread, since its start. NULL = not known. */
	struct co_cpu_time (*cpu_time)(void *ctx);
	/* Like ping, but sent at once. Returns the time, read afterwards. */
	uint64_t (*probe)(void *ctx, uint32_t node);
	/* The path to a node seems to lose over 1 % of its packets without a queue, or all data.
	 * May be NULL. */
	void (*note_loss)(void *ctx, uint32_t node);
	/* Every 100 ms while data moves to or from a node. May be NULL. */
	void (*note_load)(void *ctx, uint32_t node, const struct path_load *load);
	/* A shared window may have room: co_tick is due. Also comes during calls of the other users
	 * of co_config.lane. May be NULL without one. */
	void (*wake)(void *ctx);
	/* Answers a READ for a node of this host without that node, by co_receive_direct, and not
	 * from inside. False, or NULL: it is sent. */
	bool (*read_directly)(void *ctx, uint32_t node, const struct xbd_send *request);
};

struct co_shard_config {
	uint32_t id;		 /* shard id, cluster-wide */
	uint32_t blocks;	 /* blocks of the volume in this shard */
	uint8_t node[XBD_SLOTS]; /* node index by replica slot; XBD_SLOT_NONE = slot not used */
	struct xbd_record rec;	 /* the catalogue's record: members, n */
	uint8_t joining; /* slots (bits) that shall become members; rec does not name them yet */
	uint8_t leaving; /* slots of the members that they replace, as many */
	uint8_t lost;	 /* slots whose disks are lost for good: open without them, though what only
			  * they hold is lost, too */
	bool sheds_witness; /* as after co_set_witness() without a node */
	bool raises_gen;    /* rec.gen is new: the stores have the one before */
	uint32_t after;	    /* highest epoch promised so far, if that is known; else 0 */
};

/* When writes are relayed by the nodes. AUTO: while this host's link is loaded. */
enum co_relay_mode { CO_RELAY_AUTO, CO_RELAY_ON, CO_RELAY_OFF };

struct co_config {
	uint64_t size;	       /* volume size, bytes, multiple of XBD_BLOCK_SIZE */
	uint32_t shard_blocks; /* blocks per shard (all but the last), multiple of XBD_RANGE_BLOCKS
				*/
	uint32_t nshards;
	uint32_t shards_spare;		      /* so many more may come by co_grow */
	uint32_t nnodes;		      /* <= CO_NODES_MAX; more may come by co_move */
	const struct co_shard_config *shards; /* copied */
	struct xbd_uuid owner;		      /* random per start */
	uint32_t ops_max;		      /* operations in flight; 0 = 4096 */
	uint32_t version_regions;	      /* whose versions are remembered; 0 = 16384 */
	uint32_t lease_ms;		      /* 0 = 600 */
	uint32_t lease_every_ms;	      /* 0 = 100 */
	uint32_t lease_max_ms;	/* that all wait for after a start; 0 = XBD_LEASE_MAX_MS */
	uint32_t rest_after_ms; /* no requests for that long: does without leases; 0 = 3000 */
	uint32_t rest_every_ms; /* ... and asks whether the stores are there; 0 = 10000 */
	uint32_t rto_min_us;	/* 0 = 2000 */
	uint32_t lag_ms;	/* un-acked that long: go on without this replica; 0 = 1000 */
	uint32_t window_bytes;	/* per replica, un-acked; 0 = 32 MiB */
	uint32_t openings;	/* shards opened at a time; 0 = 32 */
	uint32_t gather_ms;	/* an opening waits for a member that is alive; 0 = 3000 */
	uint32_t behind;    /* writes: an opening waits for no replica that lacks more; 0 = 32 */
	uint64_t prng_seed; /* jitter */
	enum co_relay_mode relay;
	/* For maintenance, without requests of clients. Gives way to every other owner: fenced as
	 * soon as a store has promised an epoch above co_shard_config.after to another one. */
	bool yields;
	bool yields_at_first; /* fenced likewise, but only until it has served the shard */
	bool only_checks; /* no data is written, so an unresponsive owner can resume afterwards */
	bool has_key; /* of an encrypted volume; without it, only its book can be read and written
		       */
	bool books;   /* the volume may have a book, or get one */
	/* Table of aggregated acknowledgements (proto/ackagg.h), shared with the program that
	 * fills it, and with the coordinators of other volumes: XBD_ACKAGG_SLOTS slots, all closed
	 * at first. NULL = every acknowledgement comes by co_receive. */
	struct xbd_ackagg_op *ackagg;
	/* Borrowed: what it shares with other volumes (lane.h). NULL = nothing; a node's number in
	 * that table is then its index. */
	struct co_lane *lane;
	/* With them it returns most of its memory when idle, and forgets its versions. May be NULL.
	 */
	const struct page_ops *pages;
};

/* Counters: X(name, text) */
#define CO_COUNTERS(X)                                                                             \
	X(writes, "write operations completed")                                                    \
	X(reads, "read operations completed")                                                      \
	X(zeroes, "zero and trim operations completed")                                            \
	X(idle_zeroes, "zeroes and trims of unallocated blocks, which sent no message")            \
	X(flushes, "flushes completed")                                                            \
	X(write_bytes, "bytes written")                                                            \
	X(read_bytes, "bytes read")                                                                \
	X(rmw, "read-modify-write operations")                                                     \
	X(rmw_cached, "blocks that read-modify-writes took from the cache")                        \
	X(sends, "messages sent, per replica")                                                     \
	X(retransmits, "operations retransmitted to a replica")                                    \
	X(relayed, "writes sent once and relayed between nodes")                                   \
	X(relay_stalls, "times a relay path was suspended after a retransmission")                 \
	X(split_writes, "writes sent separately to a slow replica")                                \
	X(partials, "operations that a replica received only in part")                             \
	X(read_retries, "reads retried on the same or another replica")                            \
	X(hedged_reads, "reads that moved to another replica because the reply was late")          \
	X(direct_reads, "requests for data that were read from a local disk without its node")     \
	X(indirect_reads, "requests for data that were sent to a local node")                      \
	X(bad_direct_reads, "direct reads with a wrong checksum, which the node then answered")    \
	X(read_probes, "extra reads that measure the latency of a replica")                        \
	X(bad_blocks, "damaged blocks reported by replicas")                                       \
	X(compared_regions, "regions whose replicas the scrub has compared")                       \
	X(differing_blocks, "blocks in which the scrub found a replica to differ")                 \
	X(repairs, "blocks repaired on a replica")                                                 \
	X(moved, "repaired data blocks that moves copied to new stores")                           \
	X(direct_repairs, "blocks repaired directly from another node")                            \
	X(kept_repairs, "blocks of snapshots repaired on a replica")                               \
	X(lagged, "operations that a replica missed and receives by resync")                       \
	X(folded, "ACKs collected by in-kernel aggregation")                                       \
	X(opens, "epochs opened")                                                                  \
	X(dups, "duplicate, late or misattributed replies")                                        \
	X(suspends, "times I/O had to wait for a quorum")                                          \
	X(refused, "writes refused because stores are full")

struct co_counters {
#define X(name, text) uint64_t name;
	CO_COUNTERS(X)
#undef X
};

enum co_shard_phase { CO_OPENING, CO_RESOLVING, CO_ACCEPTING, CO_SERVING, CO_SUSPENDED, CO_DEAD };
enum co_replica_condition {
	CO_REPLICA_NONE,
	CO_REPLICA_UNKNOWN, /* a coordinator that was fenced does not know */
	CO_REPLICA_DOWN,
	CO_REPLICA_FULL, /* its store has no room for what was written */
	CO_REPLICA_LEARNER,
	CO_REPLICA_LAGGING,
	CO_REPLICA_SYNCED,
	CO_REPLICA_LEFT, /* no member any more, but still to drop its data */
};

/* Why a store that is down does not answer. X(NAME, word, what is known) */
#define CO_SILENCES(X)                                                                             \
	X(NONE, "", "it is responsive")                                                            \
	X(HOST, "host", "its host does not respond")                                               \
	X(DEAD, "dead", "its host responds, but the daemon is not running")                        \
	X(HUNG, "hung", "its host responds, but the daemon is stalled")                            \
	X(BUSY, "busy", "the daemon is running, but its replies are lost or late")                 \
	X(DATA, "data", "it responds, but packets of the size of data packets are lost")           \
	X(ALIEN, "alien", "its store holds another volume with the same shard number")             \
	X(OLD, "old", "it runs a version before 0.1.6: upgrade it")

enum co_silence {
#define X(name, word, text) CO_SILENCE_##name,
	CO_SILENCES(X)
#undef X
};

struct co_replica_status {
	enum co_replica_condition state;
	enum co_silence silence; /* state DOWN */
	uint64_t idle_ms;	 /* HUNG: since when */
	uint8_t node;
	bool full;	  /* has no room for blocks that hold no data yet */
	bool no_space;	  /* ... because the storage below its store is full */
	bool reserved;	  /* ... or because its free space is promised to other shards */
	bool copy_paused; /* background copying leaves the rest of its space to clients */
	struct xbd_uuid store;
	uint64_t lag_regions; /* regions that may differ */
	bool lacks_history;   /* it is not known to be whole for all snapshots */
	uint64_t rtt_us;
	uint64_t inflight_bytes;
	bool awaited; /* as in CO_EVENT_AWAITS */
	bool disk_hung, disk_failed;
	uint64_t disk_us,
		path_us;   /* least recent latencies of its disk and the network; 0 = unknown */
	uint64_t queue_ns; /* queuing delay on the path to its node */
	bool congested;	   /* loss or delay has just reduced a congestion window of that path */
};

/* The request that has waited longest. */
struct co_oldest {
	uint64_t age_ms; /* 0 = there is none */
	bool is_read;
	uint64_t nodes; /* (bits) whose replies it waits for; 0 = it waits for a majority */
};

/* In the order of CO_EVENT_WRITE_*. */
enum co_loss_kind { CO_LOSS_TORN, CO_LOSS_DISCARDED, CO_LOSS_LOST, CO_LOSS_KINDS };

/* Covers all events of one kind in a shard. */
struct co_loss {
	uint32_t first, end; /* blocks; end 0 = there was none */
	uint8_t node;	     /* of the last event */
};

struct co_shard_status {
	bool in_sync;	    /* its mode */
	uint8_t least_acks; /* as by rec_least_acks() */
	uint32_t id, epoch;
	uint32_t served_epoch; /* the last one in which it served; 0 = none */
	enum co_shard_phase phase;
	uint8_t n, w;
	uint8_t wanted;	 /* replicas; more than n after disks were declared lost */
	bool old_copy;	 /* it cannot open because a store is a clone or an old copy */
	bool superseded; /* ... or because only disks from before a declaration of loss answer */
	bool undecided;	 /* ... or absent stores must tell whether a damaged write was complete */
	bool damaged;	 /* lost blocks or damaged history were found in this epoch */
	uint32_t lost_cuts; /* snapshots for which no member is whole */
	bool compared;	    /* this owner has completed a comparison of its replicas */
	struct co_loss loss[CO_LOSS_KINDS];
	uint64_t inflight;
	struct co_replica_status replica[XBD_SLOTS];
};

/* NULL = no memory or a config that breaks a stated limit. */
struct co *co_new(const struct co_config *cfg, const struct co_effects *ops, void *ctx);
void co_free(struct co *co);

/* Start opening all shards. Serving is reported by events and co_is_serving(). */
void co_open(struct co *co, uint64_t now_ns);
/* Give up leases (clean hand-over). Only after all requests are done. Sends RELEASE once. */
void co_close(struct co *co, uint64_t now_ns);
/*
 * Move a replica of shard `index` from the store in slot `from` to a new one, on node `node`, which
 * gets the free slot `to`. The old one counts until the new one holds everything; then
 * CO_EVENT_MOVED says that it has left, and its data is dropped. Asked for again while it is under
 * way: nothing happens, 0. -EINVAL: no such shard, slot or node, or `from` holds no replica;
 * -EBUSY: `to` is in use or another move of this shard is under way; -XBD_EFENCED.
 *
 * With `to` = `from` the new store takes the place of the old one at once. That is for shards
 * without a free slot: until the new one is filled there is a copy less. Nobody tells the old
 * store. -EBUSY also if too few of the others have everything.
 */
int co_move(struct co *co, uint64_t now_ns, uint32_t index, uint8_t from, uint8_t to, uint8_t node);
/*
 * Do not make the move to slot `to` after all: the new store drops what it has got. 0, also if
 * there is no such move; -EALREADY: the new store counts already; -EBUSY: not while the shard
 * opens; -EINVAL; -XBD_EFENCED.
 */
int co_move_cancel(struct co *co, uint64_t now_ns, uint32_t index, uint8_t to);
/*
 * One replica more, in a free slot, or one fewer. Both may be repeated, and must be until the
 * status shows the result. -EBUSY: the shard is opening or changing its members, or, for a drop,
 * the others cannot do without it or have yet to read their blocks; -EINVAL; -XBD_EFENCED.
 */
int co_add_replica(struct co *co, uint64_t now_ns, uint32_t index, uint8_t slot, uint8_t node);
int co_drop_replica(struct co *co, uint64_t now_ns, uint32_t index, uint8_t slot);
/*
 * This node holds a replica that has left. It is CO_REPLICA_LEFT in a free slot until the members
 * have its good copies, and is then retired. The call may be repeated. -EBUSY: the shard is
 * opening, has no free slot, or the node is a member; -EINVAL; -XBD_EFENCED.
 */
int co_salvage(struct co *co, uint64_t now_ns, uint32_t index, uint8_t node);
/*
 * The witness of a shard becomes this node, which has the given store. It is done when the slot is
 * CO_REPLICA_SYNCED. With XBD_SLOT_NONE the witness leaves once there are three members, as after
 * co_add_replica() on a pair, and its slot becomes CO_REPLICA_NONE. The call may be repeated.
 * -EBUSY: the present witness is needed while a member is not in sync; -EINVAL; -XBD_EFENCED.
 */
int co_set_witness(struct co *co, uint64_t now_ns, uint32_t index, uint8_t node,
		   const struct xbd_uuid *store);
/*
 * The volume shall have this size and these shards: those that it has, of which the last may be
 * longer, and new ones that no owner has opened yet. -EINPROGRESS: call again after the next
 * co_tick. 0: the new size is served. -E2BIG: more than shards_spare allows; -EINVAL; -ENOMEM;
 * -XBD_EFENCED.
 */
int co_grow(struct co *co, uint64_t now_ns, uint64_t size, const struct co_shard_config *shards,
	    uint32_t nshards);
/* How fast new stores are filled, bytes per second in all. */
#define CO_MOVES_UNLIMITED 0ull
#define CO_MOVES_PAUSED	   UINT64_MAX
void co_limit_moves(struct co *co, uint64_t now_ns, uint64_t bytes_per_s);
/* True when every shard serves. */
bool co_is_serving(const struct co *co);
/* The same, and no shard is suspended. */
bool co_has_quorum(const struct co *co);
/*
 * True when the stores know more than the configuration: a member for which it has no node, so that
 * the volume is served with a copy less, or a larger size, so that it is not served at all.
 */
bool co_is_outdated(const struct co *co);
/* True when a newer owner fenced this coordinator: every request fails with -XBD_EFENCED. */
bool co_is_fenced(const struct co *co);

/* Requests may be submitted at any time; they wait while the volume is opening or suspended. now_ns
 * must be read after the client has made the request: it decides which leases count. */
void co_submit(struct co *co, uint64_t now_ns, struct co_req *req);
/* The caller has run out of buffers: complete writes stop waiting for slow replicas, which get them
 * by resync. Call co_tick afterwards. */
void co_release_buffers(struct co *co);
/* A decoded message (side CLIENT) from node index `node`. */
void co_receive(struct co *co, uint64_t now_ns, uint32_t node, const struct xbd_msg *m);
/* The end of co_effects.read_directly. data: the whole DATA, or NULL to ask the node after all. */
void co_receive_direct(struct co *co, uint64_t now_ns, uint32_t node,
		       const struct xbd_send *request, const struct xbd_send *data);
/*
 * The host of a node says that its daemon last ran idle_ns ago, or that there is none. A false
 * answer does no harm: all that follows is that a silent store is taken for down sooner.
 */
#define CO_NO_DAEMON UINT64_MAX
void co_host_answered(struct co *co, uint64_t now_ns, uint32_t node, uint64_t idle_ns);
/*
 * passes false: packets with data get lost on the way to a node or back, even if shorter ones
 * arrive. Until it is true again, the node's stores count as silent, and nothing waits for them.
 */
void co_data_path_changed(struct co *co, uint64_t now_ns, uint32_t node, bool passes);
/*
 * From now on the packets for this node go to another address. Another store, at the old address,
 * may have got its PROMISE or answered it. So if the node is silent, a new epoch asks it again.
 */
void co_address_changed(struct co *co, uint64_t now_ns, uint32_t node);
/* The same daemon is reached by another path. It learns that from a LEASE, in the same epoch. */
void co_path_changed(struct co *co, uint64_t now_ns, uint32_t node);
/* Where other nodes reach the node. Port 0, as at first: not known, or it is on this host. Then it
 * is sent its writes directly. */
void co_set_node_address(struct co *co, uint32_t node, const struct xbd_endpoint *at);
/* Did the last writes or repairs that node `from` should have sent to node `to` all get lost? */
bool co_is_path_broken(const struct co *co, uint32_t from, uint32_t to);
/* Deadlines that passed. Also calls the done functions of requests that ended in this or an earlier
 * co_submit: call it once after a batch of submits and messages. */
void co_tick(struct co *co, uint64_t now_ns);
/* When co_tick must be called next; UINT64_MAX = not before an event; 0 = now. */
uint64_t co_deadline(const struct co *co);

/* True when the volume has had no requests for a while, and the stores are asked seldom. */
bool co_is_resting(const struct co *co);
/*
 * Has every store that is taken for up answered of late? If the volume rests, they are asked with
 * the next co_tick: call again after their answers. Each answers or is down within a second.
 */
bool co_has_heard_stores(struct co *co, uint64_t now_ns);
/* True when no operation, job or memory for one is in use: nothing is leaked. */
bool co_is_idle(const struct co *co);
void co_counters(const struct co *co, struct co_counters *out);
/* The part of the counter differing_blocks that concerns this node. */
uint64_t co_count_differing(const struct co *co, uint32_t node);
/* false = no such shard index. */
bool co_shard_status(const struct co *co, uint32_t index, struct co_shard_status *out);
/* A node's promise is ignored, because it is too old. */
bool co_has_old_node(const struct co *co);
struct co_oldest co_oldest_request(const struct co *co, uint64_t now_ns);
uint64_t co_mem_bytes(const struct co *co);

/*
 * Before a write that is background work. 0; -EAGAIN: call again after the next co_receive;
 * -ENOSPC: a store has only the space left that it reserves for clients.
 */
int co_take_space(struct co *co, uint64_t offset, uint64_t bytes);
/*
 * Has the volume expendable snapshots? Then clients' writes that lack space wait for them, also
 * those of other volumes. NOW: the caller can delete them; LATER, as at first: a manager may.
 */
enum co_offer { CO_OFFER_LATER, CO_OFFER_NOW, CO_OFFER_NONE };
void co_offer_space(struct co *co, enum co_offer offer);
/* True once after an offer: the caller must free the space now. */
bool co_claim_offered_space(struct co *co);

#endif
