/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Many leases in one message. A LEASES means what its elements would mean as LEASEs, one after the
 * other, and a LEASES_R the same for LEASEDs: both sides take lists apart by these functions, and
 * hand each element to the code that handles a single one.
 */
#ifndef XBD_LEASE_LIST_H
#define XBD_LEASE_LIST_H

#include "engine/core/codec.h"

/* `block` of a LEASED: the shard cannot grow, because the free space is reserved for others. */
#define XBD_LEASED_RESERVED UINT32_MAX

/* Leases on their way, or their answers, to one receiver. */
struct lease_list {
	uint32_t count;
	union {
		struct xbd_lease lease[XBD_LEASES_MAX];
		struct xbd_leased leased[XBD_LEASES_MAX];
	} u;
};

/* Adds a LEASE that names its receiver's slot. The list must not be full. */
void lease_list_add(struct lease_list *l, const struct xbd_send *lease);
/* Adds a LEASED. False = it says something that has no place in a list: send it by itself. */
bool lease_list_add_answer(struct lease_list *l, const struct xbd_send *leased);
/* All of them as one message of type LEASES or LEASES_R, with what they have in common. */
struct xbd_send lease_list_message(const struct lease_list *l, uint8_t type, uint64_t stamp,
				   uint64_t commit);

/* Takes the body of a LEASES or LEASES_R, which may lie in two pieces. */
void lease_list_open(struct lease_list *l, const struct xbd_msg *m);
/* Element k of the list that m brought as a LEASE or LEASED. False = no correct peer sends it. */
bool lease_list_get(const struct lease_list *l, const struct xbd_msg *m, uint32_t k,
		    struct xbd_msg *one);

#endif
