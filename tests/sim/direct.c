/* SPDX-License-Identifier: BSD-2-Clause */
/* Direct reads from real stores on the nodes of opt.local. Each is compared with its node. */
#include "direct.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "engine/direct/direct.h"
#include "engine/replica/internal.h"
#include "fdisk.h"
#include "mishap.h"
#include "rstore.h"

#define READS_MAX 8u /* of one host and offer */

void real_store_share_tables(struct rstore *st, void *(*map)(void *ctx, uint64_t bytes),
			     void (*unmap)(void *ctx), void *ctx);
struct shared_head *real_store_describe_shared(struct rstore *st);
void real_store_admit_direct(struct rstore *st, uint32_t shard, uint32_t epoch, uint8_t slot);

/* Of one start of a store. It outlives that start, as in the workers that have mapped it. */
struct offer {
	struct offer *next;
	struct store *store;
	struct shared_head *head;
	uint64_t bytes;
	uint64_t ended_at; /* NEVER = not yet */
	struct user {
		struct direct_store store;
		uint32_t in_flight;
	} user[COS_MAX];
};

struct flight {
	struct flight *next;
	struct offer *offer;
	struct direct_read read;
	uint32_t node;
	bool has_data;
	int err;
	uint8_t blocks[XBD_OP_BLOCKS * XBD_BLOCK_SIZE];
};

struct directs {
	struct prng prng;
	struct offer *all, *current[NODES_MAX], *used[COS_MAX][NODES_MAX];
	struct flight *free;
};

void directs_draw(struct options *o, uint64_t seed, enum scenario sc)
{
	static const enum scenario bases[] = {SC_disk,	SC_erratic, SC_history, SC_history, SC_move,
					      SC_crash, SC_zombie,  SC_lose,	SC_rot,	    SC_two};
	struct prng p = prng_make(seed, 54);

	options_draw(o, seed, bases[seed % (sizeof(bases) / sizeof(*bases))]);
	o->real_store = 1;
	o->local = 1u << prng_below(&p, o->n) | 1u << prng_below(&p, o->n);
	o->reads = prng_range(&p, 50, 80);
	o->ops *= 2;
	o->encrypt = !o->history && prng_percent(&p, 20);
}

void directs_init(struct sim *s)
{
	s->directs = arena_zero(&s->arena, sizeof(*s->directs));
	s->directs->prng = prng_make(s->seed, 53);
}

void directs_free(struct sim *s)
{
	for (struct offer *o = s->directs ? s->directs->all : NULL; o; o = o->next)
		munmap(o->head, o->bytes);
	s->directs = NULL;
}

/* Like the node, it has one mapping at a time. */
static void *map_tables(void *store, uint64_t bytes)
{
	struct store *st = store;
	struct directs *d = st->sim->directs;
	struct offer *o = arena_get(&st->sim->arena, sizeof(*o));

	if (d->current[st->host->id])
		sim_fail(st->sim, "node %u maps its tables twice", st->host->id);
	*o = (struct offer){.next = d->all, .store = st, .bytes = bytes, .ended_at = NEVER};
	o->head = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	XBD_ASSERT(o->head != MAP_FAILED);
	d->all = d->current[st->host->id] = o;
	return o->head;
}

/* Exports may still read it. */
static void unmap_tables(void *store)
{
	struct store *st = store;
	struct offer **o = &st->sim->directs->current[st->host->id];

	XBD_ASSERT(*o);
	mprotect((*o)->head, (*o)->bytes, PROT_READ);
	*o = NULL;
}

void directs_share(struct store *st)
{
	if (st->sim->opt.local >> st->host->id & 1)
		real_store_share_tables(st->real, map_tables, unmap_tables, st);
}

void directs_offer(struct host *h)
{
	struct shared_head *head =
		h->store->real ? real_store_describe_shared(h->store->real) : NULL;

	if (head)
		head->holder = 1;
}

