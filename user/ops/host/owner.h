/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The owner of the network ports: `xbd host serve`. It attaches XDP for the configured nodes when
 * it starts, and for any daemon that requests it later. It hands the program's maps to the daemons,
 * and stores what they find out about a port. It never detaches.
 */
#ifndef XBD_HOST_OWNER_H
#define XBD_HOST_OWNER_H

#include "ops/host/nics.h"

struct nic_owner;

/* Returns once the configured ports are attached. NULL, with n->why, on failure. */
struct nic_owner *nic_owner_open(struct nics *n);
/* Waits for a request, up to a second, and does what is due. */
void nic_owner_turn(struct nic_owner *k);
void nic_owner_close(struct nic_owner *k);

#endif
