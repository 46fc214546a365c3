/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Chooses the connection that a full listener closes for a new one: the oldest of the address that
 * has the most. A flood from some addresses then displaces only its own connections. Add those that
 * have proved nothing yet to a zeroed struct, and read `victim`.
 */
#ifndef XBD_CROWD_H
#define XBD_CROWD_H

#include <stddef.h>
#include <stdint.h>

#include "base/crc32c.h"

#define CROWD_GROUPS 251u /* addresses with the same hash count as one */

struct crowd {
	struct crowd_group {
		void *oldest;
		uint64_t arrival;
		unsigned n;
	} group[CROWD_GROUPS], *largest;
	void *victim; /* NULL = none was added */
};

/* arrival: any number that grows with time. */
static inline void crowd_add(struct crowd *c, void *connection, const void *address, size_t len,
			     uint64_t arrival)
{
	struct crowd_group *g = &c->group[crc32c(0, address, len) % CROWD_GROUPS];

	if (!g->n++ || arrival < g->arrival) {
		g->oldest = connection;
		g->arrival = arrival;
	}
	if (!c->largest || g->n > c->largest->n ||
	    (g->n == c->largest->n && g->arrival < c->largest->arrival))
		c->largest = g;
	c->victim = c->largest->oldest;
}

#endif
