/* SPDX-License-Identifier: BSD-2-Clause */
/* What the coordinator reports, as lines in the log. */
#include <stdio.h>

#include "base/minmax.h"
#include "base/plural.h"
#include "control/admin/line.h"
#include "engine/health/diagnose.h"
#include "engine/coordinator/base.h"
#include "engine/book/ledger.h"
#include "volume/private.h"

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
	[CO_EVENT_AWAITS] = "awaits-node",
	[CO_EVENT_HUNG] = "disk-hung",
	[CO_EVENT_RECORD_LOST] = "record-lost",
	[CO_EVENT_DIFFERS] = "replica-differs",
	[CO_EVENT_WRITE_TORN] = "write-torn",
	[CO_EVENT_WRITE_DISCARDED] = "write-discarded",
	[CO_EVENT_WRITE_LOST] = "write-lost",
	[CO_EVENT_DAMAGED] = "damaged",
	[CO_EVENT_WRITE_UNDONE] = "write-undone",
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

static void log_finding(const struct volume *vol, uint32_t shard, enum finding_code code,
			const char *node, uint64_t n)
{
	const struct finding_args args = {.node = node, .n = NUMBER(n)};
	char text[FINDING_TEXT_MAX];

	volume_log_warn(vol, "shard %u: %s", shard, finding_format(code, &args, text));
}

static void log_silence(const struct volume *vol, const struct co_replica_status *r,
			const char *node)
{
	char address[XBD_ADDR_TEXT], idle[32], text[FINDING_TEXT_MAX];
	const struct finding_args args = {.node = node, .address = address, .n = idle};

	text_addr_format((const struct sockaddr *)&vol->node[r->node].addr, address,
			 sizeof(address));
	snprintf(idle, sizeof(idle), "%.1f", (double)r->idle_ms / 1000);
	if (r->silence != CO_SILENCE_ALIEN) /* logged when it was found */
		volume_log_warn(vol, "%s",
				finding_format(diagnose_silence(r->silence), &args, text));
}

/* Why a store does not have what the volume expects there. */
static void log_blank(const struct volume *vol, uint32_t shard, const char *node, uint64_t status)
{
	if (status == XBD_S_CONFLICT)
		log_finding(vol, shard, FINDING_NODE_DISK_FOREIGN, node, 0);
	else if (status == XBD_S_NOSHARD)
		volume_log_warn(vol,
				"shard %u: not found on the disk of node %s, which is new or "
				"belongs to another node [%s]",
				shard, node, FINDING_CODE(NODE_DISK_CHANGED));
	else
		volume_log_warn(vol,
				"shard %u: the state of node %s has changed unexpectedly: querying "
				"it again",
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
		volume_log_info(vol, "node %s responds again", node);
	else if (!up && *said != r->silence)
		log_silence(vol, r, node);
	*said = up ? CO_SILENCE_NONE : (uint8_t)r->silence;
}

static const enum finding_code content_findings[CO_EVENT_END] = {
	[CO_EVENT_DIFFERS] = FINDING_REPLICA_DIFFERED,
	[CO_EVENT_WRITE_TORN] = FINDING_WRITE_TORN,
	[CO_EVENT_WRITE_DISCARDED] = FINDING_WRITE_DISCARDED,
	[CO_EVENT_WRITE_LOST] = FINDING_WRITE_LOST,
};

#define RANGE_TEXT_MAX (XBD_NAME_MAX + 128)

static const char *format_range(const struct volume *vol, uint32_t shard, uint32_t first,
				uint32_t end, char text[RANGE_TEXT_MAX])
{
	const struct volume_config *cfg = vol->cfg;
	unsigned long long start = 0;
	uint32_t i = 0;

	for (; i + 1 < cfg->nshards && cfg->shards[i].id != shard; i++)
		start += cfg->shards[i].blocks;
	if (first >= XBD_BOOK_AT)
		snprintf(text, RANGE_TEXT_MAX, "the snapshot records of volume %s", cfg->volume);
	else
		snprintf(text, RANGE_TEXT_MAX, "bytes %llu-%llu%s of volume %s",
			 (start + first) * XBD_BLOCK_SIZE,
			 (start + min_u64(end, cfg->shards[i].blocks)) * XBD_BLOCK_SIZE - 1,
			 end > XBD_BOOK_AT ? " and the snapshot records" : "", cfg->volume);
	return text;
}

static void log_content(const struct volume *vol, uint32_t shard, enum finding_code code,
			const char *node, uint64_t blocks)
{
	char range[RANGE_TEXT_MAX], text[FINDING_TEXT_MAX];
	const struct finding_args args = {
		.node = node,
		.reason = format_range(vol, shard, blocks >> 32, (uint32_t)blocks + 1, range)};

	volume_log_warn(vol, "shard %u: %s", shard, finding_format(code, &args, text));
}

static void log_undone(const struct volume *vol, uint32_t shard, const char *node, uint64_t blocks)
{
	char range[RANGE_TEXT_MAX];

	volume_log_info(vol,
			"shard %u: resync discards a write to %s that only node %s has: it was "
			"incomplete, unless another disk has dropped it",
			shard, format_range(vol, shard, blocks >> 32, (uint32_t)blocks + 1, range),
			node);
}

void volume_describe_losses(const struct volume *vol, const struct co_shard_status *s, json_t *list)
{
	char range[RANGE_TEXT_MAX];

	for (unsigned k = 0; k < CO_LOSS_KINDS; k++) {
		const char *code = finding_table[content_findings[CO_EVENT_WRITE_TORN + k]].code;
		const struct co_loss *l = &s->loss[k];

		if (!l->end)
			continue;
		format_range(vol, s->id, l->first, l->end, range);
		json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "code", code, "node",
						      vol->node[l->node].name, "range", range));
	}
}

