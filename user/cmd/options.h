/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of each command that has some. Part of table.c. */
#ifndef XBD_CMD_OPTIONS_H
#define XBD_CMD_OPTIONS_H

#include "base/rate_limits.h"
#include "cmd/options_backup.h"
#include "cmd/options_client.h"
#include "cmd/options_cluster.h"
#include "cmd/options_common.h"
#include "cmd/options_map.h"
#include "cmd/options_site.h"
#include "cmd/options_worker.h"

static const struct cmd_opt opts_witness_run[] = {
	SETTING("name", "NAME", "node.name", "node name; default: witness"),
	SETTING("store", "PATH", "node.store",
		"state file, created if it does not exist; default: /var/lib/xbd/NAME.store"),
	OPT_LISTEN,
	SETTING("transport", "auto|xdp|udp", "node.transport",
		"datapath; default: udp, which is sufficient for a witness"),
	FLAG("quiet", "log only warnings and errors"),
	{NULL},
};

static const struct cmd_opt opts_store_format[] = {
	OPT_FILE_SIZE,
	OPT_QUICK,
	SETTING("cluster", "UUID", "cluster",
		"bind the store to this cluster; default: the store can join any one cluster"),
	OPTION("shards-max", "N", OPT_NUMBER,
	       "maximum number of shards in the store; default: derived from its size", .min = 1,
	       .max = 65536),
	OPTION("journal", "SIZE", OPT_SIZE, "journal size; default: derived from the disk size"),
	FLAG("force", "overwrite existing data"),
	{NULL},
};

static const struct cmd_opt opts_node_join[] = {
	OPTION("name", "NAME", OPT_NAME,
	       "node name, unique in the cluster; default: derived from the host name"),
	OPTION("listen", "ADDR[:PORT][,ADDR...]", OPT_ADDR,
	       "addresses to listen on; default: those of this host in a managed cluster, "
	       "otherwise an address of the fastest NIC"),
	OPT_FILE_SIZE,
	OPT_QUICK,
	OPTION("stores", "N", OPT_NUMBER,
	       "divide the disk among so many nodes, each with a core; they count as one disk",
	       .min = 2, .max = 16),
	OPT_DISK_CLASS,
	OPTION("replaces", "NODE", OPT_NAME,
	       "take the name and address of this node, whose disk is dead"),
	FLAG("force", "overwrite existing data, including an existing store"),
	{NULL},
};

static const struct cmd_opt opts_config_show[] = {
	OPTION("node", "NAME", OPT_NAME, "include the settings of this local node"),
	{NULL},
};

static const struct cmd_opt opts_meta_copy[] = {
	FLAG("keep", "copy only; the cluster continues to use FROM"),
	{NULL},
};

static const struct cmd_opt opts_meta_restore[] = {
	FLAG("force", "overwrite existing metadata"),
	{NULL},
};

static const struct cmd_opt opts_meta_rebuild[] = {
	OPTION("nodes", "ADDR,...", OPT_TEXT,
	       "addresses of all nodes and witnesses that are missing from the metadata"),
	OPTION("names", "OLD=NEW,...", OPT_TEXT,
	       "rename volumes; OLD is the current name or the UUID"),
	FLAG("force", "continue without unresponsive nodes and missing stores"),
	{NULL},
};

static const struct cmd_opt opts_host_apply[] = {
	FLAG("dry-run", "show the changes without making them"),
	FLAG("cards", "configure only the NICs, and change nothing while an address is missing; "
		      "for use at boot"),
	{NULL},
};

static const struct cmd_opt opts_host_undo[] = {
	FLAG("dry-run", "show the changes without making them"),
	{NULL},
};

static const struct cmd_opt opts_host_check[] = {
	OPTION("peer", "NODE", OPT_TEXT,
	       "name or address of a node on another host; default: the first that replies"),
	OPTION("seconds", "N", OPT_SECONDS, "time limit of the tests; default: 60", .min = 1,
	       .max = 3600),
	FLAG("short", "test two queues of each port that has XDP, within 20 seconds"),
	{NULL},
};

static const struct cmd_opt opts_host_release[] = {
	FLAG("force", "also if systemd is not shutting the host down"),
	{NULL},
};

