/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The options of the handshake, a function for each. To add one, write a row in NBD_OPTIONS
 * (wire.h) and its function here; handshake.c then calls it. Those about metadata contexts are in
 * meta_context.c.
 */
#include "base/guard.h"
#include "serve/frontend/nbd/conn_private.h"

uint8_t *nbd_text_append(struct nbd_conn *c, uint32_t len)
{
	struct nbd_piece *text = &c->text_piece;
	uint8_t *p = c->text + text->body_len;

	XBD_ASSERT(text->body_len + len <= NBD_TEXT_BYTES);
	if (text->body_len == 0) {
		text->kind = NBD_PIECE_TEXT;
		text->body = c->text;
		nbd_output_append(c, NULL, text);
	}
	text->body_len += len;
	return p;
}

void nbd_option_reply(struct nbd_conn *c, uint32_t opt, uint32_t type, const void *data,
		      uint32_t len)
{
	uint8_t *p = nbd_text_append(c, NBD_REP_BYTES + len);

	p = nbd_put64(p, NBD_REP_MAGIC);
	p = nbd_put32(p, opt);
	p = nbd_put32(p, type);
	p = nbd_put32(p, len);
	if (len)
		memcpy(p, data, len);
}

void nbd_option_reply_invalid(struct nbd_conn *c, uint32_t opt)
{
	static const char text[] = "malformed option";

	NBD_COUNT(c, e_option_invalid);
	nbd_option_reply(c, opt, NBD_REP_ERR_INVALID, text, sizeof(text) - 1);
}

void nbd_option_reply_unknown(struct nbd_conn *c, uint32_t opt)
{
	NBD_COUNT(c, e_option_unknown);
	nbd_option_reply(c, opt, NBD_REP_ERR_UNSUP, NULL, 0);
}

bool nbd_is_export_name(const struct nbd_conn *c, const uint8_t *name, uint32_t len)
{
	if (!len)
		return !GUARD(DEFAULT_NAME_IS_VOLUME, c->env->requires_name);
	return len == strlen(c->env->name) && !memcmp(name, c->env->name, len);
}

void nbd_option_refuse_name(struct nbd_conn *c, uint32_t opt)
{
	const char *text = "no such export";

	if (c->env->requires_name)
		text = "this connection has named a snapshot: connect again for another export";
	NBD_COUNT(c, e_export_name);
	nbd_option_reply(c, opt, NBD_REP_ERR_UNKNOWN, text, (uint32_t)strlen(text));
}

void nbd_finish_handshake(struct nbd_conn *c)
{
	c->state = NBD_COMMAND;
	blk_channel_admit(c->channel);
	c->env->clients++;
}

static uint16_t transmission_flags(const struct nbd_conn *c)
{
	uint16_t flags =
		NBD_HAS_FLAGS | NBD_SEND_FLUSH | NBD_SEND_FUA | NBD_CAN_MULTI_CONN | NBD_SEND_CACHE;

	if (c->structured)
		flags |= NBD_SEND_DF;
	if (c->extended && c->ncontexts)
		flags |= NBD_STATUS_PAYLOAD;
	if (blk_is_read_only(c->env->blk))
		return flags | NBD_READ_ONLY;
	return flags | NBD_SEND_TRIM | NBD_SEND_WRITE_ZEROES | NBD_SEND_FAST_ZERO;
}

/* The protocol has no error reply to this option: the connection ends instead. */
void nbd_option_export_name(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	uint32_t zeroes = c->no_zeroes ? 0 : 124;
	uint8_t *p;

	if (c->extended) {
		NBD_COUNT(c, e_option_invalid);
		nbd_conn_kill(c);
		return;
	}
	if (!nbd_is_export_name(c, data, len)) {
		NBD_COUNT(c, e_export_name);
		nbd_conn_kill(c);
		return;
	}
	p = nbd_text_append(c, 10 + zeroes);
	p = nbd_put64(p, blk_channel_resize(c->channel));
	p = nbd_put16(p, transmission_flags(c));
	memset(p, 0, zeroes);
	nbd_finish_handshake(c);
}

void nbd_option_abort(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	nbd_option_reply(c, opt, NBD_REP_ACK, NULL, 0);
	nbd_conn_drain(c);
}

void nbd_option_list(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	uint8_t reply[4 + NBD_NAME_MAX];
	uint32_t n = (uint32_t)strlen(c->env->name);

	if (len) {
		nbd_option_reply_invalid(c, opt);
		return;
	}
	nbd_put32(reply, n);
	memcpy(reply + 4, c->env->name, n);
	nbd_option_reply(c, opt, NBD_REP_SERVER, reply, 4 + n);
	nbd_option_reply(c, opt, NBD_REP_ACK, NULL, 0);
}

