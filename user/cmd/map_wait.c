/* SPDX-License-Identifier: BSD-2-Clause */
/* map --wait: waits until this host's export can serve a block device. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/guard.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "control/query/daemons.h"
#include "cmd/map.h"
#include "control/query/service.h"
#include "control/query/waiting.h"
#include "sys/io/clock.h"
#include "sys/io/service.h"
#include "volume/plan.h"

#define FIRST_POLL_MS 50u
#define LAST_POLL_MS  1000u
#define RESTART_MS    10000
#define ETCD_MS	      500u   /* then the cached copy counts */
#define OPEN_MS	      10000u /* longer than a takeover from a dead owner */

static void report_wait(struct cli *c, bool is_open, char reported[CLUSTER_WHY_MAX])
{
	struct waiting_list exports;
	char status[CLUSTER_WHY_MAX];

	waiting_list(&exports, c->conf.run_dir, c->line.arg[0]);
	snprintf(status, sizeof(status), "STATUS=waiting for volume %s: %.300s", c->line.arg[0],
		 exports.n ? exports.at->why
		 : is_open ? "its export does not serve requests yet: see \"xbd status\""
			   : "it is not exported on this host");
	free(exports.at);
	if (!strcmp(status, reported))
		return;
	memcpy(reported, status, sizeof(status));
	cli_note("%s", strchr(status, '=') + 1);
	service_tell(status);
}

/* Returns true if the volume's device is stale. Without a device, requests an unused volume. */
static bool poll_standby(struct cli *c, bool is_mapped)
{
	json_t *reply, *take = json_pack("{s:s, s:b}", "cmd", "take", "if_unused", true);
	bool is_stale;

	(void)daemon_call(&c->cluster, "standby", c->line.arg[0], "status", &reply);
	is_stale = daemon_true(reply, "device_stale");
	json_decref(reply);
	if (!is_mapped && !daemon_request(&c->cluster, "standby", c->line.arg[0], take, &reply))
		json_decref(reply);
	json_decref(take);
	return is_mapped && is_stale;
}

static bool is_owned_elsewhere(struct cli *c)
{
	struct waiting_list exports;
	bool is_owned;

	waiting_list(&exports, c->conf.run_dir, c->line.arg[0]);
	is_owned = exports.n && exports.at->standby;
	free(exports.at);
	return is_owned;
}

static bool standby_keeps_device(struct cli *c)
{
	json_auto_t *reply = NULL;

	return !daemon_call(&c->cluster, "standby", c->line.arg[0], "status", &reply) &&
	       daemon_true(reply, "keeps_device");
}

bool map_wait(struct cli *c, bool again)
{
	char reported[CLUSTER_WHY_MAX] = "";
	int64_t not_before = 0;
	bool is_stale = false;

	for (unsigned ms = FIRST_POLL_MS; !is_stale; ms += ms < LAST_POLL_MS ? FIRST_POLL_MS : 0) {
		struct daemon_status *status;
		struct mapped_device d;
		bool is_mapped = device_list(c->line.arg[0], &d, 1);
		int err = export_query(&c->cluster, c->line.arg[0], &status);
		bool is_ready = !err && status->serving && (status->sockets.n || *status->program);

		status_free(status);
		/* A standby also gets the volume while the owner's export restarts. The owner's
		 * device then requests it back, and a mount here would make that device stale. */
		if (!is_mapped && ms > LAST_POLL_MS / 2 && is_owned_elsewhere(c))
			not_before = clock_now_ms() + RESTART_MS;
		if ((is_ready && clock_now_ms() >= not_before) || err == -EACCES ||
		    (again && (!is_mapped || standby_keeps_device(c))))
			break;
		(void)service_open(&c->cluster, c->line.arg[0]);
		is_stale = poll_standby(c, is_mapped);
		if (ms > LAST_POLL_MS / 2 && !is_ready)
			report_wait(c, !err, reported);
		clock_sleep_ms(ms);
	}
	service_tell("STATUS=");
	return is_stale;
}

static bool is_open_here(struct cli *c, bool is_shared)
{
	json_auto_t *owner = NULL, *standby = NULL;

	if (!daemon_call(&c->cluster, "export", c->line.arg[0], "status", &owner))
		return daemon_true(owner, "serving") &&
		       json_array_size(json_object_get(owner, "listen"));
	return is_shared &&
	       !daemon_call(&c->cluster, "standby", c->line.arg[0], "status", &standby) &&
	       json_array_size(json_object_get(standby, "listen"));
}

/* A name that is unknown proves nothing, because the metadata may have been lost. */
static bool is_namesake_open(struct cli *c)
{
	struct volume_opening o = {.name = c->line.arg[0]};
	struct xbd_conf conf = c->conf;
	struct cluster cl = {.conf = &conf, .stop_fd = c->cluster.stop_fd};
	json_auto_t *status = NULL;
	struct volume_plan *p;
	struct xbd_uuid open;
	bool is_other;
	int err;

	if ((daemon_call(&cl, "export", o.name, "status", &status) &&
	     daemon_call(&cl, "standby", o.name, "status", &status)) ||
	    xbd_uuid_parse(get_text(json_object_get(status, "volume"), "uuid"), &open) ||
	    !(p = calloc(1, sizeof(*p))))
		return false;
	conf.etcd.timeout_ms = (uint32_t)min_u64(conf.etcd.timeout_ms, ETCD_MS);
	o.volume = strchr(o.name, '@') ? o.volume : open;
	err = volume_plan_look_up(p, &cl, &o);
	is_other = err ? err == -ERR_METADATA_OUTDATED
		       : p->is_renamed || !uuid_equal(volume_plan_identity(p), &open);
	volume_plan_delete(p);
	cluster_close(&cl);
	return is_other;
}

/* A ublk device has no connection for which the export service would look the name up. */
int map_check_namesake(struct cli *c)
{
	const char *volume = c->line.arg[0];
	struct mapped_device d;

	if (!service_runs(c->conf.run_dir) || device_list(volume, &d, 1) ||
	    !GUARD(MAP_CHECKS_NAME, is_namesake_open(c)))
		return CMD_OK;
	service_close(&c->cluster, volume);
	if (!is_namesake_open(c))
		return CMD_OK;
	return cli_error(
		c, -XBD_EINUSE,
		"%s on this host is still in use by clients of a volume that had this name: "
		"stop them, or use another host",
		volume);
}

int map_open_in_service(struct cli *c, bool is_shared)
{
	const char *volume = c->line.arg[0];
	struct deadline d = {OPEN_MS, FIRST_POLL_MS};
	const struct service_demand demand = {volume, clock_now_ms(),
					      cmd_opt(&c->line, "take-over"), true};
	struct waiting_list exports;

	do {
		int is_offered = service_demand(&c->cluster, &demand);

		if (is_offered < 0)
			return cli_result(c, is_offered);
		if (!is_offered || is_open_here(c, is_shared))
			return CMD_OK;
		(void)poll_standby(c, is_shared);
	} while (!cluster_wait(&c->cluster, &d));
	waiting_list(&exports, c->conf.run_dir, volume);
	if (exports.n && exports.at->standby)
		cli_error(c, -XBD_EINUSE,
			  "volume %s is in use on another host: stop its clients there, or add "
			  "--wait",
			  volume);
	else
		cli_error(c, -ENOTCONN, "volume %s is not open yet: %s", volume,
			  exports.n ? exports.at->why
				    : "see \"xbd status\" and \"journalctl -u xbd-volumes\"");
	free(exports.at);
	return CMD_FAILED;
}
