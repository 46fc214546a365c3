/* SPDX-License-Identifier: BSD-2-Clause */
/* What all commands share. Each parses its arguments, calls one operation, and prints. */
#ifndef XBD_CMD_CLI_H
#define XBD_CMD_CLI_H

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "ops/owner.h"
#include "cmd/out.h"
#include "cmd/parse.h"

struct cli {
	struct cmd_line line;
	struct xbd_conf conf;
	struct cluster cluster; /* open after cli_open() */
	bool has_printed_json;
	json_t *error; /* for --json */
};

#define X(name, ...) int cmd_##name(struct cli *c);
COMMANDS(X)
#undef X

/*
 * Prints "xbd WORDS: text" on standard error. err, of either sign, selects the code for --json
 * (control/errors.h). Returns CMD_FAILED or CMD_USAGE.
 */
int cli_error(struct cli *c, int err, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
#define cli_fail(c, ...)  cli_error(c, 0, __VA_ARGS__)
#define cli_usage(c, ...) cli_error(c, -ERR_USAGE, __VA_ARGS__)
/* For an error of a local file, as file_fail(): "cannot VERB PATH: reason". */
int cli_file_error(struct cli *c, int err, const char *verb, const char *path);
#define cli_errno(c, verb, path) cli_file_error(c, -errno, verb, path)
/* what: "volume name". Returns 0, or CMD_USAGE after a message. */
int cli_check_name(struct cli *c, const char *name, const char *what);
/* The result of a function of user/ops: 0, or CMD_FAILED after a message that says why. */
int cli_result(struct cli *c, int err);
/* A line for humans on standard error that is no error. */
void cli_note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* Open the metadata, which must exist. 0, or CMD_FAILED after a message. */
int cli_open(struct cli *c);
/* The same, then list its volumes. meta_volume_list_free() follows success. */
int cli_list_volumes(struct cli *c, struct meta_volume **v, size_t *n);

/* The options that select the cluster, for a command that this one runs. */
#define CLI_OPTIONS_MAX 8u
void cli_copy_options(const struct cli *c, const char *options[CLI_OPTIONS_MAX + 1]);

/* In events.c: lists a command in "xbd events", if it has changed the cluster. */
void cli_record_command(struct cli *c, int status);
/* In notify.c: a child that notifies the operator. 0, or an error in c->cluster. */
struct child;
int cli_start_notifier(struct cli *c, struct child *notifier);

/* In run_export.c: the arguments are different volumes, and fit the options. 0, or CMD_USAGE. */
int cli_check_exports(struct cli *c);

/* In balance.c: a plan as a table or as JSON. */
struct balance;
void print_plan(const struct balance *b);
json_t *plan_json(const struct balance *b);

/* In snapshot.c: the arguments, and --every (0 = not given). 0, or CMD_USAGE after a message. */
struct group_names;
int cli_read_volumes(struct cli *c, struct group_names *out);
int cli_read_interval(struct cli *c, uint32_t *seconds);
/* --retain, as a number up to `max` or as a time. The other one becomes 0. */
int cli_read_retention(struct cli *c, uint32_t max, uint32_t *count, uint32_t *seconds);
/* Prints a note if no manager runs. */
void cli_check_manager(struct cli *c, const char *consequence);

/* A command states its result in both forms. These two print nothing with --json. */
#define cli_print(c, ...)   ((c)->line.json ? 0 : printf(__VA_ARGS__))
#define cli_table(c, table) ((c)->line.json ? out_free(table) : out_print(table))
/* For the steps of a long command: with --json, standard output has only the result. */
#define cli_steps(c) ((c)->line.json ? stderr : stdout)
/* Prints it with --json, and releases it. The result of a change gets the key "changed". */
int cli_json(struct cli *c, json_t *o);
#define cli_pack(c, ...) cli_json(c, json_pack(__VA_ARGS__))
/* json_pack() an element of an array, or more members of an object. */
#define PACK_ITEM(array, ...)  json_array_append_new(array, json_pack(__VA_ARGS__))
#define PACK_INTO(object, ...) json_object_update_new(object, json_pack(__VA_ARGS__))

/* Sets *size if --sector-size is given. 0, or CMD_USAGE after a message. */
int cli_read_sector_size(struct cli *c, uint32_t *size);
#define BYTES(blocks) ((json_int_t)(blocks) * XBD_BLOCK_SIZE)
/* Null if negative, which means unknown. */
json_t *number_json(int64_t n);

#endif