static void reply_info_text(struct nbd_conn *c, uint32_t opt, uint16_t type, const char *text)
{
	uint8_t data[2 + NBD_NAME_MAX];
	uint32_t n = (uint32_t)strlen(text);

	nbd_put16(data, type);
	memcpy(data + 2, text, n);
	nbd_option_reply(c, opt, NBD_REP_INFO, data, 2 + n);
}

static void reply_info_block_size(struct nbd_conn *c, uint32_t opt)
{
	uint8_t data[14], *p;

	p = nbd_put16(data, NBD_INFO_BLOCK_SIZE);
	/* Clients take 1 for sectors of 512 bytes, and may then also send unaligned requests. */
	p = nbd_put32(p, blk_sector_size(c->env->blk) == XBD_BLOCK_SIZE ? XBD_BLOCK_SIZE : 1);
	p = nbd_put32(p, XBD_BLOCK_SIZE);
	nbd_put32(p, NBD_PAYLOAD_MAX);
	nbd_option_reply(c, opt, NBD_REP_INFO, data, sizeof(data));
}

static void reply_info_export(struct nbd_conn *c, uint32_t opt)
{
	uint8_t data[12], *p;

	p = nbd_put16(data, NBD_INFO_EXPORT);
	p = nbd_put64(p, blk_channel_resize(c->channel));
	nbd_put16(p, transmission_flags(c));
	nbd_option_reply(c, opt, NBD_REP_INFO, data, sizeof(data));
}

/* The information that a client may ask for besides that on the export; `wanted`: bit = type. */
static void reply_wanted_info(struct nbd_conn *c, uint32_t opt, uint32_t wanted)
{
	if (wanted & 1u << NBD_INFO_NAME)
		reply_info_text(c, opt, NBD_INFO_NAME, c->env->name);
	if (wanted & 1u << NBD_INFO_DESCRIPTION && c->env->description[0])
		reply_info_text(c, opt, NBD_INFO_DESCRIPTION, c->env->description);
	if (wanted & 1u << NBD_INFO_BLOCK_SIZE)
		reply_info_block_size(c, opt);
}

/* INFO and GO. u32 length of name, name, u16 number of information requests, each u16 */
void nbd_option_info(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	uint32_t name_len = len >= 6 ? nbd_get32(data) : 0, n, wanted = 0;

	if (len < 6 || name_len > len - 6) {
		nbd_option_reply_invalid(c, opt);
		return;
	}
	n = nbd_get16(data + 4 + name_len);
	if (len != 6 + name_len + 2 * n) {
		nbd_option_reply_invalid(c, opt);
		return;
	}
	if (!nbd_is_export_name(c, data + 4, name_len)) {
		nbd_option_refuse_name(c, opt);
		return;
	}
	for (uint32_t i = 0; i < n; i++) {
		uint32_t type = nbd_get16(data + 6 + name_len + 2 * i);

		wanted |= type < 16 ? 1u << type : 0;
	}
	reply_info_export(c, opt);
	reply_wanted_info(c, opt, wanted);
	nbd_option_reply(c, opt, NBD_REP_ACK, NULL, 0);
	if (opt == NBD_OPT_GO)
		nbd_finish_handshake(c);
}

/* STRUCTURED_REPLY and EXTENDED_HEADERS. The second includes the first, and cannot be undone. */
void nbd_option_headers(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	if (len) {
		nbd_option_reply_invalid(c, opt);
		return;
	}
	if (opt == NBD_OPT_STRUCTURED_REPLY && c->extended) {
		nbd_option_reply(c, opt, NBD_REP_ERR_EXTENDED, NULL, 0);
		return;
	}
	c->structured = true;
	c->extended = opt == NBD_OPT_EXTENDED_HEADERS;
	nbd_option_reply(c, opt, NBD_REP_ACK, NULL, 0);
}

/*
 * What was agreed before TLS is void: somebody between client and server may have changed it. For
 * the same reason bytes behind the option end the connection: no client sends any before it has
 * the reply.
 */
void nbd_option_starttls(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	if (c->tls == NBD_TLS_NONE) {
		nbd_option_reply_unknown(c, opt);
		return;
	}
	if (len || c->secure) {
		nbd_option_reply_invalid(c, opt);
		return;
	}
	if (nbd_input_bytes(c)) {
		NBD_COUNT(c, e_tls_injected);
		if (c->env->refused)
			c->env->refused(c->env, c, "unencrypted bytes follow its request for TLS");
		nbd_conn_kill(c);
		return;
	}
	c->structured = c->extended = false;
	c->ncontexts = 0;
	nbd_option_reply(c, opt, NBD_REP_ACK, NULL, 0);
	c->state = NBD_STARTTLS;
}
