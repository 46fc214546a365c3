/* SPDX-License-Identifier: BSD-2-Clause */
/* The JSON text that describes one backup: see proto/backup.md. Pure. */
#ifndef XBD_OPS_BACKUP_MANIFEST_H
#define XBD_OPS_BACKUP_MANIFEST_H

#include <jansson.h>

#include "ops/backup/series.h"

#define BACKUP_FORMAT 1

/* NULL = out of memory. */
json_t *manifest_encode(const struct backup *b);
/* Fills all but the name, or sets b->damage. o may be NULL. */
void manifest_decode(json_t *o, struct backup *b);

#endif
