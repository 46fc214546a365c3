/* SPDX-License-Identifier: BSD-2-Clause */
/* A macro, as base/ does not depend on jansson. */
#ifndef XBD_JSON_TEXT_H
#define XBD_JSON_TEXT_H

/* A member of a JSON object; "" if it is missing or no string. */
#define get_text(object, key) (json_string_value(json_object_get(object, key)) ?: "")

#endif
