/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * How commands and managers keep out of each other's way, on any number of hosts. Each plans for
 * itself; what it is about to do becomes visible to the others before the next one plans.
 */
#ifndef XBD_CONTROL_CLAIM_H
#define XBD_CONTROL_CLAIM_H

#include "control/cluster.h"
#include "control/meta/lock.h"

#define CLAIM_WAIT_MS (META_LOCK_TTL_S * 3000u) /* outlasts the lock of a killed command */

enum claim_kind {
	CLAIM_MANAGER, /* by the active one */
	CLAIM_COMMAND, /* by each command that moves data: managers leave optional steps to it */
	CLAIM_PLAN,    /* from looking at the cluster until the first step is claimed */
	CLAIM_STEP,    /* of a volume, while a step is carried out */
	CLAIM_EDIT,    /* of a volume, while it is created, grown, renamed or deleted */
	CLAIM_BOOK,    /* of a volume, while a command opens it to change its book */
	CLAIM_EXPIRE,  /* of a volume, while retention deletes the snapshot whose ID is `to` */
	CLAIM_SPACE,   /* from checking the space for a copy until it is reserved */
	CLAIM_MIRROR,  /* of a mirror, by its ID, during a round */
	CLAIM_ASKING,  /* by its number, by a process that gets replies of another site after a boot
			*/
	CLAIM_SCRATCH, /* by the one command that has scratch volumes */
	CLAIM_UPGRADE, /* by the one command that restarts daemons */
	CLAIM_SCRUB,   /* of a volume, while the manager has it open for the scrub */
	CLAIM_SENDER,  /* of a mirror that shares the rate limit of site `to`; `blocks`: its host */
};

struct claim {
	enum claim_kind kind;
	struct xbd_uuid uuid; /* of the volume; for CLAIM_COMMAND any; else zero */
	const char *to; /* CLAIM_STEP: the node that is about to get so many blocks, or NULL */
	uint64_t blocks;
};

/* Waits for up to wait_ms. -ERR_LOCKED: cl->why names the holder. */
[[nodiscard]] int claim_take(struct cluster *cl, const struct claim *c, unsigned wait_ms);
void claim_release(struct cluster *cl, const struct claim *c);
/* Waits for up to CLAIM_WAIT_MS. */
int claim_plan(struct cluster *cl, struct claim *c);
/* Held until the metadata is closed. */
int claim_as_command(struct cluster *cl);

/* *all: a new reference, also after an error. */
int claims_load(struct cluster *cl, json_t **all);
/* At least those whose names sort from `first` to before `end`. */
int claims_load_between(struct cluster *cl, const char *first, const char *end, json_t **all);
/* The same, at least with CLAIM_MANAGER and the notifiers' locks, but without the hosts' reports.
 */
int claims_load_managers(struct cluster *cl, json_t **all);
/* The holder, or NULL; *c gets `to` and `blocks`. All are valid as long as `all`. */
const char *claims_find(const json_t *all, struct claim *c);
bool claims_have_command(const json_t *all);
/* The number of other values of `blocks` among the claims with the kind and `to` of c. */
unsigned claims_count_others(const json_t *all, const struct claim *c);

#endif
