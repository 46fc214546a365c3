/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/table.h"

#include "cmd/options.h"

#define USAGE_TEXT "Usage error; nothing was changed."

static const struct cmd_exit exits[] = {
	{CMD_OK, "Success."},
	{CMD_FAILED, "The command failed; the cause is printed on standard error."},
	{CMD_USAGE, USAGE_TEXT},
	{0, NULL},
};

static const struct cmd_exit status_exits[] = {
	{CMD_OK, "Success. With --check: no warnings. With --health: healthy."},
	{CMD_FAILED,
	 "The command failed. With --check: at least one warning. With --health: "
	 "degraded (something needs attention) or unknown (something could not be queried)."},
	{CMD_USAGE, USAGE_TEXT},
	{CMD_AT_RISK,
	 "With --health: at risk; all I/O is served, but one more failure can stop it."},
	{CMD_DOWN, "With --health: down; some I/O is not served."},
	{0, NULL},
};

static const struct cmd_exit check_exits[] = {
	{CHECK_CLEAN, "The store has no errors."},
	{CHECK_CORRECTED, "Errors were found and corrected."},
	{CHECK_LEFT, "Errors were found and remain uncorrected."},
	{CHECK_FAILED, "The store could not be checked."},
	{CHECK_USAGE, USAGE_TEXT},
	{0, NULL},
};

const struct cmd_exit *cmd_exits(enum cmd_id id)
{
	return id == CMD_status ? status_exits : id == CMD_store_check ? check_exits : exits;
}

const struct cmd_opt cmd_global_opts[] = {
	OPTION("config", "FILE", OPT_PATH,
	       "configuration file; default: /etc/xbd/xbd.conf, if it exists"),
	SETTING("meta", "DIR", "meta", "metadata backend: a directory, or etcd:URL,URL,URL"),
	SETTING("key-file", "FILE", "key_file", "cluster key file"),
	SETTING("run-dir", "DIR", "run_dir", "directory of the daemons' control sockets"),
	FLAG("json", "print the result as JSON; not available for daemons and help"),
	FLAG("help", "show help for the command"),
	FLAG("version", "print the version, like xbd version"),
	{NULL},
};

const struct cmd_opt cmd_xbdd_opts[] = {
	SETTING("name", "NAME", "node.name", "name of this storage node"),
	SETTING("store", "PATH", "node.store",
		"block device or file formatted by xbd store format"),
	OPT_LISTEN,
	SETTING("allow", "NET,...", "node.allow",
		"source addresses to accept, including those of the other nodes; default: all"),
	SETTING("interface", "IF", "node.interface",
		"network interface for XDP; default: the interface that has the listen address"),
	SETTING("transport", "auto|xdp|udp", "node.transport",
		"datapath: auto uses XDP where it needs less CPU time than UDP; xdp uses any XDP "
		"mode and fails if none works; udp uses only a UDP socket"),
	FLAG("prefer-xdp",
	     "with transport auto, use any XDP mode that works, even if it needs more CPU time "
	     "than UDP",
	     .conf = "node.prefer_xdp"),
	SETTING("queues", "N,...", "node.queues",
		"NIC receive queues for this store; default: all, or a fair share if the machine "
		"has other stores"),
	FLAG("vote-only", "run as a witness, which votes but holds no data",
	     .conf = "node.witness"),
	FLAG("find-store", "print the device or file that has the node's store, and exit"),
	FLAG("quiet", "log only warnings and errors"),
	{NULL},
};

#define ARG(name, complete)	 {name, false, COMPLETE_##complete}
#define OPTIONAL(name, complete) {name, true, COMPLETE_##complete}
enum { TEXT, JSON };

const struct cmd cmd_table[CMD_ID_END] = {
#define X(id, words, kind, opts, text, ...)                                                        \
	{words, CMD_##id, kind == JSON, {__VA_ARGS__}, opts, text},
	COMMANDS(X)
#undef X
};

const struct cmd_group cmd_groups[] = {
	{"backup", "back up xbd volumes to a directory by a schedule, and restore them"},
	{"client", "manage the machines outside an xbd cluster that use its volumes"},
	{"cluster", "set up an xbd cluster, and add, replace and remove its hosts"},
	{"config", "show, validate and share the xbd configuration"},
	{"host", "configure and test the NICs, ports and CPUs of a storage server"},
	{"key", "manage the authentication and encryption keys of an xbd cluster"},
	{"meta", "back up, restore, rebuild and migrate xbd cluster metadata"},
	{"mirror", "copy xbd volumes to a second site, and fail over to it"},
	{"node", "add, replace, drain and remove xbd storage nodes"},
	{"notify", "test and deliver the messages of xbd to its operator"},
	{"service", "offer every xbd volume on every host"},
	{"site", "set up the other sites of xbd mirrors"},
	{"snapshot", "take, schedule, roll back and delete snapshots of xbd volumes"},
	{"store", "format, inspect and check the disks of xbd nodes"},
	{"stream", "check the backup streams of xbd send"},
	{"volume", "create, resize, move and delete xbd volumes"},
	{"witness", "quorum tiebreaker for xbd volumes with two replicas"},
	{"worker", "add and remove the volumes of a running xbd export"},
	{NULL},
};

const struct cmd_topic cmd_topics[] = {
	{"Everyday",
	 {"status", "df", "volume list", "volume create", "volume resize", "map", "unmap",
	  "snapshot create", "snapshot list", "backup add", "backup restore", "help"}},
	{"Cluster setup", {"cluster", "config"}},
	{"Volumes", {"volume", "client", "service", "export", "worker"}},
	{"Snapshots and backup",
	 {"snapshot", "backup", "send", "receive", "stream", "mirror", "site"}},
	{"Disks and healing",
	 {"node", "rebalance", "manager status", "manager pause", "manager resume"}},
	{"Monitoring and diagnosis",
	 {"events", "notify", "metrics", "stats", "doctor", "trace", "bench", "version"}},
	{"Keys and metadata", {"key", "meta"}},
	{"Local server and offline stores", {"host", "store", "detach"}},
	{"Daemons, usually started by systemd",
	 {"node run", "witness", "manager", "cluster agent"}},
	{NULL},
};
