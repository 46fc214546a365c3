/* SPDX-License-Identifier: BSD-2-Clause */
/* A client's end of an NBD connection: commands to bytes, bytes to outcomes. */
#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "nbdc.h"

static const uint8_t command_of[] = {
	[CO_READ] = NBD_CMD_READ,   [CO_WRITE] = NBD_CMD_WRITE,
	[CO_TRIM] = NBD_CMD_TRIM,   [CO_ZERO] = NBD_CMD_WRITE_ZEROES,
	[CO_FLUSH] = NBD_CMD_FLUSH, [CO_MAP] = NBD_CMD_BLOCK_STATUS,
};

static uint32_t head_bytes(const struct nbdc *c)
{
	return c->extended ? NBD_EXT_BYTES : NBD_REQUEST_BYTES;
}

static void put_head(const struct nbdc *c, uint8_t *at, uint16_t flags, uint16_t cmd,
		     const struct ncmd *m, uint32_t len)
{
	at = nbd_put32(at, c->extended ? NBD_EXT_REQUEST_MAGIC : NBD_REQUEST_MAGIC);
	at = nbd_put16(at, flags);
	at = nbd_put16(at, cmd);
	at = nbd_put64(at, m ? m->handle : 0);
	at = nbd_put64(at, m ? m->r->offset : 0);
	if (c->extended)
		nbd_put64(at, len);
	else
		nbd_put32(at, len);
}

void nbdc_encode(struct nbdc *c, struct ncmd *m)
{
	struct prng *p = &c->side->h->sim->work;
	uint16_t cmd = command_of[m->r->kind], flags = 0;

	uint32_t len = m->r->len;

	if (cmd == NBD_CMD_BLOCK_STATUS && !c->structured)
		cmd = NBD_CMD_CACHE;
	if (cmd == NBD_CMD_BLOCK_STATUS && prng_percent(p, 70)) /* only its begin is looked at */
		len = prng_range(p, len, (uint32_t)(c->channel.ch.size - m->r->offset));
	if (cmd != NBD_CMD_CACHE && prng_percent(p, 30))
		flags |= NBD_F_FUA;
	if (cmd == NBD_CMD_READ && c->structured && prng_percent(p, 30))
		flags |= NBD_F_DF;
	if (cmd == NBD_CMD_WRITE_ZEROES && prng_percent(p, 50))
		flags |= NBD_F_NO_HOLE;
	if (cmd == NBD_CMD_WRITE && c->extended)
		flags |= NBD_F_PAYLOAD;
	put_head(c, m->head, flags, cmd, m, len);
}

void nbdc_end(struct nbdc *c, struct ncmd *m, int res)
{
	struct nbd_side *n = c->side;
	struct co_req *r = m->r;

	m->next = n->free;
	n->free = m;
	r->res = res;
	r->done(r);
	co_req_put(r);
}

static void option(struct nbdc *c, uint32_t opt, const char *name, bool query)
{
	uint32_t len = (uint32_t)strlen(name);
	uint8_t *start = c->wire + c->nwire, *at = start + NBD_OPT_BYTES;

	if (opt != NBD_OPT_STRUCTURED_REPLY && opt != NBD_OPT_EXTENDED_HEADERS) {
		at = nbd_put32(at, len);
		memcpy(at, name, len);
		at += len;
	}
	if (opt == NBD_OPT_GO)
		at = nbd_put16(at, 0);
	if (query) {
		at = nbd_put32(at, 1);
		at = nbd_put32(at, 15);
		memcpy(at, "base:allocation", 15);
		at += 15;
	}
	nbd_put64(start, NBD_OPT_MAGIC);
	nbd_put32(start + 8, opt);
	nbd_put32(start + 12, (uint32_t)(at - start) - NBD_OPT_BYTES);
	c->nwire = (uint32_t)(at - c->wire);
}