static const struct cmd_opt opts_node_add[] = {
	OPTION("host", "NAME", OPT_NAME,
	       "physical machine of the node, if the daemon cannot detect it, as in a VM"),
	OPTION("rack", "NAME", OPT_LABEL, "rack of the node"),
	OPTION("zone", "NAME", OPT_LABEL, "zone, room or site of the node"),
	FLAG("replace",
	     "register a new store for an existing node whose disk was lost or replaced"),
	{NULL},
};

static const struct cmd_opt opts_node_set[] = {
	OPTION("class", "NAME", OPT_NAME, "class of its disk, such as ssd, or none"),
	FLAG("stop-waiting", "open the volumes that wait for this absent node after a power cut"),
	{NULL},
};

static const struct cmd_opt opts_node_drain[] = {
	FLAG("dry-run", "show the planned moves without executing them"),
	OPT_LIMIT,
	{NULL},
};

static const struct cmd_opt opts_rebalance[] = {
	FLAG("dry-run", "show the planned moves without executing them"),
	OPT_LIMIT,
	{NULL},
};

static const struct cmd_opt opts_node_maintenance[] = {
	FLAG("dry-run", "only check whether the machine can be spared"),
	FLAG("force", "begin even if volumes will stop without the machine"),
	{NULL},
};

static const struct cmd_opt opts_manager[] = {
	OPT_LIMIT,
	{NULL},
};

static const struct cmd_opt opts_volume_set[] = {
	OPTION("replicas", "N", OPT_NUMBER, "number of replicas, 1 to 5", .min = 1, .max = 5),
	OPTION("witness", "NODE", OPT_NAME, "add or replace the witness of two replicas"),
	OPT_LIMIT,
	OPTION("max-iops", "N", OPT_NUMBER,
	       "requests per second of all clients together; 0 = no limit", .max = RATE_IOPS_MAX),
	OPTION("max-bandwidth", "SIZE", OPT_SIZE,
	       "bytes per second that clients read and write, such as 100M; 0 = no limit"),
	OPTION("burst", "SECONDS", OPT_SECONDS,
	       "seconds of unused rate that clients can save and use at once; default: 0",
	       .max = RATE_BURST_MAX_S),
	OPTION("class", "NAME", OPT_NAME, "class of the disks that hold it, or none"),
	OPTION("label", "TEXT", OPT_TEXT, "what uses the volume, for status and metrics; - = none"),
	{NULL},
};

static const struct cmd_opt opts_store_check[] = {
	FLAG("repair", "repair structures that have a second copy in the store, and mark other "
		       "damage for repair from the other replicas"),
	FLAG("quick", "check only the tables and the journal, not the data"),
	{NULL},
};

static const struct cmd_opt opts_volume_rekey[] = {
	OPT_VOLUME_KEY,
	OPT_VOLUME_KEY_COMMAND,
	OPTION("new-key", "FILE", OPT_PATH, "the new key"),
	OPTION("new-key-command", "COMMAND", OPT_TEXT, "shell command that prints the new key"),
	FLAG("keep-old", "add the new key, and keep the others valid"),
	{NULL},
};

static const struct cmd_opt opts_volume_create[] = {
	OPTION("size", "SIZE", OPT_SIZE, "volume size, a multiple of the sector size",
	       .required = true),
	OPTION("sector-size", "512|4096", OPT_SIZE,
	       "logical sector size, for VMs and mapped devices; default: 512"),
	OPTION("replicas", "N", OPT_NUMBER,
	       "number of replicas, each on a different node, 1 to 5; default: 3", .min = 1,
	       .max = 5),
	OPTION("shard-size", "SIZE", OPT_SIZE,
	       "unit of placement, a multiple of 128M up to 64G; default: 64G"),
	OPTION("nodes", "NODE,...", OPT_TEXT,
	       "place replicas only on these nodes, given by name or address; unregistered nodes "
	       "are added to the cluster"),
	OPTION("class", "NAME", OPT_NAME,
	       "class of the disks that hold it, or none; default: ssd if that has enough hosts"),
	FLAG("export", "export the volume on this host, now and at every boot"),
	OPTION("standbys", "HOST,...", OPT_TEXT,
	       "serve the volume by standbys on these hosts of a managed cluster, now and at every "
	       "boot"),
	FLAG("if-missing", "succeed if the volume exists with these options"),
	OPT_THIN,
	FLAG("encrypt", "encrypt the data on the exporting host, with AES-256-XTS"),
	OPT_VOLUME_KEY,
	OPT_VOLUME_KEY_COMMAND,
	OPTION("witness", "NODE", OPT_NAME,
	       "witness of two replicas, or none; default: that of a managed cluster"),
	OPTION("mode", "majority|in-sync", OPT_TEXT,
	       "replicas that must have a write before it is acknowledged: a majority, or all "
	       "in-sync replicas; default: majority"),
	OPTION("min-copies", "N", OPT_NUMBER,
	       "in in-sync mode, block writes while fewer than N replicas are in sync; default: "
	       "half of the replicas, rounded up",
	       .min = 1, .max = 5),
	{NULL},
};

