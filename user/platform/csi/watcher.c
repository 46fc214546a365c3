/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/watcher.h"

#include <stdlib.h>
#include <time.h>

#include "platform/csi/api.h"
#include "platform/csi/drain.h"
#include "platform/csi/failover.h"
#include "platform/csi/objects.h"
#include "platform/csi/volumes.h"
#include "sys/io/clock.h"

#define PAUSE_MS  5000
#define RESIGN_MS 30000

/* As in scripts/kubernetes/xbd.yaml. */
#define OWN_PODS    "/api/v1/namespaces/xbd-csi/pods"
#define GUARD_SCALE "/apis/apps/v1/namespaces/xbd-csi/deployments/xbd-csi-guard/scale"

struct watcher {
	struct call call;
	json_t *silent;
	int64_t surveyed_ms; /* when the metadata last responded; 0 = never */
};

/* Takes the reference of `patch`, which applies only if the object has not changed. */
static int patch_status(struct call *c, const char *collection, const json_t *object, json_t *patch)
{
	json_auto_t *version = json_pack("{s:{s:O}}", "metadata", "resourceVersion",
					 AT(object, "metadata", "resourceVersion"));

	if (!json_object_update_recursive(patch, version))
		return api_request(c, "PATCH", patch, NULL, "%s/%s/status", collection,
				   NAME_OF(object));
	json_decref(patch);
	return FAIL(c, GRPC_RESOURCE_EXHAUSTED, "out of memory");
}

/* The UID protects the replacement in a StatefulSet, which has the same name. */
static int delete_pod(struct call *c, const json_t *pod)
{
	json_t *options = json_pack("{s:i, s:{s:O}}", "gracePeriodSeconds", 0, "preconditions",
				    "uid", AT(pod, "metadata", "uid"));

	return api_request(c, "DELETE", options, NULL, "/api/v1/namespaces/%s/pods/%s",
			   TEXT_AT(pod, "metadata", "namespace"), NAME_OF(pod));
}

static int report_failover(struct call *c, const json_t *pod)
{
	const char *space = TEXT_AT(pod, "metadata", "namespace");
	json_t *text =
		json_sprintf("deleted pod %s/%s: node %s responds neither to Kubernetes nor to xbd",
			     space, NAME_OF(pod), TEXT_AT(pod, "spec", "nodeName"));
	json_t *subject = json_pack("{s:s, s:s, s:s, s:s, s:O}", "apiVersion", "v1", "kind", "Pod",
				    "namespace", space, "name", NAME_OF(pod), "uid",
				    AT(pod, "metadata", "uid"));
	time_t now = time(NULL);
	json_t *event;
	char date[32];

	fprintf(stderr, "xbd-csi: %s\n", text_of(text));
	(void)strftime(date, sizeof(date), "%FT%TZ", gmtime_r(&now, &(struct tm){0}));
	event = json_pack("{s:{s:s}, s:{s:s}, s:o, s:s, s:s, s:o, s:s, s:s}", "metadata",
			  "generateName", "xbd-csi-", "source", "component", DRIVER_NAME,
			  "involvedObject", subject, "type", "Warning", "reason", "Failover",
			  "message", text, "firstTimestamp", date, "lastTimestamp", date);
	return api_request(c, "POST", event, NULL, "/api/v1/namespaces/%s/events", space);
}

/*
 * Kubernetes waits six minutes before it detaches a volume that the node's status lists as in use.
 * That list is changed first, which fails if the node has returned; its kubelet restores the list
 * if it returns later. Any watcher's next round completes an interrupted failover.
 */
static int fail_over(struct watcher *w, const json_t *node)
{
	struct failover_input in = {.node = node, .silent = w->silent, .now_ms = w->surveyed_ms};
	json_auto_t *pods = NULL, *volumes = NULL, *classes = NULL, *leaving = NULL;
	struct call *c = &w->call;
	int code;

	if (!failover_is_due(&in))
		return GRPC_OK;
	code = API_GET(c, &pods, "/api/v1/pods?fieldSelector=spec.nodeName=%s", NAME_OF(node))
		?: API_GET(c, &volumes, "/api/v1/persistentvolumes")
		?: API_GET(c, &classes, "/apis/storage.k8s.io/v1/storageclasses");
	in.pods = pods;
	in.volumes = volumes;
	in.classes = classes;
	code = code
		       ?: patch_status(c, "/api/v1/nodes", node,
				       json_pack("{s:{s:o}}", "status", "volumesInUse",
						 failover_list_in_use(&in)));
	if (code)
		return code;
	leaving = failover_list_pods(&in);
	FOR_ITEMS (pod, leaving)
		code = delete_pod(c, pod) ?: report_failover(c, pod) ?: code;
	return code;
}

/* Only its owner knows whether a volume's resync has ended. Asking all owners is expensive. */
static void ask_owners(const struct settings *settings, struct drain_verdict *v)
{
	struct call query = {.settings = settings};
	json_auto_t *result = NULL;
	const json_t *lagging;

	(void)run_xbd(&query, &result, WORDS("node", "maintenance", v->store, "--dry-run"));
	lagging = AT(result, "lagging");
	if (!lagging)
		snprintf(v->problem, sizeof(v->problem), "%.200s", query.why);
	else if (json_array_size(lagging))
		snprintf(v->problem, sizeof(v->problem), "volume %s: replicas are not in sync",
			 text_of(json_array_get(lagging, 0)));
}

