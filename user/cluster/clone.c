/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/clone.h"

#include <string.h>

#include "cluster/ancestry.h"
#include "cluster/owner.h"
#include "cluster/pin_queue.h"
#include "cluster/pins.h"
#include "cluster/text.h"
#include "cluster/volume.h"
#include "meta/intent.h"
#include "meta/lock.h"

/* The request for the clone's owner. The clone shares the volume key, so it gets the wrapped ones.
 */
static int describe_base(struct stepper *r, const struct view_plan *source, json_t **out)
{
	const struct xbd_book_snapshot *s = &source->record.snapshot;
	char hex[2 * sizeof(struct xbd_book_keys) + 1];
	struct book_query q = {.block = XBD_BOOK_KEYS};
	int err = source->v.encrypted ? book_read(r->cl, r->nodes, &source->v, &q, 1) : 0;

	if (err)
		return err > 0 ? -ENOTCONN : err;
	text_hex_format(q.data, sizeof(struct xbd_book_keys), hex);
	*out = json_pack("{s:s, s:s, s:I, s:I, s:I, s:s*}", "parent", UUID_TEXT(&source->v.uuid),
			 "snapshot", UUID_TEXT(&s->id), "block", (json_int_t)source->record.block,
			 "size", (json_int_t)s->size, "depth",
			 (json_int_t)source->config.nsnapshots, "keys",
			 source->v.encrypted ? hex : NULL);
	return 0;
}

static int take_steps(struct stepper *r, const struct view_plan *source, struct meta_volume *v,
		      const char *among, json_t *base)
{
	struct cluster *cl = r->cl;
	int err = ancestry_note(cl, v)
			  ?: pin_queue_pin(r, &source->v, &source->record.snapshot.id, v);

	if (!err)
		err = volume_create_claimed(cl, r->nodes, v, among);
	if (!err)
		err = owner_change(r, v, "base", json_incref(base), NULL);
	if (err)
		return err;
	/* without the claim, another command may have taken this one for dead */
	err = meta_renew_locks(cl->meta);
	if (err)
		return cluster_fail_meta(cl, err);
	(void)meta_intent_clear(cl->meta, INTENT_PINS, &v->uuid);
	return 0;
}

int clone_create(struct stepper *r, const struct view_plan *source, struct meta_volume *v,
		 const char *among)
{
	struct cluster *cl = r->cl;
	char why[CLUSTER_WHY_MAX];
	struct claim claim;
	json_t *base = NULL;
	int err;

	if (source->config.nsnapshots > XBD_BASES_DEEP)
		return cluster_fail(cl, -ELOOP,
				    "snapshot %s@%s depends on a chain of %u others, which is the "
				    "limit: flatten %s, and clone a new snapshot of it",
				    source->v.name, source->record.snapshot.name, XBD_BASES_DEEP,
				    source->v.name);
	v->thin = v->has_book = true;
	v->encrypted = source->v.encrypted;
	v->origin.volume = source->v.uuid;
	v->origin.id = source->record.snapshot.id;
	memcpy(v->origin.snapshot, source->record.snapshot.name, sizeof(v->origin.snapshot));
	err = describe_base(r, source, &base) ?: claim_volume(cl, &claim, &v->uuid);
	if (err) {
		json_decref(base);
		return err;
	}
	err = take_steps(r, source, v, among, base);
	json_decref(base);
	memcpy(why, cl->why, sizeof(why)); /* the caller wants the first failure */
	claim_release(cl, &claim);
	if (err)
		(void)pins_review(r, v, false);
	memcpy(cl->why, why, sizeof(why));
	return err;
}
