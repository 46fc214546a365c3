/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The parcels of a volume that its export has not adopted. A new connection gets the volume only
 * after a look-up of its name that began after its arrival. A parked one is bound to its UUID.
 */
#ifndef XBD_EXPORT_INTAKE_H
#define XBD_EXPORT_INTAKE_H

#include "base/uuid.h"
#include "sys/io/parcel.h"

struct intake {
	struct list unnamed;
	struct list naming; /* the look-up that runs is theirs */
	struct list ready;  /* for the export, which also puts there what it parks */
};

void intake_init(struct intake *in);
/* Takes the parcel. */
void intake_add(struct intake *in, struct parcel *p);
/* Frees those whose clients have left. */
bool intake_has_clients(struct intake *in);
/* Finds the volume of the first parked connections. False: there are none. */
bool intake_find_parked(struct intake *in, struct xbd_uuid *volume);
/* A client of NVMe asks for a UUID, so the open volume with that one needs no look-up. */
void intake_admit_paths(struct intake *in, const struct xbd_uuid *volume);
/* Returns whether any connection needs the look-up. */
bool intake_begin_naming(struct intake *in);
void intake_admit_named(struct intake *in);
void intake_drop_named(struct intake *in);

#endif
