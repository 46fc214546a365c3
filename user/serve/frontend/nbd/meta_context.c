/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The options LIST_META_CONTEXT and SET_META_CONTEXT. The contexts are base:allocation and, for a
 * snapshot, qemu:dirty-bitmap:NAME of each older one.
 */
#include <stdio.h>

#include "serve/frontend/nbd/conn_private.h"

#define CONTEXT_NAME_MAX 128u

struct cursor {
	const uint8_t *p;
	uint32_t left;
};

/* u32 length and that many bytes. False if there are not so many. */
static bool take_string(struct cursor *in, const uint8_t **s, uint32_t *len)
{
	if (in->left < 4)
		return false;
	*len = nbd_get32(in->p);
	if (*len > in->left - 4)
		return false;
	*s = in->p + 4;
	in->p += 4 + *len;
	in->left -= 4 + *len;
	return true;
}

static bool are_queries_valid(struct cursor in, uint32_t n)
{
	const uint8_t *s;
	uint32_t len;

	while (n-- > 0)
		if (!take_string(&in, &s, &len))
			return false;
	return in.left == 0;
}

/* All contexts that begin alike can be listed by a query that ends with a colon, but not set. */
static bool is_selected(struct cursor in, const char *name, bool list)
{
	size_t name_len = strlen(name);
	const uint8_t *s;
	uint32_t len;

	if (list && !in.left)
		return true;
	while (take_string(&in, &s, &len))
		if (len && len <= name_len && !memcmp(s, name, len) &&
		    (len == name_len || (list && s[len - 1] == ':')))
			return true;
	return false;
}

/* False: there is no such context, nor any further one. A gap has the name "". */
static bool name_context(const struct nbd_conn *c, uint32_t older, char name[CONTEXT_NAME_MAX])
{
	const char *snapshot = older ? blk_older_name(c->env->blk, older) : "base:allocation";

	if (snapshot)
		snprintf(name, CONTEXT_NAME_MAX, "%s%s",
			 older && *snapshot ? "qemu:dirty-bitmap:" : "", snapshot);
	return snapshot;
}

/* Leaves c->next_listed above 0 if the output has no space for all of them. */
static void reply_contexts(struct nbd_conn *c, uint32_t opt, struct cursor queries)
{
	bool set = opt == NBD_OPT_SET_META_CONTEXT;
	uint8_t data[4 + CONTEXT_NAME_MAX];
	char *name = (char *)data + 4;

	for (uint32_t i = c->next_listed; name_context(c, i, name); i++) {
		if (!*name || !is_selected(queries, name, !set))
			continue;
		if (set && c->ncontexts == NBD_CONTEXTS_MAX)
			break;
		c->next_listed = i;
		if (NBD_TEXT_BYTES - c->text_piece.body_len < 2 * NBD_REP_BYTES + sizeof(data))
			return;
		if (set)
			c->context[c->ncontexts++] = (struct nbd_context){(uint16_t)i, (uint16_t)i};
		nbd_put32(data, set ? NBD_CONTEXT_ID + i : 0);
		nbd_option_reply(c, opt, NBD_REP_META_CONTEXT, data, 4 + (uint32_t)strlen(name));
	}
	c->next_listed = 0;
	nbd_option_reply(c, opt, NBD_REP_ACK, NULL, 0);
}

/* u32 length of export name, name, u32 number of queries, each u32 length and text */
void nbd_option_meta_context(struct nbd_conn *c, uint32_t opt, const uint8_t *data, uint32_t len)
{
	struct cursor in = {data, len};
	const uint8_t *name;
	uint32_t name_len, n;

	if (opt == NBD_OPT_SET_META_CONTEXT && !c->next_listed)
		c->ncontexts = 0;
	if (!c->structured || !take_string(&in, &name, &name_len) || in.left < 4) {
		nbd_option_reply_invalid(c, opt);
		return;
	}
	n = nbd_get32(in.p);
	in.p += 4;
	in.left -= 4;
	if (!are_queries_valid(in, n)) {
		nbd_option_reply_invalid(c, opt);
		return;
	}
	if (!nbd_is_export_name(c, name, name_len)) {
		nbd_option_refuse_name(c, opt);
		return;
	}
	reply_contexts(c, opt, in);
}
