/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/backups.h"

#include <stdlib.h>

#include "control/meta/private.h"
#include "control/meta/table.h"

static const struct meta_field schedule_fields[] = {
	{"id", META_AT(meta_backup, id)},
	{"folder", META_AT(meta_backup, folder)},
	{"owner", META_AT(meta_backup, owner)},
	{"host", META_AT(meta_backup, host)},
	{"every_s", META_AT(meta_backup, every_s), .min = 1},
	{"at_s", META_AT(meta_backup, at_s)},
	{"full_every", META_AT(meta_backup, full_every), .min = 1},
	{"retain", META_AT(meta_backup, retain), .min = 1},
	{"retain_s", META_AT(meta_backup, retain_s), META_OPTIONAL},
	{"limit", META_AT(meta_backup, limit)},
	{"since", META_AT(meta_backup, since)},
	{"for_all", META_AT(meta_backup, is_for_all), META_OPTIONAL},
	{"volumes", META_LIST(meta_backup, at, n)},
	{},
};
static const struct meta_schema schedule_schema = {schedule_fields, .identity = "id"};
static const struct meta_schema schema = {
	META_FIELDS({"schedules", .nested = &schedule_schema}, {"names"},
		    {"for_all", .nested = &schedule_schema}, {"excepted"})};

static bool decode_schedule(json_t *o, struct meta_backup *b)
{
	return !meta_read(&schedule_schema, o, b, &(json_error_t){}) && *b->folder == '/';
}

static int decode_schedules(struct meta *m, const char *text, struct meta_backups *out)
{
	json_auto_t *o = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
	const json_t *list = json_object_get(o, "schedules");
	bool is_valid = json_is_array(list) && json_array_size(list) <= META_BACKUPS_MAX;

	if (meta_fields_strip(&schema, o, m->why, sizeof(m->why)) < 0)
		return -XBD_EFORMAT;
	if (is_valid && !(out->at = calloc(json_array_size(list) + 1, sizeof(*out->at))))
		return meta_fail(m, -ENOMEM, "out of memory");
	for (size_t i = 0; is_valid && i < json_array_size(list); i++)
		is_valid = decode_schedule(json_array_get(list, i), &out->at[i]) && out->at[i].n;
	if (is_valid && json_object_get(o, "for_all"))
		is_valid = decode_schedule(json_object_get(o, "for_all"), &out->for_all);
	if (!is_valid)
		return meta_fail(m, -XBD_ECORRUPT, "not a valid list of backup schedules");
	out->n = json_array_size(list);
	(void)json_object_update(out->names, json_object_get(o, "names")); /* it is optional */
	(void)json_object_update(out->excepted, json_object_get(o, "excepted"));
	return 0;
}

int meta_backups_get(struct meta *m, struct meta_backups *out)
{
	char *text;
	int err = meta_get_optional(m, META_KEY_BACKUPS, &text, &out->version);

	out->names = json_object();
	out->excepted = json_object();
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
	json_decref(all->excepted);
	*all = (struct meta_backups){0};
}

int meta_backups_encode(struct meta *m, const struct meta_backups *all, char **text)
{
	json_t *list = json_array();
	int err = 0;

	for (size_t i = 0; i < all->n; i++)
		if (all->at[i].n)
			err |= json_array_append_new(list,
						     meta_write(&schedule_schema, &all->at[i]));
	*text = meta_dump(json_pack(
		"{s:o, s:O*, s:o*, s:O*}", "schedules", list, "names", all->names, "for_all",
		*all->for_all.folder ? meta_write(&schedule_schema, &all->for_all) : NULL,
		"excepted", json_object_size(all->excepted) ? all->excepted : NULL));
	if (err || !*text)
		return meta_fail(m, -ENOMEM, "out of memory");
	return meta_keep_stored_fields(m, META_KEY_BACKUPS, &schema, text);
}

struct meta_backup *meta_backups_find(const struct meta_backups *all, const struct xbd_uuid *volume)
{
	for (size_t i = 0; i < all->n; i++)
		for (unsigned k = 0; k < all->at[i].n; k++)
			if (uuid_equal(&all->at[i].at[k], volume))
				return &all->at[i];
	return NULL;
}
