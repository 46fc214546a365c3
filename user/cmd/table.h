/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What the command line understands, as tables: parsing, --help, the manual pages and the
 * completion of bash all come from here. Data only.
 *
 * A new command has a row in COMMANDS, its options in options.h, the function cmd_ID, and a text in
 * man/commands/, which meson.build names. What it does to a cluster is in user/ops; the command
 * reads its arguments and prints the result.
 */
#ifndef XBD_CMD_TABLE_H
#define XBD_CMD_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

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
	OPT_GROWTH,  /* a size, or +SIZE */
	OPT_NUMBER,  /* min..max */
	OPT_SECONDS, /* min..max, also as a time such as 1h30m */
	OPT_LABEL,   /* a name, or "" for none */
	OPT_ADDR,
	OPT_CONF, /* checked by the configuration key in `conf` */
};

struct cmd_opt {
	const char *name; /* without the dashes */
	const char *arg;  /* what stands for the value in texts; NULL for OPT_FLAG */
	enum opt_kind kind;
	const char *conf; /* key that the option sets, or NULL; OPT_FLAG sets it to true */
	bool required;
	unsigned min, max; /* OPT_NUMBER, OPT_SECONDS */
	const char *text;
};

/* `opts` may be NULL. */
#define FOR_OPTIONS(o, opts) for (const struct cmd_opt *o = (opts); o && o->name; o++)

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

/*
 * X(ID, words, kind, options, summary, arguments...), grouped by first word. The kind is JSON if
 * --json applies, else TEXT. An argument is ARG or OPTIONAL, with its name and what completes it.
 * The last one repeats if its name is "DISK...".
 */
