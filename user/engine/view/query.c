/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A snapshot never changes and every whole store has all of it. So a query keeps its request number
 * through all attempts, and takes whatever arrives from any store, however late. VIEW does
 * for a reader what leases do for an owner: it shows which stores serve, and how far away they are.
 */
#include "engine/core/record.h"
#include "engine/view/private.h"

#define POLL_NS	   (200 * NS_MS)
#define NOWHERE_NS (3 * NS_S) /* time for the metadata to name other stores */

/* The replicas of a query's shard. */
struct slots {
	uint8_t able;	 /* are up, and have given a ticket */
	uint8_t useful;	 /* may have a good copy of a missing block */
	uint8_t silent;	 /* down or stalled */
	uint8_t refuse;	 /* have just done so */
	uint8_t present; /* have not kept refusing for NOWHERE_NS */
	bool timed_out;	 /* all that could help are silent */
};

static void enqueue(struct view *v, struct view_query *q, bool front)
{
	q->due_at = UINT64_MAX;
	read_enqueue(&v->paths, &q->queue, front);
	v->paths.user.look_at = v->now;
}

void query_start(struct view *v, struct view_op *op, struct view_query *q,
		 const struct view_layer *layer, uint8_t type, uint64_t block, uint32_t todo)
{
	size_t lane = (size_t)(container_of(q, struct view_lane, query) - op->lane);
	uint32_t in_shard = (uint32_t)(block % layer->volume->shard_blocks);

	XBD_ASSERT(!list_is_linked(&q->link) && todo && block < layer->blocks);
	memset(q, 0, offsetof(struct view_query, list));
	q->op = op;
	q->layer = layer;
	q->type = type;
	q->todo = todo;
	q->slot = XBD_SLOT_NONE;
	q->sources.paths = &v->paths;
	q->index = (uint32_t)(block / layer->volume->shard_blocks);
	q->block = type == XBD_T_PEEK_REGIONS ? in_shard / XBD_REGION_BLOCKS : in_shard;
	q->id = XBD_VER_SEQ(++*v->serial * QUERY_IDS + (size_t)(op - v->op) * VIEW_LANES + lane);
	op->pending++;
	list_append(&v->queries, &q->link);
	enqueue(v, q, false);
}

static void withdraw(struct view *v, struct view_query *q)
{
	if (q->slot != XBD_SLOT_NONE)
		read_end(&v->paths, &q->attempt, v->now);
	q->slot = XBD_SLOT_NONE;
	read_dequeue(&q->queue);
}

void query_again(struct view *v, struct view_query *q)
{
	q->tried |= q->slot == XBD_SLOT_NONE ? 0 : bit64(q->slot);
	withdraw(v, q);
	enqueue(v, q, true);
}

