/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/schedules.h"

#include "control/meta/table.h"
#include "proto/history.h"

const struct meta_schema meta_schedule_schema = {
	META_FIELDS(
		{"every_s", META_AT(meta_schedule, every_s), .min = 1, .max = META_EVERY_MAX_S},
		{"retain", META_AT(meta_schedule, retain), .min = 1, .max = XBD_SNAPSHOTS_MAX - 1},
		{"since", META_AT(meta_schedule, since)},
		{"group", META_AT(meta_schedule, group), META_OPTIONAL}),
	.identity = "every_s",
	.wrong_keys = META_WRONG_SCHEDULES,
	.wrong_value = META_WRONG_SCHEDULES,
};
static const struct meta_field all = {"", META_LIST(meta_schedules, at, n),
				      .nested = &meta_schedule_schema};

json_t *meta_schedules_encode(const struct meta_schedules *s)
{
	return meta_write_field(&all, s);
}

bool meta_schedules_decode(const json_t *list, struct meta_schedules *s)
{
	return !meta_read_field(&meta_schedule_schema, &all, (json_t *)list, s, &(json_error_t){});
}
