/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What every command of xbd shares: its command line, the configuration, errors, output.
 *
 * The way of a command through this directory:
 *   xbd                        main: reads command line and configuration, calls cmd_NAME
 *   parse, table, options      what the command line understands
 *   node, volume_create ...    a file or two for each command; user/cluster does the work
 *   cli, out                   messages, JSON, tables of the output
 *   help, man, mdoc, man/      texts from the tables; complete: what shells offer
 *   status, status_*           how all is: the gravest first
 *   warn, cause, key_explain   what is wrong with the daemons of this host
 *   survey, cluster_warn       ... and with the nodes and volumes of the cluster
 *   offline                    disks that no daemon serves
 * xbdd.c is the main function of the storage daemon, which user/node puts together.
 */
#ifndef XBD_CMD_CLI_H
#define XBD_CMD_CLI_H

#include <jansson.h>

#include "cluster/step.h"
#include "cmd/parse.h"

struct cli {
	struct cmd_line line;
	struct xbd_conf conf;
	struct cluster cluster; /* open after cli_open() */
};

#define X(name) int cmd_##name(struct cli *c);
CMD_IDS(X)
#undef X

/* Print "xbd WORDS: text" on standard error. Returns CMD_FAILED, so that it can be returned. */
int cli_fail(const struct cli *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The same, but returns CMD_USAGE. */
int cli_usage(const struct cli *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* what: "volume name". Returns 0, or CMD_USAGE after a message. */
int cli_check_name(const struct cli *c, const char *name, const char *what);
/* The result of a function of user/cluster: 0, or CMD_FAILED after a message that says why. */
int cli_result(const struct cli *c, int err);
/* CMD_FAILED after a message about a failure of the metadata. */
int cli_fail_meta(const struct cli *c);
/* A line for humans on standard error that is no error. */
void cli_note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* Open the metadata, which must exist. 0, or CMD_FAILED after a message. */
int cli_open(struct cli *c);
/* The same, then load its nodes and, with `query`, query them. nodes_free() follows success. */
int cli_load_nodes(struct cli *c, struct nodes *nodes, bool query);
/* The nodes, not queried, and a volume. The caller frees both on success. */
int cli_load_volume(struct cli *c, const char *name, struct nodes *nodes, struct meta_volume *v);

/*
 * In snapshot.c: the same for the first argument, VOLUME@NAME. `name` is "" if the argument has no
 * "@", which is a usage error unless is_optional.
 */
int cli_load_snapshot(struct cli *c, bool is_optional, struct nodes *nodes, struct meta_volume *v,
		      char name[XBD_NAME_MAX + 1]);

/* In balance.c: a plan as a table or as JSON. */
struct balance;
void print_plan(const struct balance *b);
json_t *plan_json(const struct balance *b);

/* In run_export.c: the `maintain` callback of struct step_ops. */
struct copies;
void maintain_volume(struct cli *c, const struct copies *copies);
/* For cluster/owner.h. */
struct stepper cli_stepper(struct cli *c, const struct nodes *nodes);

/* Print and release. */
int cli_json(json_t *o);

/* Text of a UUID that lives until the fourth call from now. */
const char *cli_uuid(const struct xbd_uuid *u);
/* "a,b" or "-"; lives until the next call. */
const char *cli_standbys(const struct meta_standbys *s);
json_t *cli_standbys_json(const struct meta_standbys *s);
/* Bytes, or null if negative: not known. */
json_t *cli_used_json(int64_t bytes);
/* Size for humans, as cli_uuid. */
const char *cli_size(uint64_t bytes);
/* The same for a cell of a table, which programs may cut at blanks: "1.5GiB". */
const char *cli_cell(uint64_t bytes);

#endif
