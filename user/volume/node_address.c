/* SPDX-License-Identifier: BSD-2-Clause */
#include "volume/node_address.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/time.h"
#include "base/uuid.h"

#define ASK_FIRST_NS (20 * NS_MS)
#define ASK_MAX_NS   NS_S
#define VAIN_NS	     (300 * NS_MS)
#define CONFIRMED_NS NS_S	/* an answer holds for that long */
#define CLONED_NS    (5 * NS_S) /* a short outage of the original does not admit its clone */

static void begin_asking(struct node_question *q, uint64_t now_ns)
{
	*q = (struct node_question){.at = now_ns, .pause_ns = ASK_FIRST_NS};
}

static void stop_asking(struct node_question *q)
{
	*q = (struct node_question){.at = UINT64_MAX};
}

static void verify_current(struct node_address *n, uint64_t now_ns)
{
	if (n->current != NODE_ADDRESS_NONE && n->current_question.at == UINT64_MAX)
		begin_asking(&n->current_question, now_ns);
}

static void set_reported(struct node_address *n, uint32_t peer, uint64_t now_ns)
{
	n->reported = peer;
	n->pending_ns = 0;
	n->cloned = false;
	if (peer == NODE_ADDRESS_NONE)
		stop_asking(&n->reported_question);
	else
		begin_asking(&n->reported_question, now_ns);
}

int node_address_add(struct node_addresses *a, const char *name, const struct xbd_uuid *store,
		     uint32_t peer)
{
	struct node_address *n = &a->node[a->n];

	if (a->n == CO_NODES_MAX)
		return -ENOSPC;
	XBD_ASSERT(node_address_find(a, name) < 0);
	*n = (struct node_address){.store = *store, .current = peer, .reported = NODE_ADDRESS_NONE};
	snprintf(n->name, sizeof(n->name), "%s", name);
	stop_asking(&n->reported_question);
	stop_asking(&n->current_question);
	verify_current(n, 0); /* the records may be older than the address */
	return (int)a->n++;
}

int node_address_find(const struct node_addresses *a, const char *name)
{
	for (uint32_t i = 0; i < a->n; i++)
		if (!strcmp(a->node[i].name, name))
			return (int)i;
	return -ENOENT;
}

bool node_address_is_in_use(const struct node_addresses *a, uint32_t peer)
{
	for (uint32_t i = 0; i < a->n; i++)
		if (a->node[i].current == peer || a->node[i].reported == peer)
			return true;
	return false;
}

bool node_address_report(struct node_addresses *a, uint32_t node, const struct xbd_uuid *store,
			 uint32_t peer, uint64_t now_ns)
{
	struct node_address *n = &a->node[node];

	XBD_ASSERT(node < a->n && peer != NODE_ADDRESS_NONE);
	if (!uuid_zero(store))
		n->store = *store;
	if (peer == n->current) {
		set_reported(n, NODE_ADDRESS_NONE, now_ns);
		return false;
	}
	if (peer == n->reported)
		return false;
	set_reported(n, peer, now_ns);
	return true;
}

void node_address_verify(struct node_addresses *a, uint32_t node, uint64_t now_ns)
{
	XBD_ASSERT(node < a->n);
	verify_current(&a->node[node], now_ns);
}

bool node_address_may_fill(struct node_addresses *a, uint32_t node, uint64_t now_ns)
{
	struct node_address *n = &a->node[node];

	XBD_ASSERT(node < a->n);
	if (n->confirmed_ns && now_ns - n->confirmed_ns < CONFIRMED_NS)
		return true;
	if (n->current != NODE_ADDRESS_NONE && !n->current_question.for_fill) {
		begin_asking(&n->current_question, now_ns);
		n->current_question.for_fill = true;
	}
	return false;
}

static bool take_if_due(struct node_question *q, uint64_t now_ns, uint64_t *stamp, bool *in_vain)
{
	if (q->at > now_ns)
		return false;
	*in_vain = q->pause_ns >= VAIN_NS / 2;
	q->stamp = now_ns & XBD_STAMP_MASK;
	q->at = now_ns + q->pause_ns;
	q->pause_ns = backoff_next(q->pause_ns, ASK_FIRST_NS, ASK_MAX_NS);
	*stamp = q->stamp;
	return true;
}

bool node_address_next_question(struct node_addresses *a, uint64_t now_ns, uint32_t *peer,
				uint64_t *stamp, bool *in_vain)
{
	for (uint32_t i = 0; i < a->n; i++) {
		struct node_address *n = &a->node[i];

		*peer = n->current;
		if (take_if_due(&n->current_question, now_ns, stamp, in_vain))
			return true;
		*peer = n->reported;
		if (take_if_due(&n->reported_question, now_ns, stamp, in_vain))
			return true;
	}
	return false;
}

uint64_t node_address_deadline(const struct node_addresses *a)
{
	uint64_t at = UINT64_MAX;

	for (uint32_t i = 0; i < a->n; i++) {
		const struct node_address *n = &a->node[i];

		at = min_u64(n->current_question.at, at);
		at = min_u64(n->reported_question.at, at);
	}
	return at;
}

bool node_address_has_asked(const struct node_addresses *a, uint32_t peer, uint64_t stamp)
{
	for (const struct node_address *n = a->node; n < a->node + a->n; n++)
		if ((n->current == peer && n->current_question.stamp == stamp) ||
		    (n->reported == peer && n->reported_question.stamp == stamp))
			return stamp;
	return false;
}

/* Another node has the current address. This one must have a new address: maybe `left`, which the
 * other node has left. */
