/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A snapshot never changes and every whole store has all of it. So a query keeps its request number
 * through all attempts, and takes whatever arrives from any store, however late.
 */
#include "core/record.h"
#include "view/private.h"

#define WAIT_MIN_NS    (5 * NS_MS)
#define WAIT_FIRST_NS  (20 * NS_MS) /* for a node that was never heard */
#define WAIT_MAX_NS    NS_S
#define FORGET_NS      NS_S /* that a node was slow or silent, or has refused */
#define PAUSE_NS       (100 * NS_MS)
#define NOWHERE_NS     (3 * NS_S) /* time for the metadata to name other stores */
#define LOOK_UP_TRIES  5u
#define NODE_BYTES_MAX (2u << 20) /* a store has few buffers for all its readers */

static void make_unsent(struct view *v, struct view_query *q)
{
	q->state = QUERY_UNSENT;
	list_append(&v->unsent, &q->link);
	v->may_send = true;
}

void query_start(struct view *v, struct view_op *op, struct view_query *q,
		 const struct view_layer *layer, uint8_t type, uint64_t block, uint32_t todo)
{
	size_t lane = (size_t)(container_of(q, struct view_lane, query) - op->lane);
	uint32_t in_shard = (uint32_t)(block % layer->volume->shard_blocks);

	XBD_ASSERT(q->state == QUERY_IDLE && todo && block < layer->blocks);
	memset(q, 0, offsetof(struct view_query, list));
	q->op = op;
	q->layer = layer;
	q->type = type;
	q->todo = todo;
	q->index = (uint32_t)(block / layer->volume->shard_blocks);
	q->block = type == XBD_T_PEEK_REGIONS ? in_shard / XBD_REGION_BLOCKS : in_shard;
	q->id = XBD_VER_SEQ(++v->serial * QUERY_IDS + (size_t)(op - v->op) * VIEW_LANES + lane);
	op->pending++;
	make_unsent(v, q);
}

static void withdraw(struct view *v, struct view_query *q)
{
	congestion_forget(&v->node[q->node].window, q->bytes);
	q->bytes = 0;
	list_remove(&q->link);
	q->state = QUERY_IDLE;
	v->may_send = true;
}

void query_again(struct view *v, struct view_query *q)
{
	withdraw(v, q);
	q->state = QUERY_UNSENT;
	list_prepend(&v->unsent, &q->link);
}

void query_end(struct view *v, struct view_query *q, int err)
{
	struct view_op *op = q->op;

	for (struct view_lane *l = op->lane; l < op->lane + VIEW_LANES; l++)
		if (&l->query == q || (err && l->query.state != QUERY_IDLE)) {
			withdraw(v, &l->query);
			op->pending--;
		}
	op->err = err;
	if (!op->pending)
		QUEUE_PUSH(&v->ready, op);
}

void query_look_up(struct view *v)
{
	if (!v->effects.look_up || v->now < v->look_up_at)
		return;
	v->look_up_at = v->now + NS_S;
	v->effects.look_up(v->ctx);
}

static void set_timer(struct view *v, struct view_query *q, enum query_state state, uint64_t ns)
{
	list_remove(&q->link);
	list_append(&v->timed, &q->link);
	q->state = state;
	q->due_at = v->now + ns;
	v->timer_at = min_u64(v->timer_at, q->due_at);
}

/* The slots that have not refused this query. */
static uint8_t willing_slots(const struct view_query *q)
{
	uint8_t slots = 0;

	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
		if (query_shard(q)->node[k] != XBD_SLOT_NONE)
			slots |= (uint8_t)(1u << k);
	return slots & ~q->refused;
}

static struct view_node *node_of(struct view *v, const struct view_query *q, uint64_t slot)
{
	return &v->node[query_shard(q)->node[slot]];
}

/* A node that has not been used for a while gets one request, to see whether it has recovered. */
static uint64_t cost_of(struct view *v, const struct view_query *q, unsigned slot)
{
	const struct view_node *n = node_of(v, q, slot);
	const struct view_part *part = query_part(q);
	uint64_t cost = max_u64(n->rtt_ns, NS_US) * (1 + n->window.in_flight / (CO_CHUNK / 4));

	if (v->now - n->used_at >= FORGET_NS && !n->window.in_flight)
		cost = 0;
	else if (n->silent)
		cost = (1ull << 62) + n->used_at % (1ull << 60); /* all silent: each in turn */
	if (part->refused >> slot & 1 && v->now - part->refused_at < FORGET_NS)
		cost += 1ull << 61;
	if (q->tries && slot == q->slot && !q->has_data)
		cost += 1ull << 60;
	return cost;
}

