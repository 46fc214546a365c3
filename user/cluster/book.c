/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/book.h"

#include <string.h>

#include "base/minmax.h"
#include "cluster/ask.h"
#include "core/record.h"
#include "io/clock.h"

#define ABSENT_MS 5000 /* for which a node is asked only if the others are too few */
#define BATCH	  (WIRE_CALLS_MAX / XBD_REPLICAS_MAX)

struct readers {
	struct cluster *cl;
	const struct meta_volume *v;
	const struct meta_node *node[XBD_REPLICAS_MAX];
	unsigned n;
	unsigned needed; /* replies, to meet every quorum of a write */
};

static void merge_list(struct book_query *q, const uint8_t *body)
{
	for (unsigned i = 0; i < XBD_REGION_BLOCKS; i++) {
		struct xbd_list_entry e;

		memcpy(&e, body + i * sizeof(e), sizeof(e));
		if (e.ver > q->list[i].ver || (e.ver == q->list[i].ver && !(e.flags & XBD_F_BAD)))
			q->list[i] = e;
	}
}

/* A store that was synced in an older epoch may hold a write that was dropped since. */
static void take_reply(struct book_query *q, const struct wire_call *c)
{
	if (c->err || c->status != XBD_S_OK)
		return;
	q->replies++;
	if (c->commit < q->synced)
		return;
	if (c->commit > q->synced || (q->part != XBD_BOOK_LIST && c->ver2 > q->version)) {
		memcpy(q->data, c->book, sizeof(q->data));
		q->version = c->ver2;
		q->synced = (uint32_t)c->commit;
	} else if (q->part == XBD_BOOK_LIST) {
		merge_list(q, c->book);
	}
}

static bool is_absent(const struct cluster *cl, const struct sockaddr_storage *addr)
{
	for (unsigned i = 0; i < cl->nabsent; i++)
		if (!memcmp(&cl->absent[i], addr, sizeof(*addr)))
			return true;
	return false;
}

/* A long book takes many batches: only the first waits for a node that is down. */
static void ask_present(struct cluster *cl, struct wire_call *calls, unsigned n)
{
	struct wire_call asked[WIRE_CALLS_MAX];
	unsigned at[WIRE_CALLS_MAX], k = 0;

	if (clock_now_ms() - cl->absent_ms > ABSENT_MS)
		cl->nabsent = 0;
	for (unsigned i = 0; i < n; i++) {
		calls[i].err = -ETIMEDOUT;
		asked[k] = calls[i];
		at[k] = i;
		k += !is_absent(cl, &calls[i].addr);
	}
	ask_quickly(cl, asked, k);
	for (unsigned i = 0; i < k; i++) {
		calls[at[i]] = asked[i];
		if (!asked[i].err || is_absent(cl, &asked[i].addr) ||
		    cl->nabsent == CLUSTER_SILENT_MAX)
			continue;
		cl->absent[cl->nabsent++] = asked[i].addr;
		cl->absent_ms = clock_now_ms();
	}
}

/* Returns the fewest replies that one of the queries got. */
static unsigned ask_batch(const struct readers *r, struct book_query *q, size_t n, bool patient)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	unsigned count = (unsigned)n * r->n, fewest = r->n;

	for (unsigned i = 0; i < count; i++) {
		calls[i] = (struct wire_call){
			.send = {.type = XBD_T_BOOK,
				 .shard = r->v->shards[0].id,
				 .block = q[i / r->n].block,
				 .count = (uint16_t)q[i / r->n].part,
				 .ver2 = rec_volume_tag(&r->v->uuid)},
			.answer = XBD_T_BOOK_R,
		};
		node_address(r->node[i % r->n], &calls[i].addr);
	}
	if (patient)
		ask_run(r->cl, calls, count, WIRE_TIMEOUT_MS);
	else
		ask_present(r->cl, calls, count);
	for (unsigned i = 0; patient && i < count; i++)
		if (!calls[i].err && is_absent(r->cl, &calls[i].addr))
			r->cl->nabsent = 0;
	for (size_t i = 0; i < n; i++)
		q[i].replies = q[i].synced = 0;
	for (unsigned i = 0; i < count; i++)
		take_reply(&q[i / r->n], &calls[i]);
	for (size_t i = 0; i < n; i++)
		fewest = (unsigned)min_u64(fewest, q[i].replies);
	return fewest;
}

int book_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
	      struct book_query *q, size_t n)
{
	struct readers r = {.cl = cl, .v = v};
	struct xbd_record rec;
	unsigned fewest;

	meta_shard_record(v, 0, &rec);
	r.needed = fewest = rec.n - rec_least_acks(&rec) + 1;
	META_MEMBERS (&v->shards[0], k) {
		r.node[r.n] = nodes_find(nodes, v->shards[0].member[k].node);
		r.n += r.node[r.n] != NULL;
	}
	for (size_t at = 0; at < n && fewest; at += BATCH) {
		size_t count = min_u64(n - at, BATCH);
		unsigned replies = r.n ? ask_batch(&r, q + at, count, false) : 0;

		if (r.n && replies < fewest)
			replies = ask_batch(&r, q + at, count, true);
		fewest = (unsigned)min_u64(fewest, replies);
	}
	if (fewest == r.needed)
		return 0;
	cluster_fail(cl, -ENOTCONN,
		     "%u of the %u replicas of the first shard of volume %s can be read: see \"xbd "
		     "status\"",
		     fewest, rec.n, v->name);
	return fewest ? 1 : -ENOTCONN;
}
