/* SPDX-License-Identifier: BSD-2-Clause */
/* Links with a rate: each host's queue to a switch, and the switch's buffer at each port. */
#include <string.h>

#include "sim.h"

#define HOST_BUFFER (1500u << 10)
#define HEADERS	    42u /* Ethernet, IPv4, UDP */

void links_init(struct sim *s)
{
	memset(s->uplink_free_at, 0, sizeof(s->uplink_free_at));
	memset(s->port_free_at, 0, sizeof(s->port_free_at));
}

static uint64_t wire_ns(const struct sim *s, uint64_t bytes)
{
	return bytes * 8000 / s->opt.link_mbit;
}

static uint64_t enqueue(struct sim *s, uint64_t *free_at, uint64_t at, uint32_t len,
			uint64_t buffer)
{
	if (*free_at > at + wire_ns(s, buffer))
		return NEVER;
	*free_at = (*free_at > at ? *free_at : at) + wire_ns(s, len + HEADERS);
	return *free_at;
}

uint64_t links_to_switch(struct sim *s, uint8_t from, uint64_t at, uint32_t len)
{
	return enqueue(s, &s->uplink_free_at[from % HOSTS_MAX], at, len, HOST_BUFFER);
}

uint64_t links_from_switch(struct sim *s, uint8_t to, uint32_t len)
{
	return enqueue(s, &s->port_free_at[to], s->now, len, (uint64_t)s->opt.link_kib << 10);
}