static const struct cmd_opt opts_df[] = {
	OPTION("nodes", "NODE,...", OPT_TEXT, "count only these nodes as usable space"),
	OPTION("class", "NAME", OPT_NAME, "count only the nodes of this class"),
	{NULL},
};

static const struct cmd_opt opts_events[] = {
	OPTION("last", "N", OPT_NUMBER, "list only the newest N events", .min = 1, .max = 1000),
	{NULL},
};

static const struct cmd_opt opts_volume_list[] = {
	FLAG("brief", "print only the names, without querying the nodes"),
	{NULL},
};

static const struct cmd_opt opts_volume_clone[] = {
	OPTION("size", "SIZE", OPT_SIZE, "volume size; default and minimum: that of the snapshot"),
	OPTION("sector-size", "512|4096", OPT_SIZE, "logical sector size; default: as the parent"),
	OPTION("replicas", "N", OPT_NUMBER, "number of replicas, 1 to 5; default: as the parent",
	       .min = 1, .max = 5),
	OPTION("shard-size", "SIZE", OPT_SIZE,
	       "unit of placement, a multiple of 128M up to 64G; default: as the parent"),
	OPTION("nodes", "NODE,...", OPT_TEXT, "place replicas only on these nodes"),
	OPTION("class", "NAME", OPT_NAME, "class of its disks, or none; default: as the parent"),
	FLAG("export", "export the volume on this host, now and at every boot"),
	OPTS_QUORUM,
	FLAG("reserve", "reserve the clone's size in the stores, as for a volume that is not thin"),
	FLAG("keep-owner", "as for xbd snapshot create, for the parent"),
	{NULL},
};

static const struct cmd_opt opts_volume_resize[] = {
	OPTION("size", "SIZE", OPT_GROWTH, "new size, or with a leading + the size to add",
	       .required = true),
	FLAG("reconnect",
	     "make the NBD clients of this host's export reconnect, so that QEMU sees the size"),
	FLAG("end-snapshots", "grow beyond 480 shards, after which no snapshot is possible"),
	OPT_THIN,
	{NULL},
};

static const struct cmd_opt opts_volume_move[] = {
	OPT_LIMIT,
	FLAG("no-wait", "start the move and return without waiting for it"),
	{NULL},
};

static const struct cmd_opt opts_volume_standby[] = {
	FLAG("none", "clear the list of named standbys"),
	FLAG("no-start", "in a managed cluster, leave it to the caller to start the standbys"),
	OPTION("expect", "HOST,...", OPT_TEXT,
	       "change the list only if it is this one; - is the empty list"),
	{NULL},
};

static const struct cmd_opt opts_snapshot_change[] = {
	FLAG("keep-owner", "fail instead of fencing an unresponsive host that owns the volume"),
	{NULL},
};

static const struct cmd_opt opts_rollback[] = {
	OPT_UNCLOSED,
	FLAG("no-undo", "take no snapshot of the present content"),
	{NULL},
};

static const struct cmd_opt opts_snapshot_list[] = {
	FLAG("all", "include deleted snapshots that a clone or rollback still needs"),
	{NULL},
};

static const struct cmd_opt opts_snapshot_schedule[] = {
	OPTION("every", "INTERVAL", OPT_TEXT, "time between snapshots, such as 15m, 1h, 1d or 1w"),
	OPTION("retain", "N|TIME", OPT_TEXT,
	       "number of this schedule's snapshots to keep, or the time that they cover, such as "
	       "30d"),
	{NULL},
};

static const struct cmd_opt opts_snapshot_unschedule[] = {
	OPTION("every", "INTERVAL", OPT_TEXT, "remove only this schedule; default: all"),
	{NULL},
};

static const struct cmd_opt opts_volume_delete[] = {
	FLAG("with-snapshots", "delete the volume's snapshots, too"),
	FLAG("yes", "do not ask for confirmation on a terminal"),
	FLAG("force", "also without a close by the last host, or without a majority of the nodes"),
	{NULL},
};

