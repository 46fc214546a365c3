/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/peer/peers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

#define STALE_NS    (600 * NS_S)
#define STALE_STEPS 64u

int peers_init(struct peers *p, int family, uint32_t max)
{
	XBD_ASSERT(family == AF_INET || family == AF_INET6);
	*p = (struct peers){.peer = calloc(max, sizeof(*p->peer)), .max = max, .family = family};
	if (!p->peer)
		return -ENOMEM;
	for (uint32_t i = 0; i < PEERS_MAX; i++)
		p->bucket[i] = PEER_NONE;
	p->count = 1; /* the first slot is that of peers_lend() */
	p->peer[0].added = true;
	return 0;
}

void peers_free(struct peers *p)
{
	free(p->peer);
}

bool peer_key_is_ipv4(const struct peer_key *key)
{
	return IN6_IS_ADDR_V4MAPPED(&key->addr);
}

bool peer_key_is_loopback(const struct peer_key *key)
{
	return peer_key_is_ipv4(key) ? key->addr.s6_addr[12] == IN_LOOPBACKNET
				     : IN6_IS_ADDR_LOOPBACK(&key->addr);
}

unsigned peer_key_common_bits(const struct peer_key *a, const struct peer_key *b)
{
	for (unsigned i = 0; i < 4; i++)
		if (a->addr.s6_addr32[i] != b->addr.s6_addr32[i])
			return 32 * i + (unsigned)__builtin_clz(
						ntohl(a->addr.s6_addr32[i] ^ b->addr.s6_addr32[i]));
	return 128;
}

int peer_key_of(struct peer_key *key, const struct sockaddr *sa)
{
	const struct sockaddr_in *v4 = (const void *)sa;
	const struct sockaddr_in6 *v6 = (const void *)sa;

	if (sa->sa_family != AF_INET && sa->sa_family != AF_INET6)
		return -EAFNOSUPPORT;
	memset(key, 0, sizeof(*key));
	if (sa->sa_family == AF_INET) {
		key->addr.s6_addr[10] = key->addr.s6_addr[11] = 0xff;
		memcpy(&key->addr.s6_addr[12], &v4->sin_addr, 4);
		key->port = v4->sin_port;
		return 0;
	}
	key->addr = v6->sin6_addr;
	key->port = v6->sin6_port;
	if (IN6_IS_ADDR_LINKLOCAL(&key->addr))
		key->scope = v6->sin6_scope_id;
	return 0;
}

struct xbd_endpoint peer_endpoint(const struct peer_key *key)
{
	struct xbd_endpoint e = {.port = key->port};

	memcpy(e.a.b, &key->addr, sizeof(e.a.b));
	return e;
}

static socklen_t set_v4(const struct peer_key *key, struct sockaddr_storage *sa)
{
	struct sockaddr_in *v4 = (void *)sa;

	v4->sin_family = AF_INET;
	memcpy(&v4->sin_addr, &key->addr.s6_addr[12], 4);
	v4->sin_port = key->port;
	return sizeof(*v4);
}

static socklen_t set_v6(const struct peer_key *key, struct sockaddr_storage *sa)
{
	struct sockaddr_in6 *v6 = (void *)sa;

	v6->sin6_family = AF_INET6;
	v6->sin6_addr = key->addr;
	v6->sin6_port = key->port;
	v6->sin6_scope_id = key->scope;
	return sizeof(*v6);
}

void peer_sockaddr(const struct peer_key *key, struct sockaddr_storage *sa)
{
	memset(sa, 0, sizeof(*sa));
	if (peer_key_is_ipv4(key))
		set_v4(key, sa);
	else
		set_v6(key, sa);
}

static uint32_t hash_key(const struct peer_key *key)
{
	uint64_t w[2], h;

	memcpy(w, &key->addr, sizeof(w));
	h = (w[0] ^ w[1] * 0x9e3779b97f4a7c15ull) + key->port;
	h *= 0xff51afd7ed558ccdull;
	return (uint32_t)(h >> 40) % PEERS_MAX;
}