static void log_given_up(const struct volume *vol, uint32_t shard, const char *node, bool salvaged)
{
	if (salvaged)
		volume_log_warn(vol,
				"shard %u: opening from the damaged last copy on node %s: "
				"acknowledged writes may be missing, also in snapshots",
				shard, node);
	else
		volume_log_warn(vol,
				"shard %u: opening without the disk of node %s, which was declared "
				"lost: writes that were only on it are lost [%s]",
				shard, node, FINDING_CODE(REPLICAS_LOST));
}

static void log_full(struct volume *vol, uint32_t shard, const char *node, bool is_reserved)
{
	if (is_reserved)
		log_finding(vol, shard, FINDING_STORE_RESERVED, node, 0);
	else
		volume_log_warn(vol, "shard %u: node %s is nearly full [%s]", shard, node,
				FINDING_CODE(STORE_NEARLY_FULL));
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
				"shard %u: resync of node %s is complete, %llu block%s repaired",
				shard, node, n, PLURAL(n));
		break;
	case CO_EVENT_BAD_BLOCK:
		log_finding(vol, shard, FINDING_BLOCK_DAMAGED, node, arg);
		break;
	case CO_EVENT_FAILED:
		if (arg == XBD_S_NOSPACE)
			log_finding(vol, shard,
				    r.reserved ? FINDING_STORE_RESERVED : FINDING_STORE_FULL, node,
				    0);
		else
			log_finding(vol, shard, FINDING_NODE_DISK_FAILED, node, 0);
		break;
	case CO_EVENT_HUNG:
		log_finding(vol, shard, FINDING_NODE_DISK_HUNG, node, 0);
		break;
	case CO_EVENT_FULL:
		log_full(vol, shard, node, arg);
		break;
	case CO_EVENT_BLANK:
		log_blank(vol, shard, node, arg);
		break;
	case CO_EVENT_RESTARTED:
		volume_log_info(vol, "shard %u: node %s has restarted", shard, node);
		break;
	case CO_EVENT_OLD_COPY:
		volume_log_warn(vol,
				"shard %u: the store of node %s was rolled back to an older copy "
				"(of start %llu): it has no vote until it is resynced [%s]",
				shard, node, n, FINDING_CODE(REPLICAS_RESYNCING));
		break;
	case CO_EVENT_GIVEN_UP:
		log_given_up(vol, shard, node, arg);
		break;
	case CO_EVENT_MOVED:
		volume_log_info(vol, "shard %u: the replica on node %s was removed", shard, node);
		break;
	case CO_EVENT_WRITE_UNDONE:
		log_undone(vol, shard, node, arg);
		break;
	default:
		if (content_findings[what])
			log_content(vol, shard, content_findings[what], node, arg);
	}
	vol->about = NULL;
}

static void log_damaged(const struct volume *vol, uint32_t shard, uint64_t slots)
{
	char names[XBD_SLOTS * (XBD_NAME_MAX + 1)] = "";
	size_t at = 0;

	for (uint8_t i = 0; i < XBD_SLOTS; i++) {
		uint8_t node = replica_of(vol, shard, i).node;

		if (slots >> i & 1 && node != XBD_SLOT_NONE)
			at += (size_t)snprintf(names + at, sizeof(names) - at, "%s%s",
					       at ? "," : "", vol->node[node].name);
	}
	volume_log_warn(vol, "shard %u: %s", shard,
			FINDING_LINE(VOLUME_DAMAGED, .other = vol->cfg->volume, .reason = names));
}