static const struct cmd_opt opts_help[] = {FLAG("all", "list all commands, by task"), {NULL}};

static const struct cmd_opt opts_export[] = {
	FLAG("wait", "do not take over; wait until the current owner closes the volume or is "
		     "unresponsive for 5 seconds"),
	FLAG("standby",
	     "accept connections immediately, and take over when the owner exits or fails"),
	FLAG("take-over", "take over from the current owner, regardless of export.take_over"),
	OPTION("worker", "NAME", OPT_NAME,
	       "run as a worker of this name, also without volumes; see xbd worker add"),
	SETTING("host", "NAME", "export.host", "name of this host in the list of named standbys"),
	SETTING("unix", "PATH", "export.unix",
		"Unix socket for NBD clients; DIR/ stands for DIR/VOLUME.nbd"),
	SETTING("vhost-user", "PATH", "export.vhost_user",
		"Unix socket for vhost-user-blk clients, in addition to NBD; DIR/ stands for "
		"DIR/VOLUME.vhost"),
	SETTING("unix-group", "GROUP", "export.unix_group",
		"group whose members may connect to the Unix sockets"),
	SETTING("unix-mode", "MODE", "export.unix_mode",
		"permissions of the Unix sockets; default: 0660"),
	SETTING("tcp", "ADDR:PORT", "export.tcp",
		"address and port for NBD over TCP; default port: 10809"),
	SETTING("allow", "NET,...", "export.allow",
		"client addresses that may connect over TCP, such as 10.0.0.0/24"),
	SETTING("tls", "off|on|require", "export.tls",
		"TLS policy for TCP; default: require if certificates or pre-shared keys are "
		"configured"),
	SETTING("tls-certificates", "DIR", "export.tls_certificates",
		"directory with server-cert.pem, server-key.pem and ca-cert.pem"),
	SETTING("tls-psk", "FILE", "export.tls_psk",
		"file of pre-shared keys created by psktool; an alternative to certificates"),
	FLAG("tls-verify-peer",
	     "require client certificates; this is the default unless the configuration disables "
	     "it",
	     .conf = "export.tls_verify_peer"),
	FLAG("tcp-without-tls", "serve remote clients without TLS; only for trusted networks",
	     .conf = "export.tcp_without_tls"),
	FLAG("read-only", "reject writes"),
	OPT_VOLUME_KEY,
	OPT_VOLUME_KEY_COMMAND,
	OPTION("name", "EXPORTNAME", OPT_TEXT, "NBD export name; default: the volume name"),
	OPTION("lost", "NODE,...", OPT_TEXT,
	       "declare the disks of these nodes permanently lost, and open the volume without "
	       "them"),
	SETTING("listen", "ADDR[:PORT]", "export.listen",
		"local address for traffic to the storage nodes"),
	SETTING("interface", "IF", "export.interface", "network interface for the BPF offloads"),
	SETTING("transport", "auto|xdp|udp", "export.transport",
		"use of BPF: udp disables all BPF offloads; auto and xdp use them where possible"),
	FLAG("quiet", "log only warnings and errors"),
	{NULL},
};

static const struct cmd_opt opts_key_new[] = {
	OPT_LEVEL,
	{NULL},
};

static const struct cmd_opt opts_key_rotate[] = {
	OPT_LEVEL,
	FLAG("force", "do not wait for nodes that are unresponsive or lack the new key; they are "
		      "locked out until they get the key file"),
	{NULL},
};

static const struct cmd_opt opts_status[] = {
	FLAG("check", "exit with status 1 if there is any warning"),
	FLAG("health", "print one line and exit with 0 (healthy), 1 (degraded or unknown), 3 (at "
		       "risk) or 4 (down)"),
	FLAG("watch", "refresh every two seconds until Ctrl-C"),
	{NULL},
};

static const struct cmd_opt opts_metrics[] = {
	SETTING("listen", "ADDR[:PORT]", "metrics.listen",
		"address and TCP port to listen on; default: 127.0.0.1:7117"),
	SETTING("page-hosts", "HOST,...", "metrics.page_hosts",
		"also serve the status page to other machines, under these names or addresses"),
	FLAG("once", "print the metrics once and exit"),
	{NULL},
};

