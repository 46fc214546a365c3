/* SPDX-License-Identifier: BSD-2-Clause */
/* What the cluster's records say about a volume: all that is needed to use it. */
#ifndef XBD_VOLUME_PLAN_H
#define XBD_VOLUME_PLAN_H

#include "control/query/take_over.h"
#include "control/query/view_plan.h"
#include "volume/volume.h"
#include "control/meta/meta.h"

struct volume_plan {
	struct meta_volume v;
	struct volume_node node[CO_NODES_MAX];
	uint32_t nnodes;
	struct co_shard_config *shards; /* v.nshards of them; may be changed */
	struct volume_key key;		/* set by who opens the volume for clients */
	bool has_key;
	struct view_plan *snapshot;   /* NULL = the volume itself is used */
	struct lock_holder *hold;     /* of that snapshot, from volume_plan_open on */
	char label[XBD_NAME_MAX + 1]; /* the name that was looked up, shortened if need be */
	bool is_cached;		      /* it may come from this host's cached copy */
	bool is_renamed;	      /* that is not its name any more */
};

/* The plan takes over what v owns, and reads its nodes from m. 0 or negative errno and XBD_E*, with
 * one line for people in `why`. *p needs volume_plan_free either way. */
int volume_plan_load(struct volume_plan *p, struct meta *m, const struct meta_volume *v, char *why,
		     size_t why_size);

struct volume_opening {
	const char *name; /* VOLUME or VOLUME@NAME */
	enum opener opener;
	unsigned timeout_ms; /* as in volume_look_up() */
	bool with_older;     /* as in view_plan_load() */
	struct lock_keeper
		*holds; /* as in read_hold_take(); with one, volume_plan_free never waits */
	/* Unless zero: this volume is meant, even if it was renamed. Only if it is gone does the
	 * name count. A rename can miss a host that is silent, and there the former name stays. */
	struct xbd_uuid volume;

	/* Results. */
	bool is_refused;  /* the key is wrong or a receive is unfinished: waiting does not help */
	bool is_admitted; /* neither is the case */
};

/*
 * Replaces *p, which is zeroed or loaded, and needs volume_plan_free either way. cl->meta may be a
 * read-only copy afterwards.
 */
int volume_plan_look_up(struct volume_plan *p, struct cluster *cl, const struct volume_opening *o);
/*
 * The one way to volume_open() for clients: also gets the key, and decides whether the last owner
 * may be fenced, with the errors of take_over_decide(). It disturbs no owner, and may be repeated.
 */
int volume_plan_open(struct volume_plan *p, struct cluster *cl, struct volume_opening *o);
void volume_plan_free(struct volume_plan *p);
/* The same for a plan from malloc(), which is freed too. NULL is fine. */
void volume_plan_delete(struct volume_plan *p);
/* The UUID of its snapshot, or else of its volume. */
static inline const struct xbd_uuid *volume_plan_identity(const struct volume_plan *p)
{
	return p->snapshot ? &p->snapshot->record.snapshot.id : &p->v.uuid;
}

/* -1: this host is not a named standby. It may read the settings. */
int volume_find_standby_rank(const struct meta_volume *v, const struct xbd_conf *conf);
/* How to open it: the plan and `conf` have to stay. */
struct volume_config volume_plan_config(const struct volume_plan *p, const struct xbd_conf *conf);

#endif
