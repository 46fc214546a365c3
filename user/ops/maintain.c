/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/maintain.h"

#include <stdlib.h>

#include "sys/io/daemon.h"

struct maintenance {
	struct daemon daemon;
	struct volume vol;
	int err;
};

static void log_line(void *ctx, bool warning, const struct log_subject *about, const char *text)
{
	log_about(about);
	if (warning)
		log_warn("%s", text);
	log_about(NULL);
}

static bool may_wait(void *maintenance)
{
	return !((struct maintenance *)maintenance)->daemon.hurry;
}

static int run_turn(struct daemon *d, bool may_sleep)
{
	struct maintenance *m = container_of(d, struct maintenance, daemon);
	int err = loop_receive(&d->loop, may_sleep && !volume_has_work(&m->vol));

	volume_receive(&m->vol);
	volume_step(&m->vol);
	m->err = volume_run_standby(&m->vol);
	if (m->err)
		daemon_stop(d);
	else
		daemon_wake_at(d, volume_send(&m->vol));
	return err;
}

static int run_volume(struct maintenance *m, const struct volume_config *config)
{
	static const struct volume_ops ops = {.log = log_line, .continue_stop = may_wait};
	int err = volume_open(&m->vol, &m->daemon.loop, config, &ops, m);

	if (!err) {
		volume_start(&m->vol);
		err = daemon_run(&m->daemon) ?: m->err;
	}
	if (err && *m->vol.why)
		log_warn("%s", m->vol.why);
	volume_stop(&m->vol, VOLUME_STOP_AWAITED_MS);
	volume_close(&m->vol);
	return err;
}

int maintain_volume(const struct volume_config *config)
{
	struct maintenance *m = calloc(1, sizeof(*m));
	int err;

	XBD_ASSERT(config->opener == OPEN_MAINTENANCE);
	log_open(LOG_EXPORT, config->volume, true);
	if (!m)
		return log_failed(-ENOMEM, "cannot start", NULL);
	m->daemon.turn = run_turn;
	err = daemon_start(&m->daemon, config->conf->spin_us) ?: run_volume(m, config);
	daemon_free(&m->daemon);
	free(m);
	return err;
}
