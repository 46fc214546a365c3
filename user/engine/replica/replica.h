/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The replica: all shards of one store, as a pure state machine over the store. Messages come in by
 * replica_receive, with the time; answers go out through struct replica_ops, disk work through
 * store_submit. No system calls, no clock, no allocation after replica_new. It is the authority on
 * promises: a packet is obeyed only if its epoch equals the promise held durably, whatever XDP let
 * through. Invariants 1, 2, 5, 12, 16 of proto/replication.md are kept here.
 *
 * The files, in the order in which a message meets them; each calls only files further down:
 *
 *   replica            each message to its handler, if its epoch is the promised one
 *   sync, create       changes of what the shard is: JOIN, SYNC, ACCEPT; CREATE, RETIRE
 *   write              WRITE and REPAIR, to the store and acknowledged
 *   forward            relayed writes, to the other replicas
 *   copy               COPY: blocks leave as REPAIRs for another node
 *   lease              read leases, and what travels with them
 *   change             answers to changes of state
 *   promise            which owner may write: one at a time
 *   assembly           operations whose data comes in fragments
 *   peek               snapshots for any host, with tickets
 *   read, info         what the store holds, and what it is
 *   hosts              who uses the store, and who shuts down
 *   reserve            the free space that a shard may use
 *   compare            the scrub's requests to compare the replicas
 *   state              writes the durable state of a shard
 *   repaired           replies to REPAIR, combined
 *   ack, answer        what leaves the replica
 *   shard, request     the tables: shards; requests and their buffers
 *   burst              one commit for all parts of a large write
 *   fair               shares the disk among volumes
 *
 * `internal.h` has the structs and what the files share.
 */
#ifndef XBD_REPLICA_H
#define XBD_REPLICA_H

#include <stdbool.h>
#include <stdint.h>

#include "base/disk_watch.h"
#include "base/name.h"
#include "engine/core/codec.h"
#include "proto/maps.h"
#include "engine/store/store.h"

struct replica;

enum replica_event {
	REPLICA_EVENT_PROMISED, /* arg: the owner's peer << 32 | epoch, durable */
	REPLICA_EVENT_SYNCED,	/* arg: epoch */
	REPLICA_EVENT_CREATED,
	REPLICA_EVENT_RETIRED,	 /* arg: the peer that asked for it */
	REPLICA_EVENT_BAD_BLOCK, /* arg: block */
	REPLICA_EVENT_DISK,	 /* disk error; arg: -error */
};

struct replica_ops {
	void (*send)(void *ctx, uint32_t to, const struct xbd_send *s);
	/* The promise of `shard` is durable at `epoch`: raise the fence in XDP. Called at start
	 * too, for every shard held. */
	void (*fence)(void *ctx, uint32_t shard, uint32_t epoch);
	void (*event)(void *ctx, enum replica_event what, uint32_t shard, uint64_t arg);
	/* Send the packet unchanged to its xbd_relay_targets(), as far as `place` has them. */
	void (*forward)(void *ctx, const struct xbd_msg *m, const struct xbd_place *place);
	/* The handle of a COPY's target, for messages that are sent now on behalf of the peer
	 * `owner`; UINT32_MAX = the address is unusable here. */
	uint32_t (*find_target)(void *ctx, uint32_t owner, const struct xbd_copy_target *to);
	/* The time, for completions of the store, which bring none. NULL = that of the last call.
	 */
	uint64_t (*now)(void *ctx);
	/* Writes the IP address of a peer: 4 or 16 bytes. Returns their number. NULL = unknown. */
	uint8_t (*address)(void *ctx, uint32_t peer, uint8_t *out);
	/* Acts on an INFO and adds to its reply what only serves administration. NULL = nothing. */
	void (*administer)(void *ctx, const struct xbd_hdr *request, struct xbd_info *info);
	/* As store_find_room and store_update_reserve. Both NULL: no reserve is reported. */
	struct store_room (*find_room)(struct store *st, uint32_t shard);
	void (*update_reserve)(struct store *st);
	/* As store_hold_journal. NULL: the parts of a large write do not wait for each other. */
	void (*hold_journal)(struct store *st, uint32_t writes);
	/* As store_admit_direct. NULL: there are no direct reads. */
	void (*admit_direct)(struct store *st, uint32_t shard, uint32_t epoch, uint8_t slot);
	/* As background_charge_listing. NULL: comparisons are not limited. */
	uint64_t (*charge_listing)(void *ctx, uint64_t took_ns);
	/* The message being received completes a block whose checksum is wrong. May be NULL. */
	void (*note_damage)(void *ctx);
};

