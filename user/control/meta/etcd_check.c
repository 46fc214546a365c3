/* SPDX-License-Identifier: BSD-2-Clause */
/* The health of etcd itself. */
#include <netdb.h>
#include <string.h>

#include "sys/config/nets.h"
#include "control/meta/etcd_members.h"
#include "control/meta/etcd_request.h"

static uint64_t find_metric(const char *metrics, const char *line_start)
{
	const char *line = strstr(metrics, line_start);

	return line ? (uint64_t)strtod(line + strlen(line_start), NULL) : 0;
}

/* Before etcd 3.6, only its metrics tell the quota. */
void etcd_check(void *ctx, struct meta_server *out)
{
	struct etcd *e = begin_call(ctx, NULL, 0);
	const char *metrics;

	(void)etcd_find_alarm(e->client, out->alarm, sizeof(out->alarm), NULL, 0);
	metrics = etcd_client_metrics(e->client, NULL);
	out->size = find_metric(metrics, "\netcd_mvcc_db_total_size_in_bytes ");
	out->quota = find_metric(metrics, "\netcd_server_quota_backend_bytes ");
}

int etcd_list_members(void *ctx, unsigned timeout_ms, struct etcd_members *out, char *why,
		      size_t why_size)
{
	return etcd_members_list(begin_call(ctx, why, why_size)->client, timeout_ms, out, why,
				 why_size);
}

static bool is_same_ip(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
	struct sockaddr_storage x = *a, y = *b;
	char text[2][XBD_ADDR_TEXT];

	addr_set_port(&x, 0);
	addr_set_port(&y, 0);
	text_addr_format((struct sockaddr *)&x, text[0], sizeof(text[0]));
	text_addr_format((struct sockaddr *)&y, text[1], sizeof(text[1]));
	return !strcmp(text[0], text[1]);
}

/* Two addresses of this host are on one machine, even if they are in different networks. */
static void mark_address(const struct addrinfo *at, const struct meta_node *nodes, size_t n,
			 bool *hosts)
{
	struct sockaddr_storage member = {0}, node;
	socklen_t len;
	bool is_here;

	memcpy(&member, at->ai_addr, at->ai_addrlen);
	is_here = is_own_address(&member, at->ai_addrlen);
	for (size_t i = 0; i < n; i++)
		if (!text_addr(nodes[i].addr, XBD_PORT, &node, &len, NULL, 0))
			hosts[i] |= is_same_ip(&member, &node) ||
				    (is_here && is_own_address(&node, len));
}

/* A loopback address stands for this host only if the member responds at it. */
static void mark_url(const char *url, bool responds, const struct meta_node *nodes, size_t n,
		     bool *hosts)
{
	const char *host = strstr(url, "://");
	struct addrinfo *found;
	struct nets loopback;
	char name[ETCD_URL_MAX];

	if (!host || nets_parse("127.0.0.0/8, ::1", &loopback, NULL, 0))
		return;
	host += strlen("://");
	snprintf(name, sizeof(name), "%.*s",
		 (int)strcspn(host + (*host == '['), *host == '[' ? "]" : ":/"),
		 host + (*host == '['));
	if (getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found))
		return;
	for (const struct addrinfo *at = found; at; at = at->ai_next)
		if (responds || !nets_have(&loopback, at->ai_addr))
			mark_address(at, nodes, n, hosts);
	freeaddrinfo(found);
}

/* By default a node is named after its host, with a number. */
static bool is_named_after(const struct meta_node *n, const char *host)
{
	size_t len = strcspn(host, ".");
	const char *rest = len && !strncmp(n->name, host, len) ? n->name + len : NULL;

	return (len && !strcmp(n->host, host)) ||
	       (rest && (!*rest || (*rest == '-' && !rest[1 + strspn(rest + 1, "0123456789")])));
}

void etcd_member_find_nodes(const struct etcd_member *m, const struct meta_node *nodes, size_t n,
			    bool *hosts)
{
	memset(hosts, 0, n * sizeof(*hosts));
	mark_url(m->peer_url, false, nodes, n, hosts);
	mark_url(m->client_url, m->responds, nodes, n, hosts);
	for (size_t i = 0; i < n; i++)
		hosts[i] |= is_named_after(&nodes[i], m->name);
}
