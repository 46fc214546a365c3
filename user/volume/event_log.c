/* SPDX-License-Identifier: BSD-2-Clause */
/* What the coordinator reports, as lines in the log. */
#include <stdio.h>

#include "base/minmax.h"
#include "volume/private.h"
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
static struct co_replica_status replica_of(const struct volume *vol, uint32_t shard, uint8_t slot)
{
	struct co_shard_status s;

	for (uint32_t i = 0; i < vol->cfg->nshards && slot < XBD_SLOTS; i++)
		if (vol->cfg->shards[i].id == shard && co_shard_status(vol->co, i, &s) &&
		    s.replica[slot].node < vol->nnodes)
			return s.replica[slot];
	return (struct co_replica_status){.node = XBD_SLOT_NONE};
}

static void log_silence(const struct volume *vol, const struct co_replica_status *r,
			const char *node)
{
	switch (r->silence) {
	case CO_SILENCE_DEAD:
		volume_log_warn(vol, "node %s answers, but no xbdd runs there", node);
		break;
	case CO_SILENCE_HUNG:
		volume_log_warn(vol, "node %s answers, but its xbdd has not run for %.1f s", node,
				(double)r->idle_ms / 1000);
		break;
	case CO_SILENCE_BUSY:
		volume_log_warn(vol, "node %s does not answer in time, though its xbdd runs", node);
		break;
	case CO_SILENCE_DATA:
		volume_log_warn(
			vol,
			"node %s answers, but data does not get through to it or back: longer "
			"packets are lost on the way",
			node);
		break;
	case CO_SILENCE_ALIEN: /* said when it was found */
		break;
	case CO_SILENCE_NONE:
	case CO_SILENCE_HOST:
		volume_log_warn(vol, "node %s does not answer", node);
	}
}

/* Why a store does not have what the volume expects there. */
static void log_blank(const struct volume *vol, uint32_t shard, const char *node, uint64_t status)
{
	if (status == XBD_S_CONFLICT)
		volume_log_warn(
			vol,
			"shard %u: the disk of node %s holds another volume under this number, as "
			"disks of another cluster do: nothing is written there",
			shard, node);
	else if (status == XBD_S_NOSHARD)
		volume_log_warn(
			vol,
			"shard %u: the disk of node %s holds nothing of it: a new disk, or one of "
			"another node",
			shard, node);
	else
		volume_log_warn(
			vol,
			"shard %u: node %s does not hold any more what it said: it is asked again",
			shard, node);
}

/* A node has many shards: when it falls silent or answers again, one line is enough. */
static void log_node(struct volume *vol, const struct co_replica_status *r, const char *node,
		     bool up)
{
	uint8_t *said;

	if (r->node >= CO_NODES_MAX)
		return;
	said = &vol->silence[r->node];
	if (up && *said != CO_SILENCE_NONE)
		volume_log_info(vol, "node %s answers again", node);
	else if (!up && *said != r->silence)
		log_silence(vol, r, node);
	*said = up ? CO_SILENCE_NONE : (uint8_t)r->silence;
}

static void log_replica_event(struct volume *vol, enum co_event what, uint32_t shard, uint8_t slot,
			      uint64_t arg)
{
	struct co_replica_status r = replica_of(vol, shard, slot);
	const char *node = r.node == XBD_SLOT_NONE ? "?" : vol->node[r.node].name;
	struct log_subject about = {event_names[what], node, shard};
	unsigned long long n = arg;

	vol->about = &about;
	switch (what) {
	case CO_EVENT_REPLICA_UP:
		log_node(vol, &r, node, true);
		break;
	case CO_EVENT_REPLICA_DOWN:
		log_node(vol, &r, node, false);
		break;
	case CO_EVENT_SYNCED:
		volume_log_info(vol, "shard %u: node %s is synced in epoch %llu", shard, node, n);
		break;
	case CO_EVENT_RESYNCED:
		volume_log_info(vol,
				"shard %u: node %s holds everything again, %llu blocks repaired",
				shard, node, n);
		break;
	case CO_EVENT_BAD_BLOCK:
		volume_log_warn(vol, "shard %u: block %llu is damaged on node %s", shard, n, node);
		break;
	case CO_EVENT_FAILED:
		if (arg == XBD_S_NOSPACE)
			volume_log_warn(vol, "shard %u: node %s is full", shard, node);
		else
			volume_log_warn(vol, "shard %u: node %s is out of service: its disk failed",
					shard, node);
		break;
	case CO_EVENT_FULL:
		volume_log_warn(vol, "shard %u: node %s is nearly full", shard, node);
		break;
	case CO_EVENT_BLANK:
		log_blank(vol, shard, node, arg);
		break;
	case CO_EVENT_RESTARTED:
		volume_log_info(vol, "shard %u: node %s started again", shard, node);
		break;
	case CO_EVENT_OLD_COPY:
		volume_log_warn(
			vol,
			"shard %u: the store of node %s was rolled back to an older copy (of start "
			"%llu): it counts for nothing until it is filled again",
			shard, node, n);
		break;
	case CO_EVENT_GIVEN_UP:
		volume_log_warn(
			vol,
			"shard %u: opens without the disk of node %s, which was given up: what "
			"only that one held is lost",
			shard, node);
		break;
	case CO_EVENT_MOVED:
		volume_log_info(vol, "shard %u: node %s has left it", shard, node);
		break;
	default:
		break;
	}
	vol->about = NULL;
}