static const struct cmd_opt opts_trace[] = {
	OPTION("seconds", "N", OPT_SECONDS, "duration of the trace; default: until Ctrl-C",
	       .min = 1, .max = 86400),
	OPTION("only", "read|write", OPT_TEXT, "trace only reads or only writes"),
	OPTION("svg", "FILE", OPT_PATH, "write the histograms to an SVG file on exit"),
	{NULL},
};

static const struct cmd_opt opts_bench[] = {
	OPTION("rw", "read|write|both|mixed|database|guests", OPT_TEXT,
	       "workload; default: read on a VOLUME, all of them on the cluster"),
	FLAG("destroy-data", "allow the benchmark to overwrite the volume"),
	OPTION("block-size", "SIZE", OPT_SIZE, "request size; default: 4K"),
	OPTION("depth", "N", OPT_NUMBER, "queue depth; default: 32", .min = 1, .max = 1024),
	OPTION("seconds", "N", OPT_SECONDS, "duration of each workload; default: 5", .min = 1,
	       .max = 86400),
	OPTION("replicas", "N", OPT_NUMBER, "replicas of each scratch volume; default: 3", .min = 1,
	       .max = 5),
	OPTION("size", "SIZE", OPT_SIZE,
	       "maximum size of each scratch volume; default: 1G, for guests 64M"),
	OPTION("svg", "FILE", OPT_PATH, "write the latency distributions to an SVG file"),
	FLAG("force", "take over the volume even if another host owns it"),
	{NULL},
};

static const struct cmd_opt opts_volume_flatten[] = {
	FLAG("lost-as-zeroes", "continue past blocks without a good copy: they become zeroes"),
	{NULL},
};

static const struct cmd_opt opts_send[] = {
	OPTION("from", "OLDER", OPT_TEXT, "send only what differs from this older snapshot"),
	OPTION("resume-at", "OFFSET", OPT_SIZE,
	       "continue an interrupted transfer at the offset that the receiver has reported"),
	FLAG("lost-as-zeroes", "continue past blocks without a good copy: they become zeroes"),
	FLAG("quiet", "show no progress"),
	{NULL},
};

static const struct cmd_opt opts_receive[] = {
	OPTION("replicas", "N", OPT_NUMBER,
	       "number of replicas of a new volume, 1 to 5; default: 3", .min = 1, .max = 5),
	OPTION("shard-size", "SIZE", OPT_SIZE, "as for xbd volume create"),
	OPTION("nodes", "NODE,...", OPT_TEXT,
	       "place the replicas of a new volume only on these nodes"),
	OPTS_QUORUM,
	OPT_THIN,
	OPT_UNCLOSED,
	FLAG("quiet", "show no progress"),
	{NULL},
};

static const struct cmd_opt opts_mirror_add[] = {
	OPTION("site", "NAME", OPT_NAME, "the other site; default: the only one"),
	FLAG("all", "change all existing mirrors; with --site, move those that it has to it"),
	OPTION("via", "COMMAND", OPT_TEXT,
	       "instead of a site: how to reach one host, such as 'ssh site-b'"),
	OPTION("every", "INTERVAL", OPT_TEXT,
	       "time between rounds, such as 10s or 1h; default: 5m"),
	OPTION("retain", "N", OPT_NUMBER,
	       "number of the mirror's snapshots to keep at this site; default: 12", .min = 1,
	       .max = 4000),
	OPTION("limit", "SIZE", OPT_SIZE, "bytes per second to send at most; default: 0, no limit"),
	{NULL},
};

static const struct cmd_opt opts_mirror_promote[] = {
	OPTS_MANY_MIRRORS,
	FLAG("force", "without a demotion of the other site, whose unsent writes are then missing"),
	{NULL},
};

static const struct cmd_opt opts_mirror_remove[] = {
	FLAG("force", "also if this site is not the primary; its volumes then accept writes"),
	{NULL},
};

static const struct cmd_opt opts_mirror_serve[] = {
	OPTION("site", "NAME", OPT_NAME,
	       "the site that new mirrors are from; default: the only one"),
	OPTION("replicas", "N", OPT_NUMBER,
	       "number of replicas of a new volume, 1 to 5; default: as at the other site",
	       .min = 1, .max = 5),
	OPTION("nodes", "NODE,...", OPT_TEXT,
	       "place the replicas of a new volume only on these nodes"),
	OPTS_QUORUM,
	OPT_THIN,
	{NULL},
};

#endif
