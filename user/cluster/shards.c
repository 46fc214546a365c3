/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/shards.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"
#include "cluster/ask.h"
#include "core/epochs.h"
#include "core/record.h"

#define RETIRE_TIMEOUT_MS 10000 /* dropping many blocks takes a store longer */

/* One request to one member of one shard. */
struct request {
	const struct meta_node *node;
	uint32_t shard;		 /* index in the volume */
	bool done;		 /* answered with OK */
	uint64_t boot, alive_ms; /* RETIRE: of the store, when it was asked */
};

struct requests {
	struct cluster *cl;
	const struct meta_volume *v;
	struct request *request;
	size_t n;
};

static int add_request(struct requests *r, const struct nodes *nodes, const struct meta_member *m,
		       uint32_t shard)
{
	const struct meta_node *n = nodes_find(nodes, m->node);

	/* The member's store is the one that the shard was made on. The node may have got another
	 * one since, which the owner of the volume filled. */
	if (!n)
		return cluster_fail(r->cl, -ENOENT,
				    "volume %s has replicas on node %s, which is not in the "
				    "metadata; add the node again",
				    r->v->name, m->node);
	r->request[r->n++] = (struct request){.node = n, .shard = shard};
	return 0;
}

/* One for each member and the witness of the shards from `first` on. The caller frees r->request.
 */
static int list_requests(struct requests *r, struct cluster *cl, const struct nodes *nodes,
			 const struct meta_volume *v, uint32_t first)
{
	int err = 0;

	*r = (struct requests){.cl = cl, .v = v};
	r->request = calloc((size_t)(v->nshards - first) * XBD_SLOTS + 1, sizeof(*r->request));
	if (!r->request)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	for (uint32_t s = first; s < v->nshards && !err; s++) {
		META_MEMBERS (&v->shards[s], i)
			err = err ? err : add_request(r, nodes, &v->shards[s].member[i], s);
		if (v->witness.node[0] && !err)
			err = add_request(r, nodes, &v->witness, s);
	}
	if (err)
		free(r->request);
	return err;
}

int shards_refuse_just_started(struct cluster *cl, const struct meta_volume *v, const char *node)
{
	return cluster_fail(cl, -EBUSY,
			    "volume %s may be in use: node %s has just started and has no "
			    "lease information yet; retry in %u s",
			    v->name, node, XBD_HEARD_REST_MS / 1000);
}

static int explain_failure(const struct requests *r, const struct meta_node *n,
			   const struct wire_call *call)
{
	bool busy = !call->err && call->answer == XBD_T_RETIRED && call->status == XBD_S_BUSY;

	if (busy && call->send.commit < XBD_HEARD_REST_MS)
		return shards_refuse_just_started(r->cl, r->v, n->name);
	if (busy)
		return cluster_fail(r->cl, -EBUSY,
				    "volume %s is in use: node %s reports an active lease; stop "
				    "the export first",
				    r->v->name, n->name);
	/* an empty shard takes no data slots: it is the store's table of shards that is full */
	if (!call->err && call->answer == XBD_T_CREATED && call->status == XBD_S_NOSPACE)
		return cluster_fail(r->cl, -ENOSPC,
				    "node %s (%s) has no room for more shards: the limit is set by "
				    "\"xbd store format --shards-max\"",
				    n->name, n->addr);
	return cluster_fail(r->cl, call->err ? call->err : -EIO, "node %s (%s) %s%s", n->name,
			    n->addr, call->err ? "" : "reports: ", wire_call_error(call));
}

static bool is_unreachable(const struct wire_call *call)
{
	return call->err == -ETIMEDOUT || call->err == -ECONNREFUSED;
}

/* Nodes of the requests, each once. */
static unsigned list_nodes(const struct requests *r, const struct meta_node **out, unsigned max)
{
	unsigned n = 0, i;

	for (size_t k = 0; k < r->n; k++) {
		for (i = 0; i < n && out[i] != r->request[k].node; i++)
			;
		if (i == n && n < max)
			out[n++] = r->request[k].node;
	}
	return n;
}

/* Ask each node who it is; each, calls: WIRE_CALLS_MAX of them. Returns how many nodes there are.
 */
static unsigned ask_nodes(struct requests *r, const struct meta_node **each,
			  struct wire_call *calls)
{
	unsigned n = list_nodes(r, each, WIRE_CALLS_MAX);

