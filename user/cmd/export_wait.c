/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/export_wait.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "cluster/copies.h"
#include "cluster/look_up.h"
#include "cmd/waiting.h"
#include "export/line.h"
#include "io/log.h"
#include "io/service.h"

#define NOTES_MAX    16u
#define LOOK_EVERY_S 1u
#define SILENCE_MS   5000u /* many times the longest lease */

/* The last owner was an export of this host, which is gone. */
static bool was_here(const struct cli *c, const struct copies *copies)
{
	char path[CONF_PATH_MAX + XBD_NAME_MAX + 16];
	struct line l = {.path = path, .volume = copies->v->uuid};

	return !line_path(path, sizeof(path), c->conf.run_dir, copies->v->name) &&
	       line_has_owned(&l, copies_epoch(copies, 0));
}

/* 0 = it is our turn; else cluster.why says what is missing. */
static int look(struct cli *c, const struct meta_volume *v)
{
	struct cluster *cl = &c->cluster;
	struct copies copies = {0};
	struct nodes nodes;
	int err = nodes_load(cl, &nodes);

	if (err)
		return err;
	err = copies_ask(&copies, cl, &nodes, v);
	copies.patience_ms = SILENCE_MS;
	if (!err)
		err = copies_check_free(&copies, cl);
	if (err == -EBUSY && !was_here(c, &copies))
		cluster_fail(cl, err, "another host uses volume %s: waiting until it ends",
			     v->name);
	else if (err == -EOPNOTSUPP || ((err == -EBUSY || err == -EAGAIN) && was_here(c, &copies)))
		err = 0;
	copies_free(&copies);
	nodes_free(&nodes);
	return err;
}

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

/* Everything is read anew each time: nodes may have got other addresses. */
static int try_once(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v)
{
	int err = volume_look_up(&c->cluster, volume, timeout_ms, v);

	if (!err && !cmd_opt(&c->line, "standby")) {
		err = look(c, v);
		if (err)
			meta_volume_free(v);
	}
	if (err)
		cluster_close(&c->cluster);
	return err;
}

int export_wait(struct cli *c, const char *volume, unsigned timeout_ms, struct meta_volume *v)
{
	static uint32_t notes[NOTES_MAX];
	char said[CLUSTER_WHY_MAX] = "", status[CLUSTER_WHY_MAX + 8];
	int err, fd = waiting_begin(c->conf.run_dir, volume);

	log_open(LOG_EXPORT, volume, cmd_opt(&c->line, "quiet") != NULL);
	c->cluster.note = log_note;
	c->cluster.note_ctx = notes;
	while ((err = try_once(c, volume, timeout_ms, v))) {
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
	return 0;
}

int export_check_free(struct cli *c, const struct meta_volume *v)
{
	const unsigned lease_us = (c->conf.export.lease_ms + c->conf.export.lease_ms / 4) * 1000;
	bool said = false;
	int err;

	while ((err = look(c, v)) == -ENOTCONN) { /* it could not be opened now either */
		if (!said)
			cli_note("%s: waiting", c->cluster.why);
		said = true;
		sleep(LOOK_EVERY_S);
	}
	if (err == -EBUSY) { /* the lease of a host that has just died */
		usleep(lease_us < 1000000 ? lease_us : 999999);
		err = look(c, v);
	}
	if (err == -EBUSY)
		return cli_fail(c,
				"another host serves volume %s: add --standby to follow it, or "
				"--take-over to end its writing",
				v->name);
	return err == -EAGAIN ? 0 : cli_result(c, err);
}
