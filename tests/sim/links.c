/* SPDX-License-Identifier: BSD-2-Clause */
/* Links with a rate: each host's queue to a switch, and the switch's buffer at each port. */
#include "sim.h"

#define HOST_BUFFER (1500u << 10)
#define HEADERS	    42u /* Ethernet, IPv4, UDP */

void links_init(struct sim *s)
{
	s->own_links = (struct links){0};
	s->links = &s->own_links;
}

static uint8_t link_of(const struct sim *s, uint8_t host)
{
	return s->links->one_owner_host && host >= HOST_CO0 ? HOST_CO0 : host % HOSTS_MAX;
}

static uint64_t wire_ns(const struct sim *s, uint64_t bytes)
{
	return bytes * 8000 / s->opt.link_mbit;
}

static uint64_t enqueue(struct sim *s, uint64_t *free_at, uint64_t at, uint32_t len,
			uint64_t buffer)
{
	uint64_t credit_ns = wire_ns(s, (uint64_t)s->opt.burst_kib << 10);

	if (*free_at > at + wire_ns(s, buffer))
		return NEVER;
	if (*free_at + credit_ns < at)
		*free_at = at - credit_ns;
	*free_at += wire_ns(s, len + HEADERS);
	return *free_at > at ? *free_at : at;
}

uint64_t links_to_switch(struct sim *s, uint8_t from, uint64_t at, uint32_t len)
{
	return enqueue(s, &s->links->uplink_free_at[link_of(s, from)], at, len, HOST_BUFFER);
}

uint64_t links_from_switch(struct sim *s, uint8_t to, uint32_t len)
{
	return enqueue(s, &s->links->port_free_at[link_of(s, to)], s->now, len,
		       (uint64_t)s->opt.link_kib << 10);
}
