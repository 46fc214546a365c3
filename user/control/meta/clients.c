/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/clients.h"

#include <inttypes.h>
#include <openssl/hmac.h>
#include <time.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/meta/private.h"
#include "sys/config/nets.h"

bool meta_client_read(const json_t *entry, struct meta_client *out)
{
	const char *secret = get_text(entry, "secret");
	struct nets nets;

	*out = (struct meta_client){
		.name = get_text(entry, "name"),
		.nqn = get_text(entry, "nqn"),
		.addresses = get_text(entry, "addresses"),
		.machine = get_text(entry, "machine"),
		.since = (uint64_t)json_integer_value(json_object_get(entry, "since")),
		.has_secret = *secret,
		.uses_tls = json_is_true(json_object_get(entry, "tls")),
		.uses_nbd = json_is_true(json_object_get(entry, "nbd")),
	};
	if (text_name(out->name, "", NULL, 0) || !out->since ||
	    nets_parse(out->addresses, &nets, NULL, 0))
		return false;
	if (!out->has_secret) /* a lost field must not admit everybody */
		return nets.n && !out->uses_tls && !out->uses_nbd;
	return text_hex(secret, out->secret, sizeof(out->secret)) == sizeof(out->secret);
}

static bool is_valid_grant(const json_t *grant)
{
	const json_t *clients = json_object_get(grant, "clients");

	FOR_ITEMS (name, clients)
		if (!json_is_string(name))
			return false;
	return json_array_size(clients) &&
	       !xbd_uuid_parse(get_text(grant, "volume"), &(struct xbd_uuid){0});
}

static int check_record(struct meta *m, const json_t *record)
{
	const json_t *clients = json_object_get(record, "clients");
	const json_t *grants = json_object_get(record, "grants");
	bool is_valid =
		json_is_array(clients) && json_is_array(grants) && meta_clients_serial(record);
	json_auto_t *known = json_deep_copy(record);
	struct meta_client c;

	if (meta_fields_strip(&meta_clients_schema, known, m->why, sizeof(m->why)) < 0)
		return -XBD_EFORMAT;
	FOR_ITEMS (entry, clients)
		is_valid &= meta_client_read(entry, &c);
	FOR_ITEMS (grant, grants)
		is_valid &= is_valid_grant(grant);
	return is_valid ? 0 : meta_fail(m, -XBD_ECORRUPT, "not a valid list of clients");
}

int meta_clients_get(struct meta *m, struct meta_clients *out)
{
	char *text;
	int err = meta_get_optional(m, META_KEY_CLIENTS, &text, &out->version);

	out->record = text ? json_loads(text, JSON_REJECT_DUPLICATES, NULL)
			   : json_pack("{s:i, s:[], s:[]}", "serial", 0, "clients", "grants");
	if (!text)
		return err ?: out->record ? 0 : meta_fail(m, -ENOMEM, "out of memory");
	free(text);
	err = check_record(m, out->record);
	return err ? meta_bad_record(m, META_KEY_CLIENTS, err) : 0;
}

void meta_clients_free(struct meta_clients *c)
{
	json_decref(c->record);
	*c = (struct meta_clients){0};
}

char *meta_clients_encode(json_t *record)
{
	return meta_dump(json_incref(record));
}

uint64_t meta_clients_serial(const json_t *record)
{
	return (uint64_t)json_integer_value(json_object_get(record, "serial"));
}

uint64_t meta_clients_next_serial(const json_t *record)
{
	return max_u64(meta_clients_serial(record) + 1, (uint64_t)time(NULL) * 1000);
}

json_t *meta_clients_find(const json_t *record, const char *list, const char *key,
			  const char *value)
{
	const json_t *entries = json_object_get(record, list);

	FOR_ITEMS (entry, entries)
		if (*value && !strcmp(get_text(entry, key), value))
			return entry;
	return NULL;
}

json_t *meta_clients_find_grant(const json_t *record, const struct xbd_uuid *volume)
{
	char uuid[XBD_UUID_TEXT];

	xbd_uuid_text(volume, uuid);
	return meta_clients_find(record, "grants", "volume", uuid);
}

int meta_grant_find_client(const json_t *grant, const char *client)
{
	const json_t *clients = json_object_get(grant, "clients");

	for (size_t i = 0; i < json_array_size(clients); i++)
		if (!strcmp(json_string_value(json_array_get(clients, i)), client))
			return (int)i;
	return -1;
}

uint64_t meta_grant_generation(const json_t *grant, const char *client)
{
	const json_t *all = json_object_get(grant, "generations");

	return (uint64_t)json_integer_value(json_object_get(all, client));
}

uint64_t meta_machine_number(const char *machine)
{
	return strtoull(machine, NULL, 10);
}

bool meta_client_derive_key(const struct meta_client *c, const char *uuid, uint64_t generation,
			    uint8_t key[META_SECRET_BYTES])
{
	char label[128], suffix[24] = "";
	int len;

	if (generation)
		snprintf(suffix, sizeof(suffix), ":g%" PRIu64, generation);
	len = snprintf(label, sizeof(label), "xbd tls %s%s%s",
		       uuid ? "nqn.2014-08.org.nvmexpress:uuid:" : "nbd", uuid ?: "", suffix);
	return c->has_secret && (size_t)len < sizeof(label) &&
	       HMAC(EVP_sha256(), c->secret, sizeof(c->secret), (const uint8_t *)label, (size_t)len,
		    key, NULL);
}
