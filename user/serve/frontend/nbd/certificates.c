/* SPDX-License-Identifier: BSD-2-Clause */
/* Certificates are read and checked, so that a bad one is reported when the server starts, and not
 * by its clients. */
#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <time.h>

#include "serve/frontend/nbd/credentials_private.h"
#include "serve/frontend/nbd/server.h"

/* At least one; free them by free_certificates. */
static int read_certificates(const char *path, STACK_OF(X509) * *out, char *why)
{
	X509 *cert;
	char *text;
	BIO *b;
	int err = tls_pem_open(path, false, &b, &text, why);

	*out = NULL;
	if (err)
		return err;
	*out = sk_X509_new_null();
	while ((cert = PEM_read_bio_X509(b, NULL, NULL, NULL)) && sk_X509_push(*out, cert) > 0)
		;
	X509_free(cert);
	if (!tls_pem_close(b, text))
		return tls_file_refuse(why, path, "holds a damaged certificate");
	return sk_X509_num(*out) > 0
		       ? 0
		       : tls_file_refuse(why, path, "holds no certificate in PEM format");
}

static void free_certificates(STACK_OF(X509) * certs)
{
	sk_X509_pop_free(certs, X509_free);
}

static int64_t not_after(const X509 *cert)
{
	return certificate_time(X509_get0_notAfter(cert));
}

/* Does the file also have a longer-lived certificate for the same subject and key? */
static bool is_renewed(const STACK_OF(X509) * certs, const X509 *cert)
{
	for (int i = 0; i < sk_X509_num(certs); i++) {
		const X509 *other = sk_X509_value(certs, i);

		if (not_after(other) > not_after(cert) && !X509_subject_name_cmp(other, cert) &&
		    X509_PUBKEY_eq(X509_get_X509_PUBKEY(other), X509_get_X509_PUBKEY(cert)) == 1)
			return true;
	}
	return false;
}

static struct tls_expiry find_expiry(const STACK_OF(X509) * certs)
{
	struct tls_expiry e = {0};

	for (int i = 0; i < sk_X509_num(certs); i++)
		if (!is_renewed(certs, sk_X509_value(certs, i)))
			tls_expiry_add(&e, not_after(sk_X509_value(certs, i)), TLS_RENEW_S);
	return e;
}

int tls_certificates_expiry(const char *path, struct tls_expiry *out, char *why)
{
	STACK_OF(X509) * certs;
	int err = read_certificates(path, &certs, why);

	*out = find_expiry(certs);
	free_certificates(certs);
	return err;
}

/* Is it valid now? */
static int check_dates(const char *path, const X509 *cert, char *why)
{
	char day[32];
	int64_t from = certificate_time(X509_get0_notBefore(cert));
	time_t now = time(NULL), at = from > now ? from : not_after(cert);

	if (from <= now && not_after(cert) >= now)
		return 0;
	strftime(day, sizeof(day), "%Y-%m-%d %H:%M UTC", gmtime_r(&at, &(struct tm){0}));
	snprintf(why, NBD_WHY,
		 from > now ? "%s: the certificate is not valid before %s; check this host's clock"
			    : "%s: the certificate expired on %s",
		 path, day);
	return -EINVAL;
}

/* The server's certificate and those that lead from it to its CA. */
static int load_chain(const char *path, SSL_CTX *ctx, struct tls_expiry *expiry, char *why)
{
	STACK_OF(X509) * certs;
	int err = read_certificates(path, &certs, why);

	if (!err)
		err = check_dates(path, sk_X509_value(certs, 0), why);
	if (!err && SSL_CTX_use_certificate(ctx, sk_X509_value(certs, 0)) != 1)
		err = tls_file_refuse(
			why, path,
			"holds a certificate that the TLS library refuses: its key or "
			"its signature is too weak");
	for (int i = 1; !err && i < sk_X509_num(certs); i++)
		if (SSL_CTX_add1_chain_cert(ctx, sk_X509_value(certs, i)) != 1)
			err = tls_file_refuse(why, path,
					      "holds a chain that the TLS library refuses");
	*expiry = find_expiry(certs);
	free_certificates(certs);
	return err;
}

/* OpenSSL asks for the passphrase of a key. A server has none to give. */
static int refuse_passphrase(char *buf, int size, int writing, void *asked)
{
	*(bool *)asked = true;
	return -1;
}

static int load_key(const char *path, const char *cert_path, SSL_CTX *ctx, char *why)
{
	bool asked = false;
	EVP_PKEY *key;
	char *text;
	BIO *b;
	int err = tls_pem_open(path, true, &b, &text, why);

	if (err)
		return err;
	key = PEM_read_bio_PrivateKey(b, NULL, refuse_passphrase, &asked);
	(void)tls_pem_close(b, text);
	if (!key)
		return tls_file_refuse(
			why, path,
			asked ? "is protected by a passphrase: the server needs an unencrypted key"
			      : "holds no private key in PEM format");
	if (!X509_check_private_key(SSL_CTX_get0_certificate(ctx), key)) {
		snprintf(why, NBD_WHY, "the key in %s does not belong to the certificate in %s",
			 path, cert_path);
		err = -EINVAL;
	} else if (SSL_CTX_use_PrivateKey(ctx, key) != 1) {
		err = tls_file_refuse(why, path, "holds a key that the TLS library refuses");
	}
	EVP_PKEY_free(key);
	return err;
}

/* The certificates of those who sign clients' certificates. */
static int load_ca(const char *path, SSL_CTX *ctx, struct tls_expiry *expiry, char *why)
{
	STACK_OF(X509) * certs;
	int valid = 0, err = read_certificates(path, &certs, why);

	for (int i = 0; !err && i < sk_X509_num(certs); i++) {
		X509 *cert = sk_X509_value(certs, i);

		/* One that has expired does not keep the clients of the others out. */
		valid += !check_dates(path, cert, why);
		if (!X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), cert) ||
		    !SSL_CTX_add_client_CA(ctx, cert))
			err = tls_file_refuse(why, path,
					      "holds a certificate that the TLS library refuses");
	}
	*expiry = find_expiry(certs);
	free_certificates(certs);
	return err ? err : valid ? 0 : -EINVAL;
}

int tls_load_certificates(char (*path)[PATH_MAX], bool verify, SSL_CTX *ctx,
			  struct tls_expiry expiry[TLS_FILES], char *why)
{
	int err = load_chain(path[TLS_FILE_CERTIFICATE], ctx, &expiry[TLS_FILE_CERTIFICATE], why);

	if (!err)
		err = load_key(path[TLS_FILE_KEY], path[TLS_FILE_CERTIFICATE], ctx, why);
	if (err || !verify)
		return err;
	err = load_ca(path[TLS_FILE_CA], ctx, &expiry[TLS_FILE_CA], why);
	if (!err)
		err = tls_load_crls(path[TLS_FILE_CRL], ctx, &expiry[TLS_FILE_CRL], why);
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
			   tls_check_revocation);
	return err;
}
