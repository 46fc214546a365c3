/* SPDX-License-Identifier: BSD-2-Clause */
/* What the log is told of clients that are refused: a line for each, but not many at once. */
#include <arpa/inet.h>
#include <netinet/in.h>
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

/* An IPv4 client of an IPv6 socket is written by its IPv4 address. */
static void format_peer(const struct sockaddr_storage *peer, char *buf, size_t size)
{
	const struct sockaddr_in *in4 = (const struct sockaddr_in *)peer;
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)peer;
	char host[INET6_ADDRSTRLEN] = "?";

	if (peer->ss_family == AF_INET)
		inet_ntop(AF_INET, &in4->sin_addr, host, sizeof(host));
	else if (peer->ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr))
		inet_ntop(AF_INET, in6->sin6_addr.s6_addr + 12, host, sizeof(host));
	else if (peer->ss_family == AF_INET6)
		inet_ntop(AF_INET6, &in6->sin6_addr, host, sizeof(host));
	else
		snprintf(host, sizeof(host), "on the Unix socket");
	snprintf(buf, size, "%s", host);
}

void nbd_log_refusal(struct nbd_server *s, const struct sockaddr_storage *peer, const char *cause)
{
	struct nbd_refusals *r = &s->refusals;
	uint64_t now = loop_now(s->loop);
	char host[64], text[NBD_WHY + 96];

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
	format_peer(peer, host, sizeof(host));
	snprintf(text, sizeof(text), "client %s refused: %s", host, cause);
	log_line(s, text);
}

void nbd_session_log_refusal(struct nbd_session *ss, const char *cause)
{
	if (!ss->refused)
		nbd_log_refusal(ss->server, &ss->peer, cause);
	ss->refused = true;
}
