/* SPDX-License-Identifier: BSD-2-Clause */
/* The handshake: greeting, the client's flags, and options until one of them ends it. */
#include "serve/frontend/nbd/conn_private.h"

/* No reply to one option is longer than this. */
#define REPLY_BYTES_MAX 1024u

typedef void option_fn(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len);

static option_fn *const handlers[] = {
#define X(name, value, handler) [value] = nbd_option_##handler,
	NBD_OPTIONS(X)
#undef X
};

void nbd_greet(struct nbd_conn *c)
{
	uint8_t *p = nbd_text_append(c, NBD_GREETING_BYTES);

	p = nbd_put64(p, NBD_MAGIC);
	p = nbd_put64(p, NBD_OPT_MAGIC);
	nbd_put16(p, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
}

enum nbd_step nbd_step_greet(struct nbd_conn *c)
{
	uint32_t flags;

	if (nbd_input_bytes(c) < 4)
		return NBD_MORE;
	flags = nbd_get32(c->in + c->in_head);
	c->in_head += 4;
	if (flags & ~(NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES)) {
		NBD_COUNT(c, e_handshake_flags);
		nbd_conn_kill(c);
		return NBD_AGAIN;
	}
	c->fixed = flags & NBD_FIXED_NEWSTYLE;
	c->no_zeroes = flags & NBD_NO_ZEROES;
	c->state = NBD_OPTION;
	return NBD_AGAIN;
}

/* Refuse an option that comes without TLS where TLS is required: it is told nothing of the volume.
 */
static bool refuse_without_tls(struct nbd_conn *c, uint32_t opt)
{
	static const char text[] = "this server requires TLS";

	if (c->tls != NBD_TLS_REQUIRED || c->secure || opt == NBD_OPT_STARTTLS ||
	    opt == NBD_OPT_ABORT)
		return false;
	NBD_COUNT(c, e_tls_required);
	if (c->env->refused)
		c->env->refused(c->env, c, "it does not use TLS, which this server requires");
	if (opt == NBD_OPT_EXPORT_NAME)
		nbd_conn_kill(c); /* the protocol has no error reply to this option */
	else
		nbd_option_reply(c, opt, NBD_REP_ERR_TLS_REQD, text, sizeof(text) - 1);
	return true;
}

static void handle_option(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	if (refuse_without_tls(c, opt))
		return;
	if (opt < sizeof(handlers) / sizeof(handlers[0]) && handlers[opt])
		handlers[opt](c, opt, data, len);
	else
		nbd_option_reply_unknown(c, opt);
}

/* End the connection if nothing that follows this header would make sense. */
static bool kill_if_garbage(struct nbd_conn *c, const uint8_t *header)
{
	if (nbd_get64(header) != NBD_OPT_MAGIC)
		NBD_COUNT(c, e_option_magic);
	else if (!c->fixed && nbd_get32(header + 8) != NBD_OPT_EXPORT_NAME)
		NBD_COUNT(c, e_option_fixed);
	else if (nbd_get32(header + 12) > NBD_OPT_SKIP_MAX)
		NBD_COUNT(c, e_option_size);
	else if (c->options >= NBD_OPTS_MAX)
		NBD_COUNT(c, e_option_count);
	else
		return false;
	nbd_conn_kill(c);
	return true;
}

/* u64 magic, u32 option, u32 length, data */
enum nbd_step nbd_step_option(struct nbd_conn *c)
{
	const uint8_t *header = c->in + c->in_head;
	uint32_t opt, len;

	if (nbd_input_bytes(c) < NBD_OPT_BYTES)
		return NBD_MORE;
	if (kill_if_garbage(c, header))
		return NBD_AGAIN;
	opt = nbd_get32(header + 8);
	len = nbd_get32(header + 12);
	if (NBD_TEXT_BYTES - c->text_piece.body_len < REPLY_BYTES_MAX)
		return NBD_STALL;
	if (len > NBD_OPT_DATA_MAX) {
		NBD_COUNT(c, e_option_size);
		c->options++;
		c->in_head += NBD_OPT_BYTES;
		c->skipped_option = opt;
		c->skip = len;
		c->state = NBD_OPTION_SKIP;
		return NBD_AGAIN;
	}
	if (nbd_input_bytes(c) < NBD_OPT_BYTES + len)
		return NBD_MORE;
	c->options++;
	c->in_head += NBD_OPT_BYTES + len;
	handle_option(c, opt, header + NBD_OPT_BYTES, len);
	if (c->next_listed) { /* the rest of its replies follows when these have been sent */
		c->options--;
		c->in_head -= NBD_OPT_BYTES + len;
	}
	return NBD_AGAIN;
}

/* An option that is too long: refused once all of it has gone by. */
enum nbd_step nbd_step_option_skip(struct nbd_conn *c)
{
	uint32_t opt = c->skipped_option;

	if (!nbd_input_skip(c))
		return NBD_MORE;
	if (refuse_without_tls(c, opt)) {
		c->state = c->state == NBD_DEAD ? NBD_DEAD : NBD_OPTION;
		return NBD_AGAIN;
	}
	if (opt == NBD_OPT_EXPORT_NAME) {
		NBD_COUNT(c, e_export_name);
		nbd_conn_kill(c);
		return NBD_AGAIN;
	}
	if (opt == NBD_OPT_SET_META_CONTEXT)
		c->ncontexts = 0;
	nbd_option_reply(c, opt, NBD_REP_ERR_TOO_BIG, NULL, 0);
	c->state = NBD_OPTION;
	return NBD_AGAIN;
}
