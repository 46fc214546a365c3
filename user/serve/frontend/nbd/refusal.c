/* SPDX-License-Identifier: BSD-2-Clause */
/* What the log is told of clients that are refused: a line for each, but not many at once. */
#include <stdio.h>

#include "base/plural.h"
#include "base/time.h"
#include "serve/frontend/nbd/server_private.h"

#define PERIOD_NS (10 * NS_S)
#define LINES_MAX                                                                                  \
	10u /* in a period; further clients are counted, and the next period tells that            \
	     */

static void log_line(const struct nbd_server *s, const char *text)
{
	if (s->callbacks.report)
		s->callbacks.report(s->callbacks.ctx, text);
}

void nbd_log_refusal(struct nbd_server *s, const struct sockaddr_storage *peer, const char *cause)
{
	struct nbd_refusals *r = &s->refusals;
	uint64_t now = loop_now(s->loop);
	char host[NBD_HOST_TEXT] = "on the Unix socket", text[NBD_WHY + 96];

	if (!r->since_ns || now - r->since_ns > PERIOD_NS) {
		if (r->not_logged) {
			snprintf(text, sizeof(text), "%u earlier refusal%s not logged",
				 r->not_logged, PLURAL(r->not_logged));
			log_line(s, text);
		}
		*r = (struct nbd_refusals){.since_ns = now};
	}
	if (r->logged == LINES_MAX) {
		r->not_logged++;
		return;
	}
	r->logged++;
	if (peer->ss_family != AF_UNIX)
		nbd_address_format(peer, host);
	snprintf(text, sizeof(text), "client %s refused: %s", host, cause);
	log_line(s, text);
}

void nbd_session_log_refusal(struct nbd_session *ss, const char *cause)
{
	if (!ss->refused)
		nbd_log_refusal(ss->server, &ss->peer, cause);
	ss->refused = true;
}
