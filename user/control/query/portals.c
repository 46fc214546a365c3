/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/portals.h"

#include "base/crc32c.h"
#include "base/json_text.h"
#include "control/claim.h"

static json_int_t time_of(const json_t *report)
{
	return json_integer_value(json_object_get(report, "at"));
}

json_t *portals_select(json_t *locks)
{
	json_t *by_host = json_object(), *report;
	const char *name;

	json_object_foreach(locks, name, report)
	{
		const char *host = get_text(report, "host");

		if (!strncmp(name, PORTAL_LOCK_PREFIX, strlen(PORTAL_LOCK_PREFIX)) &&
		    !text_name(host, "", NULL, 0) &&
		    time_of(report) > time_of(json_object_get(by_host, host)))
			json_object_set(by_host, host, report);
	}
	return by_host;
}

int portals_load(struct cluster *cl, json_t **by_host)
{
	json_auto_t *locks = NULL;
	int err = claims_load_between(cl, PORTAL_LOCK_PREFIX, "portal.", &locks);

	*by_host = portals_select(locks);
	return err;
}

const char *portal_explain(const json_t *report)
{
	if (!report)
		return "its export service does not run, or cannot reach the metadata";
	return json_array_size(json_object_get(report, "addresses")) ? NULL
								     : get_text(report, "error");
}

void portal_name_path(const char *client, const char *volume_uuid, char tag[PORTAL_TAG_LEN + 1])
{
	snprintf(tag, PORTAL_TAG_LEN + 1, "%08x",
		 crc32c(crc32c(0, client, strlen(client)), volume_uuid, strlen(volume_uuid)));
}

bool portal_has_path(const json_t *report, const char *state, const char *tag)
{
	const json_t *tags = json_object_get(json_object_get(report, "paths"), state);

	for (size_t at = 0; at + PORTAL_TAG_LEN <= json_string_length(tags); at += PORTAL_TAG_LEN)
		if (!memcmp(json_string_value(tags) + at, tag, PORTAL_TAG_LEN))
			return true;
	return false;
}

bool portals_have_path(json_t *by_host, const char *client, const char *volume_uuid)
{
	char tag[PORTAL_TAG_LEN + 1];
	const char *host;
	json_t *report;

	portal_name_path(client, volume_uuid, tag);
	json_object_foreach(by_host, host, report)
	{
		if (portal_has_path(report, "active", tag) ||
		    portal_has_path(report, "standby", tag))
			return true;
	}
	return false;
}
