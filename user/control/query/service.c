/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/service.h"

#include "base/json_items.h"
#include "base/json_text.h"
#include "control/admin/admin.h"
#include "control/query/daemons.h"
#include "sys/io/clock.h"

/* Takes the reference to `req`, and keeps cl->why. NULL = no reply. */
static json_t *ask_service(struct cluster *cl, const char *cmd, const char *volume, json_t *req)
{
	struct cluster own = {.conf = cl->conf};
	json_t *reply = NULL;

	json_object_update_new(req, json_pack("{s:s, s:s, s:I}", "cmd", cmd, "volume", volume,
					      "since_ms", (json_int_t)clock_now_ms()));
	(void)daemon_request(&own, SERVICE_KIND, SERVICE_NAME, req, &reply);
	json_decref(req);
	return reply;
}

static bool ask_flag(struct cluster *cl, const char *cmd, const char *volume, const char *key)
{
	json_auto_t *reply = ask_service(cl, cmd, volume, json_object());

	return daemon_true(reply, key);
}

bool service_offers(struct cluster *cl, const char *volume)
{
	return ask_flag(cl, "find", volume, "offered");
}

bool service_open(struct cluster *cl, const char *volume)
{
	return ask_flag(cl, "open", volume, "offered");
}

bool service_publishes(struct cluster *cl, const char *volume)
{
	return ask_flag(cl, "find", volume, "published");
}

int service_demand(struct cluster *cl, const struct service_demand *d)
{
	json_auto_t *reply = ask_service(
		cl, "open", d->volume,
		json_pack("{s:I, s:b, s:b}", "first_ms", (json_int_t)d->since_ms, "takes_over",
			  d->takes_over, "is_for_client", d->is_for_client));
	int err = -(int)daemon_number(reply, "errno");

	return err < 0 ? cluster_fail(cl, err, "%s", get_text(reply, "refusal"))
		       : daemon_true(reply, "offered");
}

json_t *service_pin(struct cluster *cl, const char *volume, const char *pin, int64_t since_ms)
{
	return ask_service(cl, "pin", volume,
			   json_pack("{s:s, s:I, s:s}", "pin", pin, "first_ms",
				     (json_int_t)since_ms, "config", cl->conf->etcd.source));
}

bool service_has_open(struct cluster *cl, const char *volume)
{
	json_auto_t *reply = ask_service(cl, "status", volume, json_object());

	FOR_ITEMS (name, json_object_get(reply, "open"))
		if (!strcmp(json_string_value(name) ?: "", volume))
			return true;
	return false;
}

bool service_runs(const char *run_dir)
{
	char path[ADMIN_PATH_MAX];

	return !admin_path(path, sizeof(path), run_dir, SERVICE_KIND, SERVICE_NAME) &&
	       !admin_probe(path);
}

void service_close(struct cluster *cl, const char *volume)
{
	json_decref(ask_service(cl, "close", volume, json_object()));
}

int service_yield(struct cluster *cl, const char *volume)
{
	if (!ask_flag(cl, "yield", volume, "in_use"))
		return 0;
	return cluster_fail(cl, -XBD_EINUSE,
			    "volume %s has clients or a mapped device in this host's export "
			    "service: use its socket there, or stop them first",
			    volume);
}
