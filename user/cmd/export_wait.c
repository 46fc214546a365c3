/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/export_wait.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/error.h"
#include "cluster/encryption.h"
#include "cluster/look_up.h"
#include "cluster/take_over.h"
#include "cmd/waiting.h"
#include "io/clock.h"
#include "io/log.h"
#include "io/service.h"
#include "volume/plan.h"

#define NOTES_MAX    16u
#define LOOK_EVERY_S 1u

/* What is said at each try is logged once. */
static void log_note(void *ctx, const char *text)
{
	uint32_t *said = ctx, sum = crc32c(0, text, strlen(text));

	for (unsigned i = 0; i < NOTES_MAX && said[i] != sum; i++) {
		if (said[i])
			continue;
		said[i] = sum;
		log_warn("%s", text);
		return;
	}
}

/* Reads everything again each time: nodes may have new addresses. -EBUSY leaves *v loaded. */
static int try_once(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v)
{
	int err = volume_look_up(&c->cluster, volume, timeout_ms, v);

	if (err || cmd_opt(&c->line, "standby"))
		return err == -EBUSY ? -EAGAIN : err;
	err = take_over_query(&c->cluster, v);
	if (err == -ENOTCONN && cmd_opt(&c->line, "lost"))
		err = 0; /* the coordinator waits for the disks that are not lost */
	if (err == -EBUSY || err == -XBD_EINUSE)
		cluster_fail(&c->cluster, err, "another %s uses volume %s: waiting until it stops",
			     err == -EBUSY ? "host" : "process", v->name);
	if (err && err != -EBUSY)
		meta_volume_free(v);
	return err;
}

/* Frees *v. */
static int watch_owner(struct cli *c, const struct meta_volume *v)
{
	struct volume_plan plan;
	struct volume_config cfg;
	int err = volume_plan_load(&plan, c->cluster.meta, v, NULL, 0);

	cluster_close(&c->cluster);
	if (!err) {
		cfg = volume_plan_config(&plan, &c->conf);
		err = volume_watch_owner(&cfg, TAKE_OVER_SILENCE_MS);
	}
	volume_plan_free(&plan);
	return err;
}

/* A missing or wrong key must show now, and not when the owner has died. Frees *v if it fails. */
static int check_key(struct cli *c, struct meta_volume *v, bool *is_checked)
{
	struct volume_key key;
	int err = *is_checked ? 0 : encryption_unlock(&c->cluster, v, &key);

	volume_key_wipe(&key);
	*is_checked = !err;
	if (!err || err == -ENOTCONN)
		return 0;
	meta_volume_free(v);
	return err;
}

int export_wait(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v)
{
	static uint32_t notes[NOTES_MAX];
	char said[CLUSTER_WHY_MAX] = "", status[CLUSTER_WHY_MAX + 8];
	int err, fd = waiting_begin(c->conf.run_dir, volume);
	bool is_key_checked = false;

	log_open(LOG_EXPORT, volume, cmd_opt(&c->line, "quiet") != NULL);
	c->cluster.note = log_note;
	c->cluster.note_ctx = notes;
	while ((err = try_once(c, volume, timeout_ms, v))) {
		if (strcmp(said, c->cluster.why)) {
			memcpy(said, c->cluster.why, sizeof(said));
			/* first, so that status agrees with a log line as soon as that appears */
			waiting_tell(fd, err == -EBUSY || err == -XBD_EINUSE, said);
			log_info("%s", said);
			snprintf(status, sizeof(status), "STATUS=%s", said);
			service_tell(status);
			if (err ==
			    -XBD_ENOTFOUND) /* a unit of a deleted volume must not block the boot */
				service_tell("READY=1");
		}
		service_tell("WATCHDOG=1");
		if (err == -EBUSY && check_key(c, v, &is_key_checked))
			break;
		if (err == -EBUSY && !watch_owner(c, v))
			continue;
		cluster_close(&c->cluster);
		clock_sleep_ms(LOOK_EVERY_S * 1000ull);
	}
	waiting_end(fd, c->conf.run_dir, volume);
	if (*said)
		service_tell("STATUS=");
	return err ? cli_fail(c, "%s", c->cluster.why) : 0;
}

int export_check_free(struct cli *c, const struct meta_volume *v)
{
	bool said = false;
	int err;

	/* without a majority it could not be opened now either */
	while ((err = take_over_check(&c->cluster, v)) == -ENOTCONN) {
		if (!said)
			cli_note("%s: waiting", c->cluster.why);
		said = true;
		clock_sleep_ms(LOOK_EVERY_S * 1000ull);
	}
	if (err == -EBUSY)
		return cli_fail(c,
				"another host serves volume %s: add --standby to follow it, or "
				"--take-over to fence it",
				v->name);
	return cli_result(c, err);
}