static int set_gate(struct call *c, const json_t *pod, const char *problem)
{
	const json_t *gate = object_condition(pod, GUARD_GATE);

	if (gate && !strcmp(get_text(gate, "message"), problem))
		return GRPC_OK;
	return patch_status(c, OWN_PODS, pod,
			    json_pack("{s:{s:[{s:s, s:s, s:s}]}}", "status", "conditions", "type",
				      GUARD_GATE, "status", *problem ? "False" : "True", "message",
				      problem));
}

static bool is_gate_open(const json_t *pod)
{
	return !strcmp(get_text(object_condition(pod, GUARD_GATE), "status"), "True");
}

static int update_guard(struct call *c, const json_t *pod, struct drain_verdict *v)
{
	if (!v->wants_guard || pod_has_ended(pod))
		return delete_pod(c, pod);
	if (!*v->problem && v->store && !is_gate_open(pod))
		ask_owners(c->settings, v);
	return set_gate(c, pod, v->problem);
}

static int label_node(struct call *c, const json_t *node, bool wants_guard)
{
	if (wants_guard == !!AT(node, "metadata", "labels", GUARD_LABEL))
		return GRPC_OK;
	return patch_status(c, "/api/v1/nodes", node,
			    json_pack("{s:{s:{s:s?}}}", "metadata", "labels", GUARD_LABEL,
				      wants_guard ? "true" : NULL));
}

static int scale_guards(struct call *c, int servers)
{
	json_auto_t *scale = NULL;
	int code = API_GET(c, &scale, GUARD_SCALE);

	if (code || get_number(AT(scale, "spec"), "replicas") == servers)
		return code;
	json_object_set_new(AT(scale, "spec"), "replicas", json_integer(servers));
	return api_request(c, "PUT", json_incref(scale), NULL, GUARD_SCALE);
}

/* NULL while all stores run. */
static json_t *query_placement(const struct settings *settings, const json_t *status)
{
	json_t *placement = NULL;
	bool is_needed = false;

	FOR_ITEMS (store, AT(status, "cluster", "nodes"))
		is_needed |= strcmp(get_text(store, "state"), "running") != 0;
	if (is_needed)
		(void)run_xbd(&(struct call){.settings = settings}, &placement,
			      WORDS("node", "list"));
	return placement;
}

static int guard_servers(struct call *c, const json_t *status, const json_t *nodes,
			 const json_t *guards)
{
	json_auto_t *placement = query_placement(c->settings, status);
	const struct drain_input in = {
		.status = status, .placement = placement, .nodes = nodes, .guards = guards};
	int code = GRPC_OK, servers = 0;

	FOR_ITEMS (node, AT(nodes, "items")) {
		struct drain_verdict v = drain_judge(&in, node);

		servers += v.is_server;
		code = label_node(c, node, v.wants_guard) ?: code;
		FOR_ITEMS (pod, AT(guards, "items"))
			if (drain_is_guard_of(pod, node))
				code = update_guard(c, pod, &v) ?: code;
	}
	return scale_guards(c, servers) ?: code;
}

/*
 * FAILED_PRECONDITION without the metadata. The gates are then closed, but not again after the
 * driver's restart, so that a watcher which still has the metadata prevails.
 */
static int survey(struct watcher *w, const json_t *guards, json_t **status)
{
	static const char problem[] = "xbd's metadata is unavailable: see \"xbd status\"";

	(void)run_xbd(&w->call, status, WORDS("status"));
	if (AT(*status, "cluster") && !volume_has_warning(*status, "METADATA_UNAVAILABLE")) {
		w->surveyed_ms = clock_now_ms();
		return GRPC_OK;
	}
	FOR_ITEMS (pod, AT(guards, "items"))
		if (w->surveyed_ms && is_gate_open(pod))
			(void)set_gate(&w->call, pod, problem);
	return FAIL(&w->call, GRPC_FAILED_PRECONDITION, "%s", problem);
}

/* The guards are read first, so that none is judged by what was true before it existed. */
static int run_round(struct watcher *w)
{
	json_auto_t *guards = NULL, *status = NULL, *nodes = NULL, *before = w->silent;
	struct call *c = &w->call;
	int code = API_GET(c, &guards, OWN_PODS "?labelSelector=app=xbd-csi-guard")
		?: survey(w, guards, &status)
		?: API_GET(c, &nodes, "/api/v1/nodes?labelSelector=" MEMBER_LABEL);

	w->silent = code ? NULL : failover_track(before, status, w->surveyed_ms);
	if (code)
		return code;
	FOR_ITEMS (node, AT(nodes, "items"))
		code = fail_over(w, node) ?: code;
	return guard_servers(c, status, nodes, guards) ?: code;
}

int watcher_run(void *settings)
{
	struct watcher w = {.call = {.settings = settings}};
	char logged[sizeof(w.call.why)] = "";
	int code;

	do {
		clock_sleep_ms(PAUSE_MS);
		code = run_round(&w);
		if (!code || code == GRPC_ABORTED)
			call_explain(&w.call, "watching for node failures and drains");
		if (strcmp(logged, w.call.why))
			fprintf(stderr, "xbd-csi: %s\n", w.call.why);
		memcpy(logged, w.call.why, sizeof(logged));
	} while (code != GRPC_FAILED_PRECONDITION || !w.surveyed_ms ||
		 clock_now_ms() - w.surveyed_ms < RESIGN_MS);
	fputs("xbd-csi: restarting, so that another host's controller takes over\n", stderr);
	return EXIT_SUCCESS;
}
