/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/book.h"

#include "base/guard.h"
#include "base/plural.h"
#include "control/query/awaited.h"
#include "control/query/lost.h"
#include "engine/core/record.h"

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
static int take_reply(void *ctx, struct wire_call *c)
{
	struct book_query *q = c->tag.subject;
	const uint32_t *in_sync = ctx;

	q->damaged += !c->err && c->status == XBD_S_IO && c->ver2;
	q->is_refused |= !c->err && c->status == XBD_S_NOTSYNCED;
	if (c->err || c->status != XBD_S_OK)
		return 0;
	q->replies++;
	q->has_crashed |= c->block & XBD_PROMISED_CRASHED;
	q->is_in_sync |= in_sync && in_sync[c->tag.slot] && c->commit >= in_sync[c->tag.slot];
	if (c->commit < q->synced)
		return 0;
	if (c->commit > q->synced || (q->part != XBD_BOOK_LIST && c->ver2 > q->version)) {
		memcpy(q->data, c->book, sizeof(q->data));
		q->version = c->ver2;
		q->synced = (uint32_t)c->commit;
	} else if (q->part == XBD_BOOK_LIST) {
		merge_list(q, c->book);
	}
	return 0;
}

static void add_calls(struct ask *a, const struct nodes *nodes, struct book_query *q)
{
	const struct meta_shard *s = &q->v->shards[0];
	struct xbd_send send = {.type = XBD_T_BOOK,
				.shard = s->id,
				.block = q->block,
				.count = (uint16_t)q->part,
				.ver2 = rec_volume_tag(&q->v->uuid)};

	q->replies = q->damaged = q->synced = 0;
	q->is_in_sync = q->has_crashed = q->is_refused = false;
	META_MEMBERS (s, k) {
		const struct meta_node *n = nodes_find_responsive(nodes, s->member[k].node);

		if (n)
			ask_add(a, node_call(n, send, XBD_T_BOOK_R, (struct call_tag){q, 0, k}));
	}
}

/* The replies meet every quorum of a write. */
bool book_is_certain(const struct book_query *q)
{
	struct xbd_record rec;

	meta_shard_record(q->v, 0, &rec);
	return q->is_in_sync || !GUARD(BOOK_QUORUM, q->replies + rec_least_acks(&rec) <= rec.n);
}

bool book_is_lost(const struct book_query *q)
{
	struct xbd_record rec;

	meta_shard_record(q->v, 0, &rec);
	return !q->replies && q->damaged >= rec.n;
}

int book_read_quickly(struct cluster *cl, const struct nodes *nodes, struct book_query *q, size_t n)
{
	struct ask a = {.cl = cl, .timeout_ms = ASK_QUICK_MS, .take = take_reply};

	for (size_t i = 0; i < n; i++)
		add_calls(&a, nodes, &q[i]);
	return ask_finish(&a);
}

/* Its previous members may have agreed on another record. */
static bool is_joint(const struct xbd_record *rec)
{
	for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++)
		if (!uuid_zero(&rec->base[k]))
			return memcmp(rec->base, rec->member, sizeof(rec->base));
	return false;
}

/*
 * In in-sync mode each store of D has every completed write, and a majority of the voters knows D.
 * The same holds for the one or two stores that remain after disks were declared lost.
 * Sets epoch[slot] for those stores; false = there are none.
 */
static bool find_in_sync(struct cluster *cl, const struct nodes *nodes, struct meta_volume first,
			 uint32_t synced, uint32_t *epoch)
{
	unsigned votes = 0, here = 0, found = 0;
	AUTO(copies) c = {0};
	struct xbd_record rec;
	uint8_t voters = 0;

	meta_shard_record(&first, 0, &rec);
	first.nshards = 1;
	if ((rec_in_sync(&rec) || lost_may_precede(synced)) && !copies_ask(&c, cl, nodes, &first) &&
	    !copies_are_superseded(&c, 0) &&
	    (rec_in_sync(c.record) || rec_least_acks(c.record) == c.record->n) &&
	    !is_joint(c.record))
		votes = copies_find_voters(&c, 0, &voters);
	for (unsigned k = 0; k < XBD_SLOTS; k++)
		here += voters >> k & 1 && c.of[0][k].here && c.of[0][k].has_record;
	for (unsigned k = 0; here > votes / 2 && k < XBD_REPLICAS_MAX; k++)
		if (c.record->d_mask >> k & 1 && uuid_equal(&c.record->member[k], &c.of[0][k].name))
			found = epoch[k] = c.record->epoch;
	return found;
}

static const struct book_query *find_uncertain(const struct book_query *q, size_t n)
{
	const struct book_query *worst = NULL;

	for (size_t i = 0; i < n; i++)
		if (!book_is_certain(&q[i]) && (!worst || q[i].replies < worst->replies))
			worst = &q[i];
	return worst;
}

static void ask_uncertain(struct ask *a, const struct nodes *nodes, struct book_query *q, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!book_is_certain(&q[i]))
			add_calls(a, nodes, &q[i]);
	(void)ask_finish(a);
}

static int check_damage(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	AUTO(copies) c = {0};

	return copies_ask(&c, cl, nodes, v) ?: lost_check_damage(&c, cl);
}

/* An absent store may have the only copy of the last change. */
static bool awaits_node(struct cluster *cl, const struct nodes *nodes, struct meta_volume first,
			const struct book_query *q, size_t n)
{
	AUTO(copies) c = {0};
	bool is_doubtful = false;

	for (size_t i = 0; i < n; i++)
		is_doubtful |= q[i].has_crashed && q[i].replies < first.replicas;
	first.nshards = 1;
	return is_doubtful && (copies_ask(&c, cl, nodes, &first) || awaited_check(&c, cl));
}

int book_read(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
	      struct book_query *q, size_t n)
{
	uint32_t in_sync[XBD_REPLICAS_MAX] = {0};
	struct ask a = {.cl = cl, .timeout_ms = ASK_QUICK_MS, .take = take_reply, .ctx = in_sync};
	const struct nodes all = {.node = nodes->node, .n = nodes->n}; /* some may have returned */
	const struct book_query *worst;
	struct xbd_record rec;

	for (size_t i = 0; i < n; i++)
		q[i].v = v;
	a.err = book_read_quickly(cl, nodes, q, n);
	if (find_uncertain(q, n) && find_in_sync(cl, nodes, *v, q->synced, in_sync))
		ask_uncertain(&a, nodes, q, n);
	a.timeout_ms = WIRE_TIMEOUT_MS;
	ask_uncertain(&a, &all, q, n);
	worst = find_uncertain(q, n);
	if (a.err || !worst)
		return a.err ?: GUARD(BOOK_AWAITS_NODE, awaits_node(cl, &all, *v, q, n));
	if (!worst->replies && worst->damaged)
		return cluster_fail(cl, -XBD_ECORRUPT,
				    "a record of volume %s has no good copy: see \"xbd status\"",
				    v->name);
	if (worst->is_refused && check_damage(cl, nodes, v))
		return worst->replies ? 1 : -ENOTCONN;
	meta_shard_record(v, 0, &rec);
	cluster_fail(
		cl, -ENOTCONN,
		"%u of the %u replica%s of the first shard of volume %s can be read: see \"xbd "
		"status\"",
		worst->replies, rec.n, PLURAL(rec.n), v->name);
	return worst->replies ? 1 : -ENOTCONN;
}

int book_read_start(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v,
		    uint32_t block, void *out, size_t size)
{
	struct book_query q = {.block = block};
	int res = v->has_book ? book_read(cl, nodes, v, &q, 1) : 0;

	memcpy(out, q.data, size);
	return res;
}
