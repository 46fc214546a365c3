/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nbd/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/server.h"

/* OpenSSL's way to read records of the client: from t->in. */
static int read_records(BIO *b, char *buf, int size)
{
	struct nbd_tls *t = BIO_get_data(b);
	uint32_t n = t->in_tail - t->in_head;

	BIO_clear_retry_flags(b);
	if (n == 0 && t->ended)
		return 0;
	if (n == 0) {
		BIO_set_retry_read(b);
		return -1;
	}
	if (n > (uint32_t)size)
		n = (uint32_t)size;
	memcpy(buf, t->in + t->in_head, n);
	t->in_head += n;
	return (int)n;
}

/* OpenSSL's way to write records for the client: to t->out. */
static int write_records(BIO *b, const char *buf, int size)
{
	struct nbd_tls *t = BIO_get_data(b);
	uint32_t space = NBD_TLS_OUT_BYTES - t->out_tail;

	BIO_clear_retry_flags(b);
	if (space == 0) {
		BIO_set_retry_write(b);
		return -1;
	}
	if (space > (uint32_t)size)
		space = (uint32_t)size;
	memcpy(t->out + t->out_tail, buf, space);
	t->out_tail += space;
	return (int)space;
}

static long control_records(BIO *b, int cmd, long arg, void *ptr)
{
	return cmd == BIO_CTRL_FLUSH;
}

/* The three functions above. One for the process: made at the first connection and kept. */
static BIO_METHOD *record_method(void)
{
	static BIO_METHOD *m;

	if (m)
		return m;
	m = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "xbd");
	if (m && (!BIO_meth_set_read(m, read_records) || !BIO_meth_set_write(m, write_records) ||
		  !BIO_meth_set_ctrl(m, control_records))) {
		BIO_meth_free(m);
		m = NULL;
	}
	return m;
}

static int start_server(struct nbd_tls *t, SSL_CTX *ctx)
{
	BIO *b = ctx && record_method() ? BIO_new(record_method()) : NULL;

	XBD_ASSERT(!t->ssl && t->in && t->out);
	t->in_head = t->in_tail = t->out_head = t->out_tail = 0;
	t->ended = t->user_known = false;
	t->user[0] = 0;
	t->ssl = b ? SSL_new(ctx) : NULL;
	if (!t->ssl) {
		BIO_free(b);
		return -ENOMEM;
	}
	BIO_set_data(b, t);
	BIO_set_init(b, 1);
	SSL_set_bio(t->ssl, b, b);
	SSL_set_app_data(t->ssl, t);
	SSL_set_accept_state(t->ssl);
	return 0;
}

int nbd_tls_start(struct nbd_tls *t, struct nbd_credentials *credentials)
{
	return start_server(t, nbd_credentials_context(credentials));
}

static unsigned copy_key(SSL *ssl, const char *identity, unsigned char *to, unsigned max)
{
	const struct nbd_tls *t = SSL_get_app_data(ssl);
	const uint8_t *key = t->key ?: t->finder->find(t->finder->ctx, identity);

	if (!key || max < NBD_TLS_KEY_BYTES)
		return 0;
	memcpy(to, key, NBD_TLS_KEY_BYTES);
	return NBD_TLS_KEY_BYTES;
}

/* One for the process. Linux's NVMe client fails if it gets a session ticket. */
static SSL_CTX *key_context(void)
{
	static SSL_CTX *ctx;

	if (ctx || !(ctx = SSL_CTX_new(TLS_server_method())))
		return ctx;
	SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION);
	SSL_CTX_set_ciphersuites(ctx, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256");
	SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_num_tickets(ctx, 0);
	SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_psk_server_callback(ctx, copy_key);
	return ctx;
}

int nbd_tls_start_with_key(struct nbd_tls *t, const uint8_t key[NBD_TLS_KEY_BYTES])
{
	t->key = key;
	return start_server(t, key_context());
}

bool nbd_tls_check_hello(struct nbd_tls *t, uint32_t len, const struct nbd_key_finder *finder)
{
	char why[NBD_WHY];
	bool is_proved;

	XBD_ASSERT(len <= NBD_TLS_IN_BYTES);
	t->finder = finder;
	if (nbd_tls_start_with_key(t, NULL))
		return false;
	t->in_tail = len;
	/* A pre-shared key counts as a resumed session once its binder is verified. */
	is_proved = nbd_tls_handshake(t, why) == NBD_TLS_MORE && SSL_session_reused(t->ssl);
	nbd_tls_free(t);
	return is_proved;
}

void nbd_tls_free(struct nbd_tls *t)
{
	SSL_free(t->ssl);
	t->ssl = NULL;
}

/* Why the handshake failed, where clients are known by pre-shared keys. */
static void explain_user(const struct nbd_tls *t, char *why)
{
	if (!t->user[0])
		snprintf(why, NBD_WHY, "it offers no pre-shared key");
	else if (!t->user_known)
		snprintf(why, NBD_WHY, "there is no pre-shared key for user \"%s\"", t->user);
	else
		snprintf(why, NBD_WHY, "its key does not match that of user \"%s\"", t->user);
}

