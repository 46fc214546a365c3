/* SPDX-License-Identifier: BSD-2-Clause */
/* Notifies the operator of the cluster's health, as engine/health/notify.h decides. */
#ifndef XBD_OBSERVE_NOTIFY_H
#define XBD_OBSERVE_NOTIFY_H

#include "control/cluster.h"
#include "engine/health/notify.h"

#define NOTIFY_TIMEOUT_S 30u /* of the command */

struct notify_setup {
	struct xbd_conf conf;
	const char *config;	    /* --config, or NULL */
	const char *const *options; /* for "xbd status", ended by NULL */
	void (*warn)(const char *text);
	void (*tick)(void *ctx); /* runs twice a second while a program is awaited; may be NULL */
	void *ctx;
};

/* watch.c: runs until the process is stopping. */
void notify_watch(struct notify_setup *s);

/* The result of a survey. picture_free follows. */
struct picture {
	json_t *status;	  /* of "xbd status"; NULL if that has failed, which is a finding */
	json_t *findings; /* that affect the health; causes first, then by severity */
	struct notify_view view;
	int64_t cpu_ms;
};

/* picture.c */
void picture_take(struct picture *p, const struct notify_setup *s);
void picture_free(struct picture *p);
/* This host's findings for the status of other hosts, as from relay_encode(). */
json_t *picture_find_local(const struct notify_setup *s, json_t **failed);

/* message.c: "at risk: node a: ...", as one line of ASCII. */
const char *message_summarize(const struct picture *p, char *text, size_t size);
json_t *message_make(const struct xbd_conf *conf, const struct picture *p,
		     enum notify_reason reason, enum health previous, bool is_flapping);
void message_print_mail(FILE *f, const json_t *message, const char *to);

/* deliver.c: is there a command, or sendmail and a recipient? */
bool deliver_is_possible(const struct conf_notify *conf);
/* Runs the command as a child. Both return 0, or an error with one line in `why`. */
int deliver_here(const struct notify_setup *s, const json_t *message, char why[CLUSTER_WHY_MAX]);
/* Under systemd, the unit xbd-notify@ does that: a mailer cannot work in the manager's sandbox. */
int deliver(const struct notify_setup *s, const json_t *message, char why[CLUSTER_WHY_MAX]);
/* As program_run, with s->tick. -EINTR: the process is stopping, and may_stop is set. */
int deliver_run(const struct notify_setup *s, struct program *p, unsigned timeout_s, bool may_stop);
/* The last line of a program's standard error, or how it has ended. */
const char *deliver_explain(const struct program *p, int err, char *text, size_t size);

#endif