/*
 * XBD_REPLICAS_MAX: some block has no good copy. Of equal nodes the least recently used is taken:
 * between long timeouts all are due for a trial, and two dead ones must not get every turn.
 */
static unsigned choose_slot(struct view *v, const struct view_query *q, uint8_t slots)
{
	uint64_t least = UINT64_MAX, oldest = 0;
	unsigned best = XBD_REPLICAS_MAX;
	uint32_t lost = q->todo;

	FOR_BITS (k, slots) {
		uint64_t cost = cost_of(v, q, (unsigned)k), used_at = node_of(v, q, k)->used_at;

		lost &= q->bad[k];
		if (q->todo & ~q->bad[k] && (cost < least || (cost == least && used_at < oldest))) {
			least = cost;
			oldest = used_at;
			best = (unsigned)k;
		}
	}
	return lost ? XBD_REPLICAS_MAX : best;
}

/* A node that is on trial gets no more time than the best one would need. */
static uint64_t patience_ns(struct view *v, const struct view_query *q, uint8_t slots)
{
	const struct view_node *n = &v->node[q->node];
	uint64_t rtt_ns = n->rtt_ns ? n->rtt_ns : WAIT_FIRST_NS;

	FOR_BITS (k, n->silent || v->now - n->used_at >= FORGET_NS ? slots : 0) {
		const struct view_node *other = node_of(v, q, k);

		if (other->rtt_ns && !other->silent)
			rtt_ns = min_u64(rtt_ns, other->rtt_ns);
	}
	return min_u64((WAIT_MIN_NS + 3 * rtt_ns) << min_u64(q->tries / 2, 8), WAIT_MAX_NS);
}

static void send_request(struct view *v, const struct view_query *q)
{
	const struct view_part *part = query_part(q);
	struct xbd_send s = {.type = q->type,
			     .sender = XBD_SLOT_NONE,
			     .shard = query_shard(q)->id,
			     .block = q->block,
			     .ver = q->id,
			     .ver2 = part->cut,
			     .commit = part->ticket[q->slot]};
	uint64_t left = q->asked;

	if (!s.commit) {
		s.type = XBD_T_VIEW;
		s.commit = rec_volume_tag(&q->layer->volume->uuid);
		left = 1;
	} else if (q->type == XBD_T_PEEK_REGIONS) {
		s.ver = part->cut;
		s.ver2 = q->since;
		s.stamp = q->id;
	}
	while (left) {
		uint64_t run = take_bit_range(&left);

		if (s.type == XBD_T_PEEK) {
			s.block = q->block + first_bit(run);
			s.count = (uint16_t)count_bits(run);
		}
		v->counters.sends++;
		v->effects.send(v->ctx, q->node, &s);
	}
}

/* On a slow link, a long reply would fill the queue by itself. */
static uint32_t limit_blocks(const struct congestion *c, uint32_t blocks)
{
	uint32_t most = congestion_is_strict(c) ? congestion_burst(c) / XBD_BLOCK_SIZE : 32;

	while (count_bits(blocks) > most)
		blocks &= ~(0x80000000u >> __builtin_clz(blocks));
	return blocks;
}

/* `full`: nodes for whose window an older query waits. */
static void try_slot(struct view *v, struct view_query *q, uint8_t slots, unsigned slot,
		     uint64_t *full)
{
	uint8_t node = query_shard(q)->node[slot];
	struct view_node *n = &v->node[node];
	bool has_ticket = query_part(q)->ticket[slot];
	uint32_t asked = limit_blocks(&n->window, q->todo & ~q->bad[slot]);
	uint32_t bytes = has_ticket && q->type == XBD_T_PEEK ? count_bits(asked) * XBD_BLOCK_SIZE
							     : XBD_CONTROL_MAX;
	uint64_t at = congestion_send_at(&n->window, bytes, 0);

	if (*full >> node & 1)
		return;
	if (at > v->now || n->window.in_flight + bytes > NODE_BYTES_MAX) {
		*full |= bit64(node);
		v->timer_at = min_u64(v->timer_at, at > v->now ? at : UINT64_MAX);
		return;
	}
	congestion_sent(&n->window, v->now, bytes);
	q->is_repeated = q->tries && q->tried >> slot & 1;
	q->tried |= (uint8_t)(1u << slot);
	q->slot = (uint8_t)slot;
	q->node = node;
	q->asked = asked;
	q->bytes = bytes;
	q->has_data = q->has_tail = false;
	q->sent_at = v->now;
	set_timer(v, q, has_ticket ? QUERY_SENT : QUERY_TICKET, patience_ns(v, q, slots));
	n->used_at = v->now;
	send_request(v, q);
}

