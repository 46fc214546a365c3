/* SPDX-License-Identifier: BSD-2-Clause */
/* Diagnosis of the nodes and volumes in the metadata, from what the nodes reply to this host. */
#include <stdio.h>
#include <string.h>

#include "base/uuid.h"
#include "engine/health/diagnose.h"

const char *const node_state_words[] = {
	[NODE_RUNNING] = "running",	    [NODE_UNKNOWN] = "unknown",
	[NODE_NO_ANSWER] = "no answer",	    [NODE_FAILED] = "failed",
	[NODE_OTHER_STORE] = "other store", [NODE_NO_SPACE] = "no space",
	[NODE_OPENING] = "opening"};
const char *const volume_state_words[] = {[VOLUME_HERE] = "exported here",
					  [VOLUME_ELSEWHERE] = "open elsewhere",
					  [VOLUME_CLOSED] = "not exported",
					  [VOLUME_UNREACHABLE] = "unreachable",
					  [VOLUME_UNKNOWN] = "unknown"};

const char *volume_state_text(enum volume_state state)
{
	return state == VOLUME_CLOSED ? "idle" : volume_state_words[state];
}

enum node_state node_state_of(const struct xbd_info *info, const struct xbd_uuid *store)
{
	if (info->flags & XBD_INFO_FAILED)
		return NODE_FAILED;
	if (!uuid_equal(&info->store, store))
		return NODE_OTHER_STORE;
	return info->flags & XBD_INFO_NOSPACE ? NODE_NO_SPACE : NODE_RUNNING;
}

enum finding_code node_state_code(enum node_state state)
{
	static const enum finding_code codes[] = {[NODE_NO_ANSWER] = FINDING_NODE_DOWN,
						  [NODE_FAILED] = FINDING_STORE_FAILED,
						  [NODE_OTHER_STORE] = FINDING_STORE_REPLACED,
						  [NODE_NO_SPACE] = FINDING_STORE_NO_SPACE,
						  [NODE_OPENING] = FINDING_STORE_OPENING};

	return codes[state];
}

void diagnose_view_export(struct volume_view *v, const struct report *export)
{
	v->state = VOLUME_HERE;
	v->health = health_of_daemon(export);
	FOR_EACH (shard, export->status->shards) {
		unsigned complete = health_count_replicas(shard).complete;

		v->complete = complete < v->complete ? complete : v->complete;
	}
}

static bool is_exited_export(const struct finding *f)
{
	return f->code == FINDING_DAEMON_EXITED && !strcmp(f->kind, "export");
}

/* A killed `xbd receive` leaves the control socket of an export, but has a finding of its own. */
static bool was_receive(const struct findings *l, const struct finding *exited)
{
	FOR_EACH (f, *l)
		if ((f->code == FINDING_RECEIVE_UNFINISHED ||
		     f->code == FINDING_RESTORE_UNFINISHED) &&
		    !strcmp(f->name, exited->name))
			return true;
	return false;
}

void diagnose_exited_exports(struct findings *l, const struct volume_views *all)
{
	for (size_t i = l->n; i--;)
		if (is_exited_export(&l->at[i]) && was_receive(l, &l->at[i]))
			memmove(l->at + i, l->at + i + 1, (--l->n - i) * sizeof(*l->at));
	FOR_EACH (f, *l) {
		bool unserved = false;

		FOR_EACH (v, *all)
			unserved |= !strcmp(v->name, f->name) && v->state != VOLUME_ELSEWHERE &&
				    v->state != VOLUME_HERE;
		if (is_exited_export(f) && !unserved)
			f->level = HEALTH_DEGRADED;
	}
}

void diagnose_failed_nodes(struct findings *l)
{
	FOR_EACH (f, *l)
		if (f->level == HEALTH_DOWN && !strcmp(f->kind, "node"))
			f->level = HEALTH_DEGRADED;
}

