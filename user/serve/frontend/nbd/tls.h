/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * TLS of one connection as a state machine without I/O: records of the peer go into one buffer,
 * records for the peer come out of another, and plain bytes pass through calls. Memory is bounded:
 * when a buffer is full, the side that fills it has to wait.
 *
 * The driver does
 *   nbd_tls_recv_iov(t, &iov); receive; nbd_tls_received(t, bytes);
 *   nbd_tls_send_iov(t, &iov); send; nbd_tls_sent(t, bytes);
 * with at most one of each under way, and nbd_tls_handshake in between until that is over.
 */
#ifndef XBD_NBD_TLS_H
#define XBD_NBD_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#define NBD_TLS_PLAIN	  (16u << 10) /* most that one record carries */
#define NBD_TLS_EXTRA	  256u	      /* most that a record of ours is longer than that */
#define NBD_TLS_IN_BYTES  (9 * (NBD_TLS_PLAIN + NBD_TLS_EXTRA))
#define NBD_TLS_OUT_BYTES (9 * (NBD_TLS_PLAIN + NBD_TLS_EXTRA))
#define NBD_TLS_KEY_BYTES 32u

struct nbd_credentials;
struct ssl_st;

struct nbd_key_finder {
	/* The key for a PSK identity; NULL = there is none. */
	const uint8_t *(*find)(void *ctx, const char *identity);
	void *ctx;
};

struct nbd_tls {
	struct ssl_st *ssl; /* NULL = this connection has no TLS */
	uint8_t *in, *out;  /* buffers of the owner: NBD_TLS_IN_BYTES, NBD_TLS_OUT_BYTES */
	uint32_t in_head, in_tail, out_head, out_tail;
	bool ended;	 /* the peer sends nothing any more */
	char user[64];	 /* the name by which the client uses a pre-shared key */
	bool user_known; /* there is a key for it */
	/* Without credentials: one of these gives the key. */
	const uint8_t *key;
	const struct nbd_key_finder *finder;
};

enum nbd_tls_step { NBD_TLS_MORE, NBD_TLS_READY, NBD_TLS_FAILED };

/* Begin as the server's side. The caller has set t->in and t->out. 0 or -ENOMEM. */
int nbd_tls_start(struct nbd_tls *t, struct nbd_credentials *credentials);
/* The same for TLS 1.3 with this pre-shared key, which is borrowed. NVMe/TCP uses it, too. */
int nbd_tls_start_with_key(struct nbd_tls *t, const uint8_t key[NBD_TLS_KEY_BYTES]);
/*
 * Does this ClientHello prove that its sender has the key of its identity? The process that takes
 * the connection then begins with nbd_tls_start_with_key. It uses the buffers of t.
 */
bool nbd_tls_check_hello(struct nbd_tls *t, uint32_t len, const struct nbd_key_finder *finder);
/* t->ssl is NULL after it. */
void nbd_tls_free(struct nbd_tls *t);

/* Go on with the handshake. FAILED: `why` (NBD_WHY bytes) says what is wrong with the peer, and the
 * last record, which tells the peer, is still to be sent. */
enum nbd_tls_step nbd_tls_handshake(struct nbd_tls *t, char *why);

/* Plain bytes from the peer: how many, 0 = none are here; -EPIPE: the peer has ended its side;
 * -EBADMSG: what came is not a record of this connection. */
ssize_t nbd_tls_read(struct nbd_tls *t, void *buf, size_t size);
/* Plain bytes for the peer, in as few records as possible. Returns how many found room. */
size_t nbd_tls_write(struct nbd_tls *t, const struct iovec *iov, unsigned n);
/* Tell the peer that nothing more comes. */
void nbd_tls_close(struct nbd_tls *t);

/* Where records of the peer go; false = no room until some are read. */
bool nbd_tls_recv_iov(struct nbd_tls *t, struct iovec *iov);
void nbd_tls_received(struct nbd_tls *t, size_t bytes);
/* Records to be sent; false = none. */
bool nbd_tls_send_iov(const struct nbd_tls *t, struct iovec *iov);
void nbd_tls_sent(struct nbd_tls *t, size_t bytes);

#endif
