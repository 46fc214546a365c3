/* SPDX-License-Identifier: BSD-2-Clause */
/* The health of etcd itself. */
#include <string.h>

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
