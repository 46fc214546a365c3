/* SPDX-License-Identifier: BSD-2-Clause */
/* Random writes in a table for ACK aggregation, and ACKs for them. */
#ifndef XBD_TESTS_ACKAGG_WRITES_H
#define XBD_TESTS_ACKAGG_WRITES_H

#include "sys/net/offload/ackagg.h"
#include "rng.h"

#define SHARD 0u /* its slots are those of the sequence number */
#define SLOTS 8u /* used of the table */
#define OPS   4u

/* An operation as a process sees it that gets every acknowledgement. */
struct plain {
	uint64_t ver;
	uint32_t acked, voted; /* bit = replica slot */
	uint8_t need, voters, urgent;
	uint16_t count;
	bool open;
};

static struct plain op[OPS];
static struct xbd_ackagg_op *table; /* the one under test */
static uint64_t next_seq;

static inline struct xbd_ackagg_op *slot_of(const struct plain *p)
{
	return &table[xbd_ackagg_index(SHARD, p->ver)];
}

static inline void publish(struct plain *p)
{
	struct xbd_ackagg_op *s;

	next_seq += XBD_ACKAGG_SLOTS; /* always a slot that was used before */
	*p = (struct plain){.ver = XBD_VER(1 + rng(2), next_seq + rng(SLOTS)), .open = true};
	p->voters = (uint8_t)(1 + rng(31));
	p->need = (uint8_t)(1 + rng(xbd_ackagg_count_bits(p->voters)));
	p->count = (uint16_t)(1 + rng(32));
	p->urgent = rng(4) ? 0 : (uint8_t)rng(32);
	s = slot_of(p);
	if (xbd_ackagg_is_open(s->word)) {
		p->open = false;
		return;
	}
	s->ver = p->ver;
	s->shard = SHARD;
	s->block = 64;
	s->count = p->count;
	s->need = p->need;
	s->voters = p->voters;
	s->urgent = p->urgent;
	for (uint8_t i = 0; i < XBD_REPLICAS_MAX; i++)
		s->node[i] = i;
	xbd_ackagg_open_slot(s);
}

static inline void retire(struct plain *p)
{
	if (p->open)
		xbd_ackagg_close_slot(slot_of(p));
	p->open = false;
}

/* An acknowledgement of one of the operations, now and then not quite. */
static inline struct xbd_ack some_ack(struct plain **of)
{
	struct plain *p = &op[rng(OPS)];
	struct xbd_ack a = {.ver = p->ver, .block = 64, .count = p->count};

	*of = p;
	if (rng(5))
		a.flags = XBD_F_VOTER;
	if (rng(16))
		return a;
	*of = NULL;
	switch (rng(5)) {
	case 0:
		a.status = XBD_S_IO;
		break;
	case 1:
		a.ver += 1ull << XBD_SEQ_BITS; /* another epoch */
		break;
	case 2:
		a.ver -= 16ull * XBD_ACKAGG_SLOTS; /* what was in the slot before */
		break;
	case 3:
		a.block++;
		break;
	default:
		a.count++;
	}
	return a;
}

#endif
