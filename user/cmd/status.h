/* SPDX-License-Identifier: BSD-2-Clause */
/* The parts of "xbd status" that other commands share. */
#ifndef XBD_CMD_STATUS_H
#define XBD_CMD_STATUS_H

#include "observe/survey/survey.h"
#include "cmd/cli.h"

/* daemons_query(), but a name that no daemon has is an error. 0, or CMD_FAILED after a message. */
int status_query(struct cli *c, struct reports *out, const char *name, const char *cmd);
/* A daemon's reply, or {"kind","name","error"}. */
json_t *status_reply_json(const struct report *r);
/* The same for all exports, or all nodes. */
json_t *status_replies_json(const struct reports *daemons, bool exports);

/* The output of "xbd status --json". */
json_t *status_json(const struct survey *s);

/*
 * Hosts that are down come first, each above its consequences, and then the most severe. Identical
 * findings of several subjects share a line.
 */
void status_print_findings(const struct findings *l);
/* Exports, volumes and nodes. Each table starts with an empty line. */
void status_print_tables(const struct survey *s);
/* Where clients connect, why a datapath is not the best one, and the notes on the cluster. */
void status_print_notes(const struct survey *s);

/* In mirror.c. */
json_t *mirrors_json(const struct mirror_views *all);
struct out *mirrors_table(const struct mirror_views *all);

#endif
