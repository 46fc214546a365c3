/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/channel.h"

#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/guard.h"
#include "sys/io/clock.h"

#define REPLY_MAX   (1u << 20)
#define SEGMENT_MAX 1200 /* passes a path whose MTU is wrong, so that the check can report it */
#define HEADERS_V4  28u	 /* IP and UDP */
#define HEADERS_V6  48u
#define PACKET_MAX  65535u

/* The caller judges the peer's key; the handshake proves that the peer has it. */
static int accept_any_issuer(X509_STORE_CTX *store, void *arg)
{
	return 1;
}

SSL_CTX *channel_context(EVP_PKEY *key, X509 *cert, const char *const *cas)
{
	SSL_CTX *ctx = key && cert ? SSL_CTX_new(TLS_method()) : NULL;

	if (!ctx || !SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) ||
	    !SSL_CTX_use_certificate(ctx, cert) || !SSL_CTX_use_PrivateKey(ctx, key)) {
		SSL_CTX_free(ctx);
		return NULL;
	}
	for (; cas && *cas; cas++) {
		AUTO_CERT *ca = pki_parse_cert(*cas);

		if (ca)
			SSL_CTX_add1_chain_cert(ctx, ca);
	}
	SSL_CTX_set_num_tickets(ctx, 0);
	SSL_CTX_set_max_cert_list(ctx, 8192);
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	SSL_CTX_set_cert_verify_callback(ctx, accept_any_issuer, NULL);
	return ctx;
}

static void set_option(int fd, int level, int name, int value)
{
	(void)setsockopt(fd, level, name, &value, sizeof(value));
}

static int close_with_errno(int fd)
{
	int err = -errno;

	close(fd);
	return err;
}

/* The address may be NULL; `like` then gives the family. */
static int open_bound(int type, const char *address, uint16_t port, const char *like)
{
	int fd = socket(strchr(like, ':') ? AF_INET6 : AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC,
			0);
	struct sockaddr_storage addr;
	socklen_t len;

	if (fd < 0)
		return -errno;
	if (type == SOCK_STREAM) {
		set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
		set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
		set_option(fd, IPPROTO_TCP, TCP_MAXSEG, SEGMENT_MAX);
	}
	errno = EINVAL;
	if (address && (text_addr(address, port, &addr, &len, NULL, 0) ||
			bind(fd, (struct sockaddr *)&addr, len)))
		return close_with_errno(fd);
	return fd;
}

static int open_connected(int type, const char *from, const char *to, uint16_t port)
{
	struct sockaddr_storage addr;
	socklen_t len;
	int fd = text_addr(to, port, &addr, &len, NULL, 0) ?: open_bound(type, from, 0, to);

	if (fd >= 0 && connect(fd, (struct sockaddr *)&addr, len) && errno != EINPROGRESS)
		return close_with_errno(fd);
	return fd;
}

int socket_listen(int type, const char *address, uint16_t port)
{
	int fd = open_bound(type, address, port, address);

	return fd >= 0 && type == SOCK_STREAM && listen(fd, SOMAXCONN) ? close_with_errno(fd) : fd;
}

bool socket_address(int fd, bool of_peer, char text[INET6_ADDRSTRLEN])
{
	struct sockaddr_storage addr;
	struct sockaddr *sa = (struct sockaddr *)&addr;
	socklen_t len = sizeof(addr);

	return !(of_peer ? getpeername(fd, sa, &len) : getsockname(fd, sa, &len)) &&
	       !getnameinfo(sa, len, text, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST);
}

int route_query(const char *to, char from[INET6_ADDRSTRLEN], unsigned *mtu)
{
	int fd = open_connected(SOCK_DGRAM, *from ? from : NULL, to, PORT_AGENT);
	socklen_t len = sizeof(*mtu);
	bool is_v6 = strchr(to, ':');

	if (fd < 0)
		return fd;
	if (!socket_address(fd, false, from) ||
	    getsockopt(fd, is_v6 ? IPPROTO_IPV6 : IPPROTO_IP, is_v6 ? IPV6_MTU : IP_MTU, mtu, &len))
		return close_with_errno(fd);
	close(fd);
	return 0;
}

void route_probe(const char *from, const char *to, uint16_t port, unsigned mtu)
{
	static const char zeroes[PACKET_MAX];
	int fd = open_connected(SOCK_DGRAM, from, to, port);
	bool is_v6 = strchr(to, ':');

	if (fd < 0)
		return;
	set_option(fd, is_v6 ? IPPROTO_IPV6 : IPPROTO_IP,
		   is_v6 ? IPV6_MTU_DISCOVER : IP_MTU_DISCOVER, IP_PMTUDISC_DO);
	(void)send(fd, zeroes,
		   (mtu < PACKET_MAX ? mtu : PACKET_MAX) - (is_v6 ? HEADERS_V6 : HEADERS_V4), 0);
	close(fd);
}

