/* SPDX-License-Identifier: BSD-2-Clause */
#include "null_frontend.h"

static void count_completion(struct blk_request *req)
{
	container_of(req, struct null_request, req)->completions++;
}

static enum blk_presence probe_client(struct blk_channel *ch)
{
	return ((struct null_client *)ch->ctx)->presence;
}

void null_connect(struct null_client *c, struct blk *b)
{
	static const struct blk_channel_ops ops = {.done = count_completion, .probe = probe_client};

	blk_channel_open(&c->channel, b, &ops, &c->stats, c);
}

int null_submit(struct null_client *c, struct null_request *r)
{
	int err = blk_check(&c->channel, &r->req);

	r->completions = 0;
	if (!err)
		blk_submit(&c->channel, &r->req);
	return err;
}
