/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/backups.h"

#include <stdio.h>
#include <string.h>

#include "base/json_items.h"
#include "control/meta/private.h"

static bool decode_volumes(const json_t *volumes, struct meta_backup *b)
{
	if (json_array_size(volumes) > XBD_GROUP_MAX)
		return false;
	FOR_ITEMS (uuid, volumes)
		if (xbd_uuid_parse(json_string_value(uuid) ?: "", &b->at[b->n++]))
			return false;
	return b->n;
}

static bool is_count(json_int_t n)
{
	return n > 0 && n <= UINT32_MAX;
}

static bool decode_schedule(json_t *o, struct meta_backup *b)
{
	json_int_t every_s, at_s, full_every, retain, limit, since;
	const char *id, *folder, *owner, *host;
	json_t *volumes;

	if (json_unpack(o, "{s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:o}", "id", &id,
			"folder", &folder, "owner", &owner, "host", &host, "every_s", &every_s,
			"at_s", &at_s, "full_every", &full_every, "retain", &retain, "limit",
			&limit, "since", &since, "volumes", &volumes))
		return false;
	if (!is_count(every_s) || !is_count(full_every) || !is_count(retain) || at_s < 0 ||
	    at_s > UINT32_MAX || limit < 0 || since < 0 || *folder != '/' ||
	    strlen(folder) >= sizeof(b->folder) || strlen(host) >= sizeof(b->host))
		return false;
	*b = (struct meta_backup){.every_s = (uint32_t)every_s,
				  .at_s = (uint32_t)at_s,
				  .full_every = (uint32_t)full_every,
				  .retain = (uint32_t)retain,
				  .limit = (uint64_t)limit,
				  .since = (uint64_t)since};
	memcpy(b->folder, folder, strlen(folder));
	memcpy(b->host, host, strlen(host));
	return !xbd_uuid_parse(id, &b->id) && !xbd_uuid_parse(owner, &b->owner) &&
	       decode_volumes(volumes, b);
}

static int decode_schedules(struct meta *m, const char *text, struct meta_backups *out)
{
	json_auto_t *o = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
	const json_t *list = json_object_get(o, "schedules");
	bool is_valid = json_is_array(list) && json_array_size(list) <= META_BACKUPS_MAX;

	if (meta_fields_strip(&meta_backups_schema, o, m->why, sizeof(m->why)) < 0)
		return -XBD_EFORMAT;
	if (is_valid && !(out->at = calloc(json_array_size(list) + 1, sizeof(*out->at))))
		return meta_fail(m, -ENOMEM, "out of memory");
	for (size_t i = 0; is_valid && i < json_array_size(list); i++)
		is_valid = decode_schedule(json_array_get(list, i), &out->at[i]);
	if (!is_valid)
		return meta_fail(m, -XBD_ECORRUPT, "not a valid list of backup schedules");
	out->n = json_array_size(list);
	(void)json_object_update(out->names, json_object_get(o, "names")); /* it is optional */
	return 0;
}

int meta_backups_get(struct meta *m, struct meta_backups *out)
{
	char *text;
	int err = meta_get_optional(m, META_KEY_BACKUPS, &text, &out->version);

	out->names = json_object();
	if (!text)
		return err;
	err = decode_schedules(m, text, out);
	free(text);
	return err ? meta_bad_record(m, META_KEY_BACKUPS, err) : 0;
}

void meta_backups_free(struct meta_backups *all)
{
	free(all->at);
	json_decref(all->names);
	*all = (struct meta_backups){0};
}

static json_t *encode_uuid(const struct xbd_uuid *uuid)
{
	char text[XBD_UUID_TEXT];

	xbd_uuid_text(uuid, text);
	return json_string(text);
}

static json_t *encode_schedule(const struct meta_backup *b)
{
	json_t *volumes = json_array();

	for (unsigned i = 0; i < b->n; i++)
		json_array_append_new(volumes, encode_uuid(&b->at[i]));
	return json_pack("{s:o, s:s, s:o, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:o}", "id",
			 encode_uuid(&b->id), "folder", b->folder, "owner", encode_uuid(&b->owner),
			 "host", b->host, "every_s", (json_int_t)b->every_s, "at_s",
			 (json_int_t)b->at_s, "full_every", (json_int_t)b->full_every, "retain",
			 (json_int_t)b->retain, "limit", (json_int_t)b->limit, "since",
			 (json_int_t)b->since, "volumes", volumes);
}

int meta_backups_encode(struct meta *m, const struct meta_backups *all, char **text)
{
	json_t *list = json_array();
	int err = 0;

	for (size_t i = 0; i < all->n; i++)
		if (all->at[i].n)
			err |= json_array_append_new(list, encode_schedule(&all->at[i]));
	*text = meta_dump(json_pack("{s:o, s:O*}", "schedules", list, "names", all->names));
	if (err || !*text)
		return meta_fail(m, -ENOMEM, "out of memory");
	return meta_keep_stored_fields(m, META_KEY_BACKUPS, &meta_backups_schema, text);
}

struct meta_backup *meta_backups_find(const struct meta_backups *all, const struct xbd_uuid *volume)
{
	for (size_t i = 0; i < all->n; i++)
		for (unsigned k = 0; k < all->at[i].n; k++)
			if (uuid_equal(&all->at[i].at[k], volume))
				return &all->at[i];
	return NULL;
}
