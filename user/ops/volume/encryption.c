/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/encryption.h"

#include "base/guard.h"
#include "ops/op.h"
#include "sys/keys/key_folder.h"

/* The owner accepts only the direct successor of what the book holds. */
static int store_keys(struct owner *r, const struct meta_volume *v, struct xbd_book_keys *keys)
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

int encryption_init(struct owner *r, const struct meta_volume *v, const struct wrapping_key *by)
{
	struct xbd_book_keys keys = {0};
	struct volume_key key;
	int err = volume_key_generate(&key)
			  ? cluster_fail(r->cl, -EIO, "OpenSSL has no random numbers")
			  : add_slot(r->cl, &keys, &key, by);

	volume_key_wipe(&key);
	return err ?: store_keys(r, v, &keys);
}

static int replace_key(struct owner *r, const struct meta_volume *v, const struct wrapping_key *old,
		       const struct wrapping_key *new, bool keep_old)
{
	struct xbd_book_keyring ring;
	struct volume_key key, same;
	int err = encryption_open_slot(r->cl, r->nodes, v, old, &ring, &key);
	struct xbd_book_keys keys = ring.first;
	bool is_known = false, is_own = false;

	/* A key that came with a stream needs a slot of its own, or it could be pruned. */
	for (uint32_t i = 0; (!err || err == -EKEYREJECTED) && !is_own && i < keys.nslots; i++)
		if (volume_key_unwrap(&same, new, &keys.slot[i], 1) >= 0) {
			key = same;
			is_known = true;
			is_own = ring.origin[i] == XBD_KEY_OWN;
		}
	/* the command may be a repetition of one that died before it could report its success */
	if (is_known)
		err = 0;
	if (!err && GUARD(REKEY_REVOKES, !keep_old))
		keys = (struct xbd_book_keys){.changes = keys.changes};
	if (!err && !(keep_old && is_own))
		err = add_slot(r->cl, &keys, &key, new);
	volume_key_wipe(&key);
	volume_key_wipe(&same);
	return err ?: store_keys(r, v, &keys) ?: (int)(keys.nslots + (keep_old ? ring.nmore : 0));
}

static int check_encrypted(struct op *op)
{
	if (op->v.encrypted)
		return 0;
	return cluster_fail(op->cl, -EINVAL, "volume %s is not encrypted", op->v.name);
}

/* The command may be a repetition, for which that key no longer fits. */
static int load_old_key(struct op *op, struct wrapping_key *old)
{
	const int err = encryption_find_key(op->cl, &op->nodes, &op->v, old);

	return err == -EKEYREJECTED ? 0 : err;
}

/* A key command may take longer than a lock lasts, so the keys are loaded first. */
int volume_rekey(struct cluster *cl, const char *name, const char *path, const char *command,
		 bool keep_old)
{
	struct wrapping_key old, new;
	struct op op;
	int res = op_begin(&op, cl, name, OP_NODES | OP_CURRENT);
	const struct key_source to = {path, command, name, op.v.uuid};

	res = res ?: check_encrypted(&op);
	res = res ?: load_old_key(&op, &old);
	res = res ?: wrapping_key_load(&new, &to, cl->why, sizeof(cl->why));
	res = res ?: op_lock(&op, CLAIM_EDIT);
	res = res ?: replace_key(&op.owner, &op.v, &old, &new, keep_old);
	wrapping_key_wipe(&old);
	wrapping_key_wipe(&new);
	return op_end(&op, res);
}

int volume_prune_keys(struct cluster *cl, const char *name)
{
	struct op op;
	int err = op_begin(&op, cl, name, OP_EDIT) ?: check_encrypted(&op);

	err = err ?: owner_change(&op.owner, &op.v, "prune-keys", json_object(), NULL);
	return op_end(&op, err);
}

static int keep_key(struct op *op, const struct key_source *source)
{
	struct cluster *cl = op->cl;
	struct wrapping_key by;
	int res = encryption_find_key(cl, &op->nodes, &op->v, &by)
			  ?: key_folder_keep(&by, source, cl->why, sizeof(cl->why));

	wrapping_key_wipe(&by);
	if (res > 0)
		cluster_note(cl, "the key of volume %s is now also in %s", op->v.name, by.origin);
	return res < 0 ? res : 0;
}

int volume_keep_key(struct cluster *cl, const char *name)
{
	struct op op;
	const int err = op_begin(&op, cl, name, 0);
	const struct key_source source = encryption_key_source(cl, &op.v);

	if (err || !op.v.encrypted || !wrapping_key_is_in_directory(&source))
		return op_end(&op, err);
	return op_end(&op, keep_key(&op, &source));
}
