/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/manifest.h"

#include "base/json_items.h"
#include "control/text.h"
#include "engine/placement/placement.h"

json_t *manifest_encode(const struct backup *b)
{
	json_t *volumes = json_array();
	int err = 0;

	for (const struct backup_file *f = b->at; f < b->at + b->n; f++)
		err |= json_array_append_new(
			volumes,
			json_pack("{s:s, s:s, s:s, s:I, s:I, s:b, s:b, s:i, s:i, s:I, s:s}", "name",
				  f->volume, "uuid", UUID_TEXT(&f->uuid), "snapshot",
				  UUID_TEXT(&f->snapshot), "bytes", (json_int_t)f->bytes,
				  "shard_size", (json_int_t)f->shard_size, "thin", f->is_thin,
				  "encrypted", f->is_encrypted, "replicas", (int)f->replicas,
				  "min_copies", (int)f->min_copies, "data_bytes",
				  (json_int_t)f->data_bytes, "class", f->class));
	if (err) {
		json_decref(volumes);
		return NULL;
	}
	return json_pack("{s:i, s:I, s:s, s:o}", "format", BACKUP_FORMAT, "time",
			 (json_int_t)b->time, "base", b->base, "volumes", volumes);
}

static bool decode_placement(json_t *o, struct backup_file *f)
{
	json_int_t replicas = 0, min_copies = 0, data_bytes = 0;
	const char *class = "";

	if (json_unpack(o, "{s?I, s?I, s?I, s?s}", "replicas", &replicas, "min_copies", &min_copies,
			"data_bytes", &data_bytes, "class", &class) ||
	    min_copies < 0 || min_copies > replicas || replicas > XBD_REPLICAS_MAX ||
	    data_bytes < 0 || (*class && text_name(class, "", NULL, 0)))
		return false;
	f->replicas = (uint32_t)replicas;
	f->min_copies = (uint32_t)min_copies;
	f->data_bytes = (uint64_t)data_bytes;
	memcpy(f->class, class, strlen(class));
	return true;
}

static bool decode_file(json_t *o, struct backup_file *f)
{
	const char *name, *uuid, *snapshot;
	json_int_t bytes, shard_size;
	int is_thin, is_encrypted;

	if (json_unpack(o, "{s:s, s:s, s:s, s:I, s:I, s:b, s:b}", "name", &name, "uuid", &uuid,
			"snapshot", &snapshot, "bytes", &bytes, "shard_size", &shard_size, "thin",
			&is_thin, "encrypted", &is_encrypted) ||
	    text_name(name, "", NULL, 0) || bytes <= 0 || shard_size <= 0 ||
	    (uint64_t)shard_size > PLACE_SHARD_MAX || (uint64_t)shard_size % PLACE_SHARD_UNIT)
		return false;
	*f = (struct backup_file){.bytes = (uint64_t)bytes,
				  .shard_size = (uint64_t)shard_size,
				  .is_thin = is_thin,
				  .is_encrypted = is_encrypted};
	memcpy(f->volume, name, strlen(name));
	return !xbd_uuid_parse(uuid, &f->uuid) && !xbd_uuid_parse(snapshot, &f->snapshot) &&
	       decode_placement(o, f);
}

static bool decode_backup(json_t *o, struct backup *b)
{
	json_int_t format, time;
	const char *base;
	json_t *volumes;

	if (json_unpack(o, "{s:I, s:I, s:s, s:o}", "format", &format, "time", &time, "base", &base,
			"volumes", &volumes) ||
	    format != BACKUP_FORMAT || time < 0 || strlen(base) >= sizeof(b->base) ||
	    json_array_size(volumes) > XBD_GROUP_MAX)
		return false;
	b->time = (uint64_t)time;
	memcpy(b->base, base, strlen(base) + 1);
	FOR_ITEMS (volume, volumes)
		if (!decode_file(volume, &b->at[b->n++]))
			return false;
	return b->n;
}

void manifest_decode(json_t *o, struct backup *b)
{
	b->n = 0;
	if (decode_backup(o, b))
		return;
	b->n = 0;
	snprintf(b->damage, sizeof(b->damage), "%s",
		 json_integer_value(json_object_get(o, "format")) > BACKUP_FORMAT
			 ? "it has the format of a later version: upgrade xbd on this host"
			 : "its manifest is not valid");
}
