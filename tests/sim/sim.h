/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The simulator: one cluster of real state machines on a virtual clock.
 *
 * Hosts 0..n-1 are storage nodes by replica slot, HOST_WITNESS the witness, HOST_CO0.. the
 * addresses that coordinators run on. One thread, one calendar, all chance from the seed: a seed
 * and its options replay exactly. The machines see their host's clock (offset and drift), virtual
 * time is nanoseconds since the start of the seed.
 */
#ifndef SIM_H
#define SIM_H

#include <setjmp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "arena.h"
#include "checker.h"
#include "engine/coordinator/standby.h"
#include "erratic.h"
#include "event.h"
#include "fabric.h"
#include "latency.h"
#include "lines.h"
#include "options.h"
#include "prng.h"
#include "engine/replica/replica.h"

#define NODES_MAX	6u
#define HOST_WITNESS	XBD_SLOT_WITNESS
#define HOST_READER	6u /* of snapshots */
#define HOST_CO0	8u
#define COS_MAX		6u /* addresses of coordinators */
#define HOSTS_MAX	(HOST_CO0 + COS_MAX)
#define SHARDS_MAX	2u
#define SHARDS_HELD	(2 * SHARDS_MAX)  /* with those of a clone's parent */
#define INSTANCES_MAX	CHECKER_INSTANCES /* coordinators ever started in a seed */
#define MS		1000000ull
#define US		1000ull
#define NEVER		UINT64_MAX
#define TAPE		512u
#define HELD_MAX	16u
#define EVENTS_MAX	4000000u
#define PLAY_EVENTS_MAX 300000u /* a script is short */

struct sim;
struct mdisk;
struct packet;
struct play;

/* Totals for the summary. X(name, text) */
#define SIM_TOTALS(X)                                                                              \
	X(events, "events")                                                                        \
	X(ops, "client ops")                                                                       \
	X(opens, "opens")                                                                          \
	X(crashes, "crashes")                                                                      \
	X(losses, "disk losses")                                                                   \
	X(corruptions, "corruptions")                                                              \
	X(destroyed, "versions destroyed")                                                         \
	X(placeholders, "placeholders")                                                            \
	X(reads, "reads checked")                                                                  \
	X(direct, "direct reads")                                                                  \
	X(writes, "writes completed")                                                              \
	X(handovers, "handovers")                                                                  \
	X(forwarded, "packets forwarded")                                                          \
	X(allocations, "writes of zeroes without a body")                                          \
	X(runs, "runs repaired in one operation")                                                  \
	X(copied, "repairs from node to node")                                                     \
	X(witness_changes, "witness changes")                                                      \
	X(joint_repeats, "joint records repeated")                                                 \
	X(fenced, "fenced")                                                                        \
	X(snapshots, "snapshots taken")                                                            \
	X(views, "snapshots read")                                                                 \
	X(rollbacks, "rollbacks")                                                                  \
	X(flattenings, "bases dropped")                                                            \
	X(clones, "clones")                                                                        \
	X(wakes, "wake-ups by shared windows")                                                     \
	X(nbd, "NBD commands")

struct totals {
#define X(name, text) uint64_t name;
	SIM_TOTALS(X)
#undef X
	struct erratic_totals erratic;
};

/* lanes_check.c */
struct window_wait {
	uint64_t since, progress_at;
	uint32_t inst;
};

struct host {
	struct sim *sim;
	uint8_t id;
	bool alive;
	uint32_t gen;		/* incarnation: raised by every start and stop */
	uint64_t offset;	/* of its clock, ns */
	int32_t ppm;		/* its clock runs faster by */
	uint64_t paused_until;	/* virtual */
	uint64_t stalled_clock; /* as read before a stall in this turn; 0 = there was none */
	struct options opt;	/* its settings in this start */
	uint32_t lease_ms;	/* ... as a script has set it; 0 = as drawn */
	uint64_t tick_at;	/* virtual time of the calendar's valid EV_TICK; NEVER = none */
	uint32_t tick_gen;
	bool turn_set;
	bool dies;	    /* halfway through this step: see host_dies */
	uint64_t jumped_at; /* its clock did */

