/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/snapshot.h"

#include "base/error.h"
#include "cluster/daemons.h"
#include "cluster/text.h"
#include "io/clock.h"

int snapshot_create(struct stepper *r, const struct meta_volume *v, const char *name,
		    bool is_scheduled, struct snapshot_taken *out)
{
	bool was_held = r->holds;
	json_t *reply = NULL;
	int err = xbd_uuid_random(&out->id);

	if (meta_is_hidden(v))
		return cluster_fail(r->cl, -XBD_ENOTFOUND, "volume %s was deleted", v->name);
	if (err)
		return cluster_fail(r->cl, err, "cannot get random numbers");
	owner_hold(r);
	err = owner_allow_book(r, v);
	out->time_ns = clock_read_ns(CLOCK_REALTIME);
	if (!err)
		err = owner_change(r, v, "create",
				   json_pack("{s:s, s:s, s:I, s:b}", "id", UUID_TEXT(&out->id),
					     "name", name, "time_ns", (json_int_t)out->time_ns,
					     "scheduled", is_scheduled),
				   &reply);
	if (!was_held)
		owner_release(r, v);
	out->take_us = (uint64_t)daemon_number(reply, "take_us");
	json_decref(reply);
	if (err == -XBD_EEXISTS)
		return cluster_fail(r->cl, err, "snapshot %s@%s already exists", v->name, name);
	if (err == -ENOSPC)
		return cluster_fail(r->cl, err,
				    "stores of volume %s have less than a tenth free: delete "
				    "snapshots or add nodes; see \"xbd df\"",
				    v->name);
	return err;
}

int snapshot_delete(struct stepper *r, const struct meta_volume *v, const char *name,
		    const struct xbd_uuid *id)
{
	json_t *reply = NULL;
	int res = -XBD_ENOTFOUND;

	if (v->has_book)
		res = owner_change(r, v, "delete",
				   json_pack("{s:s, s:s*}", "name", name, "snapshot",
					     id ? UUID_TEXT(id) : NULL),
				   &reply);
	res = res ?: daemon_true(reply, "hidden");
	json_decref(reply);
	if (res == -XBD_ENOTFOUND)
		return cluster_fail(r->cl, res, "no snapshot %s@%s: see \"xbd snapshot list %s\"",
				    v->name, name, v->name);
	return res;
}
