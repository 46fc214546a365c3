/* SPDX-License-Identifier: BSD-2-Clause */
/* The smallest front end: it has no protocol, and its client is the test. */
#ifndef XBD_TEST_NULL_FRONTEND_H
#define XBD_TEST_NULL_FRONTEND_H

#include "engine/block/block.h"

struct null_client {
	struct blk_channel channel;
	struct blk_stats stats;
	enum blk_presence presence;
};

struct null_request {
	struct blk_request req;
	unsigned completions;
};

/* *c is zeroed. */
void null_connect(struct null_client *c, struct blk *b);
/* 0 or an error of blk_check. */
int null_submit(struct null_client *c, struct null_request *r);

#endif
