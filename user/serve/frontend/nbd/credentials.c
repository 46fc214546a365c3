/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nbd/credentials.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/error.h"
#include "serve/frontend/nbd/credentials_private.h"
#include "serve/frontend/nbd/server.h"

const char *const tls_file_names[TLS_FILES] = {"server-cert.pem", "server-key.pem", "ca-cert.pem",
					       "ca-crl.pem"};

/* By this a file is known to have changed since it was read. */
struct file_stamp {
	dev_t dev;
	ino_t ino;
	off_t size;
	struct timespec changed;
};

struct nbd_credentials {
	/* By enum tls_file; "" = not used. Pre-shared keys: the first one is their file. */
	char path[TLS_FILES][PATH_MAX];
	bool by_psk, verify;
	struct file_stamp stamp[TLS_FILES];
	struct tls_expiry expiry[TLS_FILES];
	char error[NBD_WHY]; /* of the last reload; "" = none */
	SSL_CTX *ctx;
	struct nbd_psk psk;
};

static void take_stamps(const struct nbd_credentials *c, struct file_stamp *out)
{
	struct stat st;

	memset(out, 0, TLS_FILES * sizeof(*out));
	for (unsigned i = 0; i < TLS_FILES; i++) {
		if (!c->path[i][0] || (stat(c->path[i], &st) && lstat(c->path[i], &st)))
			continue;
		out[i].dev = st.st_dev;
		out[i].ino = st.st_ino;
		out[i].size = st.st_size;
		out[i].changed = st.st_ctim;
	}
}

/* A client names its user, and OpenSSL asks for the key: returns how many bytes it has. */
static unsigned find_psk(SSL *ssl, const char *user, unsigned char *key, unsigned max)
{
	struct nbd_tls *t = SSL_get_app_data(ssl);
	const struct nbd_credentials *c = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
	const struct nbd_psk_user *u = nbd_psk_find(&c->psk, user);

	/* The name goes to the log: other characters than those of text become question marks. */
	for (unsigned i = 0; i + 1 < sizeof(t->user) && user[i]; i++) {
		t->user[i] = (char)(user[i] >= ' ' && user[i] <= '~' ? user[i] : '?');
		t->user[i + 1] = 0;
	}
	t->user_known = u && u->len <= max;
	if (!t->user_known)
		return 0;
	memcpy(key, u->key, u->len);
	return u->len;
}

static int load_psk(const struct nbd_credentials *c, SSL_CTX *ctx, struct nbd_psk *psk, char *why)
{
	char *text;
	int err = tls_file_read(c->path[0], true, &text, why);

	if (err)
		return err;
	err = nbd_psk_parse(psk, c->path[0], text, why);
	OPENSSL_cleanse(text, strlen(text));
	free(text);
	SSL_CTX_set_psk_server_callback(ctx, find_psk);
	/* For TLS 1.2; those with forward secrecy first. */
	if (!err && !SSL_CTX_set_cipher_list(ctx, "kECDHEPSK:kDHEPSK:kPSK:!eNULL")) {
		snprintf(why, NBD_WHY, "the TLS library has no ciphers for pre-shared keys");
		nbd_psk_free(psk);
		err = -ENOTSUP;
	}
	return err;
}

static SSL_CTX *new_context(struct nbd_credentials *c)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());

	if (!ctx)
		return NULL;
	SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
	/* A connection lives for weeks: nothing is gained by resuming one. */
	SSL_CTX_set_options(ctx,
			    SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_num_tickets(ctx, 0);
	SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_dh_auto(ctx, 1);
	SSL_CTX_set_app_data(ctx, c);
	return ctx;
}

