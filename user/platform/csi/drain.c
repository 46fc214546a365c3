/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/drain.h"

#include "platform/csi/objects.h"

/* The kubelet removes the annotation while the driver is not registered. */
static struct name host_of(const json_t *node)
{
	json_auto_t *ids = json_loads(
		TEXT_AT(node, "metadata", "annotations", "csi.volume.kubernetes.io/nodeid"), 0,
		NULL);
	const char *reported = name_of_node_id(get_text(ids, DRIVER_NAME));
	struct name host;

	snprintf(host.text, sizeof(host.text), "%s", reported ?: NAME_OF(node));
	if (!reported)
		host.text[strcspn(host.text, ".")] = 0;
	return host;
}

/* A server outside Kubernetes has no guard, so its problems count for all others. */
static bool counts_for(const struct drain_input *in, const char *faulty, const json_t *node)
{
	FOR_ITEMS (other, AT(in->nodes, "items"))
		if (!strcmp(host_of(other).text, faulty))
			return other == node;
	return true;
}

static bool store_lags(const json_t *status, const json_t *store)
{
	FOR_ITEMS (warning, AT(status, "warnings"))
		if (!strcmp(get_text(warning, "node"), get_text(store, "name")) &&
		    IS_ANY(get_text(warning, "code"), "REPLICAS_RESYNCING",
			   "REPLICAS_RESYNCING_ELSEWHERE", "REPLICAS_INCOMPLETE",
			   "SNAPSHOTS_RESYNCING", "SNAPSHOTS_INCOMPLETE", "OWNER_MISSES_NODE",
			   "NODE_UNREACHABLE", "NODE_DISK_HUNG"))
			return true;
	return false;
}

/* A dead disk stops counting when its replicas have been replaced. */
static bool store_is_missed(const struct drain_input *in, const json_t *store)
{
	const json_t *listed =
		items_find(AT(in->placement, "nodes"), "name", get_text(store, "name"));

	return strcmp(get_text(store, "state"), "running") &&
	       (!listed || json_integer_value(AT(listed, "shards")));
}

static void judge_stores(const struct drain_input *in, const json_t *node, struct drain_verdict *v)
{
	FOR_ITEMS (store, AT(in->status, "cluster", "nodes")) {
		bool is_missed = store_is_missed(in, store);

		if ((is_missed || store_lags(in->status, store)) &&
		    counts_for(in, get_text(store, "host"), node))
			snprintf(v->problem, sizeof(v->problem), "storage node %s: %s",
				 get_text(store, "name"),
				 is_missed ? get_text(store, "state") : "replicas are not in sync");
	}
}

static void judge_etcd(const struct drain_input *in, const json_t *node, struct drain_verdict *v)
{
	FOR_ITEMS (member, AT(in->status, "etcd", "members"))
		if (IS_ANY(get_text(member, "state"), "down", "unstarted", "no-leader") &&
		    !json_is_true(AT(member, "learner")) &&
		    counts_for(in, get_text(member, "name"), node))
			snprintf(v->problem, sizeof(v->problem), "etcd member %s: %s",
				 get_text(member, "name"), get_text(member, "state"));
}

bool drain_is_guard_of(const json_t *pod, const json_t *node)
{
	return !strcmp(TEXT_AT(pod, "spec", "nodeName"), NAME_OF(node)) &&
	       !AT(pod, "metadata", "deletionTimestamp");
}

/*
 * Guards tolerate all taints, so an evicted one is replaced on the cordoned node. That replacement
 * has no verdict yet, and gets none: the server uses up the budget until it is uncordoned.
 */
static bool is_drained(const struct drain_input *in, const json_t *node)
{
	FOR_ITEMS (pod, AT(in->guards, "items"))
		if (drain_is_guard_of(pod, node) && !pod_has_ended(pod) &&
		    object_condition(pod, GUARD_GATE))
			return false;
	return json_is_true(AT(node, "spec", "unschedulable"));
}

/* A sole server has nothing to wait for, and a budget of one never releases an unready pod. */
static bool is_sole_server(const json_t *status, const char *host)
{
	FOR_ITEMS (store, AT(status, "cluster", "nodes"))
		if (strcmp(get_text(store, "host"), host))
			return false;
	return json_array_size(AT(status, "etcd", "members")) <= 1;
}

struct drain_verdict drain_judge(const struct drain_input *in, const json_t *node)
{
	const struct name host = host_of(node);
	const json_t *store = items_find(AT(in->status, "cluster", "nodes"), "host", host.text);
	const json_t *member = items_find(AT(in->status, "etcd", "members"), "name", host.text);
	struct drain_verdict v = {.is_server = (store || member) &&
					       !is_sole_server(in->status, host.text),
				  .store = json_string_value(AT(store, "name"))};

	v.wants_guard = v.is_server && !is_drained(in, node);
	if (v.wants_guard) {
		judge_etcd(in, node, &v);
		judge_stores(in, node, &v);
	}
	return v;
}

/* By hosts, because it still reaches its own stores when its NIC has failed. */
static bool misses_most_servers(const json_t *status)
{
	json_auto_t *all = json_object(), *reached = json_object();

	FOR_ITEMS (store, AT(status, "cluster", "nodes")) {
		const char *host = get_text(store, *get_text(store, "host") ? "host" : "name");

		json_object_set_new(all, host, json_true());
		if (!IS_ANY(get_text(store, "state"), "no answer", "unknown"))
			json_object_set_new(reached, host, json_true());
	}
	return 2 * json_object_size(reached) < json_object_size(all);
}

const char *drain_find_own_problem(const json_t *status)
{
	if (!AT(status, "cluster") ||
	    items_find(AT(status, "warnings"), "code", "METADATA_UNAVAILABLE"))
		return "xbd's metadata is unavailable: see \"xbd status\"";
	return misses_most_servers(status)
		       ? "most of xbd's servers do not respond: see \"xbd status\""
		       : NULL;
}
