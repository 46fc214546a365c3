/* SPDX-License-Identifier: BSD-2-Clause */
/* A volume's properties, as several commands read and print them. */
#ifndef XBD_CMD_VOLUME_H
#define XBD_CMD_VOLUME_H

#include "cmd/cli.h"
#include "ops/volume/create.h"

/* Also registers the addresses that --nodes lists. 0, or an exit code after a message. */
int create_read_request(struct cli *c, const char *name, struct volume_request *r);
/* 0, or CMD_USAGE after a message. */
int create_check_size(struct cli *c);

/* "1000 requests/s, 100 MiB/s" or "none" */
#define LIMITS_TEXT(limits) limits_format(limits, (char[FORMAT_MAX]){0})
const char *limits_format(const struct rate_limits *l, char *text);
json_t *limits_json(const struct rate_limits *l);
/* "a,b" or "-" */
#define STANDBYS_TEXT(hosts) standbys_format(hosts, (char[FORMAT_MAX]){0})
const char *standbys_format(const struct meta_standbys *s, char *text);
/* Appends the hosts of a list "a,b". 0, or CMD_USAGE after a message. */
int standbys_parse(struct cli *c, const char *list, struct meta_standbys *out);
json_t *standbys_json(const struct meta_standbys *s);

#define UNDO_ADVICE "to undo that, run \"xbd snapshot rollback %s@%s\"\n"

#endif