	/* storage node */
	struct replica *rep;
	struct store *store;
	struct mdisk *disk; /* survives crashes */
	uint32_t fence[SHARDS_HELD];
	uint32_t slow;		 /* factor of its disk's times */
	uint64_t disk_least_ns;	 /* ... and what is added to each */
	uint64_t hangs_until[2]; /* its disk completes no reads, or nothing else, before then */
	bool disk_stalled;	 /* one of its operations has taken half a second, or longer */
	struct disk_watch watch;
	uint64_t far_ns; /* added to each packet from and to it */
	uint64_t up_at;
	struct mdisk *old; /* a copy of the disk, taken earlier */

	/* coordinator */
	struct co *co;
	struct ledger *ledger;		  /* opt.history */
	uint64_t ledger_seen, started_at; /* its generation; when it was made */
	struct view *view;		  /* of its base; or on HOST_READER */
	bool must_look_up;
	uint32_t missing; /* blocks by which its volume has yet to grow */
	struct front *front;
	uint64_t written_at; /* when its newest acknowledged write of data was issued */
	uint32_t written_epoch;
	struct nbd_side *nbd; /* opt.nbd: its clients speak NBD */
	uint32_t inst;	      /* instance number */
	uint32_t inflight;
	bool dying; /* fenced: goes away when its requests are answered */
	uint64_t served_at;
	struct xbd_ackagg_sender sender[HOSTS_MAX];
	struct host_paths paths;
	struct window_wait waits[2][NODES_MAX + 1];
};

struct recorded {
	struct packet *p;
	uint8_t to;
};

/* When each link has sent its queue: links.c */
struct links {
	uint64_t uplink_free_at[HOSTS_MAX], port_free_at[HOSTS_MAX];
	bool one_owner_host; /* all coordinators share a link */
};

/* Nodes that cannot reach each other: relay.c */
struct apart {
	struct prng prng;
	uint64_t until;		/* then others cannot, or all can */
	uint8_t cut[NODES_MAX]; /* bit d: what this node forwards to d is lost */
};

#define DESTROYED_MAX 12u

/* Blocks, as clients number them, of which a version may have no good copy: destroy.c */
struct destroyed {
	uint32_t n, block[DESTROYED_MAX];
	bool is_overwritten;
};

/* What the metadata says of the witness: pairs.c */
struct pair {
	enum { WITNESS_NONE, WITNESS_JOINS, WITNESS_VOTES, WITNESS_LEAVES } witness;
	struct xbd_uuid store;
	bool is_in_sync;
};

