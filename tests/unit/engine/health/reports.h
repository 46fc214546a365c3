/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef XBD_TESTS_HEALTH_REPORTS_H
#define XBD_TESTS_HEALTH_REPORTS_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "engine/health/status.h"

/* text: [{"kind", "name", "status" and "stats", or "errno"}] */
static inline struct reports parse_reports(const char *text)
{
	json_t *list = json_loads(text, 0, NULL);
	struct reports l = {calloc(json_array_size(list) + 1, sizeof(*l.at)),
			    json_array_size(list)};

	XBD_ASSERT(list && l.at);
	FOR_EACH (r, l) {
		json_t *o = json_array_get(list, (size_t)(r - l.at));

		snprintf(r->kind, sizeof(r->kind), "%s",
			 json_string_value(json_object_get(o, "kind")));
		snprintf(r->name, sizeof(r->name), "%s",
			 json_string_value(json_object_get(o, "name")));
		r->export = !strcmp(r->kind, "export");
		r->status = status_decode(json_incref(json_object_get(o, "status")));
		r->reply = json_incref(json_object_get(o, "stats"));
		r->err = -(int)json_integer_value(json_object_get(o, "errno"));
	}
	json_decref(list);
	return l;
}

#define TEXT_OF(n) #n
#define FAILED(kind, name, err)                                                                    \
	"{\"kind\":\"" kind "\",\"name\":\"" name "\",\"errno\":" TEXT_OF(err) "}"

#endif