#define COMMANDS(X)                                                                                \
	X(cluster_init, "cluster init", JSON, opts_cluster_init,                                   \
	  "found a cluster on this host, or convert one to managed etcd",                          \
	  OPTIONAL("DISK...", FILE))                                                               \
	X(cluster_invite, "cluster invite", JSON, opts_cluster_invite,                             \
	  "print a token with which other hosts can join")                                         \
	X(cluster_join, "cluster join", JSON, opts_cluster_join,                                   \
	  "add this host to a cluster, or replace a dead server", ARG("TOKEN", FILE),              \
	  OPTIONAL("DISK...", FILE))                                                               \
	X(cluster_list, "cluster list", JSON, NULL, "list the hosts and the members of etcd")      \
	X(cluster_set, "cluster set", JSON, opts_cluster_set,                                      \
	  "change the name, rack or zone of a host", ARG("HOST", NONE))                            \
	X(cluster_readdress, "cluster readdress", JSON, opts_cluster_readdress,                    \
	  "move this host to a new address")                                                       \
	X(cluster_remove, "cluster remove", JSON, opts_cluster_remove,                             \
	  "remove a host and revoke its credentials", ARG("HOST", NONE))                           \
	X(cluster_recover, "cluster recover", JSON, opts_cluster_recover,                          \
	  "restart etcd on this host after its majority is lost")                                  \
	X(cluster_upgrade, "cluster upgrade", JSON, opts_cluster_upgrade,                          \
	  "restart outdated daemons on all hosts, one host at a time")                             \
	X(cluster_agent, "cluster agent", TEXT, NULL,                                              \
	  "run the daemon that maintains this host's membership")                                  \
	X(node_join, "node join", JSON, opts_node_join,                                            \
	  "set up a new or replacement disk as a storage node", ARG("PATH", FILE))                 \
	X(node_run, "node run", TEXT, cmd_xbdd_opts, "run the storage daemon in the foreground")   \
	X(node_add, "node add", JSON, opts_node_add,                                               \
	  "register a node, its new address or its replaced disk", ARG("NAME", NONE),              \
	  ARG("ADDR[:PORT][,ADDR...]", NONE))                                                      \
	X(node_list, "node list", JSON, NULL, "list the storage nodes and their state")            \
	X(node_info, "node info", JSON, NULL, "show the status and free space of a node",          \
	  ARG("NAME", NODE))                                                                       \
	X(node_set, "node set", JSON, opts_node_set,                                               \
	  "change a node's class, or stop waiting for it", ARG("NAME", NODE))                      \
	X(node_remove, "node remove", JSON, NULL, "remove an empty node from the cluster",         \
	  ARG("NAME", NODE))                                                                       \
	X(node_drain, "node drain", JSON, opts_node_drain,                                         \
	  "evacuate a node, to retire it or replace a dead machine", ARG("NAME", NODE))            \
	X(node_undrain, "node undrain", JSON, NULL,                                                \
	  "cancel a drain, and let the node receive replicas", ARG("NAME", NODE))                  \
	X(node_maintenance, "node maintenance", JSON, opts_node_maintenance,                       \
	  "prepare a node's machine for a reboot or repair", ARG("NAME", NODE))                    \
	X(node_end_maintenance, "node end-maintenance", JSON, NULL,                                \
	  "return a node's machine to service", ARG("NAME", NODE))                                 \
	X(rebalance, "rebalance", JSON, opts_rebalance,                                            \
	  "resync, separate and evenly distribute replicas")                                       \
	X(rebalance_cancel, "rebalance cancel", JSON, NULL, "cancel all unfinished moves")         \
	X(manager, "manager", TEXT, opts_manager, "run the daemon that heals the cluster")         \
	X(manager_status, "manager status", JSON, NULL,                                            \
	  "show the active manager and its next steps")                                            \
	X(manager_pause, "manager pause", JSON, NULL, "pause automatic healing")                   \
	X(manager_resume, "manager resume", JSON, NULL, "resume automatic healing")                \
	X(witness_run, "witness run", TEXT, opts_witness_run,                                      \
	  "run a witness, a quorum tiebreaker without data")                                       \
	X(volume_create, "volume create", JSON, opts_volume_create, "create a replicated volume",  \
	  ARG("NAME", NONE))                                                                       \
	X(volume_list, "volume list", JSON, opts_volume_list, "list volumes")                      \
	X(volume_info, "volume info", JSON, NULL,                                                  \
	  "show a volume's shard placement and replica state", ARG("NAME", VOLUME))                \
	X(volume_resize, "volume resize", JSON, opts_volume_resize, "grow a volume online",        \
	  ARG("NAME", VOLUME))                                                                     \
	X(volume_set, "volume set", JSON, opts_volume_set,                                         \
	  "change the replica count or rate limits of a volume online", ARG("NAME", VOLUME))       \
	X(volume_clone, "volume clone", JSON, opts_volume_clone,                                   \
	  "create a volume from a snapshot, without copying", ARG("VOLUME@SNAPSHOT", VOLUME),      \
	  ARG("NAME", NONE))                                                                       \
	X(volume_flatten, "volume flatten", JSON, opts_volume_flatten,                             \
	  "make a clone independent of its parent", ARG("NAME", VOLUME))                           \
	X(volume_discard_lost, "volume discard-lost", JSON, NULL,                                  \
	  "delete snapshots whose records are lost", ARG("NAME", VOLUME))                          \
	X(volume_rekey, "volume rekey", JSON, opts_volume_rekey,                                   \
	  "change the key of an encrypted volume", ARG("NAME", VOLUME))                            \
	X(volume_prune_keys, "volume prune-keys", JSON, NULL,                                      \
	  "remove the source's former keys from a received volume", ARG("NAME", VOLUME))           \
	X(volume_rename, "volume rename", JSON, opts_unclosed, "rename an idle volume",            \
	  ARG("NAME", VOLUME), ARG("NEW-NAME", NONE))                                              \
	X(volume_move, "volume move", JSON, opts_volume_move,                                      \
	  "move a volume's replicas to another node", ARG("NAME", VOLUME), ARG("FROM-NODE", NODE), \
	  ARG("TO-NODE", NODE))                                                                    \
	X(volume_standby, "volume standby", JSON, opts_volume_standby,                             \
	  "set a volume's hosts for failover and live migration", ARG("NAME", VOLUME),             \
	  OPTIONAL("HOST,...", NONE))                                                              \
	X(volume_handover, "volume handover", JSON, NULL,                                          \
	  "switch a volume over to the standby on this host", ARG("NAME", VOLUME))                 \
	X(volume_publish, "volume publish", JSON, opts_volume_publish,                             \
	  "serve a volume to another machine, by NVMe/TCP or NBD", ARG("NAME", VOLUME),            \
	  ARG("CLIENT", NONE))                                                                     \
	X(volume_unpublish, "volume unpublish", JSON, opts_client_revoke,                          \
	  "take a volume from such a client", ARG("NAME", VOLUME), ARG("CLIENT", NONE))            \
	X(volume_probe, "volume probe", JSON, NULL,                                                \
	  "check that this host can serve a volume to remote clients", ARG("NAME", VOLUME))        \
	X(volume_delete, "volume delete", JSON, opts_volume_delete,                                \
	  "delete a volume and its data", ARG("NAME", VOLUME))                                     \
	X(client_list, "client list", JSON, NULL,                                                  \
	  "list the clients of published volumes, and their paths")                                \
	X(client_rekey, "client rekey", JSON, opts_client_rekey,                                   \
	  "give a client a new secret, or change its access", ARG("NAME", NONE))                   \
	X(client_remove, "client remove", JSON, opts_client_revoke,                                \
	  "take all volumes from a client, and delete its secret", ARG("NAME", NONE))              \
	X(snapshot_create, "snapshot create", JSON, opts_snapshot_change,                          \
	  "take a snapshot of one volume, or of several at once", ARG("VOLUME@NAME...", VOLUME))   \
	X(snapshot_list, "snapshot list", JSON, opts_snapshot_list,                                \
	  "list snapshots, their state and the space that they hold", OPTIONAL("VOLUME", VOLUME))  \
	X(snapshot_delete, "snapshot delete", JSON, opts_snapshot_change,                          \
	  "delete snapshots and free their space", ARG("VOLUME@NAME...", VOLUME))                  \
	X(snapshot_hold, "snapshot hold", JSON, opts_snapshot_change,                              \
	  "protect a snapshot from retention and deletion", ARG("VOLUME@NAME", VOLUME),            \
	  OPTIONAL("TAG", NONE))                                                                   \
	X(snapshot_release, "snapshot release", JSON, opts_snapshot_change,                        \
	  "remove a hold from a snapshot", ARG("VOLUME@NAME", VOLUME), OPTIONAL("TAG", NONE))      \
	X(snapshot_rollback, "snapshot rollback", JSON, opts_rollback,                             \
	  "revert a volume without clients to a snapshot", ARG("VOLUME@NAME", VOLUME))             \
	X(snapshot_verify, "snapshot verify", JSON, NULL,                                          \
	  "check that all replicas of snapshots agree", ARG("VOLUME[@NAME]", VOLUME))              \
	X(snapshot_schedule, "snapshot schedule", JSON, opts_snapshot_schedule,                    \
	  "take snapshots periodically, and delete old ones", ARG("VOLUME...", VOLUME))            \
	X(snapshot_unschedule, "snapshot unschedule", JSON, opts_snapshot_unschedule,              \
	  "stop taking snapshots periodically", ARG("VOLUME...", VOLUME))                          \
	X(send, "send", TEXT, opts_send,                                                           \
	  "write a snapshot, or its changes, as a stream for backup", ARG("VOLUME@NAME", VOLUME))  \
	X(receive, "receive", JSON, opts_receive,                                                  \
	  "restore a volume and its snapshot from a stream", ARG("VOLUME", VOLUME))                \
	X(receive_offset, "receive offset", JSON, NULL,                                            \
	  "print where an unfinished receive can resume", ARG("VOLUME", VOLUME))                   \
	X(receive_abort, "receive abort", JSON, opts_unclosed, "undo an unfinished receive",       \
	  ARG("VOLUME", VOLUME))                                                                   \
	X(stream_verify, "stream verify", JSON, NULL, "check stream files, without a cluster",     \
	  OPTIONAL("FILE...", FILE))                                                               \
	X(backup_add, "backup add", JSON, opts_backup_add,                                         \
	  "back up volumes to a directory periodically", OPTIONAL("VOLUME...", VOLUME))            \
	X(backup_run, "backup run", JSON, opts_backup_run, "write a backup now",                   \
	  OPTIONAL("VOLUME...", VOLUME))                                                           \
	X(backup_list, "backup list", JSON, NULL, "list the schedules, or the backups in folders", \
	  OPTIONAL("FOLDER...", FILE))                                                             \
	X(backup_verify, "backup verify", JSON, NULL,                                              \
	  "check every byte of backups, without a cluster", ARG("FOLDER...", FILE))                \
	X(backup_restore, "backup restore", JSON, opts_backup_restore,                             \
	  "restore volumes from backups, in any cluster", ARG("FOLDER...", FILE))                  \
	X(backup_remove, "backup remove", JSON, opts_backup_remove,                                \
	  "end the backups of volumes, and keep the files", OPTIONAL("VOLUME...", VOLUME))         \
	X(mirror_add, "mirror add", JSON, opts_mirror_add,                                         \
	  "copy volumes to a second cluster periodically", OPTIONAL("VOLUME...", VOLUME))          \
	X(mirror_list, "mirror list", JSON, NULL,                                                  \
	  "list mirrors, their roles and the age of their copies", OPTIONAL("VOLUME", VOLUME))     \
	X(mirror_sync, "mirror sync", JSON, NULL, "bring the copy up to date now",                 \
	  ARG("VOLUME", VOLUME))                                                                   \
	X(mirror_demote, "mirror demote", JSON, opts_mirror_many,                                  \
	  "hand over to the other site, without loss", OPTIONAL("VOLUME", VOLUME))                 \
	X(mirror_promote, "mirror promote", JSON, opts_mirror_promote,                             \
	  "make this site the primary", OPTIONAL("VOLUME", VOLUME))                                \
	X(mirror_resync, "mirror resync", JSON, opts_mirror_many,                                  \
	  "make the former primary the secondary after a failover", OPTIONAL("VOLUME", VOLUME))    \
	X(mirror_leave, "mirror leave", JSON, NULL, "take one volume out of its mirror",           \
	  ARG("VOLUME", VOLUME))                                                                   \
	X(mirror_remove, "mirror remove", JSON, opts_mirror_remove,                                \
	  "end a mirror at this site, and keep its volumes", ARG("VOLUME", VOLUME))                \
	X(mirror_serve, "mirror serve", TEXT, opts_mirror_serve,                                   \
	  "receive a mirror; the other site runs this by SSH", OPTIONAL("VOLUME...", VOLUME))      \
	X(site_add, "site add", JSON, opts_site_add,                                               \
	  "set up the way to another cluster for mirrors, or change it", ARG("NAME", NONE),        \
	  OPTIONAL("HOST...", NONE))                                                               \
	X(site_list, "site list", JSON, opts_site_list,                                            \
	  "list the other sites, and check their hosts")                                           \
	X(site_remove, "site remove", JSON, opts_site_remove, "remove a site that no mirror uses", \
	  ARG("NAME", NONE))                                                                       \
	X(export, "export", TEXT, opts_export,                                                     \
	  "serve volumes over NBD and vhost-user, to use them or import an image",                 \
	  OPTIONAL("VOLUME...", VOLUME))                                                           \
	X(service_run, "service run", TEXT, NULL,                                                  \
	  "offer all volumes on this host; xbd-volumes runs this")                                 \
	X(worker_add, "worker add", JSON, opts_worker_add, "add volumes to a running export",      \
	  ARG("VOLUME...", VOLUME))                                                                \
	X(worker_remove, "worker remove", JSON, opts_worker_remove,                                \
	  "stop serving volumes, and keep their export running", ARG("VOLUME...", VOLUME))         \
	X(worker_list, "worker list", JSON, NULL,                                                  \
	  "list the workers of this host and their volumes")                                       \
	X(map, "map", JSON, opts_map, "attach an exported volume as a local block device",         \
	  OPTIONAL("VOLUME", VOLUME))                                                              \
	X(unmap, "unmap", JSON, opts_unmap, "remove the block device of a volume",                 \
	  ARG("VOLUME", VOLUME))                                                                   \
	X(status, "status", JSON, opts_status,                                                     \
	  "show the health of the cluster, its nodes and volumes", OPTIONAL("NAME", DAEMON))       \
	X(df, "df", JSON, opts_df, "show the space usage of nodes and volumes")                    \
	X(events, "events", JSON, opts_events, "list the cluster's recent changes and repairs")    \
	X(notify_test, "notify test", JSON, NULL, "send a test message to the operator")           \
	X(notify_send, "notify send", JSON, NULL, "deliver the message on standard input")         \
	X(stats, "stats", JSON, NULL, "show packet, I/O and disk counters",                        \
	  OPTIONAL("NAME", DAEMON))                                                                \
	X(metrics, "metrics", TEXT, opts_metrics, "serve Prometheus metrics and a status page")    \
	X(trace, "trace", JSON, opts_trace, "break down read and write latency by stage",          \
	  OPTIONAL("NAME", DAEMON), OPTIONAL("NAME", DAEMON), OPTIONAL("NAME", DAEMON))            \
	X(bench, "bench", JSON, opts_bench,                                                        \
	  "benchmark a volume, or the cluster and what limits it", OPTIONAL("VOLUME", VOLUME))     \
	X(doctor, "doctor", JSON, NULL, "diagnose the network datapath and XDP performance",       \
	  OPTIONAL("NAME", DAEMON))                                                                \
	X(detach, "detach", JSON, NULL, "detach xbd's XDP and TC programs from all interfaces")    \
	X(config_show, "config show", JSON, opts_config_show, "print the configuration in effect") \
	X(config_set, "config set", JSON, NULL, "set a setting for all hosts",                     \
	  ARG("SETTING", NONE), ARG("VALUE", NONE))                                                \
	X(config_unset, "config unset", JSON, NULL, "remove a setting that all hosts share",       \
	  ARG("SETTING", NONE))                                                                    \
	X(config_list, "config list", JSON, NULL, "list the settings that all hosts share")        \
	X(config_check, "config check", JSON, NULL, "validate a configuration file",               \
	  OPTIONAL("FILE", FILE))                                                                  \
	X(key_new, "key new", JSON, opts_key_new,                                                  \
	  "generate a cluster's authentication and encryption key")                                \
	X(key_rotate, "key rotate", JSON, opts_key_rotate, "replace the cluster key online")       \
	X(key_load, "key load", JSON, NULL, "reload the key file in this host's daemons")          \
	X(key_status, "key status", JSON, NULL, "show the keys that each node accepts and uses")   \
	X(meta_copy, "meta copy", JSON, opts_meta_copy,                                            \
	  "migrate the metadata to etcd or another directory", ARG("FROM", FILE), ARG("TO", FILE)) \
	X(meta_backup, "meta backup", JSON, NULL, "back up the cluster metadata to a file",        \
	  ARG("FILE", FILE))                                                                       \
	X(meta_restore, "meta restore", JSON, opts_meta_restore,                                   \
	  "restore the cluster metadata from a backup", ARG("FILE", FILE))                         \
	X(meta_rebuild, "meta rebuild", JSON, opts_meta_rebuild,                                   \
	  "recover lost or outdated metadata from the stores")                                     \
	X(host_plan, "host plan", JSON, NULL,                                                      \
	  "plan the port, NIC queue and CPU of each local store")                                  \
	X(host_apply, "host apply", JSON, opts_host_apply,                                         \
	  "configure local stores and their NICs as planned")                                      \
	X(host_undo, "host undo", JSON, opts_host_undo, "roll back the changes of xbd host apply") \
	X(host_check, "host check", JSON, opts_host_check,                                         \
	  "test XDP on this host's NICs against a node, and store the verdict")                    \
	X(host_pause, "host pause", JSON, opts_host_undo,                                          \
	  "detach XDP and remove flow rules, to change a NIC's queues or MTU")                     \
	X(host_resume, "host resume", JSON, opts_host_undo, "attach XDP and restore flow rules")   \
	X(host_serve, "host serve", TEXT, NULL,                                                    \
	  "run the daemon that owns XDP on this host's NICs")                                      \
	X(host_release, "host release", TEXT, opts_host_release,                                   \
	  "unmount and unmap all devices for a shutdown")                                          \
	X(store_format, "store format", JSON, opts_store_format,                                   \
	  "format a disk or file as a store", ARG("PATH", FILE))                                   \
	X(store_info, "store info", JSON, NULL,                                                    \
	  "show the space usage and shards of an offline store", ARG("PATH", FILE))                \
	X(store_check, "store check", JSON, opts_store_check,                                      \
	  "check and repair an offline store (fsck)", ARG("PATH", FILE))                           \
	X(version, "version", JSON, NULL,                                                          \
	  "show the versions of xbd, its libraries and the kernel")                                \
	X(help, "help", TEXT, opts_help, "show help for a command", OPTIONAL("WORD", WORD),        \
	  OPTIONAL("WORD", WORD))

enum cmd_id {
#define X(name, ...) CMD_##name,
	COMMANDS(X)
#undef X
		CMD_ID_END
};

/* "HOST,..." is one word. */
static inline bool cmd_arg_repeats(const struct cmd_arg *a)
{
	const char *dots = a->name ? strstr(a->name, "...") : NULL;

	return dots && dots[-1] != ',';
}

struct cmd {
	const char *words; /* "volume create" */
	enum cmd_id id;
	bool json;			  /* has output that --json turns into JSON */
	struct cmd_arg arg[CMD_ARGS_MAX]; /* ended by a NULL name */
	const struct cmd_opt *opts;	  /* ended by a NULL name; may be NULL */
	const char *text;		  /* one line; man/commands/ has the rest */
};

extern const struct cmd cmd_table[CMD_ID_END];

/* The first words that are no command themselves, ended by a NULL word. */
extern const struct cmd_group {
	const char *word, *text;
} cmd_groups[];

/* The sections of the help, ended by a NULL title. */
extern const struct cmd_topic {
	const char *title;
	const char *words[16]; /* commands and groups, ended by NULL */
} cmd_topics[];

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
