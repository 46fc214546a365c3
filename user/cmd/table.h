/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the command line understands, as tables: parsing, --help, the manual pages and the
 * completion of bash all come from here. Data only.
 *
 * A new command has an id in CMD_IDS, a row in cmd_table (table.c), its options in options.h, the
 * function cmd_ID in a file of its own, and a text in man/commands/, which meson.build names. What
 * it does to a cluster is in user/cluster; the command reads its arguments and prints the result.
 */
#ifndef XBD_CMD_TABLE_H
#define XBD_CMD_TABLE_H

#include <stdbool.h>
#include <stddef.h>

#define CMD_ARGS_MAX 3
#define CMD_OPTS_MAX 32

/* The last two only by `status --health`. */
enum { CMD_OK = 0, CMD_FAILED = 1, CMD_USAGE = 2, CMD_AT_RISK = 3, CMD_DOWN = 4 };
/* `store check` answers like fsck. */
enum check_exit {
	CHECK_CLEAN = 0,
	CHECK_CORRECTED = 1,
	CHECK_LEFT = 4,
	CHECK_FAILED = 8,
	CHECK_USAGE = 16
};

enum opt_kind {
	OPT_FLAG, /* takes no value */
	OPT_TEXT,
	OPT_PATH,
	OPT_NAME,
	OPT_SIZE,
	OPT_GROWTH, /* a size, or +SIZE */
	OPT_NUMBER, /* min..max */
	OPT_ADDR,
	OPT_UUID,
	OPT_CONF, /* checked by the configuration key in `conf` */
};

struct cmd_opt {
	const char *name; /* without the dashes */
	const char *arg;  /* what stands for the value in texts; NULL for OPT_FLAG */
	enum opt_kind kind;
	const char *conf; /* key that the option sets, or NULL; OPT_FLAG sets it to true */
	bool required;
	unsigned min, max; /* OPT_NUMBER */
	const char *text;
};

/* What completes an argument or a value. */
enum cmd_complete {
	COMPLETE_NONE,
	COMPLETE_FILE,
	COMPLETE_NODE,
	COMPLETE_VOLUME,
	COMPLETE_DAEMON, /* a node or an export of this host */
	COMPLETE_WORD	 /* of a command */
};

struct cmd_arg {
	const char *name; /* "NAME" */
	bool optional;
	enum cmd_complete complete;
};

/* X(NAME): a function cmd_NAME(struct cli *) for each. */
#define CMD_IDS(X)                                                                                 \
	X(node_init)                                                                               \
	X(node_join)                                                                               \
	X(node_run)                                                                                \
	X(node_add)                                                                                \
	X(node_list)                                                                               \
	X(node_info)                                                                               \
	X(node_remove)                                                                             \
	X(node_drain)                                                                              \
	X(node_maintenance)                                                                        \
	X(rebalance)                                                                               \
	X(manager)                                                                                 \
	X(witness_run)                                                                             \
	X(volume_create)                                                                           \
	X(volume_list)                                                                             \
	X(volume_info)                                                                             \
	X(volume_resize)                                                                           \
	X(volume_set)                                                                              \
	X(volume_clone)                                                                            \
	X(volume_flatten)                                                                          \
	X(volume_rekey)                                                                            \
	X(volume_rename)                                                                           \
	X(volume_move)                                                                             \
	X(volume_standby)                                                                          \
	X(volume_handover)                                                                         \
	X(volume_delete)                                                                           \
	X(snapshot_create)                                                                         \
	X(snapshot_list)                                                                           \
	X(snapshot_delete)                                                                         \
	X(snapshot_rollback)                                                                       \
	X(snapshot_verify)                                                                         \
	X(snapshot_schedule)                                                                       \
	X(send)                                                                                    \
	X(receive)                                                                                 \
	X(export)                                                                                  \
	X(map)                                                                                     \
	X(unmap)                                                                                   \
	X(status)                                                                                  \
	X(df)                                                                                      \
	X(stats)                                                                                   \
	X(metrics)                                                                                 \
	X(trace)                                                                                   \
	X(bench)                                                                                   \
	X(doctor)                                                                                  \
	X(detach)                                                                                  \
	X(config_show)                                                                             \
	X(config_check)                                                                            \
	X(key_new)                                                                                 \
	X(key_rotate)                                                                              \
	X(key_load)                                                                                \
	X(key_status)                                                                              \
	X(meta_copy)                                                                               \
	X(meta_backup)                                                                             \
	X(meta_restore)                                                                            \
	X(meta_rebuild)                                                                            \
	X(host_plan)                                                                               \
	X(host_apply)                                                                              \
	X(host_undo)                                                                               \
	X(store_format)                                                                            \
	X(store_info)                                                                              \
	X(store_check)                                                                             \
	X(version)                                                                                 \
	X(help)

enum cmd_id {
#define X(name) CMD_##name,
	CMD_IDS(X)
#undef X
		CMD_ID_END
};

struct cmd {
	const char *words; /* "volume create" */
	enum cmd_id id;
	bool json;			  /* has output that --json turns into JSON */
	struct cmd_arg arg[CMD_ARGS_MAX]; /* ended by a NULL name */
	const struct cmd_opt *opts;	  /* ended by a NULL name; may be NULL */
	const char *text;		  /* one line; man/commands/ has the rest */
	bool alias; /* the old name of another command: works, but help and manual leave it out */
};

extern const struct cmd cmd_table[CMD_ID_END];

/* Options that every command takes, ended by a NULL name. */
extern const struct cmd_opt cmd_global_opts[];
/* Options of the storage daemon xbdd, which `xbd node run` takes as well. */
extern const struct cmd_opt cmd_xbdd_opts[];

/* What an exit status means. */
struct cmd_exit {
	unsigned status;
	const char *text;
};

/* Of a command, ended by a NULL text; CMD_ID_END: of those that have none of their own. */
const struct cmd_exit *cmd_exits(enum cmd_id id);

#endif