static int await(const struct channel *c, short events)
{
	struct pollfd p = {.fd = c->fd, .events = events};
	int64_t left = c->deadline_ms - clock_now_ms();
	int n = left > 0 ? poll(&p, 1, (int)left) : 0;

	return n > 0 ? 0 : n ? -errno : -ETIMEDOUT;
}

int channel_connect(struct channel *c, const char *from, const char *to, uint16_t port)
{
	socklen_t len = sizeof(int);
	int err, refusal = 0;

	c->fd = open_connected(SOCK_STREAM, from, to, port);
	err = c->fd < 0 ? c->fd : await(c, POLLOUT);
	if (!err && getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &refusal, &len))
		return -errno;
	return err ?: -refusal;
}

/* After a call of OpenSSL that has not succeeded. 0 = call it again. */
static int await_tls(const struct channel *c, int result)
{
	int cause = SSL_get_error(c->ssl, result);

	if (cause == SSL_ERROR_WANT_READ || cause == SSL_ERROR_WANT_WRITE)
		return await(c, cause == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT);
	ERR_clear_error();
	return cause == SSL_ERROR_SSL && !SSL_is_init_finished(c->ssl) ? -EPROTO : -ECONNRESET;
}

int channel_start_tls(struct channel *c, SSL_CTX *context, bool is_server)
{
	int res, err = 0;

	c->ssl = context ? SSL_new(context) : NULL;
	if (!c->ssl || !SSL_set_fd(c->ssl, c->fd))
		return -ENOMEM;
	ERR_clear_error();
	while (!err && (res = is_server ? SSL_accept(c->ssl) : SSL_connect(c->ssl)) != 1)
		err = await_tls(c, res);
	return err;
}

int channel_send(struct channel *c, const json_t *message)
{
	char *text = json_dumps(message, JSON_COMPACT);
	size_t len = text ? strlen(text) + 1 : 0;
	int res, err = 0;

	if (!text)
		return -ENOMEM;
	text[len - 1] = '\n';
	ERR_clear_error();
	while (!err && (res = SSL_write(c->ssl, text, (int)len)) <= 0)
		err = await_tls(c, res);
	OPENSSL_cleanse(text, len);
	free(text);
	return err;
}

int channel_receive(struct channel *c, char *line, size_t size)
{
	ERR_clear_error();
	for (size_t len = 0; len < size;) {
		int n = SSL_read(c->ssl, line + len, (int)(size - len));
		const char *end = n > 0 ? memchr(line + len, '\n', (size_t)n) : NULL;

		if (end)
			return (int)(end - line);
		if (n > 0)
			len += (size_t)n;
		else if ((n = await_tls(c, n)))
			return n;
	}
	return -EMSGSIZE;
}

int channel_call(struct channel *c, const json_t *request, json_t **reply)
{
	char *line = malloc(REPLY_MAX);
	int len = line ? channel_send(c, request) ?: channel_receive(c, line, REPLY_MAX) : -ENOMEM;

	*reply = len > 0 ? json_loadb(line, (size_t)len, 0, NULL) : NULL;
	free(line);
	return len < 0 ? len : *reply ? 0 : -EPROTO;
}

void channel_close(struct channel *c)
{
	SSL_free(c->ssl);
	if (c->fd >= 0)
		close(c->fd);
	*c = (struct channel){.fd = -1};
}

const char *channel_peer_key(const struct channel *c, char text[PKI_KEY_TEXT])
{
	const X509 *cert = SSL_get0_peer_certificate(c->ssl);

	return pki_public_text(cert ? X509_get0_pubkey(cert) : NULL, text);
}

bool channel_peer_has_pin(const struct channel *c, const uint8_t pin[TOKEN_PIN])
{
	const STACK_OF(X509) *chain = SSL_get_peer_cert_chain(c->ssl);
	uint8_t found[TOKEN_PIN];

	for (int i = 0; i < sk_X509_num(chain); i++)
		if (pki_pin(sk_X509_value(chain, i), found) &&
		    !GUARD(PIN_MATCHES, memcmp(found, pin, TOKEN_PIN)))
			return !GUARD(PIN_IS_ISSUER,
				      !pki_is_issuer(sk_X509_value(chain, i),
						     SSL_get0_peer_certificate(c->ssl)));
	return false;
}
