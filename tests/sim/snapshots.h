/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Snapshots in the simulator (opt.history).
 *
 *	commands.c   an administrator asks owners for changes of the book
 *	finale.c     the last phase: everything is read, deleted, and must be gone
 *	clones.c     the volume becomes the parent of a clone, which takes its place
 *	readers.c    another host reads snapshots; the checker judges what it gets
 *	books.c      each owner's ledger, and its base
 *	viewers.c    the real reader on a host
 *	snapshots.c  which snapshots exist, as far as commands and ledgers have told
 *	cuts.c       invariants 20 and 21, from the disks; what faults may do to history
 */
#ifndef SIM_SNAPSHOTS_H
#define SIM_SNAPSHOTS_H

#include "engine/book/ledger.h"
#include "mstore.h"
#include "engine/view/view.h"

#define SNAPSHOTS_MAX 96u /* ever requested in a seed */

struct snapshot {
	struct xbd_uuid id;
	char name[16];
	struct csnapshot *content;
	/* Virtual times; 0 = not yet. */
	uint64_t exists_at;  /* a ledger had it */
	uint64_t doomed_at;  /* its deletion was first requested ... */
	uint64_t deleted_at; /* ... and confirmed */
	uint64_t read_at;    /* a reader that got all of it started */
	/* From the book, once it exists. */
	uint64_t size, cut[SHARDS_MAX], upto[SHARDS_MAX];
	uint32_t nshards;
	const struct snapshot *base;
	bool is_known; /* all its blocks were read before any was destroyed */
	bool is_of_parent;
	unsigned deletes; /* requests */
};

struct history {
	struct prng prng;
	struct snapshot snapshot[SNAPSHOTS_MAX];
	uint32_t nsnapshots;
	struct commands *commands;
	struct reader *reader;
	struct cuts *cuts;
	bool may_lack_records;	   /* a script has destroyed a block of the book */
	bool holds_clients;	   /* for a rollback */
	bool is_retired;	   /* the volume is deleted, but for the origin */
	struct snapshot *origin;   /* of the clone, once it is pinned */
	struct xbd_book_base base; /* ... and what names it */
	bool is_clone;		   /* the volume is that clone by now */
	bool may_be_flat;	   /* ... and has had a reason to copy its parent */
	uint8_t parent_nodes;
	unsigned stage; /* of the finale */
	uint64_t stage_at;
};

#define FOR_SNAPSHOTS(s, snap)                                                                     \
	for (struct snapshot *snap = (s)->history->snapshot;                                       \
	     snap < (s)->history->snapshot + (s)->history->nsnapshots; snap++)

static inline bool snapshot_is_live(const struct snapshot *snap)
{
	return snap->exists_at && !snap->doomed_at;
}

static inline bool snapshot_was_read(const struct snapshot *snap)
{
	return snapshot_is_live(snap) && snap->read_at && snap->is_known;
}

/* snapshots.c */
/* One that is about to be requested; NULL = too many. */
struct snapshot *snapshots_add(struct sim *s);
/* One for which `fits` is true, at random; NULL = none. */
struct snapshot *snapshots_pick(struct sim *s, bool (*fits)(const struct snapshot *snap));
struct snapshot *snapshots_find(struct sim *s, const struct xbd_uuid *id);
/* The ledger of this host is loaded, and may have changed. */
void snapshots_compare(struct host *h);

/* viewers.c */
/* Makes h->view. Returns the index of `older` in it. */
uint16_t viewers_open(struct host *h, const struct snapshot *snap, const struct snapshot *older);
void viewers_close(struct host *h);
/* False = the message is not for a reader. */
bool viewers_receive(struct host *h, uint8_t from, const struct xbd_msg *m);
void viewers_turn(struct host *h);
uint64_t viewers_deadline(const struct host *h);

/* books.c */
void books_start(struct host *h);
/* After its coordinator was freed. */
void books_stop(struct host *h);
void books_turn(struct host *h);
uint64_t books_deadline(const struct host *h);
uint64_t books_next_cut(void *ctx, uint32_t index, uint64_t after);

/* commands.c */
enum command_kind {
	COMMAND_CREATE,
	COMMAND_DELETE,
	COMMAND_ROLLBACK,
	COMMAND_FLATTEN,
	COMMAND_PIN,
	COMMAND_RETIRE,
	COMMAND_SET_BASE
};
void commands_init(struct sim *s);
/* False = too many are running. Without a host, it looks for one. */
bool commands_begin(struct sim *s, struct host *h, enum command_kind kind, struct snapshot *snap);
/* A client has issued a request: perhaps a command follows soon. */
void commands_may_follow(struct sim *s);
/* EV_COMMAND */
void commands_event(struct sim *s);
/* Sends the commands that have no host. */
void commands_tick(struct sim *s);
/* After the turn of this host's ledger; when that ledger is gone. */
void commands_poll(struct host *h);
void commands_lost(struct host *h);
bool commands_are_done(const struct sim *s);

/* readers.c */
void readers_init(struct sim *s);
/* Reads all of it, and what has changed since `older` unless that is NULL. Ends an earlier read. */
void readers_begin(struct sim *s, struct snapshot *snap, const struct snapshot *older);
/* Begins to read any snapshot, if the reader is idle. */
void readers_begin_any(struct sim *s);
void readers_stop(struct sim *s);
bool readers_are_idle(const struct sim *s);
/* What the last read has returned. */
const uint8_t *readers_get_block(const struct sim *s, uint32_t block);
void readers_turn(struct host *h);

/* clones.c */
/* Pins a snapshot, if the seed has a clone. */
void clones_pin(struct host *owner);
/* The last phase has ended. True = the clone is now the volume, and has its own two phases. */
bool clones_switch(struct sim *s);

/* finale.c: NULL = all is done, else what is still missing. The volume has converged. */
const char *finale_continue(struct host *owner);
/* That takes long, so it is done only with all snapshots, and without any. */
bool finale_audits_disks(const struct sim *s);

/* cuts.c */
void cuts_init(struct sim *s);
/* An operation has taken effect on a model store. */
void cuts_note_change(struct mdisk *d, unsigned shard, const struct store_op *op);
/* The cuts of a store, or their flags, may have changed. */
void cuts_note_list(struct mdisk *d, unsigned shard);
/* A store that is whole for the cut has this in its view. */
void cuts_note_view(struct mdisk *d, unsigned shard, uint64_t cut, uint32_t block,
		    const struct xbd_list_entry *e);
/* A write is submitted to a store: it may put a snapshot into the book. */
void cuts_note_write(struct sim *s, const struct store_op *op);
/* The shards so far are now those of a parent. */
void cuts_freeze(struct sim *s);
void cuts_audit(struct sim *s);
/* NULL = each member is whole for exactly the cuts of this host's book, and has no damage. */
const char *cuts_converged(struct host *owner);
/* What the view of the cut has in a block that clients touch; NULL = not known. */
const struct xbd_list_entry *cuts_find_entry(const struct sim *s, unsigned shard, uint64_t cut,
					     uint32_t block);
/* Does every snapshot keep a good copy if this node's disk is lost, or a block on it rots? */
bool cuts_may_harm(const struct sim *s, uint8_t node);
void cuts_note_loss(struct sim *s, uint8_t node);
/* Damages a kept version on this node, if that is allowed. */
void cuts_rot(struct sim *s, uint8_t node);

#endif
