/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "serve/lib/internal.h"
#include "serve/lib/private.h"

const char *xbd_why(const struct xbd_volume *v)
{
	return v->why;
}

int lib_check_caller(struct xbd_volume *v)
{
	if (!v->open || v->closing)
		return lib_fail(v, -XBD_ECLOSED, "the volume is not open");
	if (lib_is_inherited(v))
		return lib_fail(v, -XBD_ECLOSED,
				"the volume was opened before fork(), by the parent");
	if (!pthread_equal(v->thread, pthread_self()))
		return lib_fail(v, -EPERM, "the volume was opened by another thread");
	return 0;
}

void xbd_get_limits(const struct xbd_volume *v, struct xbd_limits *out)
{
	*out = (struct xbd_limits){
		.size = v->channel.size,
		.block_size = XBD_BLOCK_SIZE,
		.length_max = LIB_LENGTH_MAX,
		.requests_max = LIB_REQUESTS,
	};
}

void xbd_get_health(const struct xbd_volume *v, struct xbd_health *out)
{
	const struct volume *c = &v->vol;
	struct volume_replicas replicas;
	struct net_info net;

	memset(out, 0, sizeof(*out));
	if (!volume_is_open(c))
		return;
	if (lib_is_inherited(v)) {
		out->phase = XBD_FENCED;
		return;
	}
	replicas = volume_count_replicas(c);
	if (volume_is_fenced(c) || volume_has_diverged(c))
		out->phase = XBD_FENCED;
	else if (volume_is_serving(c) && !volume_holds_clients(c))
		out->phase = XBD_SERVING;
	else
		out->phase = replicas.suspended_shards ? XBD_SUSPENDED : XBD_OPENING;
	out->requests = v->used;
	out->replicas = replicas.total;
	out->replicas_down = replicas.down;
	net_get_info(c->net, &net);
	out->bpf = (net.fanout ? XBD_BPF_COPIES : 0) | (net.ackagg ? XBD_BPF_ACKS : 0);
	if (!net.fanout)
		snprintf(out->bpf_why, sizeof(out->bpf_why), "%s", net.fanout_why.text);
	else if (!net.ackagg)
		snprintf(out->bpf_why, sizeof(out->bpf_why), "%s", net.ackagg_why.text);
}

void lib_set_conf(struct xbd_volume *v, const struct xbd_conf *conf)
{
	v->conf = *conf;
	v->has_conf = true;
}

bool lib_shard_status(const struct xbd_volume *v, uint32_t index, struct co_shard_status *out)
{
	return volume_shard_status(&v->vol, index, out);
}

void lib_set_scratch(struct xbd_volume *v)
{
	v->is_scratch = true;
}
