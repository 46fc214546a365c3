/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of xbd cluster. Part of options.h. */
#ifndef XBD_CMD_OPTIONS_CLUSTER_H
#define XBD_CMD_OPTIONS_CLUSTER_H

#include "cmd/options_common.h"

static const struct cmd_opt opts_cluster_init[] = {
	OPTION("listen", "ADDR[,ADDR...]", OPT_TEXT,
	       "address of this host in the cluster, and further ones for its nodes; default: an "
	       "address of the fastest NIC"),
	OPTS_NEWCOMER,
	FLAG("adopt", "bring back the cluster whose stores are on the disks, if no host is left"),
	OPTION("backup", "FILE", OPT_PATH, "with --adopt: a backup of its metadata"),
	OPTS_TOKEN("5"),
	{NULL},
};

static const struct cmd_opt opts_cluster_invite[] = {
	OPTS_TOKEN("1"),
	{NULL},
};

static const struct cmd_opt opts_cluster_join[] = {
	OPTION("listen", "ADDR[,ADDR...]", OPT_TEXT,
	       "address of this host in the cluster, and further ones for its nodes; default: that "
	       "of the route to the inviting "
	       "host"),
	OPTS_NEWCOMER,
	FLAG("vote-only", "run a witness, which votes but holds no data"),
	FLAG("replace", "take the place of a lost host that had this name and another address"),
	FLAG("any-mtu", "join although the MTUs of the hosts or of the path differ"),
	{NULL},
};

static const struct cmd_opt opts_cluster_remove[] = {
	FLAG("force",
	     "also if it serves volumes, writes backups, or has keys or replicas that are lost"),
	{NULL},
};

static const struct cmd_opt opts_cluster_recover[] = {
	FLAG("from-backup", "use this host's latest backup, because its etcd data is damaged"),
	OPTION("listen", "ADDR", OPT_TEXT, "the new address of this host, if all have changed"),
	OPT_ALSO,
	{NULL},
};

static const struct cmd_opt opts_cluster_readdress[] = {
	OPTION("listen", "ADDR", OPT_TEXT, "the new address of this host; required"),
	OPTION("peer", "ADDR", OPT_TEXT, "the new address of the first host, if all have changed"),
	OPT_ALSO,
	{NULL},
};

static const struct cmd_opt opts_cluster_set[] = {
	OPTION("name", "NAME", OPT_TEXT, "the host's new name"),
	OPTS_PLACE,
	{NULL},
};

static const struct cmd_opt opts_cluster_upgrade[] = {
	FLAG("dry-run", "check the cluster, and show the restarts without making them"),
	OPTION("restart-exports", "VOLUME,...", OPT_TEXT,
	       "also restart the exports of these volumes, or of all, whose clients reconnect"),
	FLAG("force", "accept the problems that the cluster has at the start, and pauses of the "
		      "I/O of volumes that cannot spare a host"),
	OPTION("timeout", "SECONDS", OPT_SECONDS,
	       "maximum wait for stores and resyncs after each restart; default: 3600", .min = 1,
	       .max = 604800),
	{NULL},
};

#endif
