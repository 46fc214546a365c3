/* SPDX-License-Identifier: BSD-2-Clause */
#include "memory.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"

#define BLOCK XBD_BLOCK_SIZE

static uint64_t count_blocks(const struct memory *m)
{
	return (m->size + BLOCK - 1) / BLOCK;
}

static void *map_memory(size_t bytes)
{
	return mmap(NULL, bytes, PROT_READ | PROT_WRITE,
		    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
}

int memory_init(struct memory *m, uint64_t size, size_t queue_max)
{
	memset(m, 0, sizeof(*m));
	m->size = size;
	m->max = queue_max;
	m->seed = 1;
	m->data = map_memory(count_blocks(m) * BLOCK + BLOCK);
	m->state = map_memory(count_blocks(m) + 1);
	m->queue = calloc(queue_max, sizeof(*m->queue));
	m->linger = calloc(queue_max, sizeof(*m->linger));
	if (m->data == MAP_FAILED || m->state == MAP_FAILED || !m->queue || !m->linger)
		return -ENOMEM;
	memset(m->state, CO_MAP_ZERO | CO_MAP_HOLE, count_blocks(m));
	return 0;
}

int memory_attach(struct memory *m, struct blk *b, struct blk_config cfg)
{
	cfg.size = cfg.size ? cfg.size : m->size;
	cfg.now_ns = cfg.now_ns ? cfg.now_ns : &m->now_ns;
	cfg.pages = &system_pages;
	cfg.submit = memory_submit;
	cfg.ctx = m;
	return blk_init(b, &cfg);
}

void memory_free(struct memory *m)
{
	munmap(m->data, count_blocks(m) * BLOCK + BLOCK);
	munmap(m->state, count_blocks(m) + 1);
	free(m->queue);
	free(m->linger);
}

void memory_idle(struct blk *b, uint64_t *now_ns)
{
	for (blk_run(b); b->pool.touched_bytes; blk_run(b))
		*now_ns = blk_deadline(b);
}

size_t memory_count_resident(void *at, size_t bytes)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE), n = 0;
	unsigned char is_there;

	for (size_t done = 0; done < bytes; done += page) {
		XBD_ASSERT(!mincore((char *)at + done, 1, &is_there));
		n += is_there & 1;
	}
	return n * page;
}

uint64_t memory_random(struct memory *m)
{
	m->seed ^= m->seed << 13;
	m->seed ^= m->seed >> 7;
	m->seed ^= m->seed << 17;
	return m->seed;
}

/* The promises of request.h. */
static void check_request(const struct memory *m, const struct co_req *req)
{
	uint64_t end = req->offset + req->len;
	uint64_t unit = req->kind == CO_TRIM || req->kind == CO_ZERO ? CO_RANGE : CO_CHUNK;

	XBD_ASSERT(req->refs == 1 && req->done && req->release && req->kind <= CO_EXTENTS);
	if (req->kind == CO_FLUSH) {
		XBD_ASSERT(req->len == 0 && !req->buf);
		return;
	}
	XBD_ASSERT(req->len > 0 && end > req->offset);
	if (req->kind == CO_MAP || req->kind == CO_EXTENTS) {
		XBD_ASSERT(req->offset % BLOCK == 0 && req->len % BLOCK == 0);
		XBD_ASSERT(end <= count_blocks(m) * BLOCK);
	} else {
		XBD_ASSERT(end <= m->size);
	}
	if (req->kind == CO_EXTENTS)
		return;
	XBD_ASSERT(req->offset / unit == (end - 1) / unit);
	if (unit == CO_RANGE)
		XBD_ASSERT(req->offset % BLOCK == 0 && req->len % BLOCK == 0 && !req->buf);
	else
		XBD_ASSERT(req->buf && (uintptr_t)req->buf % BLOCK == 0);
}

void memory_submit(void *ctx, struct co_req *req)
{
	struct memory *m = ctx;

	check_request(m, req);
	XBD_ASSERT(m->n < m->max);
	req->refs++;
	m->by_kind[req->kind]++;
	m->queue[m->n++] = req;
}

static void mark_blocks(struct memory *m, const struct co_req *req, uint8_t state)
{
	for (uint64_t b = req->offset / BLOCK; b * BLOCK < req->offset + req->len; b++)
		m->state[b] = state;
}

