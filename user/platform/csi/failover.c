/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/failover.h"

#include "platform/csi/names.h"
#include "platform/csi/objects.h"

#define OPT_IN	      DRIVER_NAME "/failover"		   /* an annotation of the StorageClass */
#define UNIQUE_PREFIX "kubernetes.io/csi/" DRIVER_NAME "^" /* in a node's status */

/* "not exported" takes a majority of the stores, so a host that is cut off never sees it. */
static bool lacks_owner(const json_t *status, const json_t *volume)
{
	FOR_ITEMS (warning, AT(status, "warnings")) /* a repair may have the volume open */
		if (!strcmp(get_text(warning, "code"), "OWNER_NOT_BACK") &&
		    !strcmp(get_text(warning, "name"), get_text(volume, "name")))
			return !IS_ANY(get_text(volume, "state"), "unreachable", "unknown");
	return !strcmp(get_text(volume, "state"), "not exported");
}

json_t *failover_track(const json_t *before, const json_t *status, int64_t now_ms)
{
	json_t *silent = json_object();

	FOR_ITEMS (volume, AT(status, "cluster", "volumes")) {
		const char *name = get_text(volume, "name");

		if (lacks_owner(status, volume))
			json_object_set_new(silent, name,
					    json_incref(AT(before, name)) ?: json_integer(now_ms));
	}
	return silent;
}

/* "" for a volume of another driver. */
static const char *parse_unique_name(const char *name)
{
	return strncmp(name, UNIQUE_PREFIX, strlen(UNIQUE_PREFIX)) ? ""
								   : name + strlen(UNIQUE_PREFIX);
}

/* "False" would come from a kubelet that is alive, and stops its pods itself. */
static bool is_abandoned(const struct failover_input *in, const char *handle)
{
	const json_t *since = AT(in->silent, handle);

	return !strcmp(get_text(object_condition(in->node, "Ready"), "status"), "Unknown") &&
	       since && in->now_ms - json_integer_value(since) >= FAILOVER_SILENCE_MS;
}

bool failover_is_due(const struct failover_input *in)
{
	FOR_ITEMS (attached, AT(in->node, "status", "volumesAttached"))
		if (is_abandoned(in, parse_unique_name(get_text(attached, "name"))))
			return true;
	return false;
}

static bool may_take(const struct failover_input *in, const json_t *spec)
{
	if (strcmp(TEXT_AT(spec, "csi", "driver"), DRIVER_NAME) ||
	    !is_abandoned(in, TEXT_AT(spec, "csi", "volumeHandle")))
		return false;
	FOR_ITEMS (item, AT(in->classes, "items"))
		if (!strcmp(NAME_OF(item), get_text(spec, "storageClassName")))
			return !strcmp(TEXT_AT(item, "metadata", "annotations", OPT_IN), "true");
	return false;
}

static bool may_take_handle(const struct failover_input *in, const char *handle)
{
	FOR_ITEMS (pv, AT(in->volumes, "items"))
		if (!strcmp(TEXT_AT(pv, "spec", "csi", "volumeHandle"), handle) &&
		    may_take(in, AT(pv, "spec")))
			return true;
	return false;
}

/* `source` is an entry of the pod's spec.volumes. */
static bool may_take_claim(const struct failover_input *in, const json_t *pod, const json_t *source)
{
	json_auto_t *claim =
		AT(source, "ephemeral")
			? json_sprintf("%s-%s", NAME_OF(pod), get_text(source, "name"))
			: json_incref(AT(source, "persistentVolumeClaim", "claimName"));

	FOR_ITEMS (pv, AT(in->volumes, "items"))
		if (json_equal(AT(pv, "spec", "claimRef", "name"), claim) &&
		    json_equal(AT(pv, "spec", "claimRef", "namespace"),
			       AT(pod, "metadata", "namespace")) &&
		    !strcmp(TEXT_AT(pv, "status", "phase"), "Bound"))
			return may_take(in, AT(pv, "spec"));
	return false;
}

static bool needs_no_fence(const json_t *source)
{
	return AT(source, "configMap") || AT(source, "secret") || AT(source, "projected") ||
	       AT(source, "downwardAPI") || AT(source, "emptyDir") || AT(source, "image");
}

static bool would_be_replaced(const json_t *pod)
{
	FOR_ITEMS (owner, AT(pod, "metadata", "ownerReferences"))
		if (json_is_true(AT(owner, "controller")))
			return !IS_ANY(get_text(owner, "kind"), "DaemonSet", "Node");
	return false;
}

bool failover_has_deleted(const json_t *pod)
{
	const json_t *grace = AT(pod, "metadata", "deletionGracePeriodSeconds");

	return grace && !json_integer_value(grace);
}

static bool is_left_to_do(const json_t *pod)
{
	const char *reason = get_text(object_condition(pod, "DisruptionTarget"), "reason");

	return !pod_has_ended(pod) ||
	       (!strcmp(reason, FAILOVER_REASON) && !failover_has_deleted(pod));
}

static bool may_delete(const struct failover_input *in, const json_t *pod)
{
	bool has_claim = false;

	FOR_ITEMS (source, AT(pod, "spec", "volumes")) {
		if (needs_no_fence(source))
			continue;
		if (!may_take_claim(in, pod, source))
			return false;
		has_claim = true;
	}
	return has_claim && would_be_replaced(pod) && is_left_to_do(pod);
}

json_t *failover_list_pods(const struct failover_input *in)
{
	json_t *list = json_array();

	FOR_ITEMS (pod, AT(in->pods, "items"))
		if (may_delete(in, pod))
			json_array_append(list, pod);
	return list;
}

/* Pods that stay do not matter here: Kubernetes detaches no volume that a pod on the node wants. */
json_t *failover_list_in_use(const struct failover_input *in)
{
	json_t *list = json_array();

	FOR_ITEMS (name, AT(in->node, "status", "volumesInUse"))
		if (!may_take_handle(in, parse_unique_name(text_of(name))))
			json_array_append(list, name);
	return list;
}
