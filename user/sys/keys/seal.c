/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/keys/seal.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "sys/config/uuid.h"

#define KEY_BYTES 16u
#define IV_BYTES  12u
/* Keys of others are kept in sets, found by their random session number. */
#define SETS 64u
#define WAYS 8u

struct session {
	EVP_CIPHER_CTX *ctx; /* holds the key */
	uint8_t secret[KEY_BYTES];
	uint8_t id[XBD_SESSION];
	uint64_t used; /* when it was last of use */
};

struct sealer {
	EVP_CIPHER *cipher, *block;
	EVP_CIPHER_CTX *make; /* makes the keys of sessions */
	struct session ours[XBD_KEYS];
	uint64_t sent[XBD_KEYS]; /* packets of the session */
	struct session theirs[SETS][WAYS];
	struct session fresh; /* begun by a packet that is not checked yet */
	uint64_t opened;
};

static void forget_session(struct session *n)
{
	EVP_CIPHER_CTX_free(n->ctx);
	explicit_bzero(n, sizeof(*n));
}

void sealer_free(struct sealer *s)
{
	if (!s)
		return;
	for (unsigned i = 0; i < XBD_KEYS; i++)
		forget_session(&s->ours[i]);
	for (unsigned i = 0; i < SETS * WAYS; i++)
		forget_session(&s->theirs[i / WAYS][i % WAYS]);
	forget_session(&s->fresh);
	EVP_CIPHER_CTX_free(s->make);
	EVP_CIPHER_free(s->block);
	EVP_CIPHER_free(s->cipher);
	free(s);
}

struct sealer *sealer_new(void)
{
	struct sealer *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->cipher = EVP_CIPHER_fetch(NULL, "AES-128-GCM", NULL);
	s->block = EVP_CIPHER_fetch(NULL, "AES-128-ECB", NULL);
	s->make = EVP_CIPHER_CTX_new();
	if (s->cipher && s->block && s->make)
		return s;
	sealer_free(s);
	return NULL;
}

/*
 * The key of session `id`, for one direction. Forged packets cause this as well, so it has to be
 * cheap.
 */
static int begin_session(struct sealer *s, struct session *n, const uint8_t *secret,
			 const uint8_t *id, bool encrypts)
{
	uint8_t text[KEY_BYTES] = {0}, key[KEY_BYTES];
	int len, err = 0;

	memcpy(text, id, XBD_SESSION);
	if (!n->ctx)
		n->ctx = EVP_CIPHER_CTX_new();
	if (!n->ctx || !EVP_EncryptInit_ex2(s->make, s->block, secret, NULL, NULL) ||
	    !EVP_EncryptUpdate(s->make, key, &len, text, sizeof(text)) || len != sizeof(key) ||
	    !EVP_CipherInit_ex2(n->ctx, s->cipher, key, NULL, encrypts, NULL))
		err = -EIO;
	explicit_bzero(key, sizeof(key));
	memcpy(n->secret, secret, sizeof(n->secret));
	memcpy(n->id, id, XBD_SESSION);
	return err;
}

static bool is_session(const struct session *n, const uint8_t *secret, const uint8_t *id)
{
	return n->ctx && !memcmp(n->id, id, XBD_SESSION) &&
	       !memcmp(n->secret, secret, sizeof(n->secret));
}

/*
 * Set the nonce and authenticate the header; the key stays. The nonce has the count of packets and
 * the header's tag. The count alone is unique unless a machine goes on from a snapshot of itself,
 * which repeats counts; then the tags still differ in most packets.
 */
static bool start_packet(EVP_CIPHER_CTX *ctx, const struct xbd_hdr *h, uint32_t count)
{
	uint8_t iv[IV_BYTES];
	int n;

	memcpy(iv, &count, sizeof(count));
	memcpy(iv + sizeof(count), &h->tag, sizeof(h->tag));
	return EVP_CipherInit_ex2(ctx, NULL, NULL, iv, -1, NULL) &&
	       EVP_CipherUpdate(ctx, NULL, &n, (const uint8_t *)h, sizeof(*h));
}

static bool crypt_bytes(EVP_CIPHER_CTX *ctx, void *to, const void *from, uint32_t len)
{
	int n;

	return !len || (EVP_CipherUpdate(ctx, to, &n, from, (int)len) && n == (int)len);
}

