/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What a TLS server proves its identity by, and how it knows its clients. It comes from the files
 * that QEMU and nbdkit use too: a directory with ca-cert.pem, server-cert.pem, server-key.pem and,
 * if there is one, ca-crl.pem; or a file of pre-shared keys as psktool writes it.
 */
#ifndef XBD_NBD_CREDENTIALS_H
#define XBD_NBD_CREDENTIALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct nbd_credentials;
struct ssl_ctx_st;

enum tls_file { TLS_FILE_CERTIFICATE, TLS_FILE_KEY, TLS_FILE_CA, TLS_FILE_CRL, TLS_FILES };

extern const char *const tls_file_names[TLS_FILES];

/* Seconds since 1970; both are 0 for a file that is not used or does not expire. */
struct tls_expiry {
	int64_t at;	  /* its first certificate or CRL expires */
	int64_t renew_at; /* from then on the administrator is warned */
};

struct nbd_credentials_config {
	const char *certificates; /* directory, or NULL */
	const char *psk;	  /* file, or NULL; one of both is given */
	bool verify_peer;	  /* clients need a certificate signed by a CA of ca-cert.pem */
};

/* 0 or negative errno; then `why` (NBD_WHY bytes) names the file and what is wrong with it. */
int nbd_credentials_open(struct nbd_credentials **out, const struct nbd_credentials_config *cfg,
			 char *why);
void nbd_credentials_close(struct nbd_credentials *c);

/*
 * Reload the files if they have changed: a few system calls if not. Unusable files leave the old
 * ones in use, and are tried again by each call. True = `text` has a new line for the log.
 */
bool nbd_credentials_renew(struct nbd_credentials *c, char *text, size_t size);
/* For another thread: it can only be renewed, adopted and closed. NULL = out of memory. */
struct nbd_credentials *nbd_credentials_copy(const struct nbd_credentials *c);
/* Takes over the result of the copy's renewal. */
void nbd_credentials_adopt(struct nbd_credentials *c, struct nbd_credentials *copy);
/* Why the current files are not in use; NULL = they are. */
const char *nbd_credentials_error(const struct nbd_credentials *c);

/* OpenSSL's context for a new connection. */
struct ssl_ctx_st *nbd_credentials_context(const struct nbd_credentials *c);
/* Of the version of a file that is in use. */
struct tls_expiry nbd_credentials_expiry(const struct nbd_credentials *c, enum tls_file file);
/* The same for any file of PEM certificates. 0, or negative errno and `why`. */
int tls_certificates_expiry(const char *path, struct tls_expiry *out, char *why);

#endif