static inline uint32_t find_in_bucket(const struct peers *p, const struct peer_key *key, uint32_t h)
{
	uint32_t i = p->bucket[h];

	while (i != PEER_NONE && memcmp(&p->peer[i].key, key, sizeof(*key)))
		i = p->peer[i].next;
	return i;
}

uint32_t peers_find(const struct peers *p, const struct peer_key *key)
{
	return find_in_bucket(p, key, hash_key(key));
}

void peers_forget_links(struct peers *p)
{
	for (uint32_t i = 0; i < p->count; i++)
		p->peer[i].link.known = false;
}

static void unlink_peer(struct peers *p, uint32_t i)
{
	uint32_t *at = &p->bucket[hash_key(&p->peer[i].key)];

	while (*at != i) {
		XBD_ASSERT(*at != PEER_NONE);
		at = &p->peer[*at].next;
	}
	*at = p->peer[i].next;
}

/* Every command leaves an entry, so a large table grows only if none is stale. */
static uint32_t find_stale(struct peers *p)
{
	for (unsigned i = 0; p->count >= PEERS_MAX && i < STALE_STEPS; i++) {
		p->hand = (p->hand + 1) % p->count;
		if (!p->peer[p->hand].added && p->now_ns - p->peer[p->hand].seen_ns >= STALE_NS)
			return p->hand;
	}
	return PEER_NONE;
}

/* A slot that is stale or was never used, or that of the learnt address whose last packet is the
 * oldest. */
static uint32_t allocate_slot(struct peers *p)
{
	uint32_t stale = find_stale(p), oldest = stale;

	if (stale == PEER_NONE && p->count < p->max)
		return p->count++;
	for (uint32_t i = 0; stale == PEER_NONE && i < p->max; i++)
		if (!p->peer[i].added &&
		    (oldest == PEER_NONE || p->peer[i].seen_ns < p->peer[oldest].seen_ns))
			oldest = i;
	if (oldest == PEER_NONE || p->now_ns - p->peer[oldest].seen_ns < PEER_KEPT_NS)
		return PEER_NONE;
	unlink_peer(p, oldest);
	return oldest;
}

static void set_key(const struct peers *p, struct peer *e, const struct peer_key *key)
{
	e->key = *key;
	e->sa_len = p->family == AF_INET ? set_v4(key, &e->sa) : set_v6(key, &e->sa);
	e->link = (struct peer_link){0};
	e->flow = (struct peer_flow){0};
}

static void init_peer(const struct peers *p, struct peer *e, const struct peer_key *key)
{
	memset(e, 0, sizeof(*e));
	e->used = true;
	set_key(p, e, key);
}

static void link_peer(struct peers *p, uint32_t i)
{
	uint32_t *first = &p->bucket[hash_key(&p->peer[i].key)];

	p->peer[i].next = *first;
	*first = i;
}

void peers_swap_keys(struct peers *p, uint32_t a, uint32_t b)
{
	struct peer_key key = p->peer[a].key;

	unlink_peer(p, a);
	unlink_peer(p, b);
	set_key(p, &p->peer[a], &p->peer[b].key);
	set_key(p, &p->peer[b], &key);
	link_peer(p, a);
	link_peer(p, b);
}

uint32_t peers_lend(struct peers *p, const struct peer_key *key)
{
	if (p->family == AF_INET && !peer_key_is_ipv4(key))
		return PEER_NONE;
	init_peer(p, &p->peer[0], key);
	p->peer[0].added = true;
	return 0;
}

uint32_t peers_get(struct peers *p, const struct peer_key *key, bool added)
{
	uint32_t i = find_in_bucket(p, key, hash_key(key));
	struct peer *e;

	if (i == PEER_NONE) {
		if (p->family == AF_INET && !peer_key_is_ipv4(key))
			return PEER_NONE;
		i = allocate_slot(p);
		if (i == PEER_NONE)
			return PEER_NONE;
		init_peer(p, &p->peer[i], key);
		link_peer(p, i);
	}
	e = &p->peer[i];
	e->added |= added;
	e->seen_ns = p->now_ns;
	return i;
}
