/* SPDX-License-Identifier: BSD-2-Clause */
/* Makes a clone: the pin in the parent's book, the volume, and last the base in its book. */
#ifndef XBD_CLUSTER_CLONE_H
#define XBD_CLUSTER_CLONE_H

#include "cluster/step.h"
#include "cluster/view_plan.h"

/*
 * v has its name, size and placement options; among: as in plan_shards. A failure is undone, if
 * need be later (pins.h). Until it has its base, the volume serves no request.
 */
int clone_create(struct stepper *r, const struct view_plan *source, struct meta_volume *v,
		 const char *among);

#endif
