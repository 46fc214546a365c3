/* SPDX-License-Identifier: BSD-2-Clause */
/* Sends the requests of history/ and compare.c, and retransmits them. */
#ifndef XBD_CO_QUERY_H
#define XBD_CO_QUERY_H

#include "engine/coordinator/state/effects.h"
#include "engine/coordinator/state/link.h"

/* Sends `s` if the query is due. A retransmission keeps its number, so a late reply counts. */
static inline void co_query_send(struct co_shard *sh, uint8_t slot, struct co_query *q,
				 struct xbd_send s)
{
	if (sh->co->now < q->at)
		return;
	if (!q->number)
		q->number = co_new_request_number(sh);
	q->backoff_ns = co_link_next_wait_ns(sh, bit8(slot), q->backoff_ns);
	q->at = sh->co->now + q->backoff_ns;
	s.shard = sh->id;
	s.ver = q->number;
	s.stamp = sh->co->now & XBD_STAMP_MASK;
	co_send_to(sh, bit8(slot), &s);
}

#endif
