/* SPDX-License-Identifier: BSD-2-Clause */
/* When a session is looked at next: before the turn ends, or when the timer runs. */
#include "serve/frontend/nbd/server_private.h"

#define CHECK_EVERY_NS 250000000u

void nbd_session_schedule(struct nbd_session *ss)
{
	if (!ss->running && !list_is_linked(&ss->ready_link))
		list_prepend(&ss->server->ready, &ss->ready_link);
}

void nbd_server_check_later(struct nbd_server *s)
{
	if (s->check_timer.heap_index == 0)
		loop_timer_set(s->loop, &s->check_timer, loop_now(s->loop) + CHECK_EVERY_NS);
}

void nbd_server_check_soon(struct nbd_server *s)
{
	loop_timer_set(s->loop, &s->check_timer, loop_now(s->loop));
}

void nbd_server_retry_later(struct nbd_server *s)
{
	s->retry = true;
	nbd_server_check_later(s);
}

void nbd_server_retry_now(struct nbd_server *s)
{
	s->retry = false;
	for (unsigned i = 0; i < s->nsessions; i++)
		if (s->sessions[i].fd >= 0 &&
		    (s->sessions[i].conn.stalled || s->sessions[i].conn.state == NBD_STARTTLS))
			nbd_session_schedule(&s->sessions[i]);
}
