/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/pki.h"

#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#define CA_DAYS	  7300
#define HOST_DAYS 365

_Static_assert(PKI_SEED == SHA256_DIGEST_LENGTH && KEYS_SECRET == PKI_SEED, "one hash fills each");

EVP_PKEY *pki_new_host_key(void)
{
	return EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
}

EVP_PKEY *pki_new_ca_key(void)
{
	return EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
}

const char *pki_public_text(const EVP_PKEY *key, char text[PKI_KEY_TEXT])
{
	uint8_t *der = NULL;
	int len = key ? i2d_PUBKEY(key, &der) : 0;

	text[0] = 0;
	if (len > 0 && 2 * len < PKI_KEY_TEXT)
		text_hex_format(der, (size_t)len, text);
	OPENSSL_free(der);
	return text;
}

static EVP_PKEY *parse_public(const char *text)
{
	uint8_t der[PKI_KEY_TEXT / 2];
	const uint8_t *at = der;
	int len = text_hex(text, der, sizeof(der));

	return len > 0 ? d2i_PUBKEY(NULL, &at, len) : NULL;
}

static bool add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509_EXTENSION *e;
	X509V3_CTX ctx;
	bool ok;

	X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
	e = X509V3_EXT_nconf_nid(NULL, &ctx, nid, value);
	ok = e && X509_add_ext(cert, e, -1);
	X509_EXTENSION_free(e);
	return ok;
}

/* It starts a day ago, for hosts whose clocks are behind. etcd's gateway wants no common name. */
static bool describe(X509 *cert, EVP_PKEY *key, const char *name, X509 *issuer, int days)
{
	uint64_t serial;

	return key && !xbd_random(&serial, sizeof(serial)) &&
	       X509_set_version(cert, X509_VERSION_3) &&
	       ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial >> 1 | 1) &&
	       X509_time_adj_ex(X509_getm_notBefore(cert), -1, 0, NULL) &&
	       X509_time_adj_ex(X509_getm_notAfter(cert), days, 0, NULL) &&
	       X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "OU", MBSTRING_ASC,
					  (const uint8_t *)name, -1, -1, 0) &&
	       X509_set_issuer_name(cert, X509_get_subject_name(issuer)) &&
	       X509_set_pubkey(cert, key) &&
	       add_extension(cert, issuer, NID_subject_key_identifier, "hash");
}

X509 *pki_new_ca(EVP_PKEY *key)
{
	const char *public = PKI_PUBLIC(key);
	size_t len = strlen(public);
	X509 *cert = X509_new();
	char name[32];

	/* During a rotation two CAs are trusted, and are told apart by their names. */
	snprintf(name, sizeof(name), "xbd CA %.16s", public + (len > 16 ? len - 16 : 0));
	if (cert && describe(cert, key, name, cert, CA_DAYS) &&
	    add_extension(cert, cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
	    add_extension(cert, cert, NID_key_usage, "critical,keyCertSign") &&
	    X509_sign(cert, key, NULL))
		return cert;
	X509_free(cert);
	return NULL;
}

X509 *pki_issue(EVP_PKEY *key, const char *name, const char *address, X509 *ca, EVP_PKEY *ca_key)
{
	X509 *cert = X509_new(), *issuer = ca ?: cert;
	char names[INET6_ADDRSTRLEN + 4];

	snprintf(names, sizeof(names), "IP:%s", address);
	if (cert && describe(cert, key, name, issuer, HOST_DAYS) &&
	    add_extension(cert, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
	    add_extension(cert, issuer, NID_key_usage, "critical,digitalSignature") &&
	    add_extension(cert, issuer, NID_ext_key_usage, "serverAuth,clientAuth") &&
	    add_extension(cert, issuer, NID_subject_alt_name, names) &&
	    (ca ? ca_key && X509_sign(cert, ca_key, NULL) : X509_sign(cert, key, EVP_sha256())))
		return cert;
	X509_free(cert);
	return NULL;
}

bool pki_is_issuer(const X509 *ca, X509 *cert)
{
	return ca && cert && X509_verify(cert, X509_get0_pubkey(ca)) == 1;
}

bool pki_has_key(const X509 *cert, const EVP_PKEY *key)
{
	return cert && key && X509_check_private_key(cert, key) == 1;
}

int64_t pki_time_left(const X509 *cert)
{
	int days, seconds;

	if (!cert || X509_cmp_current_time(X509_get0_notBefore(cert)) >= 0 ||
	    !ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(cert)))
		return 0;
	return days < 0 || seconds < 0 ? 0 : days * PKI_DAY_S + seconds;
}

bool pki_is_due(X509 *cert)
{
	return !cert ||
	       pki_time_left(cert) < (X509_check_ca(cert) ? CA_DAYS : HOST_DAYS) * PKI_DAY_S / 4;
}

bool pki_pin(const X509 *ca, uint8_t pin[TOKEN_PIN])
{
	uint8_t hash[SHA256_DIGEST_LENGTH];

	if (!ca || !X509_pubkey_digest(ca, EVP_sha256(), hash, NULL))
		return false;
	memcpy(pin, hash, TOKEN_PIN);
	return true;
}

char *pki_format(const EVP_PKEY *key, const X509 *cert)
{
	BIO *out = BIO_new(BIO_s_mem());
	char *data, *text = NULL;

	if (out && (key || cert) && (!cert || PEM_write_bio_X509(out, cert)) &&
	    (!key || PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL))) {
		long len = BIO_get_mem_data(out, &data);

		text = strndup(data, (size_t)len);
	}
	BIO_free(out);
	return text;
}

