/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/take_over.h"

#include <errno.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/line.h"
#include "base/error.h"
#include "cluster/daemons.h"
#include "cluster/holdings.h"
#include "core/record.h"
#include "io/clock.h"

#define POLL_MS		   5u
#define MAINTENANCE_TRIES  5u
#define MAINTENANCE_ASK_MS 200u

static bool was_last_owner(const struct cluster *cl, const struct copies *c, enum line_kind kind)
{
	char path[CONF_PATH_MAX + XBD_NAME_MAX + 16];
	struct line l = {.path = path, .volume = c->v->uuid};

	return !line_path(path, sizeof(path), cl->conf->run_dir, kind, c->v->name) &&
	       line_has_owned(&l, copies_epoch(c, 0));
}

/* The nodes report an owner, now or lately (err). A dead process of this host does not count. */
static int check_owner(struct cluster *cl, const struct copies *c, int err)
{
	bool program = was_last_owner(cl, c, LINE_PROGRAM);
	const char *name = c->v->name;
	char path[ADMIN_PATH_MAX];
	int pid;

	if (!program && !was_last_owner(cl, c, LINE_EXPORT)) {
		if (err == -EBUSY)
			cluster_fail(cl, err, "another host uses volume %s", name);
		return err;
	}
	pid = admin_path(path, sizeof(path), cl->conf->run_dir, "export", name) ?: admin_pid(path);
	if (pid == -ENOENT || pid == -ECONNREFUSED)
		return 0;
	/* A live export refuses the caller later, by its control socket. */
	if (!program && pid != -EACCES)
		return 0;
	if (pid == -EACCES && err == -EAGAIN) /* another user's socket, and no lease is left */
		return err;
	return cluster_fail(cl, -XBD_EINUSE, "another process on this host uses volume %s", name);
}

/* Such an owner yields to any export. While it changes epochs, the stores cannot tell who is next.
 */
static bool is_in_maintenance(struct cluster *cl, const struct nodes *nodes,
			      const struct meta_volume *v)
{
	struct meta_volume first = *v;

	first.nshards = 1;
	for (unsigned tries = 0; tries < MAINTENANCE_TRIES; tries++) {
		struct xbd_record rec = {0};
		struct holdings h;
		uint32_t promised = 0;
		int err = holdings_ask(&h, cl, nodes, &first, MAINTENANCE_ASK_MS);

		for (size_t i = 0; !err && i < h.n; i++) {
			promised = (uint32_t)max_u64(promised, h.all[i].promised);
			rec = rec_is_newer(&h.all[i].rec, &rec) ? h.all[i].rec : rec;
		}
		holdings_free(&h);
		if (!rec.idle_epoch || rec.idle_epoch != rec.epoch)
			return false;
		if (promised == rec.epoch)
			return true;
		clock_sleep_ms(MAINTENANCE_ASK_MS);
	}
	return false;
}

int take_over_query(struct cluster *cl, const struct meta_volume *v)
{
	struct copies copies = {0};
	struct nodes nodes;
	int err = nodes_load(cl, &nodes);

	if (err)
		return err;
	err = copies_ask(&copies, cl, &nodes, v);
	copies.patience_ms = TAKE_OVER_SILENCE_MS;
	if (!err)
		err = copies_check_free(&copies, cl);
	if (err == -EBUSY || err == -EAGAIN)
		err = check_owner(cl, &copies, err);
	if (err == -EBUSY && is_in_maintenance(cl, &nodes, v))
		err = 0;
	if (err == -EAGAIN && copies_may_have_idle_owner(&copies))
		err = cluster_fail(cl, -ENOTCONN,
				   "the nodes of volume %s have just started and need up to %u s "
				   "to detect whether an idle host has it open",
				   v->name, COPIES_REST_MS / 1000);
	copies_free(&copies);
	nodes_free(&nodes);
	return err == -EOPNOTSUPP ? 0 : err;
}

int take_over_check(struct cluster *cl, const struct meta_volume *v)
{
	const unsigned lease_ms = cl->conf->export.lease_ms + cl->conf->export.lease_ms / 4;
	int err = take_over_query(cl, v);

	if (err == -EBUSY || err == -XBD_EINUSE) {
		clock_sleep_ms(min_u64(lease_ms, 1000));
		err = take_over_query(cl, v);
	}
	return err == -EAGAIN ? 0 : err;
}

/* Stores forget in a restart whether the volume was closed, so only those that heard it count. */
static bool was_left_open(const struct copies *c)
{
	uint32_t epoch = copies_epoch(c, 0);
	bool was_heard = false;

	for (const struct copy *one = c->of[0]; one < c->of[0] + XBD_SLOTS; one++) {
		if (!one->held || one->promised != epoch)
			continue;
		if (one->closed)
			return false;
		was_heard |= !one->unheard;
	}
	return was_heard && epoch > 1;
}

int take_over_check_silent(struct cluster *cl, const struct nodes *nodes, const struct copies *c)
{
	if (meta_is_hidden(c->v) || !was_left_open(c) || !check_owner(cl, c, -EAGAIN) ||
	    is_in_maintenance(cl, nodes, c->v))
		return 0;
	return cluster_fail(cl, -EHOSTDOWN,
			    "the owner of volume %s does not respond, and opening the volume would "
			    "fence it: bring it back, or export the volume on another host",
			    c->v->name);
}

static int replace_standbys(struct meta_volume *v, void *hosts)
{
	v->standbys = *(const struct meta_standbys *)hosts;
	return 1;
}

int take_over_set_standbys(struct cluster *cl, const char *volume, struct meta_standbys *hosts)
{
	return cluster_edit_volume(cl, volume, replace_standbys, hosts);
}

static bool is_served_here(struct cluster *cl, const char *volume)
{
	struct daemon_status *status;
	bool serves = !export_query(cl, volume, &status) && status->serving;

	status_free(status);
	return serves;
}

int take_over_by_standby(struct cluster *cl, const char *volume, unsigned timeout_ms)
{
	char why[CLUSTER_WHY_MAX];
	json_t *reply;
	int err = daemon_call(cl, "standby", volume, "take", &reply);

	json_decref(reply);
	memcpy(why, cl->why, sizeof(why));
	for (unsigned ms = 0; !is_served_here(cl, volume); ms += POLL_MS) {
		if (err)
			return cluster_fail(cl, err,
					    "no standby of volume %s responds on this host (%s): "
					    "run \"xbd export %s --standby\"",
					    volume, why, volume);
		if (ms > timeout_ms)
			return cluster_fail(
				cl, -ETIMEDOUT,
				"volume %s was not handed over within %u s: see \"xbd status\" on "
				"this host, and the log of the export that owns the volume",
				volume, timeout_ms / 1000);
		clock_sleep_ms(POLL_MS);
	}
	return 0;
}
