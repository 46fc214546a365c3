/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/unlock.h"

#include "control/query/book.h"

struct key_source encryption_key_source(const struct cluster *cl, const struct meta_volume *v)
{
	return (struct key_source){cl->conf->export.volume_key, cl->conf->export.volume_key_command,
				   v->name, v->uuid};
}

/* Returns as book_read(). */
static int read_keys(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		     struct xbd_book_keyring *keys)
{
	struct book_block b = {XBD_BOOK_KEYS};
	int unsure = book_read_start(cl, nodes, v, b.block, b.data, XBD_BOOK_PART);

	if (unsure >= 0 && b.keyring.nmore)
		unsure = book_read_blocks(cl, nodes, v, &b, 1);
	*keys = b.keyring;
	if (unsure >= 0 && ((keys->first.magic && keys->first.magic != XBD_BOOK_KEYS_MAGIC) ||
			    !xbd_keyring_is_valid(keys)))
		return cluster_fail(
			cl, -XBD_EFORMAT,
			"volume %s was encrypted by a newer version of xbd: upgrade this host",
			v->name);
	return unsure;
}

int encryption_fail_keyless(struct cluster *cl, const struct meta_volume *v)
{
	return cluster_fail(cl, -ENOKEY,
			    "the creation of volume %s was interrupted before it had a "
			    "key: repeat \"xbd volume create\", or run \"xbd volume delete %s\"",
			    v->name, v->name);
}

static bool opens(const struct xbd_book_keyring *keys, const struct wrapping_key *by,
		  struct volume_key *key)
{
	return volume_key_unwrap(key, by, keys->first.slot, keys->first.nslots) >= 0 ||
	       volume_key_unwrap(key, by, keys->more, keys->nmore) >= 0;
}

static bool opens_in_any_form(const struct xbd_book_keyring *keys, const struct wrapping_key *by,
			      struct volume_key *key)
{
	bool is_open = opens(keys, by, key);
	struct wrapping_key form;

	for (unsigned i = 0; !is_open && wrapping_key_respell(by, i, &form); i++)
		is_open = opens(keys, &form, key);
	wrapping_key_wipe(&form);
	return is_open;
}

/* The key of a store that lags is still the right one, but its refusal is not final. */
int encryption_open_slot(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			 const struct wrapping_key *by, struct xbd_book_keyring *keys,
			 struct volume_key *key)
{
	int unsure = read_keys(cl, nodes, v, keys);

	if (unsure < 0 || opens_in_any_form(keys, by, key))
		return unsure < 0 ? unsure : 0;
	if (unsure)
		return -ENOTCONN;
	if (!keys->first.magic)
		return encryption_fail_keyless(cl, v);
	return cluster_fail(cl, -EKEYREJECTED, "%s is not a key of volume %s", by->origin, v->name);
}

int encryption_unlock(struct cluster *cl, const struct meta_volume *v, struct volume_key *key)
{
	const struct key_source source = encryption_key_source(cl, v);
	struct xbd_book_keyring keys;
	struct wrapping_key by;
	AUTO(nodes) nodes = {0};
	int err;

	if (!v->encrypted && wrapping_key_has_file(&source))
		return cluster_fail(cl, -EKEYREJECTED,
				    "volume %s is not encrypted, but has a key in %s: remove the "
				    "key to use the volume as it is",
				    v->name, source.path);
	if (!v->encrypted)
		return 0;
	err = wrapping_key_load(&by, &source, cl->why, sizeof(cl->why)) ?: nodes_load(cl, &nodes);
	err = err ?: encryption_open_slot(cl, &nodes, v, &by, &keys, key);
	wrapping_key_wipe(&by);
	return err;
}

int encryption_lacks_keys(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v)
{
	struct xbd_book_keyring keys;
	int unsure = read_keys(cl, nodes, v, &keys);

	return unsure < 0 ? unsure : !keys.first.magic;
}
