/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/export/look_up.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/guard.h"
#include "base/minmax.h"
#include "control/admin/line.h"
#include "control/meta/holder.h"
#include "control/meta/snapshot.h"
#include "control/query/clients.h"
#include "control/query/look_up.h"
#include "control/query/revision.h"
#include "control/query/service.h"
#include "serve/device/device.h"
#include "serve/export/root_request.h"

#define ETCD_QUICK_MS	  200u /* then a client that waits gets the cached copy */
#define NODES_QUICK_MS	  60u
#define KEY_REQUESTS_MAX  2u
#define KEY_REQUEST_EVERY 30u /* attempts, while clients wait */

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

static int load_plan(struct look_up *l)
{
	return l->only_identifies ? volume_plan_look_up(&l->plan, &l->cl, &l->opening)
				  : volume_plan_open(&l->plan, &l->cl, &l->opening);
}

/* Checks that need the stores were skipped then. They may also have returned after the first. */
static bool are_stores_silent(const struct look_up *l)
{
	return GUARD(NAME_CHECK_HAD_REPLIES, l->cl.doubts_name) ||
	       (!l->plan.snapshot && l->cl.nsilent * 2 >= l->plan.v.replicas);
}

/* The volume's last owner may have died together with a node and a member of etcd. */
static int load_quickly(struct look_up *l)
{
	uint32_t etcd_ms = l->conf.etcd.timeout_ms;
	unsigned nodes_ms = l->opening.timeout_ms;
	int err;

	l->conf.etcd.timeout_ms = (uint32_t)min_u64(etcd_ms, ETCD_QUICK_MS);
	l->opening.timeout_ms = nodes_ms == LOOK_UP_PATIENT_MS ? nodes_ms : NODES_QUICK_MS;
	l->cl.awaits_once = true;
	err = load_plan(l);
	if (!err && are_stores_silent(l))
		err = -ENOTCONN;
	if (!err && !l->plan.snapshot && !l->only_identifies && opener_is_on_demand(l->opener))
		l->free_epoch = take_over_find_unclosed(&l->cl, &l->plan.v);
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

/* The plan may come from a cached copy, which only the stores can show to be outdated. */
static bool is_name_current(struct look_up *l)
{
	AUTO(meta_volume) v = {0};

	if (!GUARD(NAME_NEEDS_NODES, are_stores_silent(l)))
		return true;
	cluster_close(&l->cl);
	return !cluster_get_volume(&l->cl, l->plan.v.name, &v) &&
	       uuid_equal(&v.uuid, &l->plan.v.uuid);
}

/* A missing record alone proves nothing, because the metadata may have been lost. */
static bool is_gone_for_good(struct look_up *l)
{
	struct cluster cl = {.conf = &l->conf, .stop_fd = l->cl.stop_fd};
	struct revisions r;
	bool is_gone = l->err == -XBD_ENOTFOUND && !cluster_open(&cl, false) &&
		       !revisions_query(&cl, NULL, &r) && !r.lost.number && 2 * r.replies > r.nodes;

	cluster_close(&cl);
	return is_gone || l->err == -EMEDIUMTYPE;
}

/* keeps_clients: they cannot be told why, and cannot come again. */
static bool may_succeed_later(struct look_up *l, bool keeps_clients)
{
	bool may_ask_root =
		l->key_requests < KEY_REQUESTS_MAX || !(l->attempts % KEY_REQUEST_EVERY);

	if (l->err == -ENOTCONN || l->err == META_EUNREACHABLE)
		return opener_is_on_demand(l->opener) || l->pin.waits ||
		       (l->err == -ENOTCONN && l->plan.nnodes);
	if (l->pin.waits && !l->opening.is_refused &&
	    (l->err == -XBD_EINUSE || !strchr(l->name, '@')) &&
	    !(l->err == -XBD_ENOTFOUND && l->pin.needs_record))
		return true;
	if (l->err == -EACCES && l->opening.is_refused && may_ask_root &&
	    root_request_send(l->plan.v.name)) {
		l->key_requests++;
		return true;
	}
	return GUARD(PARKED_CLIENTS_WAIT, keeps_clients) && !is_gone_for_good(l);
}

/* A mapped device is bound to the volume of its line. */
static bool find_device_volume(struct look_up *l)
{
	char path[ADMIN_PATH_MAX];
	struct mapped_device d;

	return !strchr(l->name, '@') && device_list(l->name, &d, 1) &&
	       !line_path(path, sizeof(path), l->conf.run_dir, LINE_EXPORT, l->name) &&
	       line_read_volume(path, &l->opening.volume);
}

/* A standby would first watch the last owner, and would leave the volume to a repair. */
static void find_free_epoch(struct look_up *l, bool is_first)
{
	uint32_t epoch;

	/* Once only, and never after a wait: the caller may have given up by then. */
	if (l->opener == OPEN_SUMMONED && is_first)
		(void)take_over_query_epoch(&l->cl, &l->plan.v, OPENER_FORCED, &l->free_epoch);
	else if (l->opener == OPEN_STANDBY && !l->pin.stands_by &&
		 !take_over_query_epoch(&l->cl, &l->plan.v, OPENER_WAITING, &epoch))
		l->free_epoch = epoch;
}

/* Last, so that a command which fails takes nothing from the host's service. */
static int claim_sockets(struct look_up *l)
{
	char path[ADMIN_PATH_MAX];
	int err = l->plan.snapshot ? 0 : clients_check_local(&l->cl, &l->plan.v);

	if (err)
		return err;
	err = service_yield(&l->cl, l->name);
	l->is_in_service = err;
	if (!err && l->pin.waits && !l->pin.stands_by &&
	    !admin_path(path, sizeof(path), l->conf.run_dir, "export", l->plan.label) &&
	    !admin_probe(path))
		return cluster_fail(&l->cl, -XBD_EINUSE,
				    "another process uses volume %s: waiting until it stops",
				    l->name);
	return err;
}

static void run_attempt(struct loop_call *call)
{
	struct look_up *l = container_of(call, struct look_up, call);
	bool is_first = !l->attempts++, is_parked = l->opener == OPEN_PARKED;
	bool is_on_demand = opener_is_on_demand(l->opener);
	bool keeps_clients =
		is_parked || (is_on_demand && !l->only_identifies && find_device_volume(l));
	/* The last worker has kept the copy current, and all of its volumes come at once. */
	bool uses_copy =
		is_first && is_parked && !meta_last_copy_load_own(&l->cl.meta, &l->conf, l->name);

	l->cl.stop_fd = call->stop_fd;
	l->cl.uses_copy = uses_copy;
	l->opening.opener = opener_rules(l->opener).check;
	l->opening.is_refused = l->opening.is_admitted = false;
	l->free_epoch = 0;
	l->err = load_quickly(l);
	if (may_blame_haste(l->err)) {
		cluster_close(&l->cl);
		l->err = load_plan(l);
	}
	l->is_in_service = false;
	if (!l->err && l->is_own && !is_parked)
		l->err = claim_sockets(l);
	else if (!l->err && l->is_own) /* the service may have offered it during the restart */
		(void)service_yield(&l->cl, l->name);
	if (!l->err && !l->plan.snapshot)
		find_free_epoch(l, is_first);
	l->is_named = !l->err && !uses_copy && !l->plan.is_renamed && is_name_current(l);
	l->is_worth_waiting = l->err && may_succeed_later(l, keeps_clients);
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

/* A path that is cut here is too long for a socket. */
void look_up_name_socket(char path[CONF_PATH_MAX], const char *label, const char *suffix)
{
	size_t len = strlen(path);

	if (len && path[len - 1] == '/')
		snprintf(path + len, CONF_PATH_MAX - len, "%s.%s", label, suffix);
}

static void choose_lent_key(struct conf_export *c, const char *volume)
{
	char path[sizeof(SERVICE_LENT_KEYS) + XBD_NAME_MAX];

	snprintf(path, sizeof(path), SERVICE_LENT_KEYS "%s", volume);
	if (access(path, F_OK))
		return;
	snprintf(c->volume_key, sizeof(c->volume_key), SERVICE_LENT_KEYS);
	c->volume_key_command[0] = 0;
}

void look_up_adapt_settings(struct look_up *l, const char *label, const struct pin *pin)
{
	char owner[XBD_NAME_MAX + 1] = "";

	if (!pin && strchr(l->name, '@')) { /* it has its volume's NBD socket */
		snprintf(owner, sizeof(owner), "%.*s", (int)strcspn(l->name, "@"), l->name);
		l->conf.export.vhost_user[0] = 0;
	}
	look_up_name_socket(l->conf.export.unix_socket, *owner ? owner : label, "nbd");
	look_up_name_socket(l->conf.export.vhost_user, label, "vhost");
	l->is_own = pin;
	if (pin)
		l->pin = *pin;
	else
		choose_lent_key(&l->conf.export, *owner ? owner : label);
}
