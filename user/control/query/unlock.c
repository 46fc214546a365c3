/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/unlock.h"

#include "control/query/book.h"
#include "sys/keys/key_folder.h"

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

int encryption_check_quorum(struct cluster *cl, const struct nodes *nodes,
			    const struct meta_volume *v)
{
	const int unsure = read_keys(cl, nodes, v, &(struct xbd_book_keyring){0});

	if (unsure <= 0)
		return unsure;
	return cluster_fail(cl, -ENOTCONN, "too few of its nodes respond: see \"xbd status\"");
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
	return volume_key_open(key, by, keys->first.slot, keys->first.nslots) ||
	       volume_key_open(key, by, keys->more, keys->nmore);
}

struct opening {
	struct cluster *cl;
	const struct nodes *nodes;
	const struct meta_volume *v;
	struct volume_key *key;
	struct xbd_book_keyring keys;
	bool has_read; /* the book; not before there is a key to try */
	int unsure;
};

static int check_key(void *opening, const struct wrapping_key *by)
{
	struct opening *o = opening;

	if (!o->has_read)
		o->unsure = read_keys(o->cl, o->nodes, o->v, &o->keys);
	o->has_read = true;
	if (o->unsure < 0)
		return o->unsure;
	return opens(&o->keys, by, o->key) ? 0 : -EKEYREJECTED;
}

/* The key of a store that lags is still the right one, but its refusal is not final. */
static int explain_refusal(const struct opening *o, const struct wrapping_key *by, int err)
{
	if (!err || !o->has_read || o->unsure < 0)
		return err;
	if (o->unsure)
		return -ENOTCONN;
	if (!o->keys.first.magic)
		return encryption_fail_keyless(o->cl, o->v);
	if (err != -EKEYREJECTED)
		return err;
	return cluster_fail(o->cl, err, "%s is not a key of volume %s", by->origin, o->v->name);
}

int encryption_open_slot(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			 const struct wrapping_key *by, struct xbd_book_keyring *keys,
			 struct volume_key *key)
{
	struct opening o = {cl, nodes, v, key};
	const int err = check_key(&o, by);

	*keys = o.keys;
	return explain_refusal(&o, by, err);
}

static int search_key(struct opening *o, struct wrapping_key *by)
{
	const struct key_source source = encryption_key_source(o->cl, o->v);
	char why[CLUSTER_WHY_MAX] = "";
	const int err = key_folder_search(by, &source, check_key, o, why, sizeof(why));

	if (err && *why && !o->unsure)
		cluster_fail(o->cl, err, "%s", why);
	return explain_refusal(o, by, err);
}

int encryption_find_key(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
			struct wrapping_key *by)
{
	struct volume_key key;
	const int err = search_key(&(struct opening){cl, nodes, v, &key}, by);

	volume_key_wipe(&key);
	return err;
}

int encryption_unlock(struct cluster *cl, const struct meta_volume *v, struct volume_key *key)
{
	const struct key_source source = encryption_key_source(cl, v);
	struct wrapping_key by;
	AUTO(nodes) nodes = {0};
	int err;

	if (!v->encrypted && wrapping_key_has_file(&source))
		return cluster_fail(cl, -EKEYREJECTED,
				    "volume %s is not encrypted, but has a key in %s: rename that "
				    "file, which another volume may need",
				    v->name, source.path);
	if (!v->encrypted)
		return 0;
	err = nodes_load(cl, &nodes) ?: search_key(&(struct opening){cl, &nodes, v, key}, &by);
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
