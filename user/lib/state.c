/* SPDX-License-Identifier: BSD-2-Clause */
#include <stdio.h>
#include <string.h>

#include "lib/private.h"

void xbd_get_limits(const struct xbd_volume *v, struct xbd_limits *out)
{
	*out = (struct xbd_limits){
		.size = v->config.size,
		.block_size = XBD_BLOCK_SIZE,
		.length_max = LIB_LENGTH_MAX,
		.requests_max = LIB_REQUESTS,
	};
}

static enum xbd_phase find_phase(const struct volume *c)
{
	struct co_shard_status s;

	if (co_is_fenced(c->co))
		return XBD_FENCED;
	if (volume_is_serving(c))
		return XBD_SERVING;
	for (uint32_t i = 0; i < c->cfg->nshards; i++)
		if (co_shard_status(c->co, i, &s) && s.phase == CO_SUSPENDED)
			return XBD_SUSPENDED;
	return XBD_OPENING;
}

static void count_replicas(const struct volume *c, struct xbd_health *out)
{
	struct co_shard_status s;

	for (uint32_t i = 0; i < c->cfg->nshards && co_shard_status(c->co, i, &s); i++) {
		for (unsigned k = 0; k < XBD_REPLICAS_MAX; k++) {
			enum co_replica_condition state = s.replica[k].state;

			if (state == CO_REPLICA_NONE || state == CO_REPLICA_LEFT)
				continue;
			out->replicas++;
			out->replicas_down += state != CO_REPLICA_SYNCED;
		}
	}
}

void xbd_get_health(const struct xbd_volume *v, struct xbd_health *out)
{
	const struct volume *c = &v->vol;
	struct net_info net;

	memset(out, 0, sizeof(*out));
	if (!c->co)
		return;
	if (lib_is_inherited(v)) {
		out->phase = XBD_FENCED;
		return;
	}
	out->phase = find_phase(c);
	out->requests = v->used;
	count_replicas(c, out);
	net_get_info(c->net, &net);
	out->bpf = (net.fanout ? XBD_BPF_COPIES : 0) | (net.ackagg ? XBD_BPF_ACKS : 0);
	if (!net.fanout)
		snprintf(out->bpf_why, sizeof(out->bpf_why), "%s", net.fanout_why);
	else if (!net.ackagg)
		snprintf(out->bpf_why, sizeof(out->bpf_why), "%s", net.ackagg_why);
}