void directs_withdraw(struct host *h)
{
	struct offer *o = h->sim->directs->current[h->id];

	if (!o)
		return;
	o->head->holder = 0;
	o->ended_at = h->sim->now;
}

void directs_admit(struct store *st, uint32_t shard, uint32_t epoch, uint8_t slot)
{
	if (st->real)
		real_store_admit_direct(st->real, shard, epoch, slot);
}

/* A host may be slow to notice the end of an offer. */
static struct offer *find_offer(struct host *h, uint32_t node)
{
	struct directs *d = h->sim->directs;
	struct offer **used = &d->used[h->id - HOST_CO0][node], *o = d->current[node];

	if (*used && ((*used)->ended_at == NEVER || prng_percent(&d->prng, 90)))
		return *used;
	*used = o && o->head->holder ? o : NULL;
	if (*used && direct_attach(&o->user[h->id - HOST_CO0].store, o->head, o->bytes,
				   &o->store->disk->uuid))
		sim_fail(h->sim, "the tables of node %u are refused", node);
	return *used;
}

/* Some take long enough for slots to be reused, or for the node to restart. */
static uint64_t draw_delay(struct sim *s, const struct host *node)
{
	struct prng *p = &s->directs->prng;
	uint64_t ns = US + prng_exp(p, s->opt.store_us * US / 4) * node->slow;

	return ns + (s->faulty && prng_percent(p, 5) ? prng_exp(p, s->opt.lease_ms * MS / 2) : 0);
}

bool directs_read(void *host, uint32_t node, const struct xbd_send *request)
{
	struct host *h = host;
	struct sim *s = h->sim;
	struct directs *d = s->directs;
	struct offer *o = node < HOST_WITNESS ? find_offer(h, node) : NULL;
	struct user *u = o ? &o->user[h->id - HOST_CO0] : NULL;
	struct flight *f;

	if (!u || u->in_flight == READS_MAX)
		return false;
	if (!d->free) {
		d->free = arena_get(&s->arena, sizeof(*f));
		d->free->next = NULL;
	}
	f = d->free;
	if (!direct_begin(&u->store, host_now(h), request, &f->read))
		return false;
	TRACE(s, "co %u reads %u blocks at %u from the disk of node %u", h->inst, request->count,
	      request->block, node);
	d->free = f->next;
	f->offer = o;
	f->node = node;
	f->has_data = false;
	u->in_flight++;
	sim_at(s, max_u64(s->now + draw_delay(s, &s->host[node]), s->host[node].hangs_until[0]),
	       EV_DIRECT, h->id, h->gen, 0, f);
	return true;
}

static void read_disk(struct sim *s, struct flight *f)
{
	const struct mdisk *disk = f->offer->store->disk;

	f->has_data = true;
	f->err = disk->failed || (s->faulty && prng_percent(&s->directs->prng, 1)) ? -EIO : 0;
	for (const struct direct_run *r = f->read.run; !f->err && r < f->read.run + f->read.runs;
	     r++)
		f->err = fdisk_read(
			disk->fd, &(struct disk_op){.offset = r->offset,
						    .len = (uint64_t)r->count * XBD_BLOCK_SIZE,
						    .buf = f->blocks + r->first * XBD_BLOCK_SIZE});
	if (s->faulty && prng_percent(&s->directs->prng, 2)) /* the disk lies once */
		f->blocks[prng_below(&s->directs->prng, f->read.request.count * XBD_BLOCK_SIZE)]++;
}

