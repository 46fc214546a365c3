/* SPDX-License-Identifier: BSD-2-Clause */
/* The changes of the record of clients. */
#include "base/guard.h"
#include "base/json_items.h"
#include "base/json_text.h"
#include "control/commit/commit.h"
#include "ops/clients/private.h"
#include "sys/io/file.h"

#define TLS_NQN_MAX 128u /* the identity of a key has 255 bytes at most */

static json_t *find_client(const struct edit *e, const json_t *record)
{
	return meta_clients_find(record, "clients", "name", e->r->name);
}

static int fail_unknown(const struct edit *e)
{
	return cluster_fail(e->cl, -XBD_ENOTFOUND,
			    "client %s does not exist: see \"xbd client list\"", e->r->name);
}

static bool sets_access(const struct client_request *r)
{
	return r->uses_tls || r->lacks_secret || r->addresses;
}

static int check_client(const struct edit *e, const json_t *entry)
{
	struct meta_client c;

	if (!meta_client_read(entry, &c))
		return cluster_fail(e->cl, -EINVAL,
				    "NBD needs a secret, which client %s lacks: use another name",
				    e->r->name);
	if (!*c.nqn && !c.uses_nbd)
		return cluster_fail(e->cl, -EINVAL,
				    "client %s is new: add --nqn with the content of its "
				    "/etc/nvme/hostnqn, or --nbd",
				    c.name);
	if (c.uses_tls && strlen(c.nqn) > TLS_NQN_MAX)
		return cluster_fail(e->cl, -EINVAL,
				    "with --with-tls, an NQN has at most %u characters",
				    TLS_NQN_MAX);
	return 0;
}

static int set_protocols(const struct edit *e, const json_t *record, json_t *entry)
{
	const json_t *other = meta_clients_find(record, "clients", "nqn", e->r->nqn ?: "");

	if (other && other != entry)
		return cluster_fail(
			e->cl, -XBD_EEXISTS,
			"client %s has this NQN: use that name, or give a cloned machine "
			"its own with \"nvme gen-hostnqn\"",
			get_text(other, "name"));
	if (e->r->nqn)
		json_object_set_new(entry, "nqn", json_string(e->r->nqn));
	if (e->r->uses_nbd)
		json_object_set_new(entry, "nbd", json_true());
	return 0;
}

static int set_credentials(const struct edit *e, json_t *entry, bool keeps_access)
{
	bool has_secret = keeps_access ? *get_text(entry, "secret") : !e->r->lacks_secret;
	char text[2 * META_SECRET_BYTES + 1] = "";
	uint8_t secret[META_SECRET_BYTES];
	int err = xbd_random(secret, sizeof(secret));

	if (err)
		return cluster_fail(e->cl, system_error(err), "cannot get random bytes: %s",
				    strerror(-err));
	if (has_secret)
		text_hex_format(secret, sizeof(secret), text);
	json_object_update_new(
		entry, json_pack("{s:s, s:I}", "secret", text, "since", (json_int_t)e->serial));
	json_object_del(entry, "exposed_to");
	if (!keeps_access)
		json_object_update_new(entry, json_pack("{s:b, s:s}", "tls", e->r->uses_tls,
							"addresses", e->r->addresses ?: ""));
	return 0;
}

static bool has_other_options(const struct client_request *r, const json_t *entry)
{
	struct meta_client c;

	(void)meta_client_read(entry, &c);
	return (r->nqn && *c.nqn && strcmp(r->nqn, c.nqn)) || (r->uses_tls && !c.uses_tls) ||
	       (r->lacks_secret && c.has_secret) ||
	       (r->addresses && strcmp(r->addresses, c.addresses));
}

