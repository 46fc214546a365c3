/* SPDX-License-Identifier: BSD-2-Clause */
/* volume standby, volume handover */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin.h"
#include "base/error.h"
#include "volume/volume.h"
#include "cluster/daemons.h"
#include "cmd/cli.h"

#define PUT_TRIES     5
#define LOOK_EVERY_MS 5u

static int parse_hosts(struct cli *c, const char *list, struct meta_standbys *out)
{
	char why[CMD_WHY_MAX], name[2 * XBD_NAME_MAX];

	*out = (struct meta_standbys){0};
	for (bool more = true; more; list += strcspn(list, ",") + 1) {
		size_t len = strcspn(list, ",");

		more = list[len];
		snprintf(name, sizeof(name), "%.*s", (int)len, list);
		if (text_name(name, "host name", why, sizeof(why)))
			return cli_fail(c, "%s", why);
		if (meta_standby_find(out, name) >= 0)
			return cli_fail(c, "host %s is named twice", name);
		if (out->n == META_STANDBYS_MAX)
			return cli_fail(
				c, "at most %u hosts can be named; others stand by all the same",
				META_STANDBYS_MAX);
		memcpy(out->host[out->n++], name, strlen(name) + 1);
	}
	return 0;
}

/* hosts: NULL = only read them. */
static int set_standbys(struct cli *c, const struct meta_standbys *hosts, struct meta_standbys *now)
{
	struct meta_volume v;
	int err = -XBD_ESTALE;

	for (int tries = 0; err == -XBD_ESTALE && tries < PUT_TRIES; tries++) {
		if (meta_volume_get(c->cluster.meta, c->line.arg[0], &v))
			return cli_fail_meta(c);
		*now = v.standbys = hosts ? *hosts : v.standbys;
		err = hosts ? meta_volume_put(c->cluster.meta, &v) : 0;
		meta_volume_free(&v);
	}
	return err ? cli_fail_meta(c) : 0;
}

int cmd_volume_standby(struct cli *c)
{
	const char *list = c->line.arg[1];
	bool none = cmd_opt(&c->line, "none");
	struct meta_standbys hosts = {0}, now = {0};
	int err;

	if (list && none) {
		cli_fail(c, "name hosts or give --none, not both");
		return CMD_USAGE;
	}
	if (list && parse_hosts(c, list, &hosts))
		return CMD_USAGE;
	err = cli_open(c);
	if (!err)
		err = set_standbys(c, list || none ? &hosts : NULL, &now);
	if (err)
		return err;
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:o}", "name", c->line.arg[0], "standbys",
					  cli_standbys_json(&now)));
	printf("volume %s: named standbys: %s\n", c->line.arg[0], cli_standbys(&now));
	return CMD_OK;
}

/* The answer of this host's export or standby; NULL if there is none. */
static json_t *call_daemon(struct cli *c, const char *kind, const char *cmd, char *why)
{
	char path[ADMIN_PATH_MAX];
	json_t *answer = NULL;

	snprintf(why, ADMIN_WHY_MAX, ADMIN_PATH_LONG);
	if (!admin_path(path, sizeof(path), c->conf.run_dir, kind, c->line.arg[0]))
		(void)admin_call(path, cmd, &answer, why, ADMIN_WHY_MAX);
	return answer;
}

static bool is_served_here(struct cli *c)
{
	char why[ADMIN_WHY_MAX];
	json_t *status = call_daemon(c, "export", "status", why);
	bool serves = daemon_true(status, "serving");

	json_decref(status);
	return serves;
}

int cmd_volume_handover(struct cli *c)
{
	const char *volume = c->line.arg[0];
	char why[ADMIN_WHY_MAX];
	json_t *answer;

	if (text_name(volume, "volume name", why, sizeof(why)))
		return cli_fail(c, "%s", why);
	answer = call_daemon(c, "standby", "take", why);
	if (!answer && !is_served_here(c))
		return cli_fail(c,
				"no standby of volume %s answers on this host (%s): start \"xbd "
				"export %s --standby\"",
				volume, why, volume);
	json_decref(answer);
	for (unsigned waited_ms = 0; !is_served_here(c); waited_ms += LOOK_EVERY_MS) {
		if (waited_ms > VOLUME_SUMMON_MS)
			return cli_fail(
				c,
				"volume %s has not come to this host within %u s: see \"xbd "
				"status\" here, and the log of the export that has it",
				volume, VOLUME_SUMMON_MS / 1000);
		usleep(LOOK_EVERY_MS * 1000);
	}
	if (c->line.json)
		return cli_json(json_pack("{s:s, s:b}", "name", volume, "serving", true));
	printf("volume %s: served by this host\n", volume);
	return CMD_OK;
}
