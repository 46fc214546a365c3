/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/claims.h"

#include "base/error.h"
#include "platform/csi/names.h"
#include "platform/csi/objects.h"

/* The attacher sets it before it calls the driver, and it outlasts the node. */
#define NODE_ID_KEY "csi.alpha.kubernetes.io/node-id"

/* "hosts" maps each host with an attachment to whether that is complete, and stays. */
static bool add_volume(json_t *index, json_t *by_name, const json_t *pv)
{
	const char *handle = TEXT_AT(pv, "spec", "csi", "volumeHandle");
	json_t *entry;

	if (strcmp(TEXT_AT(pv, "spec", "csi", "driver"), DRIVER_NAME))
		return true;
	if (!AT(index, handle) && json_object_set_new(index, handle, json_pack("{s:{}}", "hosts")))
		return false;
	entry = AT(index, handle);
	if (!strcmp(TEXT_AT(pv, "status", "phase"), "Bound"))
		json_object_set(entry, "claim", AT(pv, "spec", "claimRef"));
	return !json_object_set(by_name, NAME_OF(pv), entry);
}

static bool add_attachment(const json_t *by_name, const json_t *attachment)
{
	json_t *entry = AT(by_name, TEXT_AT(attachment, "spec", "source", "persistentVolumeName"));
	const char *host =
		name_of_node_id(TEXT_AT(attachment, "metadata", "annotations", NODE_ID_KEY));
	bool is_attached = json_is_true(AT(attachment, "status", "attached"));

	if (!entry)
		return true;
	if (!host)
		return !is_attached || !json_object_set_new(entry, "is_unclear", json_true());
	is_attached &= !AT(attachment, "metadata", "deletionTimestamp");
	is_attached |= json_is_true(AT(entry, "hosts", host));
	return !json_object_set_new(AT(entry, "hosts"), host, json_boolean(is_attached));
}

json_t *claims_index(const json_t *volumes, const json_t *attachments)
{
	json_auto_t *index = json_object(), *by_name = json_object();
	bool is_whole = true;

	FOR_ITEMS (pv, AT(volumes, "items"))
		is_whole &= add_volume(index, by_name, pv);
	FOR_ITEMS (attachment, AT(attachments, "items"))
		is_whole &= add_attachment(by_name, attachment);
	return is_whole ? json_incref(index) : NULL;
}

static bool has_text(const json_t *list, const char *text)
{
	FOR_ITEMS (item, list)
		if (!strcmp(text_of(item), text))
			return true;
	return false;
}

/* An attachment that is being made or removed is left to the attacher. */
json_t *claims_choose_hosts(const json_t *entry, const json_t *named, bool is_in_use)
{
	json_t *known = AT(entry, "hosts"), *hosts, *is_attached;
	const char *host;

	if (!entry || AT(entry, "is_unclear") || (is_in_use && !json_object_size(known)))
		return json_deep_copy(named);
	hosts = json_array();
	FOR_ITEMS (name, named)
		if (AT(known, text_of(name)))
			json_array_append(hosts, name);
	json_object_foreach(known, host, is_attached)
	{
		if (json_is_true(is_attached) && !has_text(hosts, host))
			json_array_append_new(hosts, json_string(host));
	}
	return hosts;
}

struct claim_notice claims_judge(const json_t *status, const json_t *volume)
{
	const char *name = get_text(volume, "name");
	struct claim_notice n = {0};

	if (!IS_ANY(get_text(volume, "health"), "healthy", "unknown", ""))
		n.reason = "VolumeDegraded";
	SET_WHY(n.message, 0, "volume %s is %s, with %d of %d replicas in sync", name,
		get_text(volume, "health"), (int)json_integer_value(AT(volume, "copies")),
		(int)json_integer_value(AT(volume, "replicas")));
	FOR_ITEMS (warning, AT(status, "warnings")) {
		if (strcmp(get_text(warning, "name"), name))
			continue;
		if (IS_ANY(get_text(warning, "code"), "EXPORT_FENCED", "DEVICE_STALE"))
			n.reason = "VolumeFenced";
		SET_WHY(n.message, 0, "%s; %s", n.message, get_text(warning, "text"));
	}
	return n;
}
