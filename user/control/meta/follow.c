/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/follow.h"

#include <stdio.h>
#include <string.h>

#include "base/uuid.h"
#include "control/meta/http.h"
#include "control/meta/private.h"

static int add_version(void *versions, const char *key, const char *text, uint64_t version)
{
	return json_object_set_new_nocheck(versions, strchr(key, '/') + 1,
					   json_integer((json_int_t)version))
		       ? -ENOMEM
		       : 0;
}

int meta_list_versions(struct meta *m, const char *kind, const char *first, const char *last,
		       json_t **versions)
{
	char from[META_KEY_MAX], to[META_KEY_MAX];

	*versions = json_object();
	if (!m->ops->scan_versions)
		return meta_scan(m, kind, add_version, *versions);
	snprintf(from, sizeof(from), "%s/%s", kind, first);
	snprintf(to, sizeof(to), "%s/%s", kind, last);
	return m->ops->scan_versions(m->ctx, from, to, add_version, *versions, m->why,
				     sizeof(m->why));
}

static int add_text(void *lists, const char *key, const char *text, uint64_t version)
{
	json_t *const *to = lists;

	return json_object_set_new_nocheck(to[0], strchr(key, '/') + 1, json_string_nocheck(text))
		       ? -ENOMEM
		       : add_version(to[1], key, text, version);
}

int meta_list_texts(struct meta *m, const char *kind, json_t **texts, json_t **versions)
{
	json_t *lists[] = {json_object(), json_object()};

	*texts = lists[0];
	*versions = lists[1];
	return meta_scan(m, kind, add_text, lists);
}

void meta_focus(struct meta *m, json_t *volumes)
{
	json_incref(volumes);
	json_decref(m->focus);
	m->focus = volumes;
}

int meta_volume_get_text(struct meta *m, const char *name, char **text, uint64_t *version)
{
	char key[META_KEY_MAX];

	snprintf(key, sizeof(key), "volume/%s", name);
	return meta_get_optional(m, key, text, version);
}

bool meta_find_rename(const struct meta_volume *all, size_t n, const struct xbd_uuid *volume,
		      char name[XBD_NAME_MAX + 1])
{
	for (size_t i = 0; i < n; i++)
		if (uuid_equal(&all[i].uuid, volume) && strcmp(all[i].name, name)) {
			memcpy(name, all[i].name, sizeof(all[i].name));
			return true;
		}
	return false;
}

bool meta_follow_rename(struct meta *m, const struct xbd_uuid *volume, char name[XBD_NAME_MAX + 1])
{
	struct meta_volume *all;
	bool is_new;
	size_t n;

	if (meta_volume_list(m, &all, &n))
		return false;
	is_new = meta_find_rename(all, n, volume, name);
	meta_volume_list_free(all, n);
	return is_new;
}

void meta_preload(const char *location)
{
	if (!strncmp(location, "etcd:", strlen("etcd:")))
		http_load_library();
}
