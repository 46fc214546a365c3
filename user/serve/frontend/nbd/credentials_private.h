/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files that read TLS credentials. `why` has NBD_WHY bytes. */
#ifndef XBD_NBD_CREDENTIALS_PRIVATE_H
#define XBD_NBD_CREDENTIALS_PRIVATE_H

#include <limits.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/psk.h"
#include "serve/frontend/nbd/tls.h"

#define TLS_RENEW_S ((int64_t)14 * 86400)

/* The whole file as a text to be freed. `secret`: refused if others have access to it. */
int tls_file_read(const char *path, bool secret, char **text, char *why);
/* The same as a BIO for reading PEM; close it by tls_pem_close. */
int tls_pem_open(const char *path, bool secret, BIO **b, char **text, char *why);
/* False if the last read failed at a damaged block, and not at the end of the file. */
bool tls_pem_close(BIO *b, char *text);
/* -EINVAL, and "PATH WHAT" in `why`. */
int tls_file_refuse(char *why, const char *path, const char *what);
/* Certificates, by enum tls_file, into ctx; verify: clients need one, too. */
int tls_load_certificates(char (*path)[PATH_MAX], bool verify, SSL_CTX *ctx,
			  struct tls_expiry expiry[TLS_FILES], char *why);
/* The CRLs of a file into ctx, for tls_check_revocation. */
int tls_load_crls(const char *path, SSL_CTX *ctx, struct tls_expiry *expiry, char *why);
/* OpenSSL's verify callback. */
int tls_check_revocation(int ok, X509_STORE_CTX *verify);
/* Lower *e to an item that expires `at` and is due `notice_s` before. */
void tls_expiry_add(struct tls_expiry *e, int64_t at, int64_t notice_s);
/* Seconds since 1970. */
int64_t certificate_time(const ASN1_TIME *t);

#endif
