/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/look_up.h"

#include <errno.h>
#include <string.h>

#include "base/minmax.h"
#include "control/meta/holder.h"
#include "control/meta/snapshot.h"
#include "control/query/clients.h"
#include "control/query/look_up.h"
#include "control/query/service.h"
#include "serve/device/device.h"
#include "serve/export/root_request.h"

#define ETCD_QUICK_MS	 200u /* then a client that waits gets the cached copy */
#define NODES_QUICK_MS	 60u
#define KEY_REQUESTS_MAX 2u

/* Only the loop's thread may log. */
static void keep_note(void *ctx, const char *text)
{
	struct look_up *l = ctx;
	unsigned i = 0;

	while (i < LOOK_UP_NOTES_MAX && l->notes[i])
		i++;
	if (i < LOOK_UP_NOTES_MAX)
		l->notes[i] = strdup(text);
}

static bool is_worth_waiting(const struct look_up *l)
{
	if (!l->waits) /* without a majority it could not serve either */
		return l->err == -ENOTCONN && l->plan.nnodes;
	if (strchr(l->opening.name, '@'))
		return l->err == -ENOTCONN || l->err == META_EUNREACHABLE;
	return !l->opening.is_refused && !(l->err == -XBD_ENOTFOUND && l->needs_record);
}

/* The volume's last owner may have died together with a node and a member of etcd. */
static int open_quickly(struct look_up *l)
{
	uint32_t etcd_ms = l->conf.etcd.timeout_ms;
	unsigned nodes_ms = l->opening.timeout_ms;
	int err;

	l->conf.etcd.timeout_ms = (uint32_t)min_u64(etcd_ms, ETCD_QUICK_MS);
	l->opening.timeout_ms = nodes_ms == LOOK_UP_PATIENT_MS ? nodes_ms : NODES_QUICK_MS;
	l->cl.awaits_once = true;
	err = volume_plan_open(&l->plan, &l->cl, &l->opening);
	if (!err &&
	    l->cl.nsilent * 2 >= l->plan.v.replicas) /* checks that need them were skipped */
		err = -ENOTCONN;
	if (!err)
		l->opening.epoch = take_over_find_unclosed(&l->cl, &l->plan.v);
	l->conf.etcd.timeout_ms = etcd_ms;
	l->opening.timeout_ms = nodes_ms;
	l->cl.awaits_once = false;
	return err;
}

static bool may_blame_haste(int err)
{
	return err == META_EUNREACHABLE || err == -ENOTCONN || err == -XBD_ENOTFOUND ||
	       err == -XBD_ESTALE || err == -ERR_METADATA_OUTDATED;
}

static void look_up_on_demand(struct look_up *l)
{
	l->opening.epoch = 0;
	/* The last worker has kept the copy current, and all of its volumes come at once. */
	if (l->prefers_copy && l->stands_by)
		(void)meta_last_copy_load_own(&l->cl.meta, &l->conf, l->name);
	l->prefers_copy = false;
	l->err = l->stands_by ? open_quickly(l) : META_EUNREACHABLE;
	if (may_blame_haste(l->err)) {
		cluster_close(&l->cl);
		l->err = volume_plan_open(&l->plan, &l->cl, &l->opening);
	}
	/* Once only, and never after a wait: the caller may have given up by then. */
	if (!l->err && l->takes_over && l->stands_by)
		(void)take_over_query_epoch(&l->cl, &l->plan.v, OPENER_FORCED, &l->opening.epoch);
	l->takes_over = false;
	l->is_worth_waiting =
		l->err == -ENOTCONN || l->err == META_EUNREACHABLE ||
		(l->err == -EACCES && l->opening.is_refused &&
		 l->key_requests++ < KEY_REQUESTS_MAX && root_request_send(l->plan.v.name));
}

static void look_up_for_export(struct look_up *l)
{
	struct volume_opening *o = &l->opening;
	struct mapped_device d;

	for (;; o->opener = OPENER_FORCED) {
		l->err = volume_plan_open(&l->plan, &l->cl, o);
		l->is_worth_waiting = l->err && is_worth_waiting(l);
		if (!l->is_worth_waiting)
			break;
		/* A mapped device must get its volume back or fail, which a standby sees to. */
		l->stands_by |=
			l->err == -EBUSY && !l->declares_lost && device_list(o->name, &d, 1);
		/* With --lost, the coordinator waits for the other disks. */
		if (o->opener != OPENER_WAITING ||
		    !(l->stands_by || (l->declares_lost && l->err == -ENOTCONN)))
			break;
	}
	if (!l->err && !l->plan.snapshot && (l->err = clients_check_local(&l->cl, &l->plan.v)))
		l->is_worth_waiting = l->waits;
	l->is_in_service = !l->err && (l->err = service_yield(&l->cl, l->name));
	l->is_worth_waiting |= l->is_in_service && l->waits;
}

static void run_attempt(struct loop_call *call)
{
	struct look_up *l = container_of(call, struct look_up, call);

	l->cl.stop_fd = call->stop_fd;
	if (l->on_demand)
		look_up_on_demand(l);
	else
		look_up_for_export(l);
	cluster_close(&l->cl); /* the next attempt reads all again: nodes may have new addresses */
}

static void free_look_up(struct loop_call *call)
{
	struct look_up *l = container_of(call, struct look_up, call);

	volume_plan_free(&l->plan);
	lock_keeper_put(l->opening.holds);
	for (unsigned i = 0; i < LOOK_UP_NOTES_MAX; i++)
		free(l->notes[i]);
	free(l);
}

struct look_up *look_up_new(struct hub *hub, struct loop_task *task, const char *name)
{
	struct look_up *l = calloc(1, sizeof(*l) + strlen(name) + 1);

	if (!l)
		return NULL;
	l->call = (struct loop_call){.run = run_attempt, .destroy = free_look_up, .task = task};
	l->conf = *hub->conf;
	l->cl.conf = &l->conf;
	l->cl.command = "export";
	l->cl.note = keep_note;
	l->cl.note_ctx = l;
	l->opening.name = memcpy(l->name, name, strlen(name) + 1);
	l->opening.with_older = true;
	if (strchr(name, '@'))
		l->opening.holds = lock_keeper_get(hub_holds(hub));
	return l;
}