bool diagnose_identity(struct findings *l, const struct node_view *n)
{
	findings_about(l, "node", n->name, HEALTH_GOOD);
	if (*n->clone_at)
		FINDINGS_ADD(l, NODE_CLONED, .node = n->name, .address = n->address,
			     .other = n->clone_at);
	else if (n->store_of)
		FINDINGS_ADD(l, STORE_MISPLACED, .node = n->name, .address = n->address,
			     .other = n->store_of);
	return *n->clone_at || n->store_of;
}

/* A daemon of this host knows the cause better, but not how much a node's exit matters. */
static bool is_reported(struct findings *l, const char *node, enum health impact)
{
	bool reported = false;

	FOR_EACH (f, *l) {
		bool itself = !strcmp(f->kind, "node") && !strcmp(f->name, node);

		if (itself &&
		    (f->code == FINDING_DAEMON_EXITED || f->code == FINDING_STORE_NOT_RUNNING ||
		     f->code == FINDING_STORE_FAILED))
			f->level = health_worse(HEALTH_DEGRADED, impact);
		reported |= itself ||
			    (f->level && !strcmp(f->kind, "export") && !strcmp(f->node, node));
	}
	return reported;
}

void diagnose_node(struct findings *l, const struct node_view *n, enum health impact)
{
	enum finding_code code =
		n->rejects_key ? FINDING_NODE_KEY_MISMATCH : node_state_code(n->state);

	if (n->is_too_old)
		code = FINDING_NODE_TOO_OLD;
	if (code == FINDING_NODE_DOWN && n->witness)
		code = FINDING_WITNESS_DOWN;
	if (code == FINDING_STORE_REPLACED && n->renamed)
		code = FINDING_STORE_RENAMED;
	if (n->reopens)
		code = FINDING_STORE_REOPENING;
	if (n->hung && n->state == NODE_RUNNING)
		code = FINDING_NODE_DISK_HUNG;
	if (diagnose_identity(l, n) || is_reported(l, n->name, impact) || !code)
		return;
	findings_about(l, "node", n->name, impact);
	if (code == FINDING_STORE_OPENING) {
		FINDINGS_ADD(l, STORE_OPENING, .reason = "its daemon responds",
			     .n = NUMBER(n->opened));
		return;
	}
	findings_add(
		l, code,
		&(struct finding_args){.node = n->name,
				       .address = n->address,
				       .reason = *n->why && !n->reopens ? n->why : "see its log"});
}

void diagnose_volume(struct findings *l, const struct volume_view *v)
{
	findings_about(l, "volume", v->name, HEALTH_GOOD);
	if (diagnose_epoch(v->epoch))
		findings_add(l, diagnose_epoch(v->epoch), &(struct finding_args){0});
	l->impact = v->health;
	if (v->remaining)
		FINDINGS_ADD(l, REPLICAS_LOST, .n = NUMBER(v->remaining), .m = NUMBER(v->replicas));
	if (*v->awaited)
		FINDINGS_ADD(l, VOLUME_AWAITS_NODE, .node = v->awaited);
	else if (v->lacks_data && !v->damaged && !v->superseded)
		FINDINGS_ADD(l, VOLUME_NO_REPLICA, 0);
	else if (v->state == VOLUME_UNREACHABLE && !v->damaged)
		findings_add(l,
			     v->superseded ? FINDING_VOLUME_SUPERSEDED : FINDING_VOLUME_UNREACHABLE,
			     &(struct finding_args){0});
}

/* The target of a move is neither missing nor behind. */
void diagnose_replicas(struct findings *l, const struct volume_view *v, const char *node,
		       unsigned missing, unsigned behind, long long lacking)
{
	const struct finding_args args = {
		.node = node, .n = NUMBER(missing), .m = NUMBER(behind ?: !missing)};
	struct finding *f = NULL;

	findings_about(l, "volume", v->name, v->health);
	if (v->owned && (missing || behind || lacking))
		f = findings_add(l, FINDING_REPLICAS_RESYNCING_ELSEWHERE, &args);
	else if (missing || behind)
		findings_add(l, FINDING_REPLICAS_INCOMPLETE, &args);
	if (f && lacking)
		f->resync_bytes = lacking;
}
