/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The connections of an export pass to the next one in a parcel: see proto/service.md. To their
 * writers this is a handover to nobody: they go on unless another host has written meanwhile.
 */
#include <stdlib.h>
#include <string.h>

#include "base/time.h"
#include "control/query/view_plan.h"
#include "serve/export/private.h"
#include "serve/frontend/admission.h"

void export_begin_parking(struct export *x, unsigned timeout_ms, bool may_stay)
{
	XBD_ASSERT(x->args->parcels && x->phase == EXPORT_SERVING);
	x->park_until_ns = loop_now(x->frontend_args.loop) + timeout_ms * NS_MS;
	x->may_stay = may_stay;
	if (!may_stay) /* they would outlast the timeout */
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

static const struct xbd_uuid *find_uuid(const struct export *x)
{
	const struct volume_config *cfg = x->vol.cfg;

	return cfg->snapshot ? &cfg->snapshot->record.snapshot.id : &cfg->uuid;
}

static json_t *save_handover(struct export *x)
{
	struct handover *h = &x->vol.handover;
	json_t *epochs = json_array();
	char uuid[XBD_UUID_TEXT];

	xbd_uuid_text(find_uuid(x), uuid);
	if (export_is_mapped(x) || volume_is_fenced(&x->vol))
		blk_mark_all_writers(&x->vol.blk);
	if (volume_is_fenced(&x->vol))
		(void)blk_fence_writers(&x->vol.blk);
	if (x->vol.co)
		handover_suspend(h, x->vol.co, x->vol.cfg->nshards);
	for (uint32_t i = 0; i < h->nepochs; i++)
		json_array_append_new(epochs, json_integer(h->epochs[i]));
	return json_pack("{s:s, s:o, s:b, s:b}", "uuid", uuid, "epochs", epochs, "inherited",
			 h->inherited, "partial", h->lacks_epochs);
}

static bool has_ublk_device(const struct export *x)
{
	struct mapped_device d;

	return export_look_up_device(x, &d) && d.is_ublk;
}

void export_park(struct export *x, bool is_quiet)
{
	bool keeps_device = is_quiet && !x->awaits_reconnect && !has_ublk_device(x);
	struct parcel *p = parcel_new(json_pack("{s:o, s:b, s:[]}", "parked", save_handover(x),
						"keeps_device", keeps_device, "connections"));
	json_t *entries = p ? json_object_get(p->state, "connections") : NULL;

	if (!is_quiet)
		log_warn("closing the connections whose requests have not ended");
	FOR_FRONTENDS (f, x)
		if (p && f->ops->park)
			f->ops->park(f->state, p, entries);
	if (p && json_array_size(entries))
		list_prepend(x->args->parcels, &p->link);
	else
		parcel_free(p);
}

static bool is_of_volume(const struct export *x, const json_t *parked)
{
	char uuid[XBD_UUID_TEXT];

	xbd_uuid_text(find_uuid(x), uuid);
	return !strcmp(get_text(parked, "uuid"), uuid);
}

static bool restore_handover(struct export *x, const json_t *parked)
{
	const json_t *list = json_object_get(parked, "epochs");
	size_t n = json_array_size(list);
	uint32_t *epochs = n && n <= x->vol.cfg->nshards ? calloc(n, sizeof(*epochs)) : NULL;
	bool is_known = epochs && x->vol.co;

	for (size_t i = 0; epochs && i < n; i++)
		epochs[i] = (uint32_t)json_integer_value(json_array_get(list, i));
	x->vol.handover.lacks_epochs = parcel_flag(parked, "partial");
	is_known = is_known && handover_continue(&x->vol.handover, x->vol.co, epochs, (uint32_t)n,
						 parcel_flag(parked, "inherited"));
	free(epochs);
	return is_known;
}

bool export_inherit_parcels(struct export *x)
{
	LIST_FOR_EACH (struct parcel, p, x->args->parcels, link) {
		const json_t *parked = json_object_get(p->state, "parked");

		if (!parked || !is_of_volume(x, parked))
			continue;
		x->inherited = restore_handover(x, parked) ? p : NULL;
		return parcel_flag(p->state, "keeps_device");
	}
	return false;
}

/* While it has waited, its client may have been revoked, or another volume may have got the name.
 */
static bool is_admitted(const struct export *x, const json_t *entry)
{
	struct admission a;

	admission_restore(&a, entry);
	return !*a.client ||
	       (is_of_volume(x, entry) && !admission_is_revoked(&a, *x->args->grants));
}

static void adopt_parcel(struct export *x, struct parcel *p)
{
	const json_t *parked = json_object_get(p->state, "parked");
	bool is_known = p == x->inherited || x->vol.snapshot;

	if (parked && !is_of_volume(x, parked)) {
		log_warn(
			"closing the connections of another volume or snapshot that had this name");
		return;
	}
	FOR_ITEMS (entry, json_object_get(p->state, "connections"))
		FOR_FRONTENDS (f, x)
			if (f->ops->adopt &&
			    !strcmp(f->ops->protocol, get_text(entry, "protocol")) &&
			    is_admitted(x, entry))
				f->ops->adopt(f->state, p, entry, is_known);
}

void export_adopt_parcels(struct export *x)
{
	XBD_ASSERT(x->accepts);
	LIST_FOR_EACH_SAFE (struct parcel, p, x->args->parcels, link) {
		adopt_parcel(x, p);
		parcel_free(p);
	}
	x->inherited = NULL;
	loop_task_wake(x->vol.task);
}
