/* SPDX-License-Identifier: BSD-2-Clause */
/* Finds the damage that a reply to a lease reports to the owner. */
#include <string.h>

#include "base/container.h"
#include "engine/core/record.h"
#include "engine/replica/internal.h"

/* A lost page of the block table makes blocks bad that the volume does not have, and that no owner
 * repairs. Naming each of them in turn would hold up the others for hours. */
static bool is_behind_volume(const struct replica *r, const struct replica_shard *sh,
			     uint32_t block)
{
	const struct xbd_state *st = store_state(r->store, sh->id);

	return st && rec_knows_extent(&st->rec) && block >= st->rec.used && block < XBD_BOOK_AT;
}

static void take_listing(struct store_op *op)
{
	struct replica_request *req = container_of(op, struct replica_request, op);
	struct replica *r = op->owner;
	struct replica_shard *sh = replica_find_shard(r, op->shard);

	if (sh && sh->damage.phase == DAMAGE_LISTING) {
		struct damage_search *d = &sh->damage;

		d->phase = DAMAGE_SEARCHING;
		for (; !op->res && d->block - op->block < XBD_REGION_BLOCKS; d->block++) {
			const struct xbd_list_entry *e = &op->list[d->block - op->block];

			if (e->flags & XBD_F_BAD) {
				d->phase = DAMAGE_FOUND;
				d->ver = e->ver;
				break;
			}
		}
	}
	replica_put_request(r, req);
}

/* By the next lease the table page may have left the cache again. A listing waits for it. */
static void list_region(struct replica *r, struct replica_shard *sh)
{
	struct replica_request *req = replica_get_peek_request(r);

	if (!req)
		return;
	sh->damage.phase = DAMAGE_LISTING;
	memset(req->u.list, 0, sizeof(req->u.list));
	req->op =
		(struct store_op){.kind = STORE_LIST,
				  .shard = sh->id,
				  .block = sh->damage.block / XBD_REGION_BLOCKS * XBD_REGION_BLOCKS,
				  .count = XBD_REGION_BLOCKS,
				  .list = req->u.list,
				  .owner = r,
				  .done = take_listing};
	store_submit(r->store, &req->op);
}

static bool find_block(struct replica *r, struct replica_shard *sh)
{
	struct damage_search *d = &sh->damage;

	if (d->phase != DAMAGE_SEARCHING)
		return d->phase == DAMAGE_FOUND;
	d->ver = 0;
	if (store_find_bad_block(r->store, sh->id, &d->block, &d->ver))
		return true;
	if (d->ver == STORE_VER_UNREAD)
		list_region(r, sh);
	return false;
}

/* Names one damaged block each time, in turn: the owner has it repaired from the other replicas.
 * Some are never repaired, so damaged history gets every other turn. */
void replica_report_damage(struct replica *r, struct replica_shard *sh, struct xbd_send *s)
{
	struct damage_search *d = &sh->damage;
	bool has_block = find_block(r, sh);

	sh->reported_history =
		!(has_block && sh->reported_history) && store_has_damaged_history(r->store, sh->id);
	if (sh->reported_history) {
		s->flags = XBD_F_BAD;
		s->block = XBD_BAD_HISTORY;
	} else if (has_block) {
		s->flags = XBD_F_BAD;
		s->block = d->block;
		s->ver2 = d->ver;
		d->block = is_behind_volume(r, sh, d->block) ? XBD_BOOK_AT : d->block + 1;
		d->phase = DAMAGE_SEARCHING;
	}
}
