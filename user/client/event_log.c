/* SPDX-License-Identifier: BSD-2-Clause */
/* What the coordinator reports, as lines in the log. */
#include <stdio.h>

#include "client/private.h"
#include "core/epochs.h"

static const char *const event_names[CO_EVENT_END] = {
	[CO_EVENT_OPENING] = "opening",
	[CO_EVENT_SERVING] = "serving",
	[CO_EVENT_SUSPENDED] = "suspended",
	[CO_EVENT_RESUMED] = "resumed",
	[CO_EVENT_FENCED] = "fenced",
	[CO_EVENT_REPLICA_UP] = "replica-up",
	[CO_EVENT_REPLICA_DOWN] = "replica-down",
	[CO_EVENT_SYNCED] = "replica-synced",
	[CO_EVENT_RESYNCED] = "replica-complete",
	[CO_EVENT_BAD_BLOCK] = "bad-block",
	[CO_EVENT_FAILED] = "disk-failed",
	[CO_EVENT_FULL] = "disk-full",
	[CO_EVENT_BLANK] = "disk-blank",
	[CO_EVENT_RESTARTED] = "replica-restarted",
	[CO_EVENT_OLD_COPY] = "disk-old-copy",
	[CO_EVENT_GIVEN_UP] = "disk-given-up",
	[CO_EVENT_MOVED] = "replica-moved",
	[CO_EVENT_OWNED] = "owned",
	[CO_EVENT_WRITES_MISSING] = "writes-missing",
	[CO_EVENT_SUPERSEDED] = "superseded",
};

/* The replica in a shard's slot; its node is XBD_SLOT_NONE if there is none. Moves change it. */
static struct co_replica_status replica_of(const struct client *c, uint32_t shard, uint8_t slot)
{
	struct co_shard_status s;

	for (uint32_t i = 0; i < c->cfg->nshards && slot < XBD_SLOTS; i++)
		if (c->cfg->shards[i].id == shard && co_shard_status(c->co, i, &s) &&
		    s.replica[slot].node < c->nnodes)
			return s.replica[slot];
	return (struct co_replica_status){.node = XBD_SLOT_NONE};
}

static void log_silence(const struct client *c, const struct co_replica_status *r, const char *node)
{
	switch (r->silence) {
	case CO_SILENCE_DEAD:
		client_warn(c, "node %s answers, but no xbdd runs there", node);
		break;
	case CO_SILENCE_HUNG:
		client_warn(c, "node %s answers, but its xbdd has not run for %.1f s", node,
			    (double)r->idle_ms / 1000);
		break;
	case CO_SILENCE_BUSY:
		client_warn(c, "node %s does not answer in time, though its xbdd runs", node);
		break;
	case CO_SILENCE_DATA:
		client_warn(c,
			    "node %s answers, but data does not get through to it or back: longer "
			    "packets are lost on the way",
			    node);
		break;
	case CO_SILENCE_ALIEN: /* said when it was found */
		break;
	case CO_SILENCE_NONE:
	case CO_SILENCE_HOST:
		client_warn(c, "node %s does not answer", node);
	}
}

/* Why a store does not have what the volume expects there. */
static void log_blank(const struct client *c, uint32_t shard, const char *node, uint64_t status)
{
	if (status == XBD_S_CONFLICT)
		client_warn(
			c,
			"shard %u: the disk of node %s holds another volume under this number, as "
			"disks of another cluster do: nothing is written there",
			shard, node);
	else if (status == XBD_S_NOSHARD)
		client_warn(
			c,
			"shard %u: the disk of node %s holds nothing of it: a new disk, or one of "
			"another node",
			shard, node);
	else
		client_warn(
			c,
			"shard %u: node %s does not hold any more what it said: it is asked again",
			shard, node);
}

/* A node has many shards: when it falls silent or answers again, one line is enough. */
static void log_node(struct client *c, const struct co_replica_status *r, const char *node, bool up)
{
	uint8_t *said;

	if (r->node >= CO_NODES_MAX)
		return;
	said = &c->silence[r->node];
	if (up && *said != CO_SILENCE_NONE)
		client_info(c, "node %s answers again", node);
	else if (!up && *said != r->silence)
		log_silence(c, r, node);
	*said = up ? CO_SILENCE_NONE : (uint8_t)r->silence;
}

