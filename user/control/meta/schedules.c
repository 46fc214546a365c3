/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/schedules.h"

#include "base/uuid.h"
#include "proto/history.h"

json_t *meta_schedules_encode(const struct meta_schedules *s)
{
	json_t *list = json_array();

	for (const struct meta_schedule *at = s->at; at < s->at + s->n; at++) {
		char group[XBD_UUID_TEXT];

		xbd_uuid_text(&at->group, group);
		json_array_append_new(list, json_pack("{s:I, s:I, s:I, s:s*}", "every_s",
						      (json_int_t)at->every_s, "retain",
						      (json_int_t)at->retain, "since",
						      (json_int_t)at->since, "group",
						      uuid_zero(&at->group) ? NULL : group));
	}
	return list;
}

bool meta_schedules_decode(const json_t *list, struct meta_schedules *s)
{
	if (!json_is_array(list) || json_array_size(list) > META_SCHEDULES_MAX)
		return false;
	for (s->n = 0; s->n < json_array_size(list); s->n++) {
		json_int_t every_s, retain, since;
		const char *group = NULL;

		if (json_unpack(json_array_get(list, s->n), "{s:I, s:I, s:I, s?s}", "every_s",
				&every_s, "retain", &retain, "since", &since, "group", &group) ||
		    every_s < 1 || every_s > META_EVERY_MAX_S || retain < 1 ||
		    retain >= XBD_SNAPSHOTS_MAX || since < 0)
			return false;
		s->at[s->n] = (struct meta_schedule){(uint32_t)every_s, (uint32_t)retain,
						     (uint64_t)since};
		if (group && xbd_uuid_parse(group, &s->at[s->n].group))
			return false;
	}
	return true;
}