int edit_add_client(struct edit *e, json_t *record)
{
	json_t *clients = json_object_get(record, "clients"), *entry = find_client(e, record);
	int err = 0;

	if (entry && has_other_options(e->r, entry))
		return cluster_fail(
			e->cl, -XBD_EEXISTS,
			"client %s exists with other options: omit them, or change them "
			"with \"xbd client rekey %s\"",
			e->r->name, e->r->name);
	if (!entry && json_array_size(clients) >= META_CLIENTS_MAX)
		return cluster_fail(e->cl, -E2BIG, "a cluster can have %u clients: remove one",
				    META_CLIENTS_MAX);
	if (!entry) {
		entry = json_pack("{s:s}", "name", e->r->name);
		err = json_array_append_new(clients, entry) ? cluster_fail_memory(e->cl)
							    : set_credentials(e, entry, false);
	}
	return err ?: set_protocols(e, record, entry) ?: check_client(e, entry);
}

/* N7: no connection that was made under an earlier grant can return. */
static void renew_generation(const struct edit *e, json_t *grant)
{
	json_t *all = json_object_get(grant, "generations");

	if (!GUARD(GRANT_HAS_GENERATION, true))
		return;
	if (!all)
		json_object_set_new(grant, "generations", all = json_object());
	json_object_set_new(all, e->r->name, json_integer((json_int_t)e->serial));
}

int edit_grant(struct edit *e, json_t *record)
{
	json_t *grant = meta_clients_find_grant(record, &e->v->uuid), *names;
	int err = edit_add_client(e, record);

	if (err)
		return err;
	if (!grant) {
		grant = json_pack("{s:s, s:b, s:[]}", "volume", UUID_TEXT(&e->v->uuid), "shared",
				  false, "clients");
		if (json_array_append_new(json_object_get(record, "grants"), grant))
			return cluster_fail_memory(e->cl);
	}
	if (e->r->is_shared)
		json_object_set_new(grant, "shared", json_true());
	names = json_object_get(grant, "clients");
	if (meta_grant_find_client(grant, e->r->name) >= 0)
		return 0;
	if (json_array_size(names) && !e->r->is_shared)
		return cluster_fail(
			e->cl, -ERR_UNSAFE,
			"volume %s is published to client %s: unpublish it there, or add "
			"--shared if its file system is made for several hosts",
			e->v->name, json_string_value(json_array_get(names, 0)));
	if (json_array_size(names) >= META_GRANT_CLIENTS_MAX)
		return cluster_fail(e->cl, -E2BIG, "a volume can have %u clients",
				    META_GRANT_CLIENTS_MAX);
	renew_generation(e, grant);
	return json_array_append_new(names, json_string(e->r->name)) ? cluster_fail_memory(e->cl)
								     : 0;
}

/* The client keeps them until they have confirmed: a later command finds no grant any more. */
static int note_unconfirmed(struct edit *e, const json_t *record, json_t *entry)
{
	const json_t *grants = json_object_get(record, "grants");
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(e->cl, &all);

	json_decref(e->unconfirmed);
	e->unconfirmed = json_object();
	json_object_update(e->unconfirmed, json_object_get(entry, "unconfirmed"));
	FOR_ITEMS (grant, grants) {
		const struct meta_volume *v = clients_find_volume(&all, grant);

		if (v && (!e->v || uuid_equal(&v->uuid, &e->v->uuid)) &&
		    meta_grant_find_client(grant, e->r->name) >= 0)
			portals_list_hosts(e->cl, v, e->unconfirmed);
	}
	if (json_object_size(e->unconfirmed))
		json_object_set(entry, "unconfirmed", e->unconfirmed);
	return err;
}

static void drop_grants(const struct edit *e, json_t *record)
{
	const json_t *only = e->v ? meta_clients_find_grant(record, &e->v->uuid) : NULL;
	json_t *grants = json_object_get(record, "grants");

	for (size_t i = json_array_size(grants); i--;) {
		json_t *grant = json_array_get(grants, i),
		       *names = json_object_get(grant, "clients");
		int at = e->v && grant != only ? -1 : meta_grant_find_client(grant, e->r->name);

		if (at < 0)
			continue;
		json_object_del(json_object_get(grant, "generations"), e->r->name);
		if (!json_array_remove(names, (size_t)at) && !json_array_size(names))
			json_array_remove(grants, i);
	}
}

