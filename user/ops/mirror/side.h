/* SPDX-License-Identifier: BSD-2-Clause */
/* The volumes of a mirror in this cluster, and their record. */
#ifndef XBD_OPS_MIRROR_SIDE_H
#define XBD_OPS_MIRROR_SIDE_H

#include "ops/mirror/mirror.h"
#include "ops/stream/target.h"

/* Starts zeroed, except for cl. */
struct side {
	struct cluster *cl;
	struct group group;
	struct xbd_book_mirror state; /* of the first volume */
	uint64_t round_size[XBD_GROUP_MAX];
	uint16_t absent;     /* by index: joining volumes that lack the round of side_find_round */
	bool ignores_silent; /* a change of role needs no close by the volumes' last users */

	/* Between copy_open and copy_close, this process owns the volumes. */
	unsigned nopen;
	struct target *target[XBD_GROUP_MAX];
	struct transfer transfer[XBD_GROUP_MAX];
	struct heartbeat heartbeat;
	int64_t assist_ms; /* when side_find_space may query the nodes again */
};

/* side.c */

/* As mirror_read, by name. -XBD_ENOTFOUND without a mirror. */
int side_read(struct cluster *cl, const char *volume, struct xbd_book_mirror *out);
/* The record that decides for the volume with the record `named`, which it may no longer list. */
int side_read_first(struct cluster *cl, const struct xbd_book_mirror *named,
		    struct xbd_book_mirror *out);
/* Reads the state from the stores, also again. side_end follows in any case. flags: of op_begin. */
int side_load(struct side *s, const char *volume, unsigned flags);
/* Returns err. out may be NULL. */
int side_end(struct side *s, struct xbd_book_mirror *out, int err);
/* Locks the volumes unless they are open, and reads the state from the owner, which is certain. */
int side_confirm(struct side *s);
/* Replaces the confirmed state. -XBD_ESTALE: another process was faster. */
[[nodiscard]] int side_store(struct side *s, struct xbd_book_mirror next);
int side_set_role(struct side *s, enum xbd_mirror_role role, unsigned flags, uint64_t generation);
/* Stores s->state as that of a new mirror. */
int side_create(struct side *s);
/* Brings the other volumes' records up to the confirmed state. */
int side_spread(struct side *s);
int side_access(struct op *op, enum mirror_access access, struct xbd_book_mirror *record);
/* Records for status why a round has failed, or with 0 that it has not. Returns err. */
int side_report(struct side *s, int err);
/* -XBD_ESTALE, because another command was faster. */
int side_fail_changed(struct side *s);

/* members.c */

/* As side_read, but zero without a mirror. First ends an interrupted joining or leaving. */
int member_read(struct cluster *cl, const char *volume, struct xbd_book_mirror *out);
/* Does that for all strays of a secondary, which cannot be recognized once it is gone. */
int members_settle(struct cluster *cl, const struct xbd_book_mirror *m);
/* Adds a volume to the loaded group, and to the record *m. */
int members_append(struct side *s, struct xbd_book_mirror *m, const char *volume);
/* Stores that record in place of the confirmed one. */
[[nodiscard]] int members_store(struct side *s, struct xbd_book_mirror m);
/* Takes one of several volumes out of the confirmed mirror. The rest is then closed and confirmed.
 */
int members_drop(struct side *s, unsigned index);
/* Gives a primary or a kept copy no record, or one of its own. Its mirror has other volumes. */
int member_leave(struct cluster *cl, const char *volume);

/* prune.c */

/* All of them, with certainty. */
int side_read_snapshots(struct op *op, struct book_blocks *out);
const struct book_block *side_find_snapshot(const struct book_blocks *book,
					    const struct xbd_mirror_round *round);
/* 1 = all volumes but s->absent have this round, whose time it then sets, and s->round_size. */
int side_find_round(struct side *s, struct xbd_mirror_round *round);
/* Deletes the snapshots of abandoned rounds, and those beyond the retention. */
int side_prune(struct side *s);
/* A part of that: if space is short, deletes the rounds before the common one. */
int side_relieve(struct side *s);
/* Often during a stream: finds space for a target that waits for it. */
int side_find_space(struct side *s, struct target *t);

/* copy.c */

#define COPY_OPEN_MS 20000u

/* Opens the loaded volumes as their only writer; a running `xbd mirror serve` gives way. */
int copy_open(struct side *s, struct loop *loop, unsigned wait_ms);
void copy_close(struct side *s);
/* Fails if copy_restore would need a snapshot that cannot be read. */
int copy_check_restorable(struct side *s);
/* The ID of a round's snapshot in an open volume; zero = it has none. */
struct xbd_uuid copy_find_round(const struct target *t, const struct xbd_mirror_round *round);
/* As target_restore, and gives the copying back some time. */
int copy_return_to(struct target *t, const struct xbd_uuid *snapshot,
		   const struct xbd_book_receive *then);
/* Ends any receive of one volume: at the common round, or else at its newest snapshot. */
int copy_restore_volume(struct side *s, unsigned index);
/* Rolls the open volumes back to the common round, unless they are there. */
int copy_restore(struct side *s);

/* adopt.c: opens the requested volumes that the secondary lacks, or all of a new mirror. */
struct mirror_request;
int adopt_volumes(struct side *s, struct loop *loop, const struct mirror_request *r,
		  const struct volume_request *like);

/* arrival.c: the requests about snapshots of the open volume `index`. */

struct mirror_subject;
/* The volume need not be open, or exist. */
int arrival_list(struct side *s, const struct mirror_request *r, char *page);
/* Can its next stream build on the snapshot about->from of its parent? */
bool arrival_is_linked(const struct side *s, unsigned index, const struct mirror_subject *about);
int arrival_prepare(struct side *s, unsigned index, const struct mirror_subject *about);
int arrival_label(struct side *s, unsigned index, const struct mirror_subject *about);
int arrival_drop(struct side *s, unsigned index, const struct mirror_subject *about);

#endif
