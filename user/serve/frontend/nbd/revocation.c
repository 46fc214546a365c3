/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * CRLs as QEMU applies them: each certificate of a client's chain is looked up in the newest CRL of
 * its issuer, a CA needs no CRL, and a CRL applies whatever its dates. Like ca-cert.pem the file is
 * trusted, so its signatures are not checked. OpenSSL's own check would reject all clients of a CA
 * whose CRL is missing or has expired.
 */
#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include "serve/frontend/nbd/credentials_private.h"

/* Many CRLs live for only a few days, and are due in the last tenth of that. */
#define RENEW_FRACTION 10

static const ASN1_OCTET_STRING *find_extension(const X509_CRL *crl, int nid)
{
	int at = X509_CRL_get_ext_by_NID(crl, nid, -1);

	return at < 0 ? NULL : X509_EXTENSION_get_data(X509_CRL_get_ext(crl, at));
}

/* One issuer name may have several keys, partial CRLs and delta CRLs. */
static bool have_same_scope(const X509_CRL *a, const X509_CRL *b)
{
	static const int nids[] = {NID_authority_key_identifier, NID_issuing_distribution_point,
				   NID_delta_crl};

	for (size_t i = 0; i < sizeof(nids) / sizeof(nids[0]); i++) {
		const ASN1_OCTET_STRING *x = find_extension(a, nids[i]);
		const ASN1_OCTET_STRING *y = find_extension(b, nids[i]);

		if (x && y ? ASN1_OCTET_STRING_cmp(x, y) : x != y)
			return false;
	}
	return !X509_CRL_cmp(a, b);
}

static int64_t issued_at(const X509_CRL *crl)
{
	return certificate_time(X509_CRL_get0_lastUpdate(crl));
}

static bool is_superseded(const STACK_OF(X509_CRL) * crls, const X509_CRL *crl)
{
	for (int i = 0; i < sk_X509_CRL_num(crls); i++) {
		const X509_CRL *other = sk_X509_CRL_value(crls, i);

		if (issued_at(other) > issued_at(crl) && have_same_scope(other, crl))
			return true;
	}
	return false;
}

static int add_crls(const STACK_OF(X509_CRL) * crls, X509_STORE *store, struct tls_expiry *expiry)
{
	for (int i = 0; i < sk_X509_CRL_num(crls); i++) {
		X509_CRL *crl = sk_X509_CRL_value(crls, i);
		int64_t until = certificate_time(X509_CRL_get0_nextUpdate(crl));
		int64_t notice = (until - issued_at(crl)) / RENEW_FRACTION;

		if (is_superseded(crls, crl))
			continue;
		if (!X509_STORE_add_crl(store, crl))
			return -EINVAL;
		if (until)
			tls_expiry_add(expiry, until, notice < TLS_RENEW_S ? notice : TLS_RENEW_S);
	}
	return 0;
}

int tls_load_crls(const char *path, SSL_CTX *ctx, struct tls_expiry *expiry, char *why)
{
	STACK_OF(X509_CRL) * crls;
	struct stat st;
	X509_CRL *crl;
	char *text;
	BIO *b;
	int err;

	if (lstat(path, &st) && errno == ENOENT) /* a dangling link is an error */
		return 0;
	err = tls_pem_open(path, false, &b, &text, why);
	if (err)
		return err;
	crls = sk_X509_CRL_new_null();
	while ((crl = PEM_read_bio_X509_CRL(b, NULL, NULL, NULL)) &&
	       sk_X509_CRL_push(crls, crl) > 0)
		;
	X509_CRL_free(crl);
	if (!tls_pem_close(b, text))
		err = tls_file_refuse(why, path, "holds a damaged certificate revocation list");
	else if (sk_X509_CRL_num(crls) <= 0)
		err = tls_file_refuse(why, path, "holds no certificate revocation list");
	else if (add_crls(crls, SSL_CTX_get_cert_store(ctx), expiry))
		err = tls_file_refuse(why, path, "holds a list that the TLS library refuses");
	sk_X509_CRL_pop_free(crls, X509_CRL_free);
	return err;
}

/* Not X509_STORE_CTX_get1_crls: it returns "none" when it runs out of memory. */
static bool is_revoked(X509_STORE *store, X509 *cert)
{
	const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);

	for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
		X509_CRL *crl = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));

		/* compares the issuer and the serial number; 2 = removed from the CRL */
		if (crl && X509_CRL_get0_by_cert(crl, NULL, cert) == 1)
			return true;
	}
	return false;
}

int tls_check_revocation(int ok, X509_STORE_CTX *verify)
{
	int depth = X509_STORE_CTX_get_error_depth(verify);
	bool is_root = depth && depth + 1 == sk_X509_num(X509_STORE_CTX_get0_chain(verify));

	if (!ok || is_root ||
	    !is_revoked(X509_STORE_CTX_get0_store(verify), X509_STORE_CTX_get_current_cert(verify)))
		return ok;
	X509_STORE_CTX_set_error(verify, X509_V_ERR_CERT_REVOKED);
	return 0;
}