struct sim {
	struct options opt;
	uint64_t seed, now;
	enum scenario scenario;
	struct prng net, fault, work, host_answer, path, standbys, hosts, fronts;
	struct calendar cal;
	uint32_t due; /* hosts whose turn comes before anything else */
	struct arena arena;
	struct totals total;
	struct latency latency; /* of all seeds since sim_new */
	unsigned struck;	/* last fault, as a kind of latency.h */
	uint64_t struck_at;
	struct host host[HOSTS_MAX];
	struct xbd_ackagg_op
		*fold[HOSTS_MAX];    /* tables; made when first needed, kept for all seeds */
	uint64_t blocked[HOSTS_MAX]; /* bit d: packets from here to d are lost */
	uint64_t narrow[HOSTS_MAX];  /* bit d: packets from here to d longer than ... */
	uint32_t narrow_len;	     /* ... this are lost */
	uint8_t at[HOSTS_MAX];	     /* which host has the address that coordinators know for one */
	uint64_t flap[HOSTS_MAX];    /* ... and will be again, so many times: */
	struct apart apart;
	struct fabric fabric;
	uint32_t flaps;
	bool faulty;	    /* faults may strike */
	uint64_t full_last; /* a disk had no room until then; 0 = none yet */
	uint32_t dying;	    /* hosts that died in this step */
	uint32_t frag_len[HOSTS_MAX][HOSTS_MAX];
	struct prng thirds;
	struct links own_links, *links;
	struct recorded held[HOSTS_MAX][HELD_MAX]; /* opt.overtake: by sender and packet number */
	uint32_t sent[HOSTS_MAX];
	uint32_t flying; /* packets in the network */
	struct packet *free_small, *free_big;
	struct recorded tape[TAPE]; /* opt.replay: any of the packets so far */
	uint32_t taped;		    /* how many there were */
	struct mop *free_mops;
	uint32_t shard_id[SHARDS_HELD];
	uint32_t shard_base[SHARDS_HELD]; /* volume block of the shard's first block */
	uint32_t shard_blocks[SHARDS_MAX];
	uint32_t missing;      /* blocks of the last shard that the catalogue does not have yet */
	uint32_t first_block;  /* volume block of the first block clients touch */
	struct xbd_record rec; /* of the catalogue */
	uint32_t since;	       /* create.c: shard numbers are used again from this epoch on */
	uint8_t members;       /* nodes (bits) that the catalogue names now ... */
	struct xbd_uuid store[NODES_MAX]; /* ... with the stores that they had then */
	uint8_t joining, leaving;
	uint8_t holder[XBD_SLOTS]; /* which node has a replica slot: its own, unless a script says
				    * otherwise; XBD_SLOT_NONE = nobody any more */
	bool giving_up;		   /* that move is not to be made after all */
	uint8_t adding, dropping;  /* one of the members, while their number changes */
	struct pair pair;
	uint32_t uuids; /* store UUIDs given out */
	uint32_t instances;
	uint32_t ops_left;
	uint64_t rest_until; /* clients are quiet */
	bool liveness;
	uint64_t liveness_at;
	uint64_t hung_until; /* requests that a disk has taken stay hung after the faults end */
	uint64_t quiet_at;   /* end of the first phase */
	bool trace;
	bool blind; /* invariants.c is quiet: what do clients and the other checks see? */
	struct checker chk;
	struct lines lines;
	struct clients *clients;
	struct audit *audit;
	struct invariants *invariants;
	struct atlas *atlas;
	struct damage *damage;
	struct directs *directs;
	struct destroyed destroyed;
	struct history *history; /* NULL without opt.history */
	struct play *play;	 /* a script is played: nothing is left to chance */
	struct lanes *lanes;	 /* NULL = its coordinators share nothing */
	unsigned volume;	 /* ... its number there */
	jmp_buf failed;
	char why[512];
};

/* Blocks of the volume in this shard, as the catalogue has them now. */
static inline uint32_t sim_shard_size(const struct sim *s, unsigned shard)
{
	return s->shard_blocks[shard] - (shard == s->opt.shards - 1 ? s->missing : 0);
}

