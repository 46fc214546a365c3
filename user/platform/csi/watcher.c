/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/watcher.h"

#include <stdlib.h>

#include "platform/csi/api.h"
#include "platform/csi/drain.h"
#include "platform/csi/failover.h"
#include "platform/csi/objects.h"
#include "platform/csi/reconcile.h"
#include "platform/csi/volumes.h"
#include "sys/io/clock.h"

#define PAUSE_MS     5000
#define RESIGN_MS    30000
#define GAP_MS	     30000 /* between two surveys; an owner could have been back for longer */
#define RECONCILE_MS 15000

/* As in scripts/kubernetes/xbd.yaml. */
#define OWN_PODS    "/api/v1/namespaces/xbd-csi/pods"
#define GUARD_SCALE "/apis/apps/v1/namespaces/xbd-csi/deployments/xbd-csi-guard/scale"

struct watcher {
	struct call call;
	json_t *silent, *posted;
	int64_t surveyed_ms; /* when this host could last serve; 0 = never */
	int64_t reconcile_at;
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

/* As Kubernetes' own cleanup does: a Job's finalizer waits for this phase, and its policy for the
 * condition. */
static int mark_failed(struct call *c, const json_t *pod, const char *text)
{
	json_auto_t *collection =
		json_sprintf("/api/v1/namespaces/%s/pods", TEXT_AT(pod, "metadata", "namespace"));

	return patch_status(c, text_of(collection), pod,
			    json_pack("{s:{s:s, s:[{s:s, s:s, s:s, s:s}]}}", "status", "phase",
				      "Failed", "conditions", "type", "DisruptionTarget", "status",
				      "True", "reason", FAILOVER_REASON, "message", text));
}

static int evict_pod(struct call *c, const json_t *pod)
{
	json_auto_t *text =
		json_sprintf("deleted pod %s/%s: node %s responds neither to Kubernetes nor to xbd",
			     TEXT_AT(pod, "metadata", "namespace"), NAME_OF(pod),
			     TEXT_AT(pod, "spec", "nodeName"));
	int code = pod_has_ended(pod) ? GRPC_OK : mark_failed(c, pod, text_of(text));

	/* Older manifests permit only the deletion. */
	if (code == GRPC_ABORTED || failover_has_deleted(pod))
		return code;
	code = delete_pod(c, pod);
	if (code)
		return code;
	fprintf(stderr, "xbd-csi: %s\n", text_of(text));
	return api_post_warning(c, &(struct api_warning){.kind = "Pod",
							 .subject = AT(pod, "metadata"),
							 .reason = "Failover",
							 .message = text_of(text)});
}

/*
 * Kubernetes waits six minutes before it detaches a volume that the node's status lists as in use.
 * That list is changed first, which fails if the node has returned; its kubelet restores the list
 * if it returns later. Any watcher's next round completes an interrupted failover.
 */
static int fail_over(struct watcher *w, const json_t *node)
{
	struct failover_input in = {.node = node, .silent = w->silent, .now_ms = w->surveyed_ms};
	json_auto_t *pods = NULL, *volumes = NULL, *classes = NULL, *leaving = NULL, *query = NULL;
	struct call *c = &w->call;
	int code;

	if (!failover_is_due(&in))
		return GRPC_OK;
	query = json_sprintf("&fieldSelector=spec.nodeName=%s", NAME_OF(node));
	if (!query)
		return FAIL(c, GRPC_RESOURCE_EXHAUSTED, "out of memory");
	code = api_list(c, &pods, "/api/v1/pods", text_of(query))
		?: api_list(c, &volumes, "/api/v1/persistentvolumes", "")
		?: api_list(c, &classes, "/apis/storage.k8s.io/v1/storageclasses", "");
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
		code = evict_pod(c, pod) ?: code;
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
 * FAILED_PRECONDITION if this host cannot serve. The gates are then closed, but not again after the
 * driver's restart, so that a watcher which can serve prevails.
 */
static int survey(struct watcher *w, const json_t *guards, json_t **status)
{
	json_auto_t *before = w->silent;
	const char *problem;
	int64_t now_ms;

	(void)run_xbd(&(struct call){.settings = w->call.settings}, status, WORDS("status"));
	problem = drain_find_own_problem(*status);
	now_ms = clock_now_ms();
	w->silent = NULL;
	if (!problem) {
		w->silent = failover_track(now_ms - w->surveyed_ms <= GAP_MS ? before : NULL,
					   *status, now_ms);
		w->surveyed_ms = now_ms;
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
	json_auto_t *guards = NULL, *status = NULL, *nodes = NULL;
	struct call *c = &w->call;
	int code = api_list(c, &guards, OWN_PODS, "&labelSelector=app=xbd-csi-guard");
	int lacks_input = code == GRPC_NOT_FOUND ? code : survey(w, guards, &status);

	if (!lacks_input)
		lacks_input = api_list(c, &nodes, "/api/v1/nodes", "&labelSelector=" MEMBER_LABEL);
	if (lacks_input)
		return lacks_input;
	FOR_ITEMS (node, AT(nodes, "items"))
		code = fail_over(w, node) ?: code;
	if (guards)
		code = guard_servers(c, status, nodes, guards) ?: code;
	if (clock_now_ms() < w->reconcile_at)
		return code;
	code = reconcile_all(c, status, &w->posted) ?: code;
	w->reconcile_at = clock_now_ms() + RECONCILE_MS;
	return code;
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
