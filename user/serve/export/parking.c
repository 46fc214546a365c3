/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The connections of an export pass to the next one in a parcel: see proto/service.md. To their
 * writers this is a handover to nobody: they go on unless another host has written meanwhile.
 */
#include <stdlib.h>
#include <string.h>

#include "base/guard.h"
#include "base/time.h"
#include "control/query/view_plan.h"
#include "serve/export/messages.h"
#include "serve/export/private.h"
#include "serve/frontend/channel_state.h"

void export_begin_parking(struct export *x, unsigned timeout_ms, enum export_parking how)
{
	XBD_ASSERT(x->phase == EXPORT_SERVING);
	x->park_until_ns = loop_now(x->frontend_args.loop) + timeout_ms * NS_MS;
	x->parking = how;
	x->had_active_path = blk_has_path(&x->vol.blk, BLK_PATH_ACTIVE);
	if (how == PARKING_INSISTS) /* they would outlast the timeout */
		blk_set_limits(&x->vol.blk, &(struct rate_limits){0});
	loop_task_wake(x->vol.task);
}

bool export_pause(struct export *x, bool is_paused)
{
	bool is_quiet = true;

	FOR_FRONTENDS (f, x)
		is_quiet &= f->ops->pause(f->state, is_paused);
	return is_quiet;
}

/* The channels have their last state afterwards. */
static json_t *suspend_writers(struct export *x)
{
	const struct volume_config *cfg = x->vol.cfg;
	json_auto_t *epochs = NULL;

	if (export_is_mapped(x) || volume_is_fenced(&x->vol))
		blk_mark_all_writers(&x->vol.blk);
	if (volume_is_fenced(&x->vol))
		(void)blk_fence_writers(&x->vol.blk);
	epochs = writer_save_epochs(x->vol.co ? handover_suspend(&x->vol.handover, x->vol.co)
					      : NULL);
	return parked_write(
		&(struct parked){.uuid = UUID_TEXT(&cfg->uuid),
				 .epochs = epochs,
				 .volume = cfg->snapshot ? UUID_TEXT(&cfg->snapshot->v.uuid) : ""});
}

static bool has_ublk_device(const struct export *x)
{
	struct mapped_device d;

	return export_look_up_device(x, &d) && d.is_ublk;
}

void export_park(struct export *x, bool is_quiet)
{
	json_auto_t *parked = suspend_writers(x), *entries = json_array();
	struct parcel *p = parcel_new(cargo_write(&(struct cargo){
		.parked = parked,
		.connections = entries,
		.keeps_device = is_quiet && !x->awaits_reconnect && !has_ublk_device(x)}));

	if (!is_quiet)
		log_warn("closing the connections whose requests have not ended");
	FOR_FRONTENDS (f, x)
		if (p && parked && f->ops->park)
			f->ops->park(f->state, p, entries);
	/* A multipath client continues on another host at once, which keeps the volume in use. */
	if ((json_array_size(entries) || has_ublk_device(x)) && !x->had_active_path)
		volume_park(&x->vol);
	if (p && json_array_size(entries))
		list_prepend(x->args->parcels, &p->link);
	else
		parcel_free(p);
}

static bool is_of_volume(const struct export *x, const char *uuid)
{
	return !strcmp(uuid, UUID_TEXT(&x->vol.cfg->uuid));
}

bool export_has_parked_device(const struct export *x)
{
	struct parked parked;

	LIST_FOR_EACH (struct parcel, p, x->args->parcels, link)
		if (parked_read(&parked, cargo_of(p).parked) && is_of_volume(x, parked.uuid))
			return cargo_of(p).keeps_device;
	return false;
}

/* While it has waited, its client may have been revoked, or another volume may have got the name.
 */
static bool is_admitted(const struct export *x, const json_t *entry, const struct connection *c)
{
	struct admission a;

	admission_restore(&a, entry);
	return !*c->client ||
	       (is_of_volume(x, c->uuid) &&
		!GUARD(ADMITTED_STILL_GRANTED, admission_is_revoked(&a, x->args->grants)));
}

static void adopt_connection(struct export *x, struct parcel *p, const json_t *entry,
			     const struct writer_record *parked)
{
	struct connection c;

	if (!connection_read(&c, entry) || !is_admitted(x, entry, &c))
		return;
	FOR_FRONTENDS (f, x)
		if (f->ops->adopt && !strcmp(f->ops->protocol, c.protocol))
			f->ops->adopt(f->state, p, entry, parked);
}

/* Without memory for their record, parked clients are closed: they would pass for new ones. */
static void adopt_parcel(struct export *x, struct parcel *p)
{
	const struct volume_config *cfg = x->vol.cfg;
	struct writer_record *record = NULL;
	struct parked parked;
	struct cargo cargo;
	bool is_valid = cargo_read(&cargo, p->state);

	if (is_valid && parked_read(&parked, cargo.parked) &&
	    !GUARD(PARKED_SAME_VOLUME, !is_of_volume(x, parked.uuid)))
		record = writer_restore(&cfg->uuid, parked.epochs,
					parked.is_partial ? cfg->nshards : 0);
	if (!is_valid || (cargo.parked && !record)) {
		log_warn(
			"closing parked connections: their volume or snapshot no longer exists, or "
			"their state cannot be read");
		return;
	}
	FOR_ITEMS (entry, cargo.connections)
		adopt_connection(x, p, entry, record);
	free(record);
}

void export_adopt_parcels(struct export *x)
{
	XBD_ASSERT(x->accepts);
	LIST_FOR_EACH_SAFE (struct parcel, p, x->args->parcels, link) {
		adopt_parcel(x, p);
		parcel_free(p);
	}
	loop_task_wake(x->vol.task);
}
