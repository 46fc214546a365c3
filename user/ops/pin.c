/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/pin.h"

#include "base/guard.h"
#include "base/json_text.h"
#include "control/admin/admin.h"
#include "control/query/daemons.h"
#include "control/query/service.h"
#include "control/query/workers.h"
#include "sys/io/clock.h"
#include "sys/io/log.h"
#include "sys/io/process.h"
#include "sys/io/service.h"

#define PIN_MS 1000u

/* True: it is ready. */
static bool report_pin(struct cluster *cl, const char *volume, bool stands_by, long long worker,
		       char *reported)
{
	json_auto_t *req = json_pack("{s:s, s:s}", "cmd", "status", "volume", volume),
		    *status = NULL;
	char name[XBD_NAME_MAX + 1], text[CLUSTER_WHY_MAX];
	const json_t *entry;

	snprintf(name, sizeof(name), SERVICE_WORKER_PREFIX "%lld", worker);
	(void)daemon_request(cl, "worker", name, req, &status);
	entry = workers_find_volume(status, volume);
	/* The worker may not know of the pin yet. */
	if (*get_text(entry, "uri") && (stands_by || strcmp(get_text(entry, "state"), "standby"))) {
		service_tell("STATUS=xbd-volumes serves it");
		log_ready(get_text(entry, "uri"));
		return true;
	}
	snprintf(text, sizeof(text), "STATUS=%s", get_text(entry, "reason"));
	if (*get_text(entry, "reason") && strcmp(text, reported)) {
		log_info("%s", get_text(entry, "reason"));
		service_tell(text);
		memcpy(reported, text, sizeof(text));
	}
	return false;
}

/* During a restart of the service, systemd has the socket and the clients. */
static bool is_socket_held(const struct xbd_conf *conf, const char *volume)
{
	char path[CONF_PATH_MAX + XBD_NAME_MAX + 8];

	snprintf(path, sizeof(path), "%s/%s.nbd",
		 *conf->export.unix_socket ? conf->export.unix_socket : conf->run_dir, volume);
	return admin_is_bound(path);
}

bool pin_keep(struct cluster *cl, const char *volume, bool stands_by)
{
	const char *pin = stands_by ? SERVICE_PIN_STANDBY : SERVICE_PIN_WAIT;
	const int64_t since_ms = clock_now_ms();
	struct deadline d = {UINT32_MAX, PIN_MS};
	bool was_pinned = false, is_ready = false;
	char reported[CLUSTER_WHY_MAX] = "";

	do {
		json_auto_t *reply = service_pin(cl, volume, pin, since_ms);

		if (!daemon_true(reply, "pinned") &&
		    (reply || !was_pinned ||
		     !GUARD(PIN_OUTLIVES_RESTART, is_socket_held(cl->conf, volume))))
			break;
		if (!was_pinned) {
			process_catch_stop();
			service_drop_fds(); /* of a predecessor with other options */
			log_info("the export service serves it: see \"journalctl -u xbd-volumes\"");
		}
		was_pinned = true;
		is_ready = is_ready || report_pin(cl, volume, stands_by,
						  daemon_number(reply, "worker"), reported);
		service_tell("WATCHDOG=1");
		d.progress_ms = clock_now_ms();
	} while (!cluster_wait(cl, &d));
	if (was_pinned)
		json_decref(service_pin(cl, volume, SERVICE_PIN_NONE, since_ms));
	return was_pinned;
}