static void explain_failure(const struct nbd_tls *t, char *why)
{
	unsigned long e = ERR_peek_error();
	int reason = ERR_GET_REASON(e);
	const char *text = ERR_reason_error_string(e);

	if (t->ended && (!e || reason == SSL_R_UNEXPECTED_EOF_WHILE_READING))
		snprintf(why, NBD_WHY, "it ended the connection during the TLS handshake");
	else if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
		snprintf(why, NBD_WHY, "it has no certificate");
	else if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED)
		snprintf(why, NBD_WHY, "its certificate is not accepted: %s",
			 X509_verify_cert_error_string(SSL_get_verify_result(t->ssl)));
	else if (reason > SSL_AD_REASON_OFFSET)
		snprintf(why, NBD_WHY, "it ended the TLS handshake: %s", text ? text : "alert");
	else if (SSL_get_certificate(t->ssl) || t->key)
		snprintf(why, NBD_WHY, "TLS: %s", text ? text : "unknown error");
	else
		explain_user(t, why);
}

enum nbd_tls_step nbd_tls_handshake(struct nbd_tls *t, char *why)
{
	int n;

	ERR_clear_error();
	n = SSL_do_handshake(t->ssl);
	if (n == 1)
		return NBD_TLS_READY;
	switch (SSL_get_error(t->ssl, n)) {
	case SSL_ERROR_WANT_READ:
	case SSL_ERROR_WANT_WRITE:
		return NBD_TLS_MORE;
	default:
		explain_failure(t, why);
		return NBD_TLS_FAILED;
	}
}

ssize_t nbd_tls_read(struct nbd_tls *t, void *buf, size_t size)
{
	size_t got = 0;
	int n;

	XBD_ASSERT(size > 0);
	ERR_clear_error();
	n = SSL_read_ex(t->ssl, buf, size, &got);
	if (n > 0)
		return (ssize_t)got;
	switch (SSL_get_error(t->ssl, n)) {
	case SSL_ERROR_WANT_READ:
	case SSL_ERROR_WANT_WRITE:
		return 0;
	case SSL_ERROR_ZERO_RETURN:
		return -EPIPE;
	default:
		/* A stream that ends without TLS saying so is no error: a command that is not
		 * complete is not executed anyway. */
		return t->ended && t->in_head == t->in_tail ? -EPIPE : -EBADMSG;
	}
}

/* Copy what comes next, up to one record. *at: the piece; *off: bytes of it already copied. */
static size_t gather_record(uint8_t *to, const struct iovec *iov, unsigned n, unsigned *at,
			    size_t *off)
{
	size_t len = 0;

	while (*at < n && len < NBD_TLS_PLAIN) {
		size_t part = iov[*at].iov_len - *off;

		if (part > NBD_TLS_PLAIN - len)
			part = NBD_TLS_PLAIN - len;
		memcpy(to + len, (const uint8_t *)iov[*at].iov_base + *off, part);
		len += part;
		*off += part;
		if (*off < iov[*at].iov_len)
			break;
		*off = 0;
		++*at;
	}
	return len;
}

size_t nbd_tls_write(struct nbd_tls *t, const struct iovec *iov, unsigned n)
{
	uint8_t plain[NBD_TLS_PLAIN];
	size_t taken = 0, off = 0, done;
	unsigned at = 0;

	/* OpenSSL writes a record at once if there is room for all of it, so none is ever half
	 * done. */
	while (at < n && NBD_TLS_OUT_BYTES - t->out_tail >= NBD_TLS_PLAIN + NBD_TLS_EXTRA) {
		size_t len = gather_record(plain, iov, n, &at, &off);

		ERR_clear_error();
		if (SSL_write_ex(t->ssl, plain, len, &done) <= 0)
			break;
		XBD_ASSERT(done == len);
		taken += len;
	}
	return taken;
}

void nbd_tls_close(struct nbd_tls *t)
{
	ERR_clear_error();
	if (SSL_is_init_finished(t->ssl))
		(void)SSL_shutdown(t->ssl);
}

bool nbd_tls_recv_iov(struct nbd_tls *t, struct iovec *iov)
{
	if (t->in_head) {
		memmove(t->in, t->in + t->in_head, t->in_tail - t->in_head);
		t->in_tail -= t->in_head;
		t->in_head = 0;
	}
	iov->iov_base = t->in + t->in_tail;
	iov->iov_len = NBD_TLS_IN_BYTES - t->in_tail;
	return iov->iov_len > 0 && !t->ended;
}

void nbd_tls_received(struct nbd_tls *t, size_t bytes)
{
	t->in_tail += (uint32_t)bytes;
	XBD_ASSERT(t->in_tail <= NBD_TLS_IN_BYTES);
	if (bytes == 0)
		t->ended = true;
}

bool nbd_tls_send_iov(const struct nbd_tls *t, struct iovec *iov)
{
	iov->iov_base = t->out + t->out_head;
	iov->iov_len = t->out_tail - t->out_head;
	return iov->iov_len > 0;
}

void nbd_tls_sent(struct nbd_tls *t, size_t bytes)
{
	t->out_head += (uint32_t)bytes;
	XBD_ASSERT(t->out_head <= t->out_tail);
	if (t->out_head == t->out_tail)
		t->out_head = t->out_tail = 0;
}
