/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Sealed bodies: encrypted and authenticated together with their header, AES-128-GCM by libcrypto.
 *
 * Every process has a key of its own for each secret: the random session number that stands in each
 * packet, encrypted by a key from the secret. So the count of its packets makes a nonce that never
 * comes twice, whatever the other machines do. A session ends after 2^32 packets, well before a key
 * has been used too often (NIST SP 800-38D). Deriving a key from a random part of the nonce: Gueron
 * and Lindell, "Better Bounds for Block Cipher Modes of Operation via Nonce-Based Key Derivation",
 * 2017.
 */
#ifndef XBD_KEYS_SEAL_H
#define XBD_KEYS_SEAL_H

#include "engine/core/codec.h"

struct sealer;

/* NULL = out of memory, or libcrypto has no AES-128-GCM. */
struct sealer *sealer_new(void);
void sealer_free(struct sealer *s);

/*
 * Write the h->len bytes of body and their seal to `to`: h->len + sizeof(struct xbd_seal) bytes,
 * not overlapping body. h is signed already; crc is the checksum that it does not carry. 0, or -EIO
 * if libcrypto fails.
 */
[[nodiscard]] int seal_body(struct sealer *s, const struct xbd_keyring *kr, const struct xbd_hdr *h,
			    uint32_t crc, const void *body, uint8_t *to);

/*
 * Make the body of a message readable where it lies, if it is sealed, and put its checksum into the
 * header. The seal follows the body, in the same pieces. Returns XBD_V_ACCEPTED or XBD_V_SEAL; then
 * the body is spoilt.
 */
[[nodiscard]] int seal_open(struct sealer *s, const struct xbd_keyring *kr, struct xbd_msg *m);

#endif
