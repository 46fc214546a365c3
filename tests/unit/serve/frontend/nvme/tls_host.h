/* SPDX-License-Identifier: BSD-2-Clause */
/* The host's side of TLS 1.3 with a pre-shared key. */
#ifndef XBD_TEST_NVME_TLS_HOST_H
#define XBD_TEST_NVME_TLS_HOST_H

#include <openssl/ssl.h>
#include <string.h>

static const char *tls_identity;
static const uint8_t *tls_key; /* 32 bytes */

static inline unsigned tls_offer_key(SSL *ssl, const char *hint, char *identity,
				     unsigned identity_max, uint8_t *key, unsigned key_max)
{
	snprintf(identity, identity_max, "%s", tls_identity);
	memcpy(key, tls_key, 32);
	return 32;
}

/* Both arguments are borrowed until the handshake is over. */
static inline SSL *tls_host_new(const char *identity, const uint8_t *key)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	SSL *ssl;

	SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
	SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
	SSL_CTX_set_psk_client_callback(context, tls_offer_key);
	ssl = SSL_new(context);
	SSL_CTX_free(context);
	SSL_set_connect_state(ssl);
	tls_identity = identity;
	tls_key = key;
	return ssl;
}

#endif
