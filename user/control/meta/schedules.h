/* SPDX-License-Identifier: BSD-2-Clause */
/* The schedules of snapshots in a volume's record. */
#ifndef XBD_META_SCHEDULES_H
#define XBD_META_SCHEDULES_H

#include <jansson.h>

#include "control/meta/meta.h"

#define META_WRONG_SCHEDULES "schedules is not valid"

extern const struct meta_schema meta_schedule_schema;

json_t *meta_schedules_encode(const struct meta_schedules *s);
bool meta_schedules_decode(const json_t *list, struct meta_schedules *s);

#endif
