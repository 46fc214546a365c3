/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/service.h"

#include "control/query/daemons.h"
#include "sys/io/clock.h"

/* Keeps cl->why. */
static bool ask_flag(struct cluster *cl, const char *cmd, const char *volume, const char *key)
{
	struct cluster own = {.conf = cl->conf};
	json_auto_t *reply = NULL;
	json_auto_t *req = json_pack("{s:s, s:s, s:I}", "cmd", cmd, "volume", volume, "since_ms",
				     (json_int_t)clock_now_ms());

	return !daemon_request(&own, SERVICE_KIND, SERVICE_NAME, req, &reply) &&
	       daemon_true(reply, key);
}

bool service_offers(struct cluster *cl, const char *volume)
{
	return ask_flag(cl, "find", volume, "offered");
}

bool service_open(struct cluster *cl, const char *volume)
{
	return ask_flag(cl, "open", volume, "offered");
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