/* Our session with a secret that is still in use, and has packets left. */
static int renew_session(struct sealer *s, const struct xbd_keyring *kr, uint8_t key)
{
	struct session *n = &s->ours[key];
	uint8_t id[XBD_SESSION];
	int err;

	if (n->ctx && s->sent[key] <= UINT32_MAX && is_session(n, kr->seal[key], n->id))
		return 0;
	s->sent[key] = 0;
	err = xbd_random(id, sizeof(id));
	if (!err)
		err = begin_session(s, n, kr->seal[key], id, true);
	if (err)
		forget_session(n);
	return err ? -EIO : 0;
}

int seal_body(struct sealer *s, const struct xbd_keyring *kr, const struct xbd_hdr *h, uint32_t crc,
	      const void *body, uint8_t *to)
{
	struct xbd_seal seal;
	struct session *n;
	int last;

	XBD_ASSERT(h->key < XBD_KEYS && xbd_seal_len(h));
	if (renew_session(s, kr, h->key))
		return -EIO;
	n = &s->ours[h->key];
	seal.count = (uint32_t)s->sent[h->key]++;
	memcpy(seal.session, n->id, sizeof(seal.session));
	if (!start_packet(n->ctx, h, seal.count) || !crypt_bytes(n->ctx, to, body, h->len) ||
	    !crypt_bytes(n->ctx, &seal.crc, &crc, sizeof(crc)) ||
	    !EVP_EncryptFinal_ex(n->ctx, seal.tag, &last) ||
	    !EVP_CIPHER_CTX_ctrl(n->ctx, EVP_CTRL_AEAD_GET_TAG, sizeof(seal.tag), seal.tag))
		return -EIO;
	memcpy(to + h->len, &seal, sizeof(seal));
	return 0;
}

/*
 * Find the session that a packet names, or begin it. A new one is kept only after its first packet
 * was authentic, so forged packets cannot push out sessions in use.
 */
static struct session *find_session(struct sealer *s, const uint8_t *secret, const uint8_t *id)
{
	struct session *set = s->theirs[id[0] % SETS];

	for (unsigned i = 0; i < WAYS; i++)
		if (is_session(&set[i], secret, id))
			return &set[i];
	return begin_session(s, &s->fresh, secret, id, false) ? NULL : &s->fresh;
}

static void keep_session(struct sealer *s, struct session *n)
{
	struct session *set = s->theirs[n->id[0] % SETS], *oldest = set, old;

	n->used = ++s->opened;
	if (n != &s->fresh)
		return;
	for (unsigned i = 1; i < WAYS; i++)
		if (set[i].used < oldest->used)
			oldest = &set[i];
	old = *oldest;
	*oldest = s->fresh;
	s->fresh = old;
}

/* What lies `at` bytes behind the start of the body, which may be in two pieces. */
static void copy_from_body(void *to, const struct xbd_msg *m, uint32_t at, uint32_t len)
{
	uint32_t first = m->rest ? m->first : at + len, n = 0;

	if (at < first)
		n = min_u64(first - at, len);
	memcpy(to, m->body + at, n);
	XBD_ASSERT(n == len || m->rest);
	if (n < len)
		memcpy((uint8_t *)to + n, m->rest + (at + n - first), len - n);
}

/* Decrypts in place: the packet is in memory that only this process reads. */
static bool crypt_body(EVP_CIPHER_CTX *ctx, const struct xbd_msg *m)
{
	uint32_t first = m->rest && m->first < m->body_len ? m->first : m->body_len;

	return crypt_bytes(ctx, (void *)m->body, m->body, first) &&
	       crypt_bytes(ctx, (void *)m->rest, m->rest, m->body_len - first);
}

int seal_open(struct sealer *s, const struct xbd_keyring *kr, struct xbd_msg *m)
{
	struct xbd_seal seal;
	struct session *n;
	uint8_t none;
	int last;

	if (!xbd_seal_len(&m->h))
		return XBD_V_ACCEPTED;
	XBD_ASSERT(m->h.key < XBD_KEYS && m->body_len == m->h.len);
	copy_from_body(&seal, m, m->body_len, sizeof(seal));
	n = find_session(s, kr->seal[m->h.key], seal.session);
	if (!n || !start_packet(n->ctx, &m->h, seal.count) || !crypt_body(n->ctx, m) ||
	    !crypt_bytes(n->ctx, &m->h.crc, &seal.crc, sizeof(seal.crc)) ||
	    !EVP_CIPHER_CTX_ctrl(n->ctx, EVP_CTRL_AEAD_SET_TAG, sizeof(seal.tag), seal.tag) ||
	    EVP_DecryptFinal_ex(n->ctx, &none, &last) != 1)
		return XBD_V_SEAL;
	keep_session(s, n);
	if (m->rest && m->first >= m->body_len)
		m->rest = NULL;
	return XBD_V_ACCEPTED;
}