/* Returns an error once the query has to fail. */
static int wait_for_other_stores(struct view *v, struct view_query *q)
{
	struct view_part *part = query_part(q);

	query_look_up(v);
	if (!part->nowhere_since)
		part->nowhere_since = v->now;
	if (v->now - part->nowhere_since >= NOWHERE_NS) {
		v->is_nowhere = true;
		return -ENODATA;
	}
	set_timer(v, q, QUERY_PAUSED, PAUSE_NS);
	return 0;
}

static bool has_timed_out(struct view *v, const struct view_query *q, uint8_t slots)
{
	if (!v->timeout_ns || v->now - q->op->req->start_ns < v->timeout_ns)
		return false;
	slots &= (uint8_t)~query_part(q)->refused;
	FOR_BITS (k, slots)
		if (!node_of(v, q, k)->silent)
			return false;
	return slots;
}

/* False: the list has changed, since a query has failed. */
static bool send_unsent(struct view *v)
{
	uint64_t full = 0;

	LIST_FOR_EACH_SAFE (struct view_query, q, &v->unsent, link) {
		uint8_t slots = willing_slots(q);
		unsigned slot = choose_slot(v, q, slots);
		int err = v->error;

		if (!err && !slots)
			err = wait_for_other_stores(v, q);
		else if (!err && slot == XBD_REPLICAS_MAX)
			err = -EIO;
		else if (!err && has_timed_out(v, q, slots))
			err = -ETIMEDOUT;
		else if (!err)
			try_slot(v, q, slots, slot, &full);
		if (err) {
			query_end(v, q, err);
			return false;
		}
	}
	return true;
}

static void expire(struct view *v, struct view_query *q)
{
	struct view_node *n = &v->node[q->node];
	uint64_t waited_ns = v->now - q->sent_at;
	bool is_overtaken = n->newest_sent_at > q->sent_at;

	if (q->state == QUERY_PAUSED) {
		q->refused = 0;
		return;
	}
	if (q->has_data) {
		uint32_t lost = count_bits(q->todo & q->asked) * XBD_BLOCK_SIZE;
		uint32_t arrived = q->bytes - (uint32_t)min_u64(lost, q->bytes);

		congestion_acked(&n->window, v->now, arrived);
		congestion_lost(&n->window, v->now, lost, q->sent_at);
		q->bytes -= arrived;
		q->tries = arrived ? 0 : q->tries;
		q->has_data = arrived; /* else another node is tried: this one may damage it */
	} else if (is_overtaken) {
		congestion_lost(&n->window, v->now, min_u64(q->bytes, XBD_BLOCK_SIZE), q->sent_at);
	} else {
		n->rtt_ns = clamp_u64(waited_ns, n->rtt_ns, WAIT_MAX_NS);
	}
	if (n->heard_at <= q->sent_at)
		n->silent = true;
	v->counters.read_retries++;
	if (++q->tries >= LOOK_UP_TRIES || q->refused)
		query_look_up(v);
}

/* Its store still sends the replies to older requests, or the start of this one. */
static bool is_queued(const struct view *v, const struct view_query *q)
{
	const struct view_node *n = &v->node[q->node];

	return q->state == QUERY_SENT && !q->has_tail && n->newest_sent_at <= q->sent_at &&
	       n->heard_at > q->sent_at && v->now - n->heard_at < WAIT_MIN_NS + n->rtt_ns &&
	       v->now - q->sent_at < WAIT_MAX_NS;
}

static void check_timers(struct view *v)
{
	LIST_FOR_EACH_SAFE (struct view_query, q, &v->timed, link) {
		if (q->due_at <= v->now && is_queued(v, q))
			q->due_at = v->now + WAIT_MIN_NS;
		if (q->due_at > v->now && !v->error) {
			v->timer_at = min_u64(v->timer_at, q->due_at);
			continue;
		}
		if (!v->error)
			expire(v, q);
		if (q->tries >= LOOK_UP_TRIES) /* a store that has refused may be whole by now */
			q->refused = 0;
		query_again(v, q);
	}
}

void query_run(struct view *v)
{
	if (v->timer_at <= v->now) {
		v->timer_at = UINT64_MAX;
		v->may_send = true;
		check_timers(v);
	}
	while (v->may_send && !send_unsent(v))
		;
	v->may_send = false;
	if (list_is_empty(&v->timed) && list_is_empty(&v->unsent))
		v->timer_at = UINT64_MAX;
}
