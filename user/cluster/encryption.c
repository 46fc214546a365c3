/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/encryption.h"

#include <string.h>

#include "base/error.h"
#include "cluster/book.h"
#include "cluster/owner.h"

struct key_source encryption_key_source(const struct cluster *cl, const struct meta_volume *v)
{
	return (struct key_source){cl->conf->export.volume_key, cl->conf->export.volume_key_command,
				   v->name, v->uuid};
}

/* Returns as book_read(). */
static int read_keys(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		     struct xbd_book_keys *keys)
{
	struct book_query q = {0};
	int unsure = book_read(cl, nodes, v, &q, 1);

	memcpy(keys, q.data, sizeof(*keys));
	if (unsure >= 0 && keys->magic &&
	    (keys->magic != XBD_BOOK_KEYS_MAGIC || keys->nslots > XBD_KEY_SLOTS))
		return cluster_fail(
			cl, -XBD_EFORMAT,
			"volume %s was encrypted by a newer version of xbd: upgrade this host",
			v->name);
	return unsure;
}

/* The key of a store that lags is still the right one, but its refusal is not final. */
static int open_slot(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		     const struct wrapping_key *by, struct xbd_book_keys *keys,
		     struct volume_key *key)
{
	int unsure = read_keys(cl, nodes, v, keys);

	if (unsure < 0 || volume_key_unwrap(key, by, keys) >= 0)
		return unsure < 0 ? unsure : 0;
	if (unsure)
		return -ENOTCONN;
	if (!keys->magic)
		return cluster_fail(cl, -ENOKEY,
				    "the creation of volume %s was interrupted before it had a "
				    "key: repeat \"xbd volume create\"",
				    v->name);
	return cluster_fail(cl, -EKEYREJECTED, "%s is not a key of volume %s", by->origin, v->name);
}

int encryption_unlock(struct cluster *cl, const struct meta_volume *v, struct volume_key *key)
{
	const struct key_source source = encryption_key_source(cl, v);
	struct xbd_book_keys keys;
	struct wrapping_key by;
	struct nodes nodes;
	int err;

	if (!v->encrypted && wrapping_key_has_file(&source))
		return cluster_fail(cl, -EKEYREJECTED,
				    "volume %s is not encrypted, but has a key in %s: remove the "
				    "key to use the volume as it is",
				    v->name, source.path);
	if (!v->encrypted)
		return 0;
	err = wrapping_key_load(&by, &source, cl->why, sizeof(cl->why)) ?: nodes_load(cl, &nodes);
	if (!err) {
		err = open_slot(cl, &nodes, v, &by, &keys, key);
		nodes_free(&nodes);
	}
	wrapping_key_wipe(&by);
	return err;
}

int encryption_lacks_keys(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v)
{
	struct xbd_book_keys keys;
	int unsure = read_keys(cl, nodes, v, &keys);

	return unsure < 0 ? unsure : !keys.magic;
}

/* The owner accepts only the direct successor of what the book holds. */
static int store_keys(struct stepper *r, const struct meta_volume *v, struct xbd_book_keys *keys)
{
	char hex[2 * sizeof(*keys) + 1];

	keys->magic = XBD_BOOK_KEYS_MAGIC;
	keys->changes++;
	text_hex_format((const uint8_t *)keys, sizeof(*keys), hex);
	return owner_change(r, v, "keys", json_pack("{s:s}", "keys", hex), NULL);
}

static int add_slot(struct cluster *cl, struct xbd_book_keys *keys, const struct volume_key *key,
		    const struct wrapping_key *by)
{
	if (keys->nslots == XBD_KEY_SLOTS)
		return cluster_fail(cl, -ENOSPC,
				    "a volume can have at most %u keys: leave out --keep-old",
				    XBD_KEY_SLOTS);
	if (volume_key_wrap(key, by, &keys->slot[keys->nslots++]))
		return cluster_fail(cl, -EIO, "OpenSSL cannot encrypt the volume key");
	return 0;
}

int encryption_init(struct stepper *r, const struct meta_volume *v, const struct wrapping_key *by)
{
	struct xbd_book_keys keys = {0};
	struct volume_key key;
	int err = volume_key_generate(&key)
			  ? cluster_fail(r->cl, -EIO, "OpenSSL has no random numbers")
			  : add_slot(r->cl, &keys, &key, by);

	volume_key_wipe(&key);
	return err ?: store_keys(r, v, &keys);
}

int encryption_rekey(struct stepper *r, const struct meta_volume *v, const struct wrapping_key *old,
		     const struct wrapping_key *new, bool keep_old)
{
	struct xbd_book_keys keys;
	struct volume_key key, same;
	int err = open_slot(r->cl, r->nodes, v, old, &keys, &key);
	bool is_known = err != -ENOTCONN && (!err || err == -EKEYREJECTED) &&
			volume_key_unwrap(&same, new, &keys) >= 0;

	/* the command may be a repetition of one that died before it could report its success */
	if (err && is_known) {
		key = same;
		err = 0;
	}
	if (!err && !keep_old)
		keys = (struct xbd_book_keys){.changes = keys.changes};
	if (!err && !(keep_old && is_known))
		err = add_slot(r->cl, &keys, &key, new);
	volume_key_wipe(&key);
	volume_key_wipe(&same);
	return err ?: store_keys(r, v, &keys) ?: (int)keys.nslots;
}