void query_end(struct view *v, struct view_query *q, int err)
{
	struct view_op *op = q->op;

	for (struct view_lane *l = op->lane; l < op->lane + VIEW_LANES; l++)
		if (&l->query == q || (err && list_is_linked(&l->query.link))) {
			withdraw(v, &l->query);
			list_remove(&l->query.link);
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

void query_set_timer(struct view *v, struct view_query *q, uint64_t ns)
{
	q->due_at = v->now + ns;
	v->timer_at = min_u64(v->timer_at, q->due_at);
}

static struct slots find_slots(struct view *v, struct view_query *q)
{
	struct slots s = {0};

	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
		const struct view_replica *r = &query_part(q)->replica[k];
		uint8_t node = query_shard(q)->node[k];
		bool refuses = !r->ticket && r->refused_at > q->op->req->start_ns &&
			       v->now - r->refused_at < REFUSAL_NS;

		if (node == XBD_SLOT_NONE)
			continue;
		q->sources.path[k] = &v->paths.node[node];
		q->sources.rtt[k] = &v->node[node].rtt;
		s.able |= (r->ticket && !v->node[node].is_down) << k;
		s.useful |= ((q->todo & ~q->bad[k]) != 0) << k;
		s.silent |= (v->node[node].is_down || v->node[node].is_stalled) << k;
		s.refuse |= refuses << k;
		s.present |= (!refuses || v->has_doubtful_places ||
			      r->refused_at - r->refuses_since < NOWHERE_NS)
			     << k;
	}
	s.timed_out = v->timeout_ns && v->now - q->op->req->start_ns >= v->timeout_ns &&
		      s.useful & ~s.refuse && !(s.useful & ~s.refuse & ~s.silent);
	return s;
}

static uint8_t prefer_responsive(struct slots s, uint8_t slots)
{
	return slots & ~s.silent ?: slots;
}

/* The request number of VIEWs and probes, whose replies no query waits for. */
static uint64_t part_id(const struct view *v, const struct view_query *q)
{
	return ((uint64_t)q->index * v->nlayers + (q->layer - v->layer) + 1) * QUERY_IDS - 1;
}

static void send_to(struct view *v, const struct view_query *q, unsigned slot, uint8_t type,
		    uint64_t id, uint64_t run)
{
	struct xbd_send s = {.type = type,
			     .sender = XBD_SLOT_NONE,
			     .shard = query_shard(q)->id,
			     .block = q->block + first_bit(run),
			     .count = type == XBD_T_PEEK ? (uint16_t)count_bits(run) : 0,
			     .ver = id,
			     .ver2 = query_part(q)->cut,
			     .commit = query_part(q)->replica[slot].ticket,
			     .stamp = (v->now & STAMP_TIME) << STAMP_SHIFT};

	if (type == XBD_T_VIEW) {
		s.commit = rec_volume_tag(&q->layer->volume->uuid);
	} else if (type == XBD_T_PEEK_REGIONS) {
		s.ver = s.ver2;
		s.ver2 = q->since;
		s.count = q->asks;
		s.stamp = id;
	}
	v->counters.sends++;
	v->effects.send(v->ctx, query_shard(q)->node[slot], &s);
}

static void poll_replicas(struct view *v, const struct view_query *q, bool is_urgent)
{
	struct view_part *part = query_part(q);

	if (v->now - part->polled_at < (is_urgent ? part->poll_ns : POLL_NS))
		return;
	part->polled_at = v->now;
	part->poll_ns = is_urgent ? backoff_next(part->poll_ns, READ_FIRST_NS, POLL_NS) : 0;
	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
		uint8_t node = query_shard(q)->node[k];
		struct view_node *n = node == XBD_SLOT_NONE ? NULL : &v->node[node];

		if (!n || (part->replica[k].ticket && v->now - n->heard_at < POLL_NS))
			continue;
		n->unanswered_at = n->unanswered_at ?: v->now;
		n->is_down = v->now - n->unanswered_at >= DOWN_NS;
		send_to(v, q, k, XBD_T_VIEW, part_id(v, q), 1);
	}
}

/* The timer runs while a reply is due, and not while the query waits for a window. */
static void request_blocks(struct view *v, struct view_query *q, uint8_t able)
{
	uint64_t blocks = read_take_blocks(&v->paths, &q->attempt, v->now,
					   q->todo & ~q->bad[q->slot], &q->queue);

	if (blocks)
		query_set_timer(v, q, read_wait_ns(&q->sources, &q->attempt, v->now, able));
	else if (!q->attempt.asked)
		q->due_at = UINT64_MAX;
	while (blocks)
		send_to(v, q, q->slot, q->type, q->id, take_bit_range(&blocks));
}

/* A replica that is down may have a good copy, and one that refuses may have moved with it. */
static bool end_if_hopeless(struct view *v, struct view_query *q, struct slots s)
{
	if (!s.present) {
		v->is_nowhere = true;
		query_end(v, q, -ENODATA);
	} else if (!(s.present & s.useful)) {
		q->op->lost |= q->type == XBD_T_PEEK ? q->todo : 0;
		query_end(v, q, 0);
	} else if (s.timed_out) {
		query_end(v, q, -ETIMEDOUT);
	}
	return !list_is_linked(&q->link);
}

