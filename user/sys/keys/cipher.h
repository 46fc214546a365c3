/* SPDX-License-Identifier: BSD-2-Clause */
/* Encryption at rest by OpenSSL: the volume key, its slots in the book, and blocks of data. */
#ifndef XBD_KEYS_CIPHER_H
#define XBD_KEYS_CIPHER_H

#include "sys/keys/wrapping_key.h"
#include "proto/book.h"

struct volume_key {
	uint8_t b[XBD_VOLUME_KEY];
};

/* 0 or -EIO. */
[[nodiscard]] int volume_key_generate(struct volume_key *key);
[[nodiscard]] int volume_key_wrap(const struct volume_key *key, const struct wrapping_key *by,
				  struct xbd_key_slot *slot);
/* Returns the number of the slot that fits, or -EKEYREJECTED. */
[[nodiscard]] int volume_key_unwrap(struct volume_key *key, const struct wrapping_key *by,
				    const struct xbd_key_slot *slots, uint32_t n);
/* Also tries the other forms of a text key. */
[[nodiscard]] bool volume_key_open(struct volume_key *key, const struct wrapping_key *by,
				   const struct xbd_key_slot *slots, uint32_t n);
void volume_key_wipe(struct volume_key *key);

struct cipher;

/* NULL = OpenSSL has no memory or does not offer AES-256-XTS. */
struct cipher *cipher_new(const struct volume_key *key);
void cipher_free(struct cipher *c);
/* One block; `in` may be `out`. */
void cipher_run(struct cipher *c, bool encrypt, uint64_t block, const uint8_t *in, uint8_t *out);

#endif
