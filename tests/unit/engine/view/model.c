/* SPDX-License-Identifier: BSD-2-Clause */
#include "model.h"

#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "engine/core/record.h"

#define PARENT_BLOCKS 16001u

static const uint32_t shard_blocks[] = {[PARENT] = 6400, [CLONE] = 20480};
static struct xbd_keyring keys;

uint32_t model_random(struct model *m, uint32_t below)
{
	m->random = m->random * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(m->random >> 33) % below;
}

int model_setup(void **state)
{
	struct model *m = *state = calloc(1, sizeof(*m));

	codec_keyring_public(&keys);
	m->live.blocks = PARENT_BLOCKS;
	m->live.base = VIEW_NO_BASE;
	m->now = NS_HOUR;
	m->frag_len = XBD_FRAG_MAX;
	for (uint16_t i = 0; i < PACKETS; i++)
		m->order[i] = i;
	for (unsigned i = 0; i < NODES; i++)
		m->node[i].delay_ns = 200 * NS_US;
	for (uint8_t v = 0; v < 2; v++) {
		for (uint32_t i = 0; i < SHARDS; i++)
			m->shards[v][i] = (struct view_shard){
				v * SHARDS + i,
				{2 * v, XBD_SLOT_NONE, 2 * v + 1, 2 * v + 2, XBD_SLOT_NONE}};
		m->cfg.volume[v] = (struct view_volume){
			{{(uint8_t)(v + 1)}}, shard_blocks[v], SHARDS, m->shards[v]};
	}
	m->cfg.nvolumes = 2;
	return 0;
}

int model_teardown(void **state)
{
	struct model *m = *state;

	assert_true(!m->view || view_is_idle(m->view));
	view_free(m->view);
	free(m);
	return 0;
}

/* ---- history ---- */

void model_write(struct model *m, uint32_t block, uint32_t count, bool zeroes)
{
	m->ver++;
	for (uint32_t b = block; b < block + count && b < m->live.blocks; b++)
		m->live.stored[b] = m->live.truth[b] =
			(struct stored){m->ver, zeroes ? 0 : 1 + model_random(m, 1u << 30)};
}

uint32_t model_snapshot(struct model *m)
{
	assert_true(m->nsnapshots < SNAPSHOTS);
	m->live.cut = ++m->ver;
	m->snapshot[m->nsnapshots] = m->live;
	return m->nsnapshots++;
}

void model_roll_back(struct model *m, uint32_t snapshot)
{
	memcpy(m->live.truth, m->snapshot[snapshot].truth, sizeof(m->live.truth));
	m->live.base = snapshot;
	m->live.upto = m->ver;
}

void model_clone(struct model *m, uint32_t snapshot)
{
	model_roll_back(m, snapshot);
	memset(m->live.stored, 0, sizeof(m->live.stored));
	m->live.volume = CLONE;
	m->live.blocks = BLOCKS;
	m->live.upto = 0;
}

void model_flatten(struct model *m)
{
	for (uint32_t b = 0; b < m->live.blocks; b++)
		if (m->live.stored[b].content != m->live.truth[b].content)
			m->live.stored[b] = (struct stored){++m->ver, m->live.truth[b].content};
	memcpy(m->live.truth, m->live.stored, sizeof(m->live.truth));
	m->live.base = VIEW_NO_BASE;
}

/* ---- stores ---- */

static void fill_block(uint8_t *data, uint32_t content)
{
	memset(data, (uint8_t)content, XBD_BLOCK_SIZE);
	memcpy(data + XBD_BLOCK_SIZE - sizeof(content), &content, sizeof(content));
}

static void reply(struct model *m, uint32_t node, const struct xbd_send *s)
{
	struct codec_iter it;
	const uint8_t *body;
	struct xbd_hdr h;
	uint32_t len;

	codec_begin(&it, s, &keys, m->frag_len);
	while (codec_next(&it, &h, &body, &len)) {
		struct packet *p = &m->packet[m->order[m->npackets]];

		if (model_random(m, 100) < m->loss_percent || m->npackets == PACKETS - 1)
			continue;
		m->npackets++;
		p->at = m->now + m->node[node].delay_ns;
		p->node = node;
		p->h = h;
		if (len)
			memcpy(p->body, body, len);
		p->body[7] ^= m->node[node].corrupts && h.nfrag;
	}
}

static struct stored find_stored(const struct image *im, uint32_t shard, uint32_t block)
{
	uint32_t at = shard % SHARDS * shard_blocks[im->volume] + block;

	return at < im->blocks ? im->stored[at] : (struct stored){0};
}

static bool is_unlisted(const struct model *m, uint32_t node, const struct image *im,
			uint32_t block)
{
	return im->volume == CLONE && block < 64 && m->node[node].unlisted >> block & 1;
}

