/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/direct/direct.h"

#include "base/guard.h"
#include "base/minmax.h"
#include "engine/store/tag.h"

#define PAUSE_MIN_NS NS_MS /* a full queue of the disk is an error too */
#define PAUSE_MAX_NS (10 * NS_S)

#define LOAD(place) __atomic_load_n(&(place), __ATOMIC_ACQUIRE)

const char *direct_attach(struct direct_store *s, void *memory, uint64_t bytes,
			  const struct xbd_uuid *store)
{
	*s = (struct direct_store){0};
	if (bytes >= FMT_PAGE)
		s->head = *(const struct shared_head *)memory;
	if (s->head.layout != SHARED_LAYOUT || !s->head.frames ||
	    bytes < shared_bytes(s->head.frames))
		return "the node runs another version";
	if (!uuid_same_store(&s->head.store, store))
		return "the node has another store";
	s->tables = shared_lay_out(memory, s->head.frames);
	return NULL;
}

bool direct_is_paused(const struct direct_store *s)
{
	return LOAD(s->tables.head->is_paused);
}

/* Would the node admit the request now? The tables of a dead one are frozen, and outdated. */
static bool is_admitted(const struct direct_store *s, const struct xbd_send *request)
{
	const uint64_t gate = shared_gate(XBD_VER_EPOCH(request->ver), request->sender);

	return !GUARD(DIRECT_HOLDER, !(LOAD(s->tables.head->holder) & SHARED_HOLDER_MASK)) &&
	       !GUARD(DIRECT_GATE, LOAD(s->tables.gate[request->shard]) != gate);
}

static bool find_page(const struct shared_tables *t, uint64_t key, struct direct_page *out)
{
	const uint32_t *bucket = shared_bucket(t, key);

	for (uint32_t way = 0; way < SHARED_WAYS; way++) {
		out->frame = LOAD(bucket[way]) - 1;
		if (out->frame >= t->frames)
			continue;
		out->turn = LOAD(t->frame[out->frame].turn);
		if (out->turn % 2 && LOAD(t->frame[out->frame].key) == key)
			return true;
	}
	return false;
}

/* The entry may be torn: then direct_end() finds another turn. */
static bool add_block(const struct shared_head *h, const struct fmt_table *page, uint32_t entry,
		      uint32_t block, struct direct_read *r)
{
	const struct fmt_entry packed = *(const volatile struct fmt_entry *)&page->entry[entry];
	const struct entry e = entry_unpack(&packed, h->is_long ? LOAD(page->high[entry]) : 0);
	const uint64_t place = e.slot - h->slots_before - 1, offset = h->data_at + place * FMT_PAGE;
	struct direct_run *last = &r->run[r->runs ? r->runs - 1 : 0];

	if (place >= h->slots) /* also a hole, and a block that is marked as damaged */
		return false;
	r->ver[block] = e.ver;
	r->crc[block] = e.crc;
	if (r->runs && offset == last->offset + (uint64_t)last->count * FMT_PAGE) {
		last->count++;
		return true;
	}
	if (r->runs == DIRECT_RUNS)
		return false;
	r->run[r->runs++] = (struct direct_run){offset, block, 1};
	return true;
}

static bool look_up(const struct direct_store *s, struct direct_read *r)
{
	const uint32_t entries = s->head.is_long ? FMT_ENTRIES_LONG : FMT_ENTRIES_SHORT;
	const struct xbd_send *q = &r->request;

	r->runs = r->pages = 0;
	for (uint32_t i = 0; i < q->count;) {
		struct direct_page *p = &r->page[r->pages++];
		uint32_t page = (q->block + i) / entries, entry = (q->block + i) % entries;

		if (!find_page(&s->tables, shared_key(q->shard, page), p))
			return false;
		for (; i < q->count && entry < entries; i++, entry++)
			if (!add_block(&s->head, &s->tables.page[p->frame], entry, i, r))
				return false;
	}
	r->last_untagged = LOAD(s->tables.frame[r->page[0].frame].last_untagged);
	return true;
}

_Static_assert(XBD_OP_BLOCKS <= FMT_ENTRIES_LONG, "a read has two pages at most");

bool direct_begin(struct direct_store *s, uint64_t now_ns, const struct xbd_send *request,
		  struct direct_read *r)
{
	XBD_ASSERT(request->type == XBD_T_READ && !request->flags && !request->ver2);
	XBD_ASSERT(request->count && request->count <= XBD_OP_BLOCKS);
	r->request = *request;
	if (++s->unsampled < DIRECT_SAMPLE_READS && now_ns < s->sample_at &&
	    now_ns >= s->resume_at && !direct_is_paused(s) && is_admitted(s, request) &&
	    look_up(s, r))
		return true;
	s->unsampled = 0;
	s->sample_at = now_ns + DIRECT_SAMPLE_NS;
	return false;
}

uint32_t direct_fit(const struct direct_store *s, uint64_t offset, uint32_t bytes)
{
	const struct disk_limits *l = &s->tables.head->limits;
	const uint32_t boundary = LOAD(l->boundary);

	XBD_ASSERT(bytes);
	if (boundary)
		bytes = (uint32_t)min_u64(bytes, boundary - (offset + LOAD(l->phase)) % boundary);
	return (uint32_t)min_u64(bytes, LOAD(l->bytes) ?: bytes);
}

static bool is_unchanged(const struct direct_store *s, const struct direct_read *r)
{
	__atomic_thread_fence(__ATOMIC_ACQUIRE); /* the entries and the data were read before */
	for (uint32_t i = 0; i < r->pages; i++)
		if (GUARD(DIRECT_AGAIN,
			  LOAD(s->tables.frame[r->page[i].frame].turn) != r->page[i].turn))
			return false;
	return is_admitted(s, &r->request);
}

/* The coordinator verifies the result while it copies it. */
static void remove_tags(const struct direct_store *s, const struct direct_read *r, uint8_t *data)
{
	const uint64_t last_untagged = r->last_untagged;
	struct tag_key k = {s->head.seed, r->request.shard, r->request.block};

	for (uint32_t i = 0, n = r->request.count; i < n; i++, k.block++, data += FMT_PAGE) {
		k.ver = r->ver[i];
		if (!tag_is_absent(k, last_untagged, r->crc[i], data))
			tag_toggle(k, data);
	}
}

const struct xbd_send *direct_end(struct direct_store *s, uint64_t now_ns,
				  const struct direct_read *r, uint8_t *blocks, int err,
				  struct xbd_send *out)
{
	s->error = err;
	if (err) {
		if (now_ns >= s->resume_at) /* once for all reads that were in flight */
			s->pause_ns = backoff_next(s->pause_ns, PAUSE_MIN_NS, PAUSE_MAX_NS);
		s->resume_at = now_ns + s->pause_ns;
		return NULL;
	}
	s->pause_ns = 0;
	if (!is_unchanged(s, r))
		return NULL;
	remove_tags(s, r, blocks);
	*out = r->request;
	out->type = XBD_T_DATA;
	out->body = blocks;
	out->body_len = out->count * XBD_BLOCK_SIZE;
	out->crc = r->crc;
	out->vers = r->ver;
	return out;
}
