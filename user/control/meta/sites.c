/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/sites.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "control/meta/private.h"

static bool copy_text(char *to, size_t size, const char *from)
{
	return from && (size_t)snprintf(to, size, "%s", from) < size;
}

static bool decode_site(json_t *o, struct meta_site *s)
{
	const char *name, *identity = "";
	json_int_t port = 0, limit = 0;
	json_t *hosts;

	if (json_unpack(o, "{s:s, s:o, s?s, s?I, s?I}", "name", &name, "hosts", &hosts, "identity",
			&identity, "port", &port, "limit", &limit) ||
	    port < 0 || port > UINT16_MAX || limit < 0 || text_name(name, "", NULL, 0) ||
	    json_array_size(hosts) > META_SITE_HOSTS_MAX)
		return false;
	s->port = (unsigned)port;
	s->limit = (uint64_t)limit;
	for (; s->nhosts < json_array_size(hosts); s->nhosts++)
		if (!copy_text(s->host[s->nhosts], sizeof(*s->host),
			       json_string_value(json_array_get(hosts, s->nhosts))))
			return false;
	return s->nhosts && copy_text(s->name, sizeof(s->name), name) &&
	       copy_text(s->identity, sizeof(s->identity), identity);
}

static int decode_sites(struct meta *m, const char *text, struct meta_sites *out)
{
	json_auto_t *o = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
	const json_t *list = json_object_get(o, "sites");
	bool is_valid = json_is_array(list) && json_array_size(list) <= META_SITES_MAX;

	if (meta_fields_strip(&meta_sites_schema, o, m->why, sizeof(m->why)) < 0)
		return -XBD_EFORMAT;
	for (; is_valid && out->n < json_array_size(list); out->n++)
		is_valid = decode_site(json_array_get(list, out->n), &out->at[out->n]);
	return is_valid ? 0 : meta_fail(m, -XBD_ECORRUPT, "not a valid list of sites");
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

static json_t *encode_site(const struct meta_site *s)
{
	json_t *hosts = json_array();

	for (unsigned i = 0; i < s->nhosts; i++)
		json_array_append_new(hosts, json_string(s->host[i]));
	return json_pack("{s:s, s:o, s:s, s:i, s:I}", "name", s->name, "hosts", hosts, "identity",
			 s->identity, "port", (int)s->port, "limit", (json_int_t)s->limit);
}

int meta_sites_encode(struct meta *m, const struct meta_sites *all, char **text)
{
	json_t *list = json_array();
	int err = 0;

	for (unsigned i = 0; i < all->n; i++)
		err |= json_array_append_new(list, encode_site(&all->at[i]));
	*text = meta_dump(json_pack("{s:o}", "sites", list));
	if (err || !*text)
		return meta_fail(m, -ENOMEM, "out of memory");
	return meta_keep_stored_fields(m, META_KEY_SITES, &meta_sites_schema, text);
}

unsigned meta_sites_find(const struct meta_sites *all, const char *name)
{
	unsigned i = 0;

	while (i < all->n && strcmp(all->at[i].name, name))
		i++;
	return i;
}
