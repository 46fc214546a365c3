/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Keys and certificates. The CA's Ed25519 key is a seed of 32 bytes, from which a rotation also
 * derives the cluster key. A host has a P-256 key. A function that returns a pointer returns NULL
 * on failure, and accepts NULL from another one.
 */
#ifndef XBD_MEMBERS_PKI_H
#define XBD_MEMBERS_PKI_H

#include <openssl/evp.h>
#include <openssl/x509.h>

#include "sys/keys/keys.h"
#include "ops/members/token.h"

#define PKI_SEED      32
#define PKI_SEED_TEXT (2 * PKI_SEED + 1)
#define PKI_KEY_TEXT  256
#define PKI_DAY_S     86400L

static inline void pki_release_key(EVP_PKEY **key)
{
	EVP_PKEY_free(*key);
}

static inline void pki_release_cert(X509 **cert)
{
	X509_free(*cert);
}

#define AUTO_KEY  __attribute__((cleanup(pki_release_key))) EVP_PKEY
#define AUTO_CERT __attribute__((cleanup(pki_release_cert))) X509

EVP_PKEY *pki_new_host_key(void);
EVP_PKEY *pki_new_ca_key(void);
/* The public key in hexadecimal, as the roster has it; "" on failure. */
#define PKI_PUBLIC(key) pki_public_text(key, (char[PKI_KEY_TEXT]){0})
const char *pki_public_text(const EVP_PKEY *key, char text[PKI_KEY_TEXT]);

X509 *pki_new_ca(EVP_PKEY *key);
/* For both ends of a connection. Self-signed if `ca` is NULL. */
X509 *pki_issue(EVP_PKEY *key, const char *name, const char *address, X509 *ca, EVP_PKEY *ca_key);
bool pki_is_issuer(const X509 *ca, X509 *cert);
bool pki_has_key(const X509 *cert, const EVP_PKEY *key);
/* Seconds from now until it ends; 0 if it is not valid now. */
int64_t pki_time_left(const X509 *cert);
/* Less than a quarter of the lifetime that xbd gives to its kind is left. */
bool pki_is_due(X509 *cert);
bool pki_pin(const X509 *ca, uint8_t pin[TOKEN_PIN]);

/* PEM. Either argument may be NULL. The caller frees the text. */
char *pki_format(const EVP_PKEY *key, const X509 *cert);
EVP_PKEY *pki_parse_key(const char *pem);
X509 *pki_parse_cert(const char *pem);

/* Encrypts the CA's key for the holder of a host key, into the fields of its roster entry. */
bool pki_seal(json_t *host, const EVP_PKEY *ca_key);
/* The reverse; NULL also if the result is not the key of `ca`. */
EVP_PKEY *pki_unseal(const json_t *host, EVP_PKEY *host_key, const X509 *ca);
bool pki_derive_key(const EVP_PKEY *ca_key, uint8_t id, struct keys_line *out);

#endif