static bool is_uniform(struct memory *m, uint64_t from, uint64_t to)
{
	return !memcmp(m->state + from, m->state + from + 1, to - from - 1) &&
	       (m->exact || memory_random(m) % 4) &&
	       (to * BLOCK <= m->fail_from || from * BLOCK >= m->fail_to);
}

/* By regions, like the coordinator. */
static void list_extents(struct memory *m, const struct co_req *req)
{
	uint64_t at = req->offset / BLOCK, end = at + req->len / BLOCK;
	uint32_t n = 0, max = m->exact ? CO_RUNS : 1 + memory_random(m) % CO_RUNS;
	struct co_run *run = (struct co_run *)req->buf;

	while (at < end) {
		uint64_t next = (at / XBD_REGION_BLOCKS + 1) * XBD_REGION_BLOCKS;
		uint32_t state = CO_MAP_ASK;

		next = next < end ? next : end;
		if (req->older) /* since snapshot n, region n has changed */
			state = at / XBD_REGION_BLOCKS == req->older ? CO_MAP_CHANGED : 0;
		else if (is_uniform(m, at, next))
			state = m->state[at];
		if (!n || run[n - 1].state != state) {
			if (n == max)
				break;
			run[n++] = (struct co_run){0, state};
		}
		run[n - 1].blocks += (uint32_t)(next - at);
		at = next;
	}
	if (n < CO_RUNS)
		run[n].blocks = 0;
}

/* As direct reads do, which leave other bytes in the buffer. */
static void deliver_some(struct co_req *req)
{
	for (uint32_t i = 0; req->deliver && i < req->len / XBD_BLOCK_SIZE; i++) {
		uint8_t *block = req->buf + (size_t)i * XBD_BLOCK_SIZE;

		if (!((req->offset / XBD_BLOCK_SIZE + i) % 3))
			continue;
		req->deliver(req, i, block);
		req->delivered |= 1u << i;
		memset(block, 0xdd, XBD_BLOCK_SIZE);
	}
}

static void execute_request(struct memory *m, struct co_req *req)
{
	uint8_t *data = m->data + req->offset;
	uint8_t *buf = req->buf ? req->buf + req->offset % BLOCK : NULL;

	switch ((enum co_kind)req->kind) {
	case CO_READ:
		memcpy(buf, data, req->len);
		deliver_some(req);
		break;
	case CO_WRITE:
		memcpy(data, buf, req->len);
		mark_blocks(m, req, 0);
		break;
	case CO_TRIM:
	case CO_ZERO:
		memset(data, 0, req->len);
		mark_blocks(m, req, CO_MAP_ZERO | CO_MAP_HOLE);
		break;
	case CO_FLUSH:
		break;
	case CO_EXTENTS:
		list_extents(m, req);
		break;
	case CO_MAP:
		for (uint64_t b = req->offset / BLOCK; b * BLOCK < req->offset + req->len; b++)
			req->buf[b - req->offset / BLOCK] = m->state[b];
		break;
	}
}

static void complete_request(struct memory *m, struct co_req *req)
{
	bool write = req->kind == CO_WRITE;

	req->res = 0;
	if (req->kind != CO_FLUSH && req->kind != CO_EXTENTS && req->offset < m->fail_to &&
	    req->offset + req->len > m->fail_from)
		req->res = m->fail_res;
	else
		execute_request(m, req);
	req->done(req);
	if (write && m->slow_release && m->nlinger < m->max)
		m->linger[m->nlinger++] = req;
	else
		co_req_put(req);
}

size_t memory_run(struct memory *m, size_t count)
{
	size_t ran = 0;

	for (; ran < count && m->n; ran++) {
		size_t i = m->reorder ? memory_random(m) % m->n : 0;
		struct co_req *req = m->queue[i];

		m->n--;
		if (m->reorder)
			m->queue[i] = m->queue[m->n];
		else
			memmove(m->queue, m->queue + 1, m->n * sizeof(*m->queue));
		complete_request(m, req);
	}
	return ran;
}

void memory_release(struct memory *m)
{
	while (m->nlinger)
		co_req_put(m->linger[--m->nlinger]);
}