static void lose_address(struct node_address *n, uint32_t left, uint64_t now_ns)
{
	n->current = NODE_ADDRESS_NONE;
	n->confirmed_ns = 0;
	n->other[0] = 0;
	stop_asking(&n->current_question);
	if (n->reported != NODE_ADDRESS_NONE || left == NODE_ADDRESS_NONE)
		return;
	set_reported(n, left, now_ns);
}

/* The node has answered at the reported address: that is the current one now. */
static void use_reported(struct node_addresses *a, struct node_address *n, uint64_t now_ns)
{
	uint32_t left = n->current;

	XBD_ASSERT(n->reported != NODE_ADDRESS_NONE);
	n->current = n->reported;
	n->current_start = n->reported_start;
	n->confirmed_ns = 0;
	n->current_ns = now_ns;
	n->other[0] = 0;
	set_reported(n, NODE_ADDRESS_NONE, now_ns);
	stop_asking(&n->current_question);
	for (uint32_t i = 0; i < a->n; i++)
		if (&a->node[i] != n && a->node[i].current == n->current)
			lose_address(&a->node[i], left, now_ns);
}

/* The store has answered at the reported address. Is it the same daemon as at the current one, or
 * has that one had time to answer? */
static bool may_follow(struct node_address *n, const struct xbd_info *info, uint64_t now_ns)
{
	uint64_t since;

	n->reported_start = info->boot;
	n->reported_ns = now_ns;
	if (n->current == NODE_ADDRESS_NONE || n->other[0] ||
	    (n->current_ns && n->current_start == info->boot))
		return true;
	if (!n->pending_ns) {
		n->pending_ns = now_ns;
		begin_asking(&n->current_question, now_ns);
		begin_asking(&n->reported_question, now_ns);
	}
	verify_current(n, now_ns);
	since = max_u64(n->current_ns, n->pending_ns);
	return now_ns - since >= (n->cloned ? CLONED_NS : VAIN_NS);
}

bool node_address_is_cloned(const struct node_address *n, uint64_t now_ns)
{
	return n->cloned && now_ns - n->reported_ns < CLONED_NS;
}

/* The node that a store belongs to; NULL = none that is known. */
static struct node_address *find_owner(struct node_addresses *a, const struct xbd_uuid *store)
{
	for (uint32_t i = 0; i < a->n; i++)
		if (!uuid_zero(store) && uuid_equal(&a->node[i].store, store))
			return &a->node[i];
	return NULL;
}

/*
 * Something has answered at the current address: the node, or another one. A new disk has another
 * store, but the node keeps its name. When disks were swapped the name is the same, too, but the
 * store is another node's: then the store counts, also if this volume does not use that node.
 */
static void take_answer(struct node_addresses *a, struct node_address *n,
			const struct xbd_info *info, uint64_t now_ns)
{
	const struct node_address *owner = find_owner(a, &info->store);
	bool same = owner ? owner == n : info_has_name(info, n->name);
	char name[XBD_NAME_MAX + 1];
	int known = !owner && a->find_store ? a->find_store(a->ctx, &info->store, name) : 0;

	n->confirmed_ns = 0;
	if (known < 0)
		return; /* the query is retried */
	same &= !known || !strcmp(name, n->name);
	n->confirmed_ns = same && n->current_question.for_fill ? now_ns : 0;
	stop_asking(&n->current_question);
	n->other[0] = 0;
	if (owner == n) {
		n->current_start = info->boot;
		n->current_ns = now_ns;
		n->cloned = n->pending_ns && info->boot != n->reported_start;
	}
	if (known && !same)
		memcpy(n->other, name, sizeof(n->other));
	else if (owner && !same)
		memcpy(n->other, owner->name, sizeof(n->other));
	else if (!same)
		info_name_text(info, n->other);
}

/* The node whose store has answered at the address of another one; NULL if there is none, or if it
 * is known to be at its own address. */
static struct node_address *find_moved(struct node_addresses *a, const struct xbd_info *info)
{
	struct node_address *n = find_owner(a, &info->store);

	if (n && n->current != NODE_ADDRESS_NONE && n->current_question.at == UINT64_MAX &&
	    !n->other[0])
		return NULL;
	return n;
}

bool node_address_answered(struct node_addresses *a, uint32_t peer, uint64_t stamp,
			   const struct xbd_info *info, uint64_t now_ns)
{
	struct node_address *other = NULL;
	bool moved = false;

	XBD_ASSERT(peer != NODE_ADDRESS_NONE);
	for (uint32_t i = 0; i < a->n; i++) {
		struct node_address *n = &a->node[i];

		if (n->current == peer && n->current_question.stamp &&
		    n->current_question.stamp == stamp) {
			take_answer(a, n, info, now_ns);
			other = n->other[0] ? find_moved(a, info) : NULL;
		}
		if (n->reported != peer || !n->reported_question.stamp ||
		    n->reported_question.stamp != stamp)
			continue;
		if (uuid_zero(&n->store) ? !info_has_name(info, n->name)
					 : !uuid_equal(&n->store, &info->store))
			continue; /* not this node, or not yet: the address is asked again */
		if (!may_follow(n, info, now_ns))
			continue;
		use_reported(a, n, now_ns);
		moved = true;
	}
	if (!other || moved)
		return moved;
	if (other->reported != peer)
		set_reported(other, peer, now_ns);
	if (!may_follow(other, info, now_ns))
		return false;
	use_reported(a, other, now_ns);
	return true;
}
