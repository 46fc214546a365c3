/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/replica/hosts.h"

#include "engine/replica/internal.h"

static bool has_same_address(const struct replica_host *a, const struct replica_host *b)
{
	return a->address_len == b->address_len && !memcmp(a->address, b->address, a->address_len);
}

/* Hosts behind a NAT differ only in their names. */
static bool is_same_entry(const struct replica_host *a, const struct replica_host *b)
{
	return has_same_address(a, b) && !strcmp(a->name, b->name) &&
	       host_is_notice(a->state) == host_is_notice(b->state);
}

/* A full table drops the entry that was heard least recently. */
static void put_host(struct replica_hosts *hosts, const struct replica_host *host)
{
	struct replica_host *oldest = hosts->at;

	for (struct replica_host *h = hosts->at; h < hosts->at + hosts->n; h++) {
		if (is_same_entry(h, host)) {
			*h = *host;
			return;
		}
		if (h->heard_at < oldest->heard_at)
			oldest = h;
	}
	if (hosts->n < REPLICA_HOSTS_MAX)
		oldest = &hosts->at[hosts->n++];
	*oldest = *host;
}

static bool read_address(const struct replica *r, uint32_t peer, struct replica_host *host)
{
	if (r->ops.address && peer != NO_PEER)
		host->address_len = r->ops.address(r->ctx, peer, host->address);
	return host->address_len;
}

void replica_note_reader(struct replica *r, uint32_t peer)
{
	struct replica_host host = {.state = HOST_USES_NODE, .heard_at = r->now};

	if (read_address(r, peer, &host))
		put_host(&r->hosts, &host);
}

/* Readers of snapshots hold no lease, so only this ends their use. */
static void forget_reader(struct replica_hosts *hosts, const struct replica_host *host)
{
	for (unsigned i = hosts->n; i-- > 0;)
		if (hosts->at[i].state == HOST_USES_NODE && has_same_address(&hosts->at[i], host))
			hosts->at[i] = hosts->at[--hosts->n];
}

void replica_note_shutdown(struct replica *r, const struct xbd_msg *m)
{
	struct replica_host host = {.state = m->h.block, .heard_at = r->now};

	XBD_ASSERT(m->h.type == XBD_T_INFO && host_is_notice(m->h.block));
	if (!read_address(r, m->from, &host))
		return;
	host_decode_name(&m->h, host.name);
	if (host.state == HOST_RELEASED)
		forget_reader(&r->hosts, &host);
	put_host(&r->hosts, &host);
}

void replica_list_hosts(const struct replica *r, uint64_t now_ns, struct replica_hosts *out)
{
	bool holds_shards = false;

	*out = r->hosts;
	for (const struct replica_shard *sh = r->shards; sh < r->shards + r->nshards; sh++) {
		const struct xbd_state *state = replica_get_state(r, sh->id);
		struct replica_host owner = {.state = HOST_USES_NODE, .heard_at = sh->heard_at};

		if (!state || state->retired)
			continue;
		holds_shards = true;
		if (!sh->closed && now_ns < sh->heard_at + XBD_REST_MAX_MS * NS_MS &&
		    read_address(r, sh->owner_peer, &owner))
			put_host(out, &owner);
	}
	if (!holds_shards)
		out->n = 0;
}