	for (unsigned i = 0; i < n; i++)
		calls[i] = node_info_call(each[i], 0);
	ask_run(r->cl, calls, n, WIRE_TIMEOUT_MS);
	return n;
}

/*
 * Ask the nodes how long they run. RETIRE carries the answer back, and a store then drops nothing
 * that was used after it.
 */
static void note_start_times(struct requests *r)
{
	const struct meta_node *each[WIRE_CALLS_MAX];
	struct wire_call calls[WIRE_CALLS_MAX];
	unsigned n = ask_nodes(r, each, calls);

	for (size_t k = 0; k < r->n; k++)
		for (unsigned i = 0; i < n; i++)
			if (each[i] == r->request[k].node) {
				r->request[k].boot = calls[i].info.boot;
				r->request[k].alive_ms = calls[i].info.alive_ms;
			}
}

/* rec: where the body of a CREATE goes; it must live until the call has ended. */
static void prepare_call(const struct requests *r, const struct request *one, bool retire,
			 struct wire_call *call, struct xbd_record *rec)
{
	*call = (struct wire_call){
		.send.type = retire ? XBD_T_RETIRE : XBD_T_CREATE,
		.send.shard = r->v->shards[one->shard].id,
		.send.block = retire ? (uint32_t)rec_volume_tag(&r->v->uuid) : 0,
		.send.ver2 = retire ? one->boot : r->v->since,
		.send.commit = one->alive_ms,
		.answer = retire ? XBD_T_RETIRED : XBD_T_CREATED,
	};
	node_address(one->node, &call->addr);
	if (retire)
		return;
	meta_shard_record(r->v, one->shard, rec);
	call->send.body = rec;
	call->send.body_len = sizeof(*rec);
}

/*
 * Send all requests, WIRE_CALLS_MAX at a time, to retire shards or to create them. Stops after the
 * first batch with a failure, whose first one is the result.
 */
static int send_requests(struct requests *r, bool retire, bool force)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	struct xbd_record rec[WIRE_CALLS_MAX];
	int err = 0;

	if (retire)
		note_start_times(r);
	for (size_t at = 0, n; at < r->n && !err; at += n) {
		struct request *batch = r->request + at;

		n = min_u64(r->n - at, WIRE_CALLS_MAX);
		for (size_t i = 0; i < n; i++)
			prepare_call(r, &batch[i], retire, &calls[i], &rec[i]);
		ask_run(r->cl, calls, (unsigned)n, retire ? RETIRE_TIMEOUT_MS : WIRE_TIMEOUT_MS);
		for (size_t i = 0; i < n; i++) {
			batch[i].done = !calls[i].err && calls[i].status == XBD_S_OK;
			if (!batch[i].done && !err && !(force && is_unreachable(&calls[i])))
				err = explain_failure(r, batch[i].node, &calls[i]);
		}
	}
	return err;
}

/* Take back what was created: only what this call made, never what was there before. */
static void retire_created(struct requests *r)
{
	char why[CLUSTER_WHY_MAX];
	size_t kept = 0;

	for (size_t i = 0; i < r->n; i++)
		if (r->request[i].done)
			r->request[kept++] = r->request[i];
	r->n = kept;
	memcpy(why, r->cl->why, sizeof(why)); /* the caller wants the first failure */
	if (send_requests(r, true, true))
		cluster_note(r->cl, "%s", r->cl->why);
	memcpy(r->cl->why, why, sizeof(why));
	for (size_t i = 0; i < kept; i++)
		if (!r->request[i].done)
			cluster_note(r->cl, "shard %u could not be removed from node %s",
				     r->v->shards[r->request[i].shard].id,
				     r->request[i].node->name);
}

int shards_create(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  uint32_t first)
{
	struct requests r;
	int err = list_requests(&r, cl, nodes, v, first);

	if (err)
		return err;
	for (size_t i = 0; i < r.n && !err; i++)
		err = nodes_check_unique(cl, nodes, r.request[i].node);
	if (!err)
		err = send_requests(&r, false, false);
	if (err)
		retire_created(&r);
	free(r.request);
	return err;
}