void volume_log_path(struct volume *vol, uint8_t node, uint32_t frag_len)
{
	uint32_t *longest = &vol->frag_len[node];
	struct net_pmtu p;

	net_get_pmtu(vol->net, vol->peer[node], &p);
	if (frag_len && p.limit == NET_LIMIT_UNHEARD) /* a new path has not been measured yet */
		return;
	if (frag_len && frag_len < *longest)
		volume_log_warn(vol, "%s",
				FINDING_LINE(PATH_MTU_LOW, .node = vol->node[node].name,
					     .n = NUMBER(frag_len), .reason = p.why));
	else if (frag_len && vol->shorter[node])
		volume_log_info(vol, "node %s: fragments of %u bytes get through again",
				vol->node[node].name, frag_len);
	vol->shorter[node] = frag_len < *longest;
	*longest = max_u64(frag_len, *longest);
}

/* After a crash, this file tells the next user on this host that the owner is dead. */
static void record_program(const struct volume *vol, uint32_t before, uint32_t epoch)
{
	const struct volume_config *cfg = vol->cfg;
	char path[ADMIN_PATH_MAX];
	struct line line = {.path = path, .volume = cfg->uuid};

	if (vol->admin &&
	    !line_path(path, sizeof(path), cfg->conf->run_dir, LINE_PROGRAM, cfg->volume))
		(void)line_own(&line, before, epoch);
}

static void report_ownership(struct volume *vol, uint32_t shard, uint32_t before)
{
	struct co_shard_status s;

	if (!co_shard_status(vol->co, 0, &s) || s.id != shard)
		return;
	vol->resume.was_used |= before > vol->resume.epoch;
	vol->resume.epoch = s.epoch;
	/* A rollback counts as use by another host, in an epoch that this one has not had yet. */
	if (co_base_status(vol->co).rolls_back)
		before = s.epoch;
	if (vol->cfg->program)
		record_program(vol, before, s.epoch);
	else if (vol->ops->owned)
		vol->ops->owned(vol->ctx, before, s.epoch);
}

void volume_log_fenced(struct volume *vol)
{
	struct log_subject about = {.event = event_names[CO_EVENT_FENCED],
				    .shard = vol->resume.fenced_shard};

	vol->about = &about;
	volume_log_warn(vol,
			"fenced: a newer writer has opened volume %s (shard %u, epoch %u); %s [%s]",
			vol->cfg->volume, vol->resume.fenced_shard, vol->resume.fenced_by,
			vol->blk.holds_when_fenced ? "requests wait until it is back"
						   : "every request fails from now on",
			FINDING_CODE(EXPORT_FENCED));
	vol->about = NULL;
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
		if (diagnose_epoch(arg))
			log_finding(vol, shard, diagnose_epoch(arg), NULL, 0);
		break;
	case CO_EVENT_SERVING:
		vol->epochs_served++;
		volume_log_info(vol, "shard %u: serving in epoch %llu", shard, n);
		break;
	case CO_EVENT_SUSPENDED:
		volume_log_warn(vol, "shard %u: suspended (synced replicas that respond: %llu): %s",
				shard, n, FINDING_LINE(VOLUME_NO_QUORUM, 0));
		break;
	case CO_EVENT_WRITES_MISSING:
		volume_log_warn(vol, "shard %u, up to epoch %llu: %s", shard, n,
				FINDING_LINE(VOLUME_WRITES_MISSING, 0));
		break;
	case CO_EVENT_SUPERSEDED:
		log_finding(vol, shard, FINDING_VOLUME_SUPERSEDED, NULL, 0);
		break;
	case CO_EVENT_AWAITS:
		log_finding(vol, shard, FINDING_VOLUME_AWAITS_NODE,
			    vol->node[replica_of(vol, shard, slot).node].name, 0);
		break;
	case CO_EVENT_DAMAGED:
		log_damaged(vol, shard, arg);
		break;
	case CO_EVENT_RESUMED:
		volume_log_info(vol, "shard %u: resumed", shard);
		break;
	case CO_EVENT_FENCED:
		if (vol->fenced)
			break;
		vol->fenced = true;
		if (vol->cfg->opener == OPEN_MAINTENANCE) {
			volume_log_info(vol,
					"another host is opening volume %s and takes precedence",
					vol->cfg->volume);
			break;
		}
		vol->resume.fenced_shard = shard;
		vol->resume.fenced_by = (uint32_t)arg;
		if (vol->resume.state == RESUME_OFF)
			volume_log_fenced(vol);
		break;
	case CO_EVENT_RECORD_LOST:
		ledger_rewrite(vol->ledger, (uint32_t)arg);
		break;
	case CO_EVENT_OWNED:
		report_ownership(vol, shard, (uint32_t)arg);
		break;
	default:
		log_replica_event(vol, what, shard, slot, arg);
	}
	vol->about = NULL;
}
