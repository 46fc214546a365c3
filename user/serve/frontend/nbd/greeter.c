/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/frontend/nbd/greeter.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/minmax.h"
#include "serve/frontend/nbd/conn.h"

#define OPTIONS_MAX 64u
#define TEXT_MAX    512u

struct option {
	uint32_t type, len;
	uint8_t bytes[NBD_OPT_BYTES + NBD_OPT_DATA_MAX];
};

/* The socket has room for all replies of a client that reads them. */
static bool send_all(const struct nbd_greeter *g, const void *data, size_t len)
{
	return send(g->fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)len;
}

static bool send_reply(const struct nbd_greeter *g, uint32_t option, uint32_t type,
		       const void *data, size_t len)
{
	uint8_t reply[NBD_REP_BYTES + TEXT_MAX], *p = reply;

	len = min_u64(len, TEXT_MAX);
	p = nbd_put32(nbd_put32(nbd_put64(p, NBD_REP_MAGIC), option), type);
	memcpy(nbd_put32(p, (uint32_t)len), data, len);
	return send_all(g, reply, NBD_REP_BYTES + len);
}

bool nbd_greeter_start(struct nbd_greeter *g, int fd)
{
	uint8_t greeting[NBD_GREETING_BYTES];

	*g = (struct nbd_greeter){.fd = fd};
	nbd_put16(nbd_put64(nbd_put64(greeting, NBD_MAGIC), NBD_OPT_MAGIC),
		  NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	return send_all(g, greeting, sizeof(greeting));
}

/* 1 = all of them are there, 0 = not yet, -1 = never. */
static int peek_bytes(const struct nbd_greeter *g, uint8_t *to, size_t len)
{
	ssize_t n = recv(g->fd, to, len, MSG_DONTWAIT | MSG_PEEK);

	if (n <= 0)
		return n < 0 && errno == EAGAIN ? 0 : -1;
	return (size_t)n == len;
}

/* As peek_bytes. */
static int read_flags(struct nbd_greeter *g)
{
	uint8_t bytes[4];
	int res = peek_bytes(g, bytes, sizeof(bytes));

	if (res <= 0)
		return res;
	g->has_flags = recv(g->fd, bytes, sizeof(bytes), MSG_DONTWAIT) == sizeof(bytes);
	g->fixed = nbd_get32(bytes) & NBD_FIXED_NEWSTYLE;
	g->no_zeroes = nbd_get32(bytes) & NBD_NO_ZEROES;
	return g->has_flags && !(nbd_get32(bytes) & ~(NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES)) ? 1 : -1;
}

/* As peek_bytes. */
static int peek_option(const struct nbd_greeter *g, struct option *o)
{
	int res = peek_bytes(g, o->bytes, NBD_OPT_BYTES);

	if (res <= 0)
		return res;
	o->type = nbd_get32(o->bytes + 8);
	o->len = nbd_get32(o->bytes + 12);
	if (nbd_get64(o->bytes) != NBD_OPT_MAGIC || o->len > NBD_OPT_DATA_MAX ||
	    (!g->fixed && o->type != NBD_OPT_EXPORT_NAME))
		return -1;
	return peek_bytes(g, o->bytes, NBD_OPT_BYTES + o->len);
}

static bool has_name(const struct option *o)
{
	return o->type == NBD_OPT_EXPORT_NAME || o->type == NBD_OPT_INFO || o->type == NBD_OPT_GO ||
	       o->type == NBD_OPT_LIST_META_CONTEXT || o->type == NBD_OPT_SET_META_CONTEXT;
}

static bool find_export(const struct option *o, const char *volume,
			char name[NBD_GREETER_NAME_BYTES])
{
	const uint8_t *text = o->bytes + NBD_OPT_BYTES;
	size_t len = o->len, prefix = strlen(volume);

	if (o->type != NBD_OPT_EXPORT_NAME) {
		if (o->len < 4 || nbd_get32(text) > o->len - 4)
			return false;
		len = nbd_get32(text);
		text += 4;
	}
	if (!len) {
		text = (const uint8_t *)volume;
		len = prefix;
	}
	if (len < prefix || len > prefix + 1 + XBD_NAME_MAX || memcmp(text, volume, prefix) ||
	    (len > prefix && text[prefix] != '@'))
		return false;
	for (size_t i = 0; i < len; i++)
		if (text[i] <= ' ' || text[i] > '~')
			return false;
	snprintf(name, NBD_GREETER_NAME_BYTES, "%.*s", (int)len, (const char *)text);
	return true;
}

static bool list_volume(const struct nbd_greeter *g, const char *volume)
{
	uint8_t data[4 + XBD_NAME_MAX];
	uint32_t len = (uint32_t)strnlen(volume, XBD_NAME_MAX);

	memcpy(nbd_put32(data, len), volume, len);
	return send_reply(g, NBD_OPT_LIST, NBD_REP_SERVER, data, 4 + len);
}

/* False: the connection ends. */
static bool answer_option(struct nbd_greeter *g, const struct option *o, const char *volume,
			  const char *refusal)
{
	bool sets_headers =
		o->type == NBD_OPT_STRUCTURED_REPLY || o->type == NBD_OPT_EXTENDED_HEADERS;
	uint32_t type = NBD_REP_ACK;

	if (has_name(o)) /* the protocol has no error reply to EXPORT_NAME */
		return o->type != NBD_OPT_EXPORT_NAME &&
		       send_reply(g, o->type, NBD_REP_ERR_UNKNOWN, refusal, strlen(refusal));
	if (!sets_headers && o->type != NBD_OPT_LIST && o->type != NBD_OPT_ABORT) {
		type = NBD_REP_ERR_UNSUP;
	} else if (o->len && o->type != NBD_OPT_ABORT) {
		type = NBD_REP_ERR_INVALID;
	} else if (o->type == NBD_OPT_STRUCTURED_REPLY && g->extended) {
		type = NBD_REP_ERR_EXTENDED;
	} else if (sets_headers) {
		g->structured = true;
		g->extended = o->type == NBD_OPT_EXTENDED_HEADERS;
	} else if (o->type == NBD_OPT_LIST && !list_volume(g, volume)) {
		return false;
	}
	return send_reply(g, o->type, type, "", 0) && o->type != NBD_OPT_ABORT;
}

enum nbd_greeting nbd_greeter_run(struct nbd_greeter *g, const char *volume, const char *refusal,
				  char name[NBD_GREETER_NAME_BYTES])
{
	int res = g->has_flags ? 1 : read_flags(g);
	struct option o;

	while (res > 0 && (res = peek_option(g, &o)) > 0) {
		if (!refusal && has_name(&o) && find_export(&o, volume, name))
			return NBD_GREETING_NAMED;
		if (++g->options > OPTIONS_MAX ||
		    recv(g->fd, o.bytes, NBD_OPT_BYTES + o.len, MSG_DONTWAIT) < 0 ||
		    !answer_option(g, &o, volume, refusal ?: "no such export"))
			return NBD_GREETING_ENDED;
	}
	return res ? NBD_GREETING_ENDED : NBD_GREETING_WAITS;
}

enum nbd_greeting nbd_greeter_await_tls(struct nbd_greeter *g)
{
	static const char text[] = "this server requires TLS";
	int res = g->has_flags ? 1 : read_flags(g);
	struct option o;

	while (!g->awaits_tls && res > 0 && (res = peek_option(g, &o)) > 0) {
		g->awaits_tls = o.type == NBD_OPT_STARTTLS && !o.len;
		if (++g->options > OPTIONS_MAX || o.type == NBD_OPT_EXPORT_NAME ||
		    o.type == NBD_OPT_ABORT ||
		    recv(g->fd, o.bytes, NBD_OPT_BYTES + o.len, MSG_DONTWAIT) < 0 ||
		    !send_reply(g, o.type, g->awaits_tls ? NBD_REP_ACK : NBD_REP_ERR_TLS_REQD, text,
				g->awaits_tls ? 0 : sizeof(text) - 1))
			return NBD_GREETING_ENDED;
	}
	return g->awaits_tls ? NBD_GREETING_NAMED : res ? NBD_GREETING_ENDED : NBD_GREETING_WAITS;
}

json_t *nbd_greeter_save(const struct nbd_greeter *g, struct parcel *p)
{
	return json_pack("{s:s, s:o, s:s, s:b, s:b, s:b, s:b}", "protocol", "nbd", "socket",
			 parcel_add_fd(p, g->fd), "awaits", g->has_flags ? "option" : "flags",
			 "fixed", g->fixed, "no_zeroes", g->no_zeroes, "structured", g->structured,
			 "extended", g->extended);
}

bool nbd_greeter_restore(struct nbd_greeter *g, struct parcel *p, const json_t *entry)
{
	*g = (struct nbd_greeter){.fd = parcel_take_fd(p, entry, "socket"),
				  .has_flags = strcmp(get_text(entry, "awaits"), "flags"),
				  .fixed = parcel_flag(entry, "fixed"),
				  .no_zeroes = parcel_flag(entry, "no_zeroes"),
				  .structured = parcel_flag(entry, "structured"),
				  .extended = parcel_flag(entry, "extended")};
	return g->fd >= 0;
}