int edit_revoke(struct edit *e, json_t *record)
{
	json_t *entry = find_client(e, record);
	int err = entry ? note_unconfirmed(e, record, entry) : fail_unknown(e);

	drop_grants(e, record);
	return err;
}

int edit_renew(struct edit *e, json_t *record)
{
	json_t *grant = meta_clients_find_grant(record, &e->v->uuid);
	json_t *entry = find_client(e, record);

	if (!entry || meta_grant_find_client(grant, e->r->name) < 0)
		return 0;
	renew_generation(e, grant);
	return note_unconfirmed(e, record, entry);
}

int edit_rekey(struct edit *e, json_t *record)
{
	json_t *entry = find_client(e, record);
	int err = entry ? note_unconfirmed(e, record, entry) : fail_unknown(e);

	/* Another machine gets the volumes, and the former one may get them back later. */
	if (e->r->nqn && *get_text(entry, "nqn") && strcmp(e->r->nqn, get_text(entry, "nqn")))
		FOR_ITEMS (grant, json_object_get(record, "grants"))
			if (meta_grant_find_client(grant, e->r->name) >= 0)
				renew_generation(e, grant);
	err = err ?: set_credentials(e, entry, !sets_access(e->r));
	return err ?: set_protocols(e, record, entry) ?: check_client(e, entry);
}

/* After a later change, another command may still wait for these hosts. */
int edit_confirm(struct edit *e, json_t *record)
{
	if (meta_clients_serial(record) == e->confirmed)
		json_object_del(find_client(e, record), "unconfirmed");
	return 0;
}

int edit_remove(struct edit *e, json_t *record)
{
	json_t *clients = json_object_get(record, "clients");
	const json_t *entry = find_client(e, record);

	drop_grants(e, record);
	for (size_t i = 0; i < json_array_size(clients); i++)
		if (json_array_get(clients, i) == entry)
			return json_array_remove(clients, i);
	return fail_unknown(e);
}

/* The request has the host's name. */
int edit_expose(struct edit *e, json_t *record)
{
	FOR_ITEMS (entry, json_object_get(record, "clients"))
		if (*get_text(entry, "secret"))
			json_object_set_new(entry, "exposed_to", json_string(e->r->name));
	return 0;
}

/* The volumes are read after the record, so that each of its grants finds a volume that exists. */
static int drop_deleted_volumes(struct cluster *cl, json_t *record)
{
	json_t *grants = json_object_get(record, "grants");
	AUTO(meta_volumes) all = {0};
	int err = cluster_list_volumes(cl, &all);

	for (size_t i = json_array_size(grants); !err && i--;)
		if (!clients_find_volume(&all, json_array_get(grants, i)))
			json_array_remove(grants, i);
	return err;
}

static int store_record(struct edit *e, const struct meta_clients *all)
{
	struct commit c = {.cl = e->cl};
	char *text;
	int err;

	json_object_set_new(all->record, "serial", json_integer((json_int_t)e->serial));
	text = meta_clients_encode(all->record);
	if (!text)
		return cluster_fail_memory(e->cl);
	e->cl->has_changed = true;
	commit_put_text(&c, META_KEY_CLIENTS, text, all->version);
	err = commit_apply(&c);
	free(text);
	return err;
}

static int edit_once(struct edit *e, edit_fn *edit)
{
	AUTO(meta_clients) all = {0};
	int err = clients_load(e->cl, &all);
	json_auto_t *before = json_deep_copy(all.record);

	e->serial = meta_clients_next_serial(before);
	err = err ?: drop_deleted_volumes(e->cl, all.record) ?: edit(e, all.record);
	if (!err && !e->is_dry && !json_equal(before, all.record))
		return store_record(e, &all);
	e->serial = meta_clients_serial(before);
	return err;
}

int edit_record(struct edit *e, edit_fn *edit)
{
	int err, tries = 0;

	do
		err = edit_once(e, edit);
	while ((err == -XBD_ESTALE || (err == -XBD_EEXISTS && !tries)) &&
	       ++tries < CLUSTER_PUT_TRIES);
	return err;
}
