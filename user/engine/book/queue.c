/* SPDX-License-Identifier: BSD-2-Clause */
/* Changes wait for their turn, and a repeated request finds its change. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/uuid.h"
#include "engine/book/private.h"

#define QUEUED_MAX 64u
#define ENDED_MAX  256u /* remembered for repetitions */

static struct ledger_change *find_change(const struct list *list, const struct ledger_change *like)
{
	LIST_FOR_EACH (struct ledger_change, c, list, link)
		if (c->kind == like->kind && uuid_equal(&c->id, &like->id))
			return c;
	return NULL;
}

const struct ledger_change *ledger_find_change(const struct ledger *l,
					       const struct ledger_change *request)
{
	return find_change(&l->queued, request) ?: find_change(&l->ended, request);
}

const struct ledger_change *ledger_submit(struct ledger *l, uint64_t now_ns,
					  const struct ledger_change *request)
{
	const struct ledger_change *known = ledger_find_change(l, request);
	struct ledger_change *c;

	if (known || l->nqueued == QUEUED_MAX)
		return known;
	if (l->nended >= ENDED_MAX) {
		c = LIST_FIRST(struct ledger_change, &l->ended, link);
		list_remove(&c->link);
		free(c);
		l->nended--;
	}
	c = malloc(request->kind->size);
	if (!c)
		return NULL;
	memcpy(c, request, request->kind->size);
	c->res = -EINPROGRESS;
	c->since_ns = now_ns;
	c->link = (struct list_node){0};
	list_append(&l->queued, &c->link);
	l->nqueued++;
	l->is_due = true;
	return c;
}
