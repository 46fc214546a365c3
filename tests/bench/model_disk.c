/* SPDX-License-Identifier: BSD-2-Clause */
#include "model_disk.h"

#include <stdlib.h>
#include <string.h>

#include "engine/store/internal.h"

#define LOOP_NS 20000u /* an iteration of the event loop */

const struct disk_speed sata_speed = {NS_S / 60000, 500};
const struct disk_speed hard_disk_speed = {NS_S / 250, 200, 8 * NS_MS, true};

/* Most pages end with zeroes. */
struct page {
	uint32_t len;
	uint8_t bytes[];
};

static void submit(struct disk *disk, struct disk_op *op)
{
	struct model_disk *m = container_of(disk, struct model_disk, disk);
	uint64_t ns = op->kind == DISK_FLUSH ? m->speed.flush_ns : m->speed.request_ns;

	if (op->kind <= DISK_WRITE) {
		uint64_t transfer_ns = op->len * 1000 / m->speed.bytes_per_us;

		ns = m->speed.rotational ? transfer_ns + (op->offset != m->head) * ns
					 : max_u64(ns, transfer_ns);
		m->head = op->offset + op->len;
	}
	m->ops[op->kind]++;
	m->bytes[op->kind] += op->len;
	op->begin_ns = m->busy_ns = max_u64(m->busy_ns, m->now_ns) + ns;
	op->turn_ns = m->now_ns;
	op->next = NULL;
	*(m->first ? &m->last->next : &m->first) = op;
	m->last = op;
}

void model_disk_init(struct model_disk *m, uint64_t bytes)
{
	*m = (struct model_disk){
		.disk = {submit, bytes, 512, .volatile_cache = 1, .discard = 1, .thin = 1},
		.speed = sata_speed,
		.pages = calloc(bytes / FMT_PAGE, sizeof(*m->pages)),
	};
	XBD_ASSERT(m->pages);
}

void model_disk_set_speed(struct model_disk *m, const struct disk_speed *speed)
{
	m->speed = *speed;
	m->disk.rotational = speed->rotational;
}

static struct page *copy_page(const uint8_t *from)
{
	uint32_t len = FMT_PAGE;
	struct page *p;

	while (!((const uint64_t *)(from + len))[-1])
		len -= sizeof(uint64_t);
	p = malloc(sizeof(*p) + len);
	XBD_ASSERT(p);
	p->len = len;
	memcpy(p->bytes, from, len);
	return p;
}

static void transfer(struct model_disk *m, const struct disk_op *op, uint64_t at)
{
	void **kept = &m->pages[(op->offset + at) / FMT_PAGE];
	const struct page *p = *kept;
	uint8_t *buf = op->kind == DISK_DISCARD ? NULL : (uint8_t *)op->buf + at;

	if (op->kind == DISK_READ) {
		/* data only has to lose its magic number */
		memset(buf, 0, p || !m->data_at || op->offset < m->data_at ? FMT_PAGE : 2);
		if (p)
			memcpy(buf, p->bytes, p->len);
	} else if (p || (buf && !memcmp(buf, "XB", 2))) {
		free(*kept);
		*kept = buf && !memcmp(buf, "XB", 2) ? copy_page(buf) : NULL;
	}
}

void model_disk_step(struct model_disk *m, uint64_t until_ns)
{
	m->now_ns = max_u64(m->now_ns, m->first ? min_u64(m->first->begin_ns, until_ns) : until_ns);
	m->now_ns += LOOP_NS;
	while (m->first && m->first->begin_ns <= m->now_ns) {
		struct disk_op *op = m->first;

		m->first = op->next;
		for (uint64_t at = 0; at < op->len; at += FMT_PAGE)
			transfer(m, op, at);
		op->res = 0;
		op->done(op);
	}
}

void model_disk_crash(struct model_disk *m)
{
	m->first = NULL;
}