EVP_PKEY *pki_parse_key(const char *pem)
{
	BIO *in = pem ? BIO_new_mem_buf(pem, -1) : NULL;
	EVP_PKEY *key = in ? PEM_read_bio_PrivateKey(in, NULL, NULL, "") : NULL;

	BIO_free(in);
	return key;
}

X509 *pki_parse_cert(const char *pem)
{
	BIO *in = pem ? BIO_new_mem_buf(pem, -1) : NULL;
	X509 *cert = in ? PEM_read_bio_X509(in, NULL, NULL, "") : NULL;

	BIO_free(in);
	return cert;
}

static bool derive(const uint8_t secret[PKI_SEED], const char *label, uint8_t out[PKI_SEED])
{
	return HMAC(EVP_sha256(), secret, PKI_SEED, (const uint8_t *)label, strlen(label), out,
		    NULL);
}

static bool get_seed(const EVP_PKEY *ca_key, uint8_t seed[PKI_SEED])
{
	size_t len = PKI_SEED;

	return ca_key && EVP_PKEY_get_raw_private_key(ca_key, seed, &len) == 1 && len == PKI_SEED;
}

/* XORs the seed with a pad from ECDH. One of the two keys is used only once, and so is the pad. */
static bool mask_seed(EVP_PKEY *own, const char *other_text, uint8_t seed[PKI_SEED])
{
	AUTO_KEY *other = parse_public(other_text);
	EVP_PKEY_CTX *ctx = own && other ? EVP_PKEY_CTX_new(own, NULL) : NULL;
	uint8_t shared[PKI_SEED], pad[PKI_SEED];
	size_t len = sizeof(shared);
	bool ok = ctx && EVP_PKEY_derive_init(ctx) == 1 &&
		  EVP_PKEY_derive_set_peer(ctx, other) == 1 &&
		  EVP_PKEY_derive(ctx, shared, &len) == 1 && len == sizeof(shared) &&
		  derive(shared, "xbd sealed seed", pad);

	for (unsigned i = 0; ok && i < PKI_SEED; i++)
		seed[i] ^= pad[i];
	EVP_PKEY_CTX_free(ctx);
	explicit_bzero(shared, sizeof(shared));
	explicit_bzero(pad, sizeof(pad));
	return ok;
}

bool pki_seal(json_t *host, const EVP_PKEY *ca_key)
{
	AUTO_KEY *once = pki_new_host_key();
	char text[PKI_SEED_TEXT];
	uint8_t seed[PKI_SEED];
	bool ok = get_seed(ca_key, seed) && mask_seed(once, get_text(host, "key"), seed);

	if (ok) {
		text_hex_format(seed, sizeof(seed), text);
		SET_FIELDS(host, "{s:s, s:s}", "sealed", text, "sealed_by", PKI_PUBLIC(once));
	}
	explicit_bzero(seed, sizeof(seed));
	return ok;
}

EVP_PKEY *pki_unseal(const json_t *host, EVP_PKEY *host_key, const X509 *ca)
{
	uint8_t seed[PKI_SEED];
	EVP_PKEY *key = NULL;

	if (text_hex(get_text(host, "sealed"), seed, sizeof(seed)) == PKI_SEED &&
	    mask_seed(host_key, get_text(host, "sealed_by"), seed))
		key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, sizeof(seed));
	explicit_bzero(seed, sizeof(seed));
	if (pki_has_key(ca, key))
		return key;
	EVP_PKEY_free(key);
	return NULL;
}

bool pki_derive_key(const EVP_PKEY *ca_key, uint8_t id, struct keys_line *out)
{
	uint8_t seed[PKI_SEED];
	bool ok = get_seed(ca_key, seed) && derive(seed, "xbd cluster key", out->secret);

	out->id = id;
	explicit_bzero(seed, sizeof(seed));
	return ok;
}
