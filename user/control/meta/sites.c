/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/sites.h"

#include <string.h>

#include "base/error.h"
#include "control/meta/private.h"
#include "control/meta/table.h"

static const struct meta_schema site_schema = {
	META_FIELDS({"name", META_AT(meta_site, name), META_NAME},
		    {"hosts", META_LIST(meta_site, host, nhosts), .min = 1},
		    {"identity", META_AT(meta_site, identity), META_MAY_LACK},
		    {"port", META_AT(meta_site, port), META_MAY_LACK, .max = UINT16_MAX},
		    {"limit", META_AT(meta_site, limit), META_MAY_LACK}),
	.identity = "name",
};
static const struct meta_schema schema = {
	META_FIELDS({"sites", META_LIST(meta_sites, at, n), .nested = &site_schema})};

static int decode_sites(struct meta *m, const char *text, struct meta_sites *out)
{
	json_auto_t *o = json_loads(text, JSON_REJECT_DUPLICATES, NULL);

	if (meta_fields_strip(&schema, o, m->why, sizeof(m->why)) < 0)
		return -XBD_EFORMAT;
	if (meta_read(&schema, o, out, &(json_error_t){}))
		return meta_fail(m, -XBD_ECORRUPT, "not a valid list of sites");
	return 0;
}

int meta_sites_get(struct meta *m, struct meta_sites *out)
{
	char *text;
	int err;

	memset(out, 0, sizeof(*out));
	err = meta_get_optional(m, META_KEY_SITES, &text, &out->version);
	if (!text)
		return err;
	err = decode_sites(m, text, out);
	free(text);
	return err ? meta_bad_record(m, META_KEY_SITES, err) : 0;
}

int meta_sites_encode(struct meta *m, const struct meta_sites *all, char **text)
{
	*text = meta_dump(meta_write(&schema, all));
	if (!*text)
		return meta_fail(m, -ENOMEM, "out of memory");
	return meta_keep_stored_fields(m, META_KEY_SITES, &schema, text);
}

unsigned meta_sites_find(const struct meta_sites *all, const char *name)
{
	unsigned i = 0;

	while (i < all->n && strcmp(all->at[i].name, name))
		i++;
	return i;
}