static void log_replica_event(struct client *c, enum co_event what, uint32_t shard, uint8_t slot,
			      uint64_t arg)
{
	struct co_replica_status r = replica_of(c, shard, slot);
	const char *node = r.node == XBD_SLOT_NONE ? "?" : c->node[r.node].name;
	struct log_subject about = {event_names[what], node, shard};
	unsigned long long n = arg;

	c->about = &about;
	switch (what) {
	case CO_EVENT_REPLICA_UP:
		log_node(c, &r, node, true);
		break;
	case CO_EVENT_REPLICA_DOWN:
		log_node(c, &r, node, false);
		break;
	case CO_EVENT_SYNCED:
		client_info(c, "shard %u: node %s is synced in epoch %llu", shard, node, n);
		break;
	case CO_EVENT_RESYNCED:
		client_info(c, "shard %u: node %s holds everything again, %llu blocks repaired",
			    shard, node, n);
		break;
	case CO_EVENT_BAD_BLOCK:
		client_warn(c, "shard %u: block %llu is damaged on node %s", shard, n, node);
		break;
	case CO_EVENT_FAILED:
		if (arg == XBD_S_NOSPACE)
			client_warn(c, "shard %u: node %s is full", shard, node);
		else
			client_warn(c, "shard %u: node %s is out of service: its disk failed",
				    shard, node);
		break;
	case CO_EVENT_FULL:
		client_warn(c, "shard %u: node %s is nearly full", shard, node);
		break;
	case CO_EVENT_BLANK:
		log_blank(c, shard, node, arg);
		break;
	case CO_EVENT_RESTARTED:
		client_info(c, "shard %u: node %s started again", shard, node);
		break;
	case CO_EVENT_OLD_COPY:
		client_warn(
			c,
			"shard %u: the store of node %s was rolled back to an older copy (of start "
			"%llu): it counts for nothing until it is filled again",
			shard, node, n);
		break;
	case CO_EVENT_GIVEN_UP:
		client_warn(c,
			    "shard %u: opens without the disk of node %s, which was given up: what "
			    "only that one held is lost",
			    shard, node);
		break;
	case CO_EVENT_MOVED:
		client_info(c, "shard %u: node %s has left it", shard, node);
		break;
	default:
		break;
	}
	c->about = NULL;
}

void client_log_path(struct client *c, uint8_t node, uint32_t frag_len)
{
	uint32_t *longest = &c->frag_len[node];
	struct net_pmtu p;

	net_get_pmtu(c->net, c->peer[node], &p);
	if (frag_len && frag_len < *longest)
		client_warn(c, "node %s: fragments of %u bytes from now on: %s", c->node[node].name,
			    frag_len, p.why);
	else if (frag_len && c->shorter[node])
		client_info(c, "node %s: fragments of %u bytes get through again",
			    c->node[node].name, frag_len);
	c->shorter[node] = frag_len < *longest;
	*longest = frag_len > *longest ? frag_len : *longest;
}

void client_log_event(struct client *c, enum co_event what, uint32_t shard, uint8_t slot,
		      uint64_t arg)
{
	struct log_subject about = {.event = event_names[what], .shard = shard};
	unsigned long long n = arg;

	c->about = &about;
	switch (what) {
	case CO_EVENT_OPENING:
		client_info(c, "shard %u: opening with epoch %llu", shard, n);
		if (epoch_warning(arg))
			client_warn(c, "shard %u: %s", shard, epoch_warning(arg));
		break;
	case CO_EVENT_SERVING:
		client_info(c, "shard %u: serving in epoch %llu", shard, n);
		break;
	case CO_EVENT_SUSPENDED:
		client_warn(c,
			    "shard %u: suspended: no leases of a majority (%llu synced replicas "
			    "answer); requests wait",
			    shard, n);
		break;
	case CO_EVENT_WRITES_MISSING:
		client_warn(
			c,
			"shard %u: the stores that answer lack writes acknowledged up to epoch "
			"%llu, so one is a clone or an old copy; requests wait for the original",
			shard, n);
		break;
	case CO_EVENT_SUPERSEDED:
		client_warn(c,
			    "shard %u: the disks that answer may lack what was written since \"xbd "
			    "export --lost\"; requests wait for the other nodes",
			    shard);
		break;
	case CO_EVENT_RESUMED:
		client_info(c, "shard %u: resumed", shard);
		break;
	case CO_EVENT_FENCED:
		if (c->fenced)
			break;
		c->fenced = true;
		if (c->cfg->maintenance) {
			client_info(c, "another host opens volume %s, which goes first",
				    c->cfg->volume);
			break;
		}
		client_warn(
			c, "fenced: a newer writer has opened volume %s (shard %u, epoch %llu); %s",
			c->cfg->volume, shard, n,
			c->returns ? "requests wait until it is back"
				   : "every request fails from now on");
		break;
	case CO_EVENT_OWNED:
		if (c->ops->owned)
			c->ops->owned(c->ctx, shard, (uint32_t)arg);
		break;
	default:
		log_replica_event(c, what, shard, slot, arg);
	}
	c->about = NULL;
}