static void send_blocks(struct model *m, uint32_t node, const struct image *im, struct xbd_send r)
{
	uint8_t data[XBD_BLOCK_SIZE];

	m->node[node].peeks++;
	for (uint32_t end = r.block + r.count; r.block < end; r.block++) {
		struct stored b = find_stored(im, r.shard, r.block);
		bool is_bad = (r.block && r.block == m->node[node].bad_block) ||
			      is_unlisted(m, node, im, r.block);
		uint64_t ver = r.ver2 = b.ver;
		struct xbd_send s = r;
		uint32_t crc;

		fill_block(data, b.content);
		crc = crc32c_block(r.shard, r.block, b.ver, data);
		s.count = 1;
		s.commit = 1;
		if (is_bad || !b.content) {
			s.flags = is_bad ? XBD_F_BAD : XBD_F_ZERO;
		} else {
			s.body = data;
			s.body_len = sizeof(data);
			s.crc = &crc;
			s.vers = &ver;
		}
		reply(m, node, &s);
	}
}

static void send_list(struct model *m, uint32_t node, const struct image *im, struct xbd_send r)
{
	struct xbd_list_entry list[XBD_REGION_BLOCKS];

	for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++) {
		struct stored b = find_stored(im, r.shard, r.block + i);

		list[i] = (struct xbd_list_entry){b.ver, b.content, b.content ? 0 : XBD_F_TRIM};
		if (is_unlisted(m, node, im, r.block + i))
			list[i] = (struct xbd_list_entry){.flags = XBD_F_BAD};
	}
	r.body = list;
	r.body_len = sizeof(list);
	reply(m, node, &r);
}

static void send_regions(struct model *m, uint32_t node, const struct image *im, uint64_t since,
			 struct xbd_send r)
{
	bool asks_data = r.count == XBD_REGIONS_DATA && node; /* node 0 is of an older release */
	uint32_t regions[XBD_REGIONS_MAX];

	r.count = 0;
	for (uint32_t k = r.block; k < shard_blocks[im->volume] / XBD_REGION_BLOCKS; k++) {
		unsigned found = 0;

		for (uint32_t i = 0; i < XBD_REGION_BLOCKS; i++) {
			struct stored b = find_stored(im, r.shard, k * XBD_REGION_BLOCKS + i);

			found += asks_data ? b.content != 0 : b.ver > since;
		}
		if (!found)
			continue;
		if (r.count == XBD_REGIONS_MAX) {
			r.flags = XBD_F_MORE;
			break;
		}
		regions[r.count++] =
			k | (asks_data && found == XBD_REGION_BLOCKS ? XBD_REGION_FULL : 0);
	}
	r.body = regions;
	r.body_len = r.count * 4u;
	reply(m, node, &r);
}

static void serve(void *ctx, uint32_t node, const struct xbd_send *s)
{
	static const uint8_t answers[] = {[XBD_T_VIEW] = XBD_T_VIEW_R,
					  [XBD_T_PEEK] = XBD_T_DATA,
					  [XBD_T_PEEK_LIST] = XBD_T_LIST_R,
					  [XBD_T_PEEK_REGIONS] = XBD_T_REGIONS_R};
	struct model *m = ctx;
	bool is_regions = s->type == XBD_T_PEEK_REGIONS;
	uint64_t cut = is_regions ? s->ver : s->ver2;
	uint64_t ticket = cut << 32 | s->shard << 16 | node << 8 | m->node[node].start;
	struct xbd_send r = {.type = answers[s->type],
			     .status = m->node[node].status,
			     .shard = s->shard,
			     .block = s->block,
			     .count = s->count,
			     .stamp = s->stamp,
			     .ver = is_regions ? s->stamp : s->ver};
	const struct image *im = m->snapshot;

	while (im->cut != cut)
		assert_true(++im < m->snapshot + m->nsnapshots);
	assert_int_equal(s->shard / SHARDS, im->volume);
	if (m->node[node].dead || model_random(m, 100) < m->loss_percent)
		return;
	if (s->type == XBD_T_VIEW) {
		assert_int_equal(s->commit, rec_volume_tag(&m->cfg.volume[im->volume].uuid));
		r.ver2 = cut;
		r.commit = ticket;
	} else if (!r.status && s->commit != ticket) {
		r.status = XBD_S_INVALID;
	}
	if (r.status && is_regions)
		r.count = 0;
	if (r.status || s->type == XBD_T_VIEW)
		reply(m, node, &r);
	else if (is_regions)
		send_regions(m, node, im, s->ver2, r);
	else if (s->type == XBD_T_PEEK)
		send_blocks(m, node, im, r);
	else
		send_list(m, node, im, r);
}