void volume_log_path(struct volume *vol, uint8_t node, uint32_t frag_len)
{
	uint32_t *longest = &vol->frag_len[node];
	struct net_pmtu p;

	net_get_pmtu(vol->net, vol->peer[node], &p);
	if (frag_len && frag_len < *longest)
		volume_log_warn(vol, "node %s: fragments of %u bytes from now on: %s",
				vol->node[node].name, frag_len, p.why);
	else if (frag_len && vol->shorter[node])
		volume_log_info(vol, "node %s: fragments of %u bytes get through again",
				vol->node[node].name, frag_len);
	vol->shorter[node] = frag_len < *longest;
	*longest = max_u64(frag_len, *longest);
}

static void report_ownership(struct volume *vol, uint32_t shard, uint32_t before)
{
	struct co_shard_status s;

	if (co_shard_status(vol->co, 0, &s) && s.id == shard)
		vol->ops->owned(vol->ctx, before, s.epoch);
}

void volume_log_event(struct volume *vol, enum co_event what, uint32_t shard, uint8_t slot,
		      uint64_t arg)
{
	struct log_subject about = {.event = event_names[what], .shard = shard};
	unsigned long long n = arg;

	vol->about = &about;
	switch (what) {
	case CO_EVENT_OPENING:
		volume_log_info(vol, "shard %u: opening with epoch %llu", shard, n);
		if (epoch_warning(arg))
			volume_log_warn(vol, "shard %u: %s", shard, epoch_warning(arg));
		break;
	case CO_EVENT_SERVING:
		volume_log_info(vol, "shard %u: serving in epoch %llu", shard, n);
		break;
	case CO_EVENT_SUSPENDED:
		volume_log_warn(
			vol,
			"shard %u: suspended: no leases of a majority (%llu synced replicas "
			"answer); requests wait",
			shard, n);
		break;
	case CO_EVENT_WRITES_MISSING:
		volume_log_warn(
			vol,
			"shard %u: the stores that answer lack writes acknowledged up to epoch "
			"%llu, so one is a clone or an old copy; requests wait for the original",
			shard, n);
		break;
	case CO_EVENT_SUPERSEDED:
		volume_log_warn(
			vol,
			"shard %u: the disks that answer may lack what was written since \"xbd "
			"export --lost\"; requests wait for the other nodes",
			shard);
		break;
	case CO_EVENT_RESUMED:
		volume_log_info(vol, "shard %u: resumed", shard);
		break;
	case CO_EVENT_FENCED:
		if (vol->fenced)
			break;
		vol->fenced = true;
		if (vol->cfg->maintenance) {
			volume_log_info(vol, "another host opens volume %s, which goes first",
					vol->cfg->volume);
			break;
		}
		volume_log_warn(
			vol,
			"fenced: a newer writer has opened volume %s (shard %u, epoch %llu); %s",
			vol->cfg->volume, shard, n,
			vol->blk.holds_when_fenced ? "requests wait until it is back"
						   : "every request fails from now on");
		break;
	case CO_EVENT_OWNED:
		report_ownership(vol, shard, (uint32_t)arg);
		break;
	default:
		log_replica_event(vol, what, shard, slot, arg);
	}
	vol->about = NULL;
}
