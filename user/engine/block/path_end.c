/* SPDX-License-Identifier: BSD-2-Clause */
/* How a path dies. */
#include "base/minmax.h"
#include "engine/block/private.h"
#include "engine/core/rules.h"

void blk_path_set_expiry(struct blk_path *p, uint64_t expires_at)
{
	p->expires_at = expires_at;
	p->channel.blk->retry_at = min_u64(p->channel.blk->retry_at, expires_at);
}

void blk_path_end(struct blk_path *p, const char *cause)
{
	if (p->state == BLK_PATH_DEAD)
		return;
	p->state = BLK_PATH_DEAD;
	p->cause = cause;
	p->channel.fenced = p->channel.is_pending = true;
	if (!list_is_empty(&p->channel.held))
		blk_schedule(&p->channel);
	p->channel.ops->wake(&p->channel);
}

void blk_end_active_paths(struct blk *b, const char *cause)
{
	FOR_BLK_PATHS (p, b)
		if (p->state == BLK_PATH_ACTIVE && XBD_RULE(N1_ONCE))
			blk_path_end(p, cause);
}

void blk_expire_paths(struct blk *b)
{
	FOR_BLK_PATHS (p, b) {
		if (p->state != BLK_PATH_DEAD && *b->cfg.now_ns >= p->expires_at) {
			p->has_expired = true;
			blk_path_end(p, "its keep-alive has timed out");
		}
		if (p->state != BLK_PATH_DEAD)
			blk_path_set_expiry(p, p->expires_at);
	}
}
