/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/export_wait.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/error.h"
#include "cluster/look_up.h"
#include "cluster/take_over.h"
#include "cmd/waiting.h"
#include "io/log.h"
#include "io/service.h"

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

/* 1: another host may own the volume. -EBUSY: wait here. */
static int check_owner(struct cli *c, const struct meta_volume *v)
{
	int err = cmd_opt(&c->line, "standby") ? 0 : take_over_query(&c->cluster, v);
	bool taken = err == -EBUSY || err == -EAGAIN || err == -ENOTCONN;

	if (taken && !cmd_opt(&c->line, "lost"))
		return 1;
	/* A declaration of loss is not left to a standby, which may reload the metadata. */
	if (err == -EBUSY || err == -XBD_EINUSE)
		return cluster_fail(&c->cluster, -EBUSY,
				    "another %s uses volume %s: waiting until it stops",
				    err == -EBUSY ? "host" : "process", v->name);
	return err == -ENOTCONN ? 0 : err; /* the coordinator waits for the remaining disks */
}

/* Reads everything again each time: nodes may have new addresses. */
static int try_once(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v)
{
	int err = volume_look_up(&c->cluster, volume, timeout_ms, v);

	if (!err && (err = check_owner(c, v)) < 0)
		meta_volume_free(v);
	if (err < 0)
		cluster_close(&c->cluster);
	return err;
}

bool export_wait(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v)
{
	static uint32_t notes[NOTES_MAX];
	char said[CLUSTER_WHY_MAX] = "", status[CLUSTER_WHY_MAX + 8];
	int err, fd = waiting_begin(c->conf.run_dir, volume);

	log_open(LOG_EXPORT, volume, cmd_opt(&c->line, "quiet") != NULL);
	c->cluster.note = log_note;
	c->cluster.note_ctx = notes;
	while ((err = try_once(c, volume, timeout_ms, v)) < 0) {
		if (strcmp(said, c->cluster.why)) {
			memcpy(said, c->cluster.why, sizeof(said));
			log_info("%s", said);
			snprintf(status, sizeof(status), "STATUS=%s", said);
			service_tell(status);
			waiting_tell(fd, err == -EBUSY, said);
		}
		sleep(LOOK_EVERY_S);
	}
	waiting_end(fd, c->conf.run_dir, volume);
	if (*said)
		service_tell("STATUS=");
	return err;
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
		sleep(LOOK_EVERY_S);
	}
	if (err == -EBUSY)
		return cli_fail(c,
				"another host serves volume %s: add --standby to follow it, or "
				"--take-over to fence it",
				v->name);
	return cli_result(c, err);
}
