/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/keys/cipher.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

#define SLOT_KEY_BYTES 32u

static const uint8_t purpose[] = "xbd volume key 1";

struct cipher {
	EVP_CIPHER_CTX *ctx[2]; /* to decrypt, to encrypt */
};

int volume_key_generate(struct volume_key *key)
{
	return RAND_priv_bytes(key->b, sizeof(key->b)) == 1 ? 0 : -EIO;
}

void volume_key_wipe(struct volume_key *key)
{
	explicit_bzero(key, sizeof(*key));
}

static bool derive_slot_key(const struct wrapping_key *by, const struct xbd_key_slot *slot,
			    uint8_t out[SLOT_KEY_BYTES])
{
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
	size_t len = SLOT_KEY_BYTES;
	bool ok = ctx && EVP_PKEY_derive_init(ctx) == 1 &&
		  EVP_PKEY_CTX_set_hkdf_md(ctx, EVP_sha256()) == 1 &&
		  EVP_PKEY_CTX_set1_hkdf_salt(ctx, slot->salt, sizeof(slot->salt)) == 1 &&
		  EVP_PKEY_CTX_set1_hkdf_key(ctx, by->b, (int)by->len) == 1 &&
		  EVP_PKEY_CTX_add1_hkdf_info(ctx, purpose, sizeof(purpose) - 1) == 1 &&
		  EVP_PKEY_derive(ctx, out, &len) == 1;

	EVP_PKEY_CTX_free(ctx);
	return ok;
}

/* Between key and slot->wrapped. The nonce can be zero, because each salt is used once. */
static bool run_gcm(const struct wrapping_key *by, struct xbd_key_slot *slot, bool encrypt,
		    struct volume_key *key)
{
	static const uint8_t nonce[12];
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	uint8_t slot_key[SLOT_KEY_BYTES], *out = encrypt ? slot->wrapped : key->b;
	int len;
	bool ok = ctx && derive_slot_key(by, slot, slot_key) &&
		  EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, slot_key, nonce, encrypt) == 1 &&
		  EVP_CipherUpdate(ctx, out, &len, encrypt ? key->b : slot->wrapped,
				   XBD_VOLUME_KEY) == 1 &&
		  (encrypt || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, sizeof(slot->tag),
						  slot->tag) == 1) &&
		  EVP_CipherFinal_ex(ctx, out + len, &len) == 1 &&
		  (!encrypt || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, sizeof(slot->tag),
						   slot->tag) == 1);

	explicit_bzero(slot_key, sizeof(slot_key));
	EVP_CIPHER_CTX_free(ctx);
	return ok;
}

int volume_key_wrap(const struct volume_key *key, const struct wrapping_key *by,
		    struct xbd_key_slot *slot)
{
	struct volume_key copy = *key;
	bool ok = RAND_bytes(slot->salt, sizeof(slot->salt)) == 1 && run_gcm(by, slot, true, &copy);

	volume_key_wipe(&copy);
	return ok ? 0 : -EIO;
}

int volume_key_unwrap(struct volume_key *key, const struct wrapping_key *by,
		      const struct xbd_key_slot *slots, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		struct xbd_key_slot slot = slots[i];

		if (run_gcm(by, &slot, false, key))
			return (int)i;
	}
	volume_key_wipe(key);
	return -EKEYREJECTED;
}

bool volume_key_open(struct volume_key *key, const struct wrapping_key *by,
		     const struct xbd_key_slot *slots, uint32_t n)
{
	bool is_open = volume_key_unwrap(key, by, slots, n) >= 0;
	struct wrapping_key form;

	for (unsigned i = 0; !is_open && wrapping_key_respell(by, i, &form); i++)
		is_open = volume_key_unwrap(key, &form, slots, n) >= 0;
	wrapping_key_wipe(&form);
	return is_open;
}

struct cipher *cipher_new(const struct volume_key *key)
{
	struct cipher *c = calloc(1, sizeof(*c));

	for (int encrypt = 0; c && encrypt < 2; encrypt++) {
		c->ctx[encrypt] = EVP_CIPHER_CTX_new();
		if (!c->ctx[encrypt] || EVP_CipherInit_ex(c->ctx[encrypt], EVP_aes_256_xts(), NULL,
							  key->b, NULL, encrypt) != 1) {
			cipher_free(c);
			return NULL;
		}
	}
	return c;
}

void cipher_free(struct cipher *c)
{
	if (!c)
		return;
	EVP_CIPHER_CTX_free(c->ctx[0]);
	EVP_CIPHER_CTX_free(c->ctx[1]);
	free(c);
}

void cipher_run(struct cipher *c, bool encrypt, uint64_t block, const uint8_t *in, uint8_t *out)
{
	const uint64_t tweak[2] = {block, 0}; /* little endian, as dm-crypt's plain64 */
	EVP_CIPHER_CTX *ctx = c->ctx[encrypt];
	int len = 0;
	bool ok = EVP_CipherInit_ex(ctx, NULL, NULL, NULL, (const uint8_t *)tweak, -1) == 1 &&
		  EVP_CipherUpdate(ctx, out, &len, in, XBD_BLOCK_SIZE) == 1;

	/* it allocates nothing, and going on would store plain text */
	XBD_ASSERT(ok && len == XBD_BLOCK_SIZE);
}