void nbdc_greeted(struct nbdc *c)
{
	nbd_put32(c->wire, NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	c->nwire = 4;
	if (c->structured) {
		option(c, c->extended ? NBD_OPT_EXTENDED_HEADERS : NBD_OPT_STRUCTURED_REPLY, "",
		       false);
		option(c, NBD_OPT_SET_META_CONTEXT, "vol", true);
	}
	option(c, NBD_OPT_GO, "vol", false);
	c->phase = NP_OPTIONS;
}

static void say_goodbye(struct nbdc *c)
{
	put_head(c, c->wire, 0, NBD_CMD_DISC, NULL, 0);
	c->wire_at = 0;
	c->nwire = head_bytes(c);
	c->disc = false;
}

size_t nbdc_give(struct nbdc *c, uint8_t *to, size_t max)
{
	bool sends = c->phase == NP_READY || c->phase == NP_LEAVING;
	size_t put = 0, n;

	if (c->disc && !c->queue && c->wire_at == c->nwire)
		say_goodbye(c);
	n = c->nwire - c->wire_at < max ? c->nwire - c->wire_at : max;
	memcpy(to, c->wire + c->wire_at, n);
	c->wire_at += (uint32_t)n;
	for (put = n; put < max && sends && c->queue; put += n) {
		struct ncmd *m = c->queue;
		const struct co_req *r = m->r;
		const uint8_t *from = m->head + m->sent;
		uint32_t head = head_bytes(c), total = head + (r->kind == CO_WRITE ? r->len : 0);

		n = head - m->sent;
		if (m->sent >= head) {
			from = r->buf + r->offset % XBD_BLOCK_SIZE + m->sent - head;
			n = total - m->sent;
		}
		n = n < max - put ? n : max - put;
		memcpy(to + put, from, n);
		m->sent += (uint32_t)n;
		if (m->sent < total)
			continue;
		c->queue = m->next;
		if (!c->queue)
			c->queue_tail = &c->queue;
		m->next = c->flight;
		c->flight = m;
	}
	return put;
}

static struct ncmd *find(struct nbdc *c, uint64_t handle)
{
	for (struct ncmd *m = c->flight; m; m = m->next)
		if (m->handle == handle)
			return m;
	sim_fail(c->side->h->sim, "NBD: a reply to no command, handle %#lx", (unsigned long)handle);
}

static void answered(struct nbdc *c, struct ncmd *m, uint32_t error)
{
	struct ncmd **at = &c->flight;

	while (*at != m)
		at = &(*at)->next;
	*at = m->next;
	if (m->r->kind == CO_MAP && !c->structured)
		memset(m->r->buf, 0, m->r->len / XBD_BLOCK_SIZE);
	nbdc_end(c, m, error == NBD_ESHUTDOWN ? -XBD_EFENCED : -(int)error);
}

static void take_data(struct nbdc *c, struct ncmd *m, uint64_t offset, const uint8_t *p, uint32_t n)
{
	const struct co_req *r = m->r;

	if (r->kind != CO_READ || offset < r->offset || offset + n > r->offset + r->len)
		sim_fail(c->side->h->sim, "NBD: data that was not asked for");
	memcpy(r->buf + r->offset % XBD_BLOCK_SIZE + (offset - r->offset), p, n);
}

static void take_extents(struct nbdc *c, struct ncmd *m, const uint8_t *p, uint32_t n)
{
	uint32_t blocks = m->r->len / XBD_BLOCK_SIZE, at = 0, unit = c->extended ? 16 : 8;

	memset(m->r->buf, 0, blocks);
	for (uint32_t i = unit / 2; i + unit <= n; i += unit) {
		uint64_t len = c->extended ? nbd_get64(p + i) : nbd_get32(p + i);
		uint32_t flags = nbd_get32(p + i + unit - 4);

		for (len /= XBD_BLOCK_SIZE; len && at < blocks; len--)
			m->r->buf[at++] = flags & NBD_STATE_ZERO ? CO_MAP_ZERO : 0;
	}
}

static void take_chunk(struct nbdc *c, const uint8_t *p, uint32_t len)
{
	uint16_t flags = nbd_get16(p + 4), type = nbd_get16(p + 6);
	struct ncmd *m = find(c, nbd_get64(p + 8));
	uint32_t error = 0;

	p += c->extended ? NBD_EXT_BYTES : NBD_CHUNK_BYTES;
	if (type == NBD_CHUNK_OFFSET_DATA)
		take_data(c, m, nbd_get64(p), p + 8, len - 8);
	else if (type == (c->extended ? NBD_CHUNK_STATUS_EXT : NBD_CHUNK_BLOCK_STATUS))
		take_extents(c, m, p, len);
	else if (type == NBD_CHUNK_ERROR)
		error = nbd_get32(p);
	if (flags & NBD_CHUNK_DONE)
		answered(c, m, error);
}

static uint32_t parse_extended(struct nbdc *c, const uint8_t *p)
{
	uint32_t len;

	if (c->have < NBD_EXT_BYTES)
		return NBD_EXT_BYTES;
	len = (uint32_t)nbd_get64(p + 24);
	if (nbd_get32(p) != NBD_EXT_CHUNK_MAGIC ||
	    nbd_get64(p + 16) != find(c, nbd_get64(p + 8))->r->offset)
		sim_fail(c->side->h->sim, "NBD: bad extended header of a reply");
	if (c->have < NBD_EXT_BYTES + len)
		return NBD_EXT_BYTES + len;
	take_chunk(c, p, len);
	return 0;
}

/* What is in c->in is all that was asked for: use it, or say how much there has to be. */
static uint32_t parse(struct nbdc *c)
{
	const uint8_t *p = c->in;
	uint32_t len;

	if (c->phase == NP_GREETING) {
		nbdc_greeted(c);
		return 0;
	}
	if (c->phase == NP_OPTIONS) {
		len = NBD_REP_BYTES + nbd_get32(p + 16);
		if (c->have < len)
			return len;
		if (nbd_get32(p + 12) & 0x80000000u)
			sim_fail(c->side->h->sim, "NBD: option %u refused", nbd_get32(p + 8));
		if (nbd_get32(p + 8) == NBD_OPT_GO && nbd_get32(p + 12) == NBD_REP_ACK)
			c->phase = NP_READY;
		return 0;
	}
	if (c->extended)
		return parse_extended(c, p);
	if (nbd_get32(p) == NBD_SIMPLE_MAGIC) {
		struct ncmd *m = find(c, nbd_get64(p + 8));
		uint32_t error = nbd_get32(p + 4);

		len = NBD_SIMPLE_BYTES + (m->r->kind == CO_READ && !error ? m->r->len : 0);
		if (c->have < len)
			return len;
		if (len > NBD_SIMPLE_BYTES)
			take_data(c, m, m->r->offset, p + NBD_SIMPLE_BYTES, m->r->len);
		answered(c, m, error);
		return 0;
	}
	if (nbd_get32(p) != NBD_CHUNK_MAGIC || !c->structured)
		sim_fail(c->side->h->sim, "NBD: bad magic of a reply");
	if (c->have < NBD_CHUNK_BYTES)
		return NBD_CHUNK_BYTES;
	len = nbd_get32(p + 16);
	if (c->have < NBD_CHUNK_BYTES + len)
		return NBD_CHUNK_BYTES + len;
	take_chunk(c, p, len);
	return 0;
}

void nbdc_take(struct nbdc *c, const uint8_t *p, size_t n)
{
	while (n) {
		uint32_t part = c->need - c->have < n ? c->need - c->have : (uint32_t)n;

		XBD_ASSERT(c->have + part <= NBDC_IN);
		memcpy(c->in + c->have, p, part);
		c->have += part;
		p += part;
		n -= part;
		if (c->have < c->need)
			return;
		c->need = parse(c);
		if (c->need)
			continue;
		c->have = 0;
		c->need = c->phase == NP_OPTIONS ? NBD_REP_BYTES : NBD_SIMPLE_BYTES;
	}
}