/* Read all files anew; what is in use stays if that fails. */
static int load_files(struct nbd_credentials *c, char *why)
{
	SSL_CTX *ctx = new_context(c);
	struct tls_expiry expiry[TLS_FILES] = {0};
	struct nbd_psk psk = {0};
	int err;

	if (!ctx)
		return text_why(why, NBD_WHY, -ENOMEM, "cannot initialize the TLS library");
	err = c->by_psk ? load_psk(c, ctx, &psk, why)
			: tls_load_certificates(c->path, c->verify, ctx, expiry, why);
	if (err) {
		SSL_CTX_free(ctx);
		return err;
	}
	SSL_CTX_free(c->ctx);
	nbd_psk_free(&c->psk);
	c->ctx = ctx;
	c->psk = psk;
	memcpy(c->expiry, expiry, sizeof(expiry));
	return 0;
}

static int set_paths(struct nbd_credentials *c, const struct nbd_credentials_config *cfg, char *why)
{
	int n = 0;

	c->by_psk = cfg->psk;
	c->verify = cfg->verify_peer;
	if (cfg->psk)
		n = snprintf(c->path[0], PATH_MAX, "%s", cfg->psk);
	for (unsigned i = 0; !cfg->psk && n < PATH_MAX && i < TLS_FILES; i++)
		n = snprintf(c->path[i], PATH_MAX, "%s/%s", cfg->certificates, tls_file_names[i]);
	if (n < PATH_MAX)
		return 0;
	return text_why(why, NBD_WHY, -ENAMETOOLONG, "the path of the TLS files is too long");
}

int nbd_credentials_open(struct nbd_credentials **out, const struct nbd_credentials_config *cfg,
			 char *why)
{
	struct nbd_credentials *c = calloc(1, sizeof(*c));
	int err;

	XBD_ASSERT(!cfg->certificates != !cfg->psk);
	if (!c)
		return text_why(why, NBD_WHY, -ENOMEM, "out of memory");
	err = set_paths(c, cfg, why);
	take_stamps(c, c->stamp);
	if (!err)
		err = load_files(c, why);
	if (err) {
		nbd_credentials_close(c);
		return err;
	}
	*out = c;
	return 0;
}

void nbd_credentials_close(struct nbd_credentials *c)
{
	if (!c)
		return;
	SSL_CTX_free(c->ctx);
	nbd_psk_free(&c->psk);
	free(c);
}

bool nbd_credentials_renew(struct nbd_credentials *c, char *text, size_t size)
{
	struct file_stamp now[TLS_FILES];
	char why[NBD_WHY];

	take_stamps(c, now);
	/* Unchanged files can become usable: a certificate that was not valid yet. */
	if (!c->error[0] && !memcmp(now, c->stamp, sizeof(now)))
		return false;
	memcpy(c->stamp, now, sizeof(now));
	if (!load_files(c, why)) {
		c->error[0] = 0;
		snprintf(text, size, "new TLS files are in use");
		return true;
	}
	if (!strcmp(why, c->error))
		return false;
	memcpy(c->error, why, sizeof(why));
	snprintf(text, size, "new TLS files cannot be used, the old ones stay in use: %s", why);
	return true;
}

struct nbd_credentials *nbd_credentials_copy(const struct nbd_credentials *c)
{
	struct nbd_credentials *copy = malloc(sizeof(*copy));

	if (!copy)
		return NULL;
	*copy = *c;
	copy->ctx = NULL;
	copy->psk = (struct nbd_psk){0};
	return copy;
}

void nbd_credentials_adopt(struct nbd_credentials *c, struct nbd_credentials *copy)
{
	SSL_CTX *old_ctx = c->ctx;
	struct nbd_psk old_psk = c->psk;

	memcpy(c->stamp, copy->stamp, sizeof(c->stamp));
	memcpy(c->error, copy->error, sizeof(c->error));
	if (!copy->ctx)
		return;
	*c = *copy;
	SSL_CTX_set_app_data(c->ctx, c);
	copy->ctx = old_ctx;
	copy->psk = old_psk;
}

const char *nbd_credentials_error(const struct nbd_credentials *c)
{
	return c->error[0] ? c->error : NULL;
}

struct ssl_ctx_st *nbd_credentials_context(const struct nbd_credentials *c)
{
	return c->ctx;
}

struct tls_expiry nbd_credentials_expiry(const struct nbd_credentials *c, enum tls_file file)
{
	return c->expiry[file];
}