/* The node would admit the request at this moment, and send these versions. */
static void check_answer(struct sim *s, const struct flight *f, const struct xbd_send *data)
{
	const struct host *node = &s->host[f->node];
	const uint32_t epoch = XBD_VER_EPOCH(data->ver);
	const struct replica_shard *sh;
	const struct xbd_state *state;

	if (f->offer->ended_at != NEVER)
		sim_fail(s, "a direct read uses the tables of a dead node");
	sh = replica_find_shard(node->rep, data->shard);
	state = store_state(node->store, data->shard);
	if (state->retired || state->prom != epoch || state->synced != epoch || sh->state_busy ||
	    state->slot != data->sender || (sh->promise.phase && sh->promise.epoch > epoch))
		sim_fail(s, "node %u would not admit a direct read of epoch %u", f->node, epoch);
	for (uint32_t i = 0; i < data->count; i++) {
		const struct mblock *b = mdisk_block(
			node->disk, (unsigned)sim_shard_index(s, data->shard), data->block + i);

		if (!b->unsure && b->ver != data->vers[i])
			sim_fail(s, "a direct read has version %lx of block %u, node %u has %lx",
				 (unsigned long)data->vers[i], data->block + i, f->node,
				 (unsigned long)b->ver);
	}
}

struct block_move {
	struct store_op op;
	uint32_t crc;
	_Alignas(XBD_BLOCK_SIZE) uint8_t block[XBD_BLOCK_SIZE];
};

static void end_move(struct store_op *op)
{
}

/* As defrag.c does, which changes the slot of a block but not its version. */
static void move_block(struct sim *s, struct host *node, const struct xbd_send *data)
{
	const struct shared_head *head = s->directs->current[node->id]->head;
	const uint64_t ver = data->vers[0];
	struct block_move *m;

	if (!s->faulty || !prng_percent(&s->directs->prng, 5) ||
	    crc32c_block(data->shard, data->block, ver, data->body) != data->crc[0])
		return;
	m = arena_get(&s->arena, sizeof(*m) + XBD_BLOCK_SIZE);
	m = (struct block_move *)((uint8_t *)m + -(uintptr_t)m % XBD_BLOCK_SIZE);
	m->crc = data->crc[0];
	m->op = (struct store_op){.kind = STORE_REPAIR,
				  .flags = STORE_F_DEFRAG,
				  .count = 1,
				  .shard = data->shard,
				  .block = data->block,
				  .ver = ver,
				  .expect = ver,
				  .slot = head->slots_before +
					  prng_range(&s->directs->prng, 1, (uint32_t)head->slots),
				  .buf = memcpy(m->block, data->body, XBD_BLOCK_SIZE),
				  .crc = &m->crc,
				  .done = end_move};
	real_store_submit(node->store->real, &m->op);
	host_touch(node);
}

static void pass_answer(struct host *h, const struct flight *f, const struct xbd_send *data)
{
	struct co_counters before, after;

	co_counters(h->co, &before);
	co_receive_direct(h->co, host_now(h), f->node, &f->read.request, data);
	co_counters(h->co, &after);
	if (data && data->count == 1 && after.indirect_reads > before.indirect_reads &&
	    after.bad_direct_reads - before.bad_direct_reads !=
		    (crc32c_block(data->shard, data->block, data->vers[0], data->body) !=
		     data->crc[0]))
		sim_fail(h->sim, "direct reads with a wrong checksum are miscounted");
}

void directs_event(struct sim *s, const struct event *ev)
{
	struct host *h = &s->host[ev->host];
	struct flight *f = ev->ptr;
	struct user *u = &f->offer->user[h->id - HOST_CO0];
	const bool is_awaited = h->alive && h->gen == ev->gen;
	const struct xbd_send *data;
	struct xbd_send answer;

	if (!f->has_data) {
		read_disk(s, f);
		sim_after(s, draw_delay(s, &s->host[f->node]), EV_DIRECT, h->id, ev->gen, 0, f);
		return;
	}
	if (is_awaited && host_asleep(h, ev))
		return;
	if (is_awaited) {
		data = direct_end(&u->store, host_now(h), &f->read, f->blocks, f->err, &answer);
		if (data) {
			check_answer(s, f, data);
			move_block(s, &s->host[f->node], data);
		}
		s->total.direct += data != NULL;
		pass_answer(h, f, data);
		host_touch(h);
	}
	u->in_flight--;
	f->next = s->directs->free;
	s->directs->free = f;
}