/* ---- the reader ---- */

static void decrypt(void *ctx, uint64_t block, uint8_t *data)
{
	((struct model *)ctx)->decrypted++;
	data[0] ^= (uint8_t)(block | 1);
}

static void look_up(void *ctx)
{
	((struct model *)ctx)->look_ups++;
}

uint16_t model_index(const struct model *m, uint32_t snapshot)
{
	return (uint16_t)(snapshot == m->reads ? 0 : snapshot ? snapshot : m->reads);
}

void model_open(struct model *m, uint32_t snapshot)
{
	const struct view_effects effects = {serve, m->decrypts ? decrypt : NULL, look_up};
	uint64_t cut[SNAPSHOTS][SHARDS], upto[SNAPSHOTS][SHARDS];
	struct view_snapshot all[SNAPSHOTS];
	struct view_config cfg = m->cfg;

	m->reads = snapshot;
	for (uint32_t i = 0; i < m->nsnapshots; i++) {
		const struct image *im = &m->snapshot[i];

		for (unsigned k = 0; k < SHARDS; k++) {
			cut[i][k] = im->cut;
			upto[i][k] = im->upto;
		}
		all[model_index(m, i)] = (struct view_snapshot){
			.size = (uint64_t)im->blocks * XBD_BLOCK_SIZE,
			.volume = im->volume,
			.nshards = im->blocks / shard_blocks[im->volume] + 1,
			.base = im->base == VIEW_NO_BASE ? im->base : model_index(m, im->base),
			.cut = cut[i],
			.upto = upto[i]};
	}
	cfg.snapshot = all;
	cfg.nsnapshots = m->nsnapshots;
	cfg.seed = model_random(m, 1u << 30);
	view_free(m->view);
	m->view = view_new(&cfg, &effects, m);
	assert_non_null(m->view);
}

static void handle_done(struct co_req *req)
{
	((struct model *)req->owner)->pending--;
}

void model_submit(struct model *m, struct co_req *req)
{
	req->refs = 1;
	req->owner = m;
	req->done = handle_done;
	m->pending++;
	view_submit(m->view, m->now, req);
}

/* Returns when the next packet arrives. */
static uint64_t deliver(struct model *m)
{
	uint64_t next = UINT64_MAX;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < m->npackets; i++) {
		uint16_t at = m->order[i];
		const struct packet *p = &m->packet[at];
		struct xbd_msg msg;

		if (p->at > m->now) {
			next = min_u64(next, p->at);
			m->order[i] = m->order[kept];
			m->order[kept++] = at;
			continue;
		}
		assert_int_equal(
			codec_decode(&msg, &p->h, sizeof(p->h) + p->h.len, &keys, XBD_SIDE_CLIENT),
			XBD_V_ACCEPTED);
		assert_true(view_is_reply(&msg.h));
		view_receive(m->view, m->now, p->node, &msg);
	}
	m->npackets = kept;
	return next;
}

void model_run(struct model *m, uint64_t ns)
{
	for (uint64_t end = m->now + ns; m->pending && m->now < end;) {
		uint64_t next;

		view_tick(m->view, m->now);
		next = deliver(m);
		next = min_u64(next, view_deadline(m->view));
		if (m->pending)
			m->now = clamp_u64(next, m->now + 1, end);
	}
}

void model_check(const struct model *m, const struct co_req *req)
{
	uint64_t first = req->offset / XBD_BLOCK_SIZE;
	uint8_t data[XBD_BLOCK_SIZE];

	assert_int_equal(req->res, 0);
	for (size_t i = 0; i < req->len / XBD_BLOCK_SIZE; i++) {
		uint32_t content = m->snapshot[m->reads].truth[first + i].content;

		fill_block(data, content);
		if (content && m->decrypts)
			data[0] ^= (uint8_t)((first + i) | 1);
		assert_int_equal(memcmp(req->buf + i * XBD_BLOCK_SIZE, data, sizeof(data)), 0);
		assert_int_equal(view_zero_blocks(req) >> i & 1, !content);
	}
}

int model_read(struct model *m, uint32_t block, uint32_t count)
{
	static uint8_t buf[CO_CHUNK];
	struct co_req req = {.kind = CO_READ,
			     .offset = (uint64_t)block * XBD_BLOCK_SIZE,
			     .len = count * XBD_BLOCK_SIZE,
			     .buf = buf};

	memset(buf, 0xee, req.len);
	model_submit(m, &req);
	model_run(m, 60 * NS_S);
	assert_int_equal(m->pending, 0);
	assert_int_equal(req.refs, 1);
	if (!req.res)
		model_check(m, &req);
	return req.res;
}
