/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Fields of a record that this version does not know: see proto/metadata.md. A reader ignores them,
 * and a writer copies them from the record that it replaces. A name that starts with "!" marks a
 * field as required: both then refuse the record. Pure.
 */
#ifndef XBD_META_FIELDS_H
#define XBD_META_FIELDS_H

#include <jansson.h>

struct meta_schema; /* table.h */

extern const struct meta_schema meta_cluster_schema, meta_node_schema, meta_volume_schema,
	meta_intent_schema, meta_again_schema, meta_forward_schema, meta_revision_schema,
	meta_backup_schema, meta_clients_schema;

/* Removes the unknown fields. Returns their number, or -XBD_EFORMAT if one is required. */
int meta_fields_strip(const struct meta_schema *s, json_t *record, char *why, size_t why_size);
/* Adds the unknown fields of the record `old` to *text, which stays the caller's to free.
 * -XBD_EFORMAT if one is required; -ENOMEM. */
int meta_fields_keep(const struct meta_schema *s, const char *old, char **text, char *why,
		     size_t why_size);
/* The text of a record, for free(); NULL = no memory. Takes the reference. */
char *meta_dump(json_t *record);

#endif
