/* SPDX-License-Identifier: BSD-2-Clause */
/* Reloads changed TLS files in a thread: parsing them is slow, and their file system may hang. */
#include <stdlib.h>

#include "base/time.h"
#include "serve/frontend/nbd/credentials.h"
#include "serve/frontend/nbd/server_private.h"

#define WAIT_NS (2 * NS_S)

struct nbd_renewal {
	struct loop_call call;
	struct nbd_credentials *copy;
	uint64_t tickets; /* it began after so many were given out */
	bool has_text;
	char text[NBD_WHY + 80];
};

static void run_renewal(struct loop_call *call)
{
	struct nbd_renewal *r = container_of(call, struct nbd_renewal, call);

	r->has_text = nbd_credentials_renew(r->copy, r->text, sizeof(r->text));
}

static void free_renewal(struct loop_call *call)
{
	struct nbd_renewal *r = container_of(call, struct nbd_renewal, call);

	nbd_credentials_close(r->copy);
	free(r);
}

static void start_renewal(struct nbd_server *s)
{
	struct nbd_renewal *r = malloc(sizeof(*r));

	if (r) {
		*r = (struct nbd_renewal){{run_renewal, free_renewal, s->task},
					  nbd_credentials_copy(s->credentials),
					  s->tickets};
		if (r->copy && !loop_call_start(s->calls, &r->call)) {
			s->renewal = r;
			return;
		}
		free_renewal(&r->call);
	}
	s->tickets_served = s->tickets;
}

void nbd_renewal_run(struct nbd_server *s)
{
	struct nbd_renewal *r = s->renewal;

	if (!loop_call_take(&r->call))
		return;
	nbd_credentials_adopt(s->credentials, r->copy);
	if (r->has_text && s->callbacks.report)
		s->callbacks.report(s->callbacks.ctx, r->text);
	s->tickets_served = r->tickets;
	nbd_renewal_stop(s);
	if (s->tickets_served != s->tickets)
		start_renewal(s);
	nbd_server_retry_now(s);
}

void nbd_renewal_stop(struct nbd_server *s)
{
	if (s->renewal)
		loop_call_free(&s->renewal->call);
	s->renewal = NULL;
}

bool nbd_server_renew_credentials(struct nbd_server *s, struct nbd_ticket *t)
{
	XBD_ASSERT(s->credentials && s->calls);
	if (!t->number) {
		*t = (struct nbd_ticket){++s->tickets, loop_now(s->loop) + WAIT_NS};
		if (!s->renewal)
			start_renewal(s);
	}
	return s->tickets_served >= t->number || loop_now(s->loop) >= t->until_ns;
}
