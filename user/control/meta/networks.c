/* SPDX-License-Identifier: BSD-2-Clause */
/* The value is a JSON object: {NODE: {"addr": FIRST, "more": "ADDRESS,..."}}. */
#include "control/meta/networks.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *find_more(json_t *all, const struct meta_node *n)
{
	const char *addr, *more;

	if (json_unpack(json_object_get(all, n->name), "{s:s, s:s}", "addr", &addr, "more", &more))
		return "";
	return strcmp(addr, n->addr) ? "" : more;
}

/* A value that cannot be parsed counts as empty: nodes still work at their first addresses. */
void meta_networks_decode(const char *text, struct meta_node *nodes, size_t count)
{
	json_auto_t *all = text ? json_loads(text, 0, NULL) : NULL;

	for (size_t i = 0; all && i < count; i++)
		snprintf(nodes[i].more, sizeof(nodes[i].more), "%s", find_more(all, &nodes[i]));
}

int meta_networks_encode(const char *text, const struct meta_node *n, char **out)
{
	json_auto_t *all = text ? json_loads(text, 0, NULL) : NULL;

	if (*n->more ? !strcmp(find_more(all, n), n->more) : !json_object_get(all, n->name))
		return 0;
	if (!json_is_object(all)) {
		json_decref(all);
		all = json_object();
	}
	json_object_del(all, n->name);
	if (*n->more &&
	    json_object_set_new(all, n->name,
				json_pack("{s:s, s:s}", "addr", n->addr, "more", n->more)))
		return -ENOMEM;
	*out = json_dumps(all, JSON_COMPACT);
	return *out ? 1 : -ENOMEM;
}
