/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Lists of records. Callers take a missing record for a deleted one, so a list is of one revision:
 * otherwise it could lack both names of a volume that is renamed meanwhile.
 */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/guard.h"
#include "base/json_items.h"
#include "control/meta/private.h"

#define TRIES_MAX 10u

int meta_records_add(void *records, const char *key, const char *text, uint64_t version)
{
	return json_array_append_new(records, json_pack("[s, o, I]", key, json_string_nocheck(text),
							(json_int_t)version))
		       ? -ENOMEM
		       : 0;
}

int meta_records_report(const json_t *records, meta_found_fn *found, void *arg)
{
	int err = 0;

	FOR_ITEMS (r, records)
		err = err
			      ?: found(arg, json_string_value(json_array_get(r, 0)),
				       json_string_value(json_array_get(r, 1)),
				       (uint64_t)json_integer_value(json_array_get(r, 2)));
	return err;
}

static int read_pages(struct meta *m, const char *const *keys, json_t *records)
{
	struct meta_cursor c = {.keys = keys};
	int err = 0;

	while (!err && *c.keys) {
		if (!GUARD(LIST_ONE_REVISION, true))
			c.revision = 0;
		err = m->ops->read_page(m->ctx, &c, meta_records_add, records, m->why,
					sizeof(m->why));
	}
	return err;
}

int meta_scan_keys(struct meta *m, const char *const *keys, meta_found_fn *found, void *arg)
{
	for (unsigned tries = 1;; tries++) {
		json_auto_t *records = json_array();
		int err;

		m->why[0] = 0;
		err = read_pages(m, keys, records);
		if (err != -ESTALE)
			return err ?: meta_records_report(records, found, arg);
		if (tries == TRIES_MAX)
			return -EIO;
	}
}

int meta_scan(struct meta *m, const char *kind, meta_found_fn *found, void *arg)
{
	char prefix[META_KEY_MAX];

	XBD_ASSERT(!strchr(kind, '/'));
	snprintf(prefix, sizeof(prefix), "%s/", kind);
	return meta_scan_keys(m, (const char *[]){prefix, NULL}, found, arg);
}