struct replica_config {
	struct store *store;	 /* open; borrowed */
	struct disk_watch *disk; /* of its disk; NULL = none */
	uint64_t blocks;	 /* capacity, for INFO */
	uint32_t lease_ms;	 /* 0 = 600: lease granted */
	uint32_t lease_max_ms;	 /* 0 = XBD_LEASE_MAX_MS; the same in every start */
	uint32_t drift_pct;	 /* 0 = 10: clocks may differ by that much */
	uint32_t ops_max;	 /* operations in assembly or on disk; 0 = 1024 */
	uint64_t data_bytes;	 /* memory for data of operations; 0 = 64 MiB */
	bool witness;		 /* epoch records only, never data */
	uint32_t start_id;	 /* random: tells this start from any other (XBD_BOOT) */
	struct xbd_key secret;	 /* random: makes the tickets for snapshots */
	char name[XBD_NAME_MAX + 1];
	uint64_t machine; /* for INFO: the same for all nodes of one; 0 = not known */
};

/* Counters: X(name, text) */
#define REPLICA_COUNTERS(X)                                                                        \
	X(writes, "write operations made durable")                                                 \
	X(reads, "read operations served")                                                         \
	X(repairs, "repairs applied")                                                              \
	X(repairs_sent, "repairs sent directly to other nodes")                                    \
	X(fragments, "data fragments received")                                                    \
	X(copied_bytes, "bytes of fragment data copied out of packet buffers")                     \
	X(forwarded, "fragments that the daemon forwarded as the head of a relay")                 \
	X(duplicates, "duplicate fragments or operations")                                         \
	X(partials, "replies that reported missing fragments")                                     \
	X(stale, "messages of an older epoch, rejected with STALE")                                \
	X(unpromised, "messages of an epoch never promised here")                                  \
	X(astray, "messages for another replica of the shard")                                     \
	X(expired, "incomplete operations dropped after the reassembly timeout")                   \
	X(crc_errors, "blocks rejected for a checksum mismatch")                                   \
	X(no_buffer, "fragments dropped: all buffers in use")                                      \
	X(deferred, "operations that waited for their volume's share of the disk")                 \
	X(no_shard, "messages for a shard that this store does not hold")                          \
	X(disk_errors, "disk errors")                                                              \
	X(acks, "ACKs sent")                                                                       \
	X(ack_packets, "packets that carried ACKs")

struct replica_counters {
#define X(name, text) uint64_t name;
	REPLICA_COUNTERS(X)
#undef X
};

struct replica *replica_new(const struct replica_config *cfg, const struct replica_ops *ops,
			    void *ctx, uint64_t now_ns);
void replica_free(struct replica *r);
/* Memory areas that disk operations use: for registration. Returns how many (<= max). */
struct iovec;
unsigned replica_list_buffers(struct replica *r, struct iovec *areas, unsigned max);

/* now_ns must be read after the message has arrived: a lease runs from then on. */
void replica_receive(struct replica *r, uint64_t now_ns, const struct xbd_msg *m);
/* Deadlines that passed. */
void replica_tick(struct replica *r, uint64_t now_ns);
/* End of a turn: sends the acknowledgements gathered in it, kicks the store. */
void replica_flush(struct replica *r, uint64_t now_ns);
uint64_t replica_deadline(const struct replica *r);
/* Asks the shard's owners to compare its replicas, until one has done so. */
void replica_request_comparison(struct replica *r, uint32_t shard);

/* Is each volume limited to a share of the disk (fair.h)? */
bool replica_limits_volumes(const struct replica *r);
/* True when no operation is in assembly, on disk or waiting, and no buffer in use. */
bool replica_idle(const struct replica *r);
void replica_counters(const struct replica *r, struct replica_counters *out);
/* Lease of a shard: nanoseconds it still runs, 0 = none. */
uint64_t replica_lease_left(const struct replica *r, uint32_t shard, uint64_t now_ns);

#endif