static void begin_attempt(struct view *v, struct view_query *q, struct slots s)
{
	const struct read_sources *src = &q->sources;
	uint8_t from = prefer_responsive(s, s.able & s.useful & ~q->tried), probe;

	poll_replicas(v, q, !(s.able & s.useful));
	if (!from) {
		if (s.refuse || v->now - q->op->req->start_ns >= POLL_NS)
			query_look_up(v);
		q->tried = 0;
		read_dequeue(&q->queue);
		query_set_timer(v, q, max_u64(query_part(q)->poll_ns, READ_FIRST_NS));
		return;
	}
	from = read_open_slots(src, &q->attempt, v->now, q->todo, read_fast_slots(src, from));
	if (!from) {
		query_part(q)->blocked_in = v->paths.user.pass;
		return;
	}
	q->slot = q->tried ? read_choose(src, from)
			   : read_choose_first(src, v->now, from, count_bits(q->todo));
	read_begin(src, &q->attempt, q->slot, !q->tried);
	if (!q->tried && q->type != XBD_T_PEEK_REGIONS &&
	    (probe = read_choose_probe(src, v->now, s.able)) != XBD_SLOT_NONE)
		send_to(v, q, probe, q->type, part_id(v, q), blocks_first(q->todo, 1));
}

/* In order within a shard. Other shards may have other nodes, and go ahead. */
static void serve_queue(struct view *v)
{
	LIST_FOR_EACH_SAFE (struct view_query, q, &v->paths.waiting, queue) {
		struct slots s;

		if (read_window_is_full(&v->paths, v->now))
			return;
		if (q->slot == XBD_SLOT_NONE && query_part(q)->blocked_in == v->paths.user.pass)
			continue;
		s = find_slots(v, q);
		if (end_if_hopeless(v, q, s)) {
			v->paths.user.look_at = v->now; /* the next query may have ended with it */
			return;
		}
		if (q->slot == XBD_SLOT_NONE)
			begin_attempt(v, q, s);
		if (q->slot != XBD_SLOT_NONE)
			request_blocks(v, q, prefer_responsive(s, s.able));
	}
}

static void expire(struct view *v, struct view_query *q)
{
	struct slots s = find_slots(v, q);
	uint8_t able = prefer_responsive(s, s.able);
	enum read_step step;
	uint64_t wait_ns;

	if (q->slot == XBD_SLOT_NONE || !(s.able >> q->slot & 1) || s.timed_out) {
		q->attempt.timeouts = q->slot == XBD_SLOT_NONE ? q->attempt.timeouts : 0;
		query_again(v, q);
		return;
	}
	poll_replicas(v, q, false);
	step = read_expire(&q->sources, &q->attempt, v->now, able,
			   able & s.useful & ~bit64(q->slot), &wait_ns);
	v->counters.read_retries += step != READ_WAIT;
	v->node[query_shard(q)->node[q->slot]].is_stalled |= step == READ_SWITCH;
	if (step == READ_WAIT)
		query_set_timer(v, q, wait_ns);
	else if (step == READ_RETRANSMIT)
		request_blocks(v, q, able);
	else
		query_again(v, q);
}

void query_run(struct view *v)
{
	while (v->error && !list_is_empty(&v->queries))
		query_end(v, LIST_FIRST(struct view_query, &v->queries, link), v->error);
	if (v->timer_at <= v->now || list_is_empty(&v->queries)) {
		v->timer_at = UINT64_MAX;
		LIST_FOR_EACH (struct view_query, q, &v->queries, link) {
			if (q->due_at <= v->now)
				expire(v, q);
			v->timer_at = min_u64(v->timer_at, q->due_at);
		}
	}
	while (v->paths.user.look_at <= v->now) {
		window_begin_pass(&v->paths.user);
		serve_queue(v);
		window_end_pass(&v->paths.user);
	}
}
