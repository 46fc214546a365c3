/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Makes a machine as its plan says, and as it was before. What was there is recorded before the
 * first change, and each call does only what is still missing: after an interruption either of them
 * finishes the work.
 */
#ifndef XBD_HOST_APPLY_H
#define XBD_HOST_APPLY_H

#include "ops/host/host.h"
#include "sys/net/netlink/link_change.h"

/* Gets each change as a line: a command, or what else is done. */
typedef void apply_fn(void *ctx, const char *line);

struct apply {
	struct host *host;
	bool dry_run;	 /* only tell */
	bool cards_only; /* fail if settings of a store would have to change */
	apply_fn *tell;
	void *ctx;
	struct link_change change;
	bool changed[SERVER_SEATS_MAX]; /* the settings of these seats of the plan */
	char why[CONF_WHY_MAX];		/* after an error */
};

/* 0 or negative error. What a driver refuses is no error: the plan does without it. */
int apply_plan(struct apply *a);
/* Needs of `host` no more than its folder: `dir`. With cards_only, the settings stay. */
int apply_undo(struct apply *a, const char *dir);

/* What deviates from the plan on network cards, and settings that do not fit any more. For a
 * machine that the plan was applied to. */
void apply_check(struct apply *a);

/* apply_log.c: for the parts of these operations. */
void apply_report(struct apply *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
int apply_save_record(struct apply *a, const char *dir, const json_t *record);

#endif
