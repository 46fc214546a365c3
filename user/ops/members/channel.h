/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A connection to an agent: TLS 1.3, one line of JSON in each direction. Both ends present a
 * certificate. A host is recognized by its public key, so hosts can reach each other even when
 * their certificates have expired or their CAs differ.
 */
#ifndef XBD_MEMBERS_CHANNEL_H
#define XBD_MEMBERS_CHANNEL_H

#include <openssl/ssl.h>

#include "ops/members/pki.h"

/* Starts zeroed, except for the deadline and fd = -1. channel_close follows in any case. */
struct channel {
	int64_t deadline_ms; /* for all calls together, on clock_now_ms() */
	int fd;
	SSL *ssl;
};

/* cas: PEM texts that are sent with the certificate, ended by NULL; may be NULL. */
SSL_CTX *channel_context(EVP_PKEY *key, X509 *cert, const char *const *cas);

/* All return 0 or a negative errno; -EPROTO: the peer does not speak this protocol. */
/* TCP only. `from` may be NULL. */
int channel_connect(struct channel *c, const char *from, const char *to, uint16_t port);
int channel_start_tls(struct channel *c, SSL_CTX *context, bool is_server);
int channel_send(struct channel *c, const json_t *message);
/* Returns the length of the line. -EMSGSIZE: it does not fit. */
int channel_receive(struct channel *c, char *line, size_t size);
/* Sends a request, and returns the reply as a new reference. */
int channel_call(struct channel *c, const json_t *request, json_t **reply);
void channel_close(struct channel *c);

const char *channel_peer_key(const struct channel *c, char text[PKI_KEY_TEXT]);
/* Has the CA with this pin signed the peer's certificate? */
bool channel_peer_has_pin(const struct channel *c, const uint8_t pin[TOKEN_PIN]);

/* A non-blocking socket of that type, bound to an address; it listens if it is SOCK_STREAM. */
int socket_listen(int type, const char *address, uint16_t port);
/* The local address and the MTU of the route to an address. `from`: "" = any, and is filled in. */
int route_query(const char *to, char from[INET6_ADDRSTRLEN], unsigned *mtu);
/* Sends a datagram that fills a packet of `mtu` bytes and may not be fragmented. */
void route_probe(const char *from, const char *to, uint16_t port, unsigned mtu);
bool socket_address(int fd, bool of_peer, char text[INET6_ADDRSTRLEN]);

#endif
