/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What a node holds of a volume moves to another node. First the metadata names the new node beside
 * the old one; then the export of the volume, if it runs on this host or the records are in etcd,
 * is told and does it; when it has, the old node is taken out of the metadata. Each step may be
 * done again, so the same calls continue what was interrupted.
 */
#ifndef XBD_CLUSTER_MOVE_H
#define XBD_CLUSTER_MOVE_H

#include <jansson.h>

#include "cluster/nodes.h"
#include "health/status.h"

/* Some of the shards that a volume had when they were chosen. */
struct move_shards {
	const bool *has;
	uint32_t n;
};

static inline bool move_includes(const struct move_shards *only, uint32_t index)
{
	return !only || (index < only->n && only->has[index]);
}

struct move {
	struct cluster *cl;
	const struct nodes *nodes;	   /* borrowed */
	bool remote;			   /* the export on another host does it */
	struct meta_volume v;		   /* with the move begun */
	const struct meta_node *from, *to; /* borrowed */
	const struct move_shards *only;	   /* borrowed: which to begin; NULL = all */
	uint8_t *replaced;		   /* by shard: see move_replace.c */
	const char *kind;		   /* of the export that does it: see move_export_find */
	int64_t export_pid;		   /* its process id */
	bool conflict;			   /* another command changed the volume's record first */
	uint32_t count;			   /* replicas that move */
};

struct move_progress {
	uint32_t moved;	     /* replicas that are on the new node and count there */
	uint32_t left;	     /* of these, those whose old node has still to drop its data */
	uint64_t regions;    /* that the others still lack */
	uint64_t bytes;	     /* that the export has copied for moves since its start */
	const char *trouble; /* what holds the move up, or NULL */
};

/* Called each time the export was asked how far it is; p = NULL: none answers. False = stop
 * waiting.
 */
typedef bool move_progress_fn(void *ctx, const struct move_progress *p);

/*
 * Begin the move, or find it begun. *exported: an export has been told to do it; else
 * the next one does it. m->count = 0: nothing of the volume is on `from`. move_free follows in any
 * case.
 */
int move_begin(struct move *m, struct cluster *cl, const struct nodes *nodes, const char *volume,
	       const char *from, const char *to, const struct move_shards *only, bool *exported);
/* Wait until the export has moved all replicas, then end the move in the metadata.
 * -ECANCELED: fn did not want to wait any longer. */
int move_finish(struct move *m, move_progress_fn *fn, void *ctx);
/*
 * Moves of the volume away from node `from` (NULL: all) that were begun shall not be made after
 * all: the new stores drop what they have got. Its export does that; remote: as in struct move.
 * *cancelled: replicas; those that have moved already stay where they are.
 */
int move_cancel(struct cluster *cl, const char *volume, const char *from,
		const struct move_shards *only, bool remote, uint32_t *cancelled);
void move_free(struct move *m);

/*
 * move_replace.c: a shard without a free slot. The new node takes the place of the old one at once,
 * and move.replaced has the slot, plus 1. Here the export is told first, and the metadata names the
 * new node when it has accepted. The old copy is dropped at the end.
 */

/* Mark the shard. The export must run, and the other replicas have everything. */
int move_replace(struct move *m, const struct daemon_status *status, uint32_t index);
/* Find shards that were marked by a command which did not finish. */
int move_find_replaced(struct move *m, const struct daemon_status *status);
/* Tell the export, then write what it has accepted into the metadata. */
int move_replace_tell(struct move *m);
/* All is moved: the old node drops its copies, if it answers. */
void move_drop_replaced(const struct move *m);

/* move_export.c: the export of the volume that runs on this host, or with move.remote on another.
 */

/* Has some host the volume, and can it be reached by way of the records? */
bool move_is_remote(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v);
/*
 * Its status, a new reference; *out = NULL: none runs here, or only one that another host has
 * fenced. Sets m->kind: "export", or "maintenance" for one that serves no clients. Fails if it does
 * not answer, or is not fit for a move.
 */
int move_export_find(struct move *m, struct daemon_status **out);
/* The same here or on another host; sets m->remote. */
int move_export_locate(struct move *m, struct daemon_status **out);
/* Slots of the replica of shard `index` that moves, the same one if it is replaced. False = none
 * does. */
bool move_slots(const struct move *m, uint32_t index, uint8_t *from, uint8_t *to);
/* Replica slots (bits) that shard `index` uses there. *left: those whose node has left, and still
 * has to drop its data. */
uint8_t move_export_slots(const struct daemon_status *status, uint32_t index, uint8_t *left);
/* Tell it only how fast to move. */
int move_export_limit(struct move *m);
/* Tell it to add these replicas on m->to, or without one to drop them; shards as for a cancel. */
int move_export_set_replicas(struct move *m, json_t *shards);
/* Tell it what to move and, the first time, how fast (export.move_rate): another command may have
 * changed that since. */
int move_export_tell(struct move *m);
/* Tell it to wait until it is told again. What was copied stays. */
int move_export_pause(const struct move *m);
/* Tell it to give up the move of these shards, [[INDEX, SLOT], ...]: a reference that is taken. */
int move_export_cancel(const struct move *m, json_t *shards);
/* How many replicas lack something and are being filled, and how many regions in all; UINT32_MAX
 * while it does not serve. *repaired: bytes since its start. */
uint32_t move_export_behind(const struct daemon_status *status, uint64_t *regions,
			    uint64_t *repaired);
void move_export_progress(const struct move *m, const struct daemon_status *status,
			  struct move_progress *out);
/* Sends a request to the export that was found, and takes its reference. answer may be NULL. */
int move_export_call(const struct move *m, json_t *req, json_t **answer);

#endif