/* Ends the seed with a violation. */
_Noreturn void sim_fail(struct sim *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The simulator running now: for assertion failures. */
extern struct sim *sim_current;

#define TRACE(s, ...)                                                                              \
	do {                                                                                       \
		if (__builtin_expect((s)->trace, 0))                                               \
			sim_trace((s), __VA_ARGS__);                                               \
	} while (0)
void sim_trace(const struct sim *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* run.c: everything kept between seeds; run one seed. False = violation, s->why says which. */
struct sim *sim_new(void);
void sim_free(struct sim *s);
bool sim_run(struct sim *s, uint64_t seed, enum scenario sc, const struct options *fixed);
/* The same, but `run` says what happens once all is set up. */
bool sim_run_by(struct sim *s, const struct options *fixed, void (*run)(struct sim *s));
/* create.c: the administrator has the node drop its shard, which it must not need any more. */
void create_undo(struct host *h);
/* For `run`: until all shards are made; the next event; the last phase, in which all must be well.
 */
void sim_create(struct sim *s);
void sim_next(struct sim *s);
void sim_liveness(struct sim *s);

/* host.c: clocks, pauses, turns. */
void sim_at(struct sim *s, uint64_t at, enum event_kind kind, uint8_t host, uint32_t gen,
	    uint32_t arg, void *ptr);
void sim_after(struct sim *s, uint64_t delay, enum event_kind kind, uint8_t host, uint32_t gen,
	       uint32_t arg, void *ptr);
uint64_t host_now(const struct host *h);
void host_init(struct sim *s, uint8_t id);
/* A process starts: which settings does it have? */
void host_configure(struct host *h);
/* It stands still in the middle of a turn, after it has read the clock. */
void host_stall(struct host *h, uint64_t until);
/* ... perhaps: asked between any two steps and effects. */
void host_may_stall(struct host *h);
/* An event was handled: the turn ends soon, the deadline may be another. */
void host_touch(struct host *h);
/* The turn of a host that does not gather events is due at once, as *ev. */
bool host_due(struct sim *s, struct event *ev);
/* True: the host sleeps, the event comes again when it wakes. */
bool host_asleep(struct host *h, const struct event *ev);
void host_tick(struct host *h, const struct event *ev);
void host_turn(struct host *h, const struct event *ev);
void host_stop(struct host *h);

/* node.c */
void node_boot(struct host *h);
void node_crash(struct host *h);
void node_packet(struct host *h, const struct xbd_msg *m);
uint64_t node_deadline(const struct host *h);
void node_event(struct host *h, bool turn);
bool is_node(uint8_t host);

/* cohost.c */
/* What the catalogue and the options say now. */
void cohost_fill_config(struct sim *s, struct co_config *cfg, struct co_shard_config *shards);
struct host *cohost_start(struct sim *s);
/* ... on this host, which is free; as a standby unless that is NULL. */
void cohost_start_on(struct host *h, const struct co_standby_config *standby);
/* As a restart of the export service. False: a client has a request. */
bool cohost_park(struct host *h);
void cohost_kill(struct host *h, const char *why);
void cohost_packet(struct host *h, uint8_t from, const struct xbd_msg *m);
/* An acknowledgement that ends in shared memory. */
bool cohost_folds(struct host *h, uint8_t from, const struct xbd_msg *m);
/* co_effects.crypt */
void cohost_crypt(void *ctx, bool encrypt, uint64_t block, const uint8_t *in, uint8_t *out);
/* What the coordinators call a storage node. */
uint32_t cohost_node_number(const struct host *h, uint8_t node);
/* It learns that a store has another address. */
void cohost_readdressed(struct host *h, uint8_t node);
uint64_t cohost_deadline(const struct host *h);
void cohost_turn(struct host *h);
/* Living coordinators; *any = one of them by chance. */
uint32_t cohost_count(struct sim *s, struct host **any);

/* host_answer.c: what hosts say of their daemons. */
void host_answer_init(struct sim *s);
void host_answer_request(struct host *h, uint8_t node);
void host_answer_arrive(struct sim *s, const struct event *ev);

void network_switch(struct sim *s, const struct event *ev);

/* links.c: when a packet has crossed a link; NEVER = its buffer is full. */
void links_init(struct sim *s);
uint64_t links_to_switch(struct sim *s, uint8_t from, uint64_t at, uint32_t len);
uint64_t links_from_switch(struct sim *s, uint8_t to, uint32_t len);

/* mtu.c: long packets are lost, short ones get through. */
void mtu_init(struct sim *s);
bool mtu_loses(const struct sim *s, uint8_t from, uint8_t to, uint32_t len);
void mtu_change(struct sim *s, const struct event *ev);

/* relay.c: writes that nodes forward to each other. */
void relay_init(struct sim *s);
/* A coordinator has started: it learns where the nodes are. */
void relay_tell_addresses(struct host *h);
/* Is what this node sends to that one lost now? */
bool relay_is_cut(struct sim *s, uint8_t from, uint8_t to);
/* replica_ops.forward */
void relay_forward(void *ctx, const struct xbd_msg *m, const struct xbd_place *place);

/* network.c */
void network_init(struct sim *s);
/* Stores have the addresses again that coordinators know ... */
void network_readdress(struct sim *s);
/* ... or two of them change theirs, and nobody tells the coordinators. */
void network_swap(struct sim *s, uint8_t a, uint8_t b);
void network_send(struct sim *s, uint8_t from, uint64_t to_mask, const struct xbd_send *m);
/* A packet that was received goes on unchanged. */
void network_forward(struct sim *s, uint8_t from, uint8_t to, const struct xbd_msg *m);
void network_arrive(struct sim *s, const struct event *ev);
/* A packet that was held goes on to its receiver. */
void network_release(struct sim *s, struct packet *p, uint8_t to);

/* client.c */
void clients_init(struct sim *s);
/* The first phase begins, with so many operations. */
void clients_begin(struct sim *s, uint32_t ops);
void clients_free(struct sim *s);
void clients_act(struct host *h);
void clients_start(struct host *h);
/* The coordinator is gone: its requests will never be answered. */
void clients_lost(struct host *h);
/* Last phase: read and write everything through h. */
void clients_finale(struct host *h);
bool clients_done(const struct sim *s);
/* ... overwrite the destroyed blocks, and read everything again. */
void clients_overwrite(struct host *h);

/* destroy.c */
void destroy_fault(struct sim *s);
/* False = too many blocks are destroyed already. */
bool destroy_note(struct sim *s, uint32_t n);
bool destroy_has_hit(const struct sim *s, uint32_t n);
/* How many of `count` blocks from n on can be read together: a destroyed one is read alone. */
uint32_t destroy_limit_read(const struct sim *s, uint32_t n, uint32_t count);
/* Was the block destroyed, and has no member a good copy of this version? */
bool destroy_explains(const struct sim *s, unsigned shard, uint32_t block, uint64_t ver);
/* Is that so for all damage in this disk's history? */
bool destroy_explains_history(const struct mdisk *d, unsigned shard);
/* Once all else has converged. NULL = nothing is left to overwrite. */
const char *destroy_continue(struct host *owner);

/* faults.c, atlas.c */
void faults_init(struct sim *s);
void faults_event(struct sim *s, const struct event *ev);
/* One more fault, of any kind that the seed has. */
void faults_soon(struct sim *s, uint64_t delay);
/* A crash, takeover or partition, which does not wait for the clients. */
void faults_urgent(struct sim *s, uint64_t delay);
void faults_stop(struct sim *s);
/* May the copy of this block on that node rot, may that node's disk be lost? */
bool atlas_may_rot(struct sim *s, uint8_t node, uint32_t shard, uint32_t block);
bool atlas_may_lose(struct sim *s, uint8_t node);
/* This old copy takes the place of a disk: what it lacks counts as lost. */
void atlas_rolled(struct sim *s, struct mdisk *d);
/* It holds what it says: neither damaged nor an old copy that was not synced since. */
bool atlas_whole(const struct mdisk *d);
bool atlas_knows_later(const struct sim *s, uint8_t node, const struct mdisk *old);

/* audit.c: invariants seen from outside. */
void audit_init(struct sim *s);
void audit_content(struct sim *s, uint32_t shard, uint32_t block, uint64_t ver, uint32_t crc);
/* A block on some store changed; a shard's state, or all of a store. */
void audit_touch(struct sim *s, unsigned shard, uint32_t block);
void audit_touch_all(struct sim *s, unsigned shard);
void audit_states(struct sim *s);
/* An old copy was put in the place of this node's disk: its promise may fall. */
void audit_forget(struct sim *s, uint8_t node);
void audit_stores(struct sim *s);
/* Does this node hold a replica, as the administrator wants it? */
bool audit_is_member(const struct sim *s, uint32_t node);
/* Everything converged? NULL = yes, else what is missing. */
const char *audit_converged(struct sim *s, struct host *h);

/* moves.c: the administrator moves replicas, as the metadata and `xbd volume move` do. */
void moves_init(struct sim *s);
/* What the catalogue says now. */
void moves_config(const struct sim *s, struct co_shard_config *sh);
/* Tell a coordinator of the move under way; if it is done, write that down. */
void moves_go_on(struct sim *s);
/* Begin one, or go on. */
void moves_fault(struct sim *s);

/* pairs.c: with a witness and move_ms, the volume changes between two and three replicas. */
static inline bool pairs_change(const struct sim *s)
{
	return s->opt.witness && s->opt.move_ms;
}

void pairs_config(const struct sim *s, struct co_shard_config *sh);
/* These two change only the metadata. */
void pairs_add_witness(struct sim *s);
void pairs_grow(struct sim *s);
void pairs_begin_change(struct sim *s);
bool pairs_is_pending(const struct sim *s);
/* Sends the pending change to an owner. True = it is done. */
bool pairs_request(struct sim *s, struct host *h);
void pairs_end_change(struct sim *s);
/* The first store accepts `rec`. Of earlier epochs, `last` was recorded last and `served` served.
 */
void pairs_note_record(struct sim *s, const struct xbd_record *rec, const struct xbd_record *last,
		       const struct xbd_record *served);

/* create.c: the administrator. */
void create_init(struct sim *s);
/* The record of a new volume. */
void create_record(struct sim *s);
void create_event(struct sim *s, const struct event *ev);

#endif