int shards_retire(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		  uint32_t first, bool force)
{
	struct requests r;
	int err = list_requests(&r, cl, nodes, v, first);

	if (err)
		return err;
	err = send_requests(&r, true, force);
	free(r.request);
	return err;
}

/* skipped: NULL = every node must be usable. */
static int check_node(struct requests *r, const struct meta_node *n, const struct wire_call *call,
		      bool force, bool *skipped)
{
	int err = call->err ? explain_failure(r, n, call) : node_check_store(r->cl, n, &call->info);
	bool failed = !call->err && call->info.flags & XBD_INFO_FAILED;

	if (!err && !skipped)
		return node_check_version(r->cl, n, &call->info, r->v);
	if (!err || !skipped || !(failed || (force && (!call->err || is_unreachable(call)))))
		return err;
	cluster_note(
		r->cl,
		"node %s (%s) %s: its replicas of volume %s remain on its disk until it is back "
		"and the manager or \"xbd rebalance\" frees them",
		n->name, n->addr,
		call->err			   ? "does not respond"
		: failed			   ? "has a failed disk"
		: call->info.flags & XBD_INFO_HUNG ? "has a hung disk"
						   : "has another store",
		r->v->name);
	*skipped = true;
	return 0;
}

int shards_drop(struct cluster *cl, const struct meta_volume *v, const struct meta_node *node,
		const uint8_t *which)
{
	struct requests r = {.cl = cl, .v = v};
	struct xbd_info info;
	int err = node_query(cl, node, &info);

	if (!err) /* a member of the shards may have this address by now */
		err = node_check_store(cl, node, &info);
	if (err)
		return err;
	r.request = calloc(v->nshards, sizeof(*r.request));
	if (!r.request)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	for (uint32_t i = 0; i < v->nshards; i++)
		if (which[i])
			r.request[r.n++] = (struct request){.node = node, .shard = i};
	err = send_requests(&r, true, false);
	free(r.request);
	return err;
}

static int raise_epoch(struct cluster *cl, const struct meta_node *n, const struct wire_call *call,
		       uint32_t *epoch)
{
	if (call->err || !(call->info.flags & XBD_INFO_REUSES))
		return cluster_fail(cl, call->err ? call->err : -EOPNOTSUPP,
				    "all shard numbers are allocated; reusing those of deleted "
				    "volumes requires all nodes, but node %s (%s) %s",
				    n->name, n->addr,
				    call->err ? wire_call_error(call)
					      : "runs an older version of xbd");
	if (call->info.ended >= *epoch)
		*epoch = call->info.ended + 1;
	if (*epoch >= EPOCH_READ_ONLY)
		return cluster_fail(cl, -ENOSPC,
				    "node %s (%s) held a shard that has exhausted its epochs",
				    n->name, n->addr);
	return 0;
}

int shards_first_epoch(struct cluster *cl, const struct nodes *nodes, uint32_t *epoch)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	int err = 0;

	*epoch = 2;
	for (size_t at = 0, n; at < nodes->n && !err; at += n) {
		n = min_u64(nodes->n - at, WIRE_CALLS_MAX);
		for (size_t i = 0; i < n; i++)
			calls[i] = node_info_call(&nodes->node[at + i], 0);
		ask_run(cl, calls, (unsigned)n, WIRE_TIMEOUT_MS);
		for (size_t i = 0; i < n && !err; i++)
			err = raise_epoch(cl, &nodes->node[at + i], &calls[i], epoch);
	}
	return err;
}

static int check_nodes(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       uint32_t first, bool force, bool *skipped)
{
	const struct meta_node *each[WIRE_CALLS_MAX];
	struct wire_call calls[WIRE_CALLS_MAX];
	struct requests r;
	int err = list_requests(&r, cl, nodes, v, first);
	unsigned n;

	if (err)
		return err;
	n = ask_nodes(&r, each, calls);
	for (unsigned i = 0; i < n && !err; i++)
		err = check_node(&r, each[i], &calls[i], force,
				 skipped ? &skipped[each[i] - nodes->node] : NULL);
	free(r.request);
	return err;
}

int shards_check_nodes(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		       uint32_t first)
{
	return check_nodes(cl, nodes, v, first, false, NULL);
}

int shards_check_holders(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			 bool force, bool *skipped)
{
	return check_nodes(cl, nodes, v, 0, force, skipped);
}
