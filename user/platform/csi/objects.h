/* SPDX-License-Identifier: BSD-2-Clause */
/* Reads nested JSON, such as the objects of Kubernetes. Any level may be missing. */
#ifndef XBD_CSI_OBJECTS_H
#define XBD_CSI_OBJECTS_H

#include <jansson.h>
#include <stdbool.h>
#include <string.h>

#include "base/json_items.h"
#include "base/json_text.h"

#define AT(object, ...)	     object_at(object, (const char *const[]){__VA_ARGS__, NULL})
#define TEXT_AT(object, ...) text_of(AT(object, __VA_ARGS__))
#define NAME_OF(object)	     TEXT_AT(object, "metadata", "name")
#define IS_ANY(text, ...)    text_is_any(text, (const char *const[]){__VA_ARGS__, NULL})

static inline json_t *object_at(const json_t *object, const char *const *keys)
{
	json_t *member = json_object_get(object, *keys);

	while (*++keys)
		member = json_object_get(member, *keys);
	return member;
}

static inline const char *text_of(const json_t *string)
{
	return json_string_value(string) ?: "";
}

static inline bool text_is_any(const char *text, const char *const *choices)
{
	while (*choices && strcmp(*choices, text))
		choices++;
	return *choices;
}

/* The first item whose member `key` is this text, or NULL. */
static inline json_t *items_find(const json_t *array, const char *key, const char *text)
{
	FOR_ITEMS (item, array)
		if (!strcmp(get_text(item, key), text))
			return item;
	return NULL;
}

static inline json_t *object_condition(const json_t *object, const char *type)
{
	return items_find(AT(object, "status", "conditions"), "type", type);
}

static inline bool pod_has_ended(const json_t *pod)
{
	return IS_ANY(TEXT_AT(pod, "status", "phase"), "Succeeded", "Failed");
}

#endif
