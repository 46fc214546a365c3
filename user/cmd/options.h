/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of each command that has some. Part of table.c. */
#ifndef XBD_CMD_OPTIONS_H
#define XBD_CMD_OPTIONS_H

#include "base/rate_limits.h"
#include "cmd/table.h"

static const struct cmd_opt opts_witness_run[] = {
	{"name", "NAME", OPT_CONF, "node.name", .text = "node name; default: witness"},
	{"store", "PATH", OPT_CONF, "node.store",
	 .text = "state file, created if it does not exist; default: /var/lib/xbd/NAME.store"},
	{"listen", "ADDR[:PORT]", OPT_CONF, "node.listen",
	 .text = "address and UDP port to listen on; default port: 7117"},
	{"transport", "auto|xdp|udp", OPT_CONF, "node.transport",
	 .text = "datapath; default: udp, which is sufficient for a witness"},
	{"quiet", NULL, OPT_FLAG, .text = "log only warnings and errors"},
	{NULL},
};

static const struct cmd_opt opts_store_format[] = {
	{"size", "SIZE", OPT_SIZE,
	 .text = "create a file of this size; not for block devices or existing files"},
	{"cluster", "UUID", OPT_CONF, "cluster",
	 .text = "bind the store to this cluster; default: the store can join any one cluster"},
	{"shards-max", "N", OPT_NUMBER, .min = 1, .max = 65536,
	 .text = "maximum number of shards in the store; default: derived from its size"},
	{"journal", "SIZE", OPT_SIZE, .text = "journal size; default: derived from the disk size"},
	{"force", NULL, OPT_FLAG, .text = "overwrite existing data"},
	{NULL},
};

static const struct cmd_opt opts_node_join[] = {
	{"name", "NAME", OPT_NAME,
	 .text = "node name, unique in the cluster; default: derived from the host name"},
	{"listen", "ADDR[:PORT]", OPT_ADDR,
	 .text = "address to listen on; default: an address of the fastest NIC"},
	{"size", "SIZE", OPT_SIZE,
	 .text = "create a file of this size; not for block devices or existing files"},
	{"replaces", "NODE", OPT_NAME,
	 .text = "take the name and address of this node, whose disk is dead"},
	{"force", NULL, OPT_FLAG, .text = "overwrite existing data, including an existing store"},
	{NULL},
};

static const struct cmd_opt opts_config_show[] = {
	{"node", "NAME", OPT_NAME, .text = "include the settings of this local node"},
	{NULL},
};

static const struct cmd_opt opts_meta_copy[] = {
	{"keep", NULL, OPT_FLAG, .text = "copy only; the cluster continues to use FROM"},
	{NULL},
};

static const struct cmd_opt opts_meta_restore[] = {
	{"force", NULL, OPT_FLAG, .text = "overwrite existing metadata"},
	{NULL},
};

static const struct cmd_opt opts_meta_rebuild[] = {
	{"nodes", "ADDR,...", OPT_TEXT,
	 .text = "addresses of all nodes and witnesses that are missing from the metadata"},
	{"names", "OLD=NEW,...", OPT_TEXT,
	 .text = "rename volumes; OLD is the current name or the UUID"},
	{"force", NULL, OPT_FLAG, .text = "continue without unresponsive nodes and missing stores"},
	{NULL},
};

static const struct cmd_opt opts_host_apply[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "show the changes without making them"},
	{"undo", NULL, OPT_FLAG, .text = "same as xbd host undo"},
	{"cards", NULL, OPT_FLAG,
	 .text = "configure only the NICs, and change nothing while an address is missing; for use "
		 "at boot"},
	{NULL},
};

static const struct cmd_opt opts_host_undo[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "show the changes without making them"},
	{NULL},
};

static const struct cmd_opt opts_node_add[] = {
	{"host", "NAME", OPT_NAME,
	 .text = "physical machine of the node, if the daemon cannot detect it, as in a VM"},
	{"rack", "NAME", OPT_NAME, .text = "rack of the node"},
	{"zone", "NAME", OPT_NAME, .text = "zone, room or site of the node"},
	{"replace", NULL, OPT_FLAG,
	 .text = "register a new store for an existing node whose disk was lost or replaced"},
	{NULL},
};

#define OPT_LIMIT                                                                                  \
	{                                                                                          \
		"limit", "SIZE", OPT_CONF, "export.move_rate",                                     \
			.text = "maximum copy rate in bytes per second, such as 100M; 0 = "        \
				"no cap; default: export.move_rate"                                \
	}

static const struct cmd_opt opts_node_drain[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "show the planned moves without executing them"},
	OPT_LIMIT,
	{"undo", NULL, OPT_FLAG,
	 .text = "cancel the drain; the node keeps the replicas that have not moved and can "
		 "receive new ones"},
	{NULL},
};

static const struct cmd_opt opts_rebalance[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "show the planned moves without executing them"},
	OPT_LIMIT,
	{"undo", NULL, OPT_FLAG, .text = "cancel all unfinished moves"},
	{NULL},
};

static const struct cmd_opt opts_node_maintenance[] = {
	{"end", NULL, OPT_FLAG, .text = "end the maintenance"},
	{"dry-run", NULL, OPT_FLAG, .text = "only check whether the machine can be spared"},
	{"force", NULL, OPT_FLAG, .text = "begin even if volumes will stop without the machine"},
	{NULL},
};

static const struct cmd_opt opts_manager[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "show the active manager and the next steps, and exit"},
	{"pause", NULL, OPT_FLAG, .text = "pause all managers of the cluster, and exit"},
	{"resume", NULL, OPT_FLAG, .text = "end the pause, and exit"},
	OPT_LIMIT,
	{NULL},
};

static const struct cmd_opt opts_volume_set[] = {
	{"replicas", "N", OPT_NUMBER, .min = 1, .max = 5, .text = "number of replicas, 1 to 5"},
	OPT_LIMIT,
	{"max-iops", "N", OPT_NUMBER, .max = RATE_IOPS_MAX,
	 .text = "requests per second of all clients together; 0 = no limit"},
	{"max-bandwidth", "SIZE", OPT_SIZE,
	 .text = "bytes per second that clients read and write, such as 100M; 0 = no limit"},
	{"burst", "SECONDS", OPT_NUMBER, .max = RATE_BURST_MAX_S,
	 .text = "seconds of unused rate that clients can save and use at once; default: 0"},
	{NULL},
};

static const struct cmd_opt opts_store_check[] = {
	{"repair", NULL, OPT_FLAG,
	 .text = "repair structures that have a second copy in the store, and mark other damage "
		 "for repair from the other replicas"},
	{"quick", NULL, OPT_FLAG, .text = "check only the tables and the journal, not the data"},
	{NULL},
};

#define OPT_THIN                                                                                   \
	{                                                                                          \
		"thin", NULL, OPT_FLAG,                                                            \
			.text = "thin provisioning: allow the volume to exceed the capacity of "   \
				"its stores; space is allocated on write"                          \
	}

#define OPT_VOLUME_KEY                                                                             \
	{                                                                                          \
		"volume-key", "FILE", OPT_CONF, "export.volume_key",                               \
			.text = "key of the encrypted volume; default: "                           \
				"/etc/xbd/volume-keys/VOLUME"                                      \
	}
#define OPT_VOLUME_KEY_COMMAND                                                                     \
	{                                                                                          \
		"volume-key-command", "COMMAND", OPT_CONF, "export.volume_key_command",            \
			.text = "shell command that prints this key"                               \
	}

static const struct cmd_opt opts_volume_rekey[] = {
	OPT_VOLUME_KEY,
	OPT_VOLUME_KEY_COMMAND,
	{"new-key", "FILE", OPT_PATH, .text = "the new key"},
	{"new-key-command", "COMMAND", OPT_TEXT, .text = "shell command that prints the new key"},
	{"keep-old", NULL, OPT_FLAG, .text = "add the new key, and keep the others valid"},
	{NULL},
};

static const struct cmd_opt opts_volume_create[] = {
	{"size", "SIZE", OPT_SIZE, .required = true, .text = "volume size, a multiple of 4 KiB"},
	{"replicas", "N", OPT_NUMBER, .min = 1, .max = 5,
	 .text = "number of replicas, each on a different node, 1 to 5; default: 3"},
	{"shard-size", "SIZE", OPT_SIZE,
	 .text = "unit of placement, a multiple of 128M up to 64G; default: 64G"},
	{"nodes", "NODE,...", OPT_TEXT,
	 .text = "place replicas only on these nodes, given by name or address; unregistered nodes "
		 "are added to the cluster"},
	{"export", NULL, OPT_FLAG, .text = "export the volume on this host, now and at every boot"},
	OPT_THIN,
	{"encrypt", NULL, OPT_FLAG,
	 .text = "encrypt the data on the exporting host, with AES-256-XTS"},
	OPT_VOLUME_KEY,
	OPT_VOLUME_KEY_COMMAND,
	{"witness", "NODE", OPT_NAME, .text = "witness node that votes when the volume is opened"},
	{"mode", "majority|in-sync", OPT_TEXT,
	 .text = "replicas that must have a write before it is acknowledged: a majority, or all "
		 "in-sync replicas; default: majority"},
	{"min-copies", "N", OPT_NUMBER, .min = 1, .max = 5,
	 .text = "in in-sync mode, block writes while fewer than N replicas are in sync; default: "
		 "half of the replicas, rounded up"},
	{NULL},
};

static const struct cmd_opt opts_df[] = {
	{"nodes", "NODE,...", OPT_TEXT, .text = "count only these nodes as usable space"},
	{NULL},
};

static const struct cmd_opt opts_volume_list[] = {
	{"brief", NULL, OPT_FLAG, .text = "print only the names, without querying the nodes"},
	{NULL},
};

static const struct cmd_opt opts_volume_clone[] = {
	{"size", "SIZE", OPT_SIZE,
	 .text = "volume size; default and minimum: that of the snapshot"},
	{"replicas", "N", OPT_NUMBER, .min = 1, .max = 5,
	 .text = "number of replicas, 1 to 5; default: as the parent"},
	{"shard-size", "SIZE", OPT_SIZE,
	 .text = "unit of placement, a multiple of 128M up to 64G; default: as the parent"},
	{"nodes", "NODE,...", OPT_TEXT, .text = "place replicas only on these nodes"},
	{"export", NULL, OPT_FLAG, .text = "export the volume on this host, now and at every boot"},
	{"witness", "NODE", OPT_NAME, .text = "as for xbd volume create"},
	{"mode", "majority|in-sync", OPT_TEXT, .text = "as for xbd volume create"},
	{"min-copies", "N", OPT_NUMBER, .min = 1, .max = 5, .text = "as for xbd volume create"},
	{"keep-owner", NULL, OPT_FLAG, .text = "as for xbd snapshot create, for the parent"},
	{NULL},
};

static const struct cmd_opt opts_volume_resize[] = {
	{"size", "SIZE", OPT_GROWTH, .required = true,
	 .text = "new size, or with a leading + the size to add"},
	{"reconnect", NULL, OPT_FLAG,
	 .text = "make the NBD clients of this host's export reconnect, so that QEMU sees the "
		 "size"},
	OPT_THIN,
	{NULL},
};

static const struct cmd_opt opts_volume_move[] = {
	OPT_LIMIT,
	{"no-wait", NULL, OPT_FLAG, .text = "start the move and return without waiting for it"},
	{NULL},
};

static const struct cmd_opt opts_volume_standby[] = {
	{"none", NULL, OPT_FLAG, .text = "clear the list of named standbys"},
	{NULL},
};

static const struct cmd_opt opts_snapshot_change[] = {
	{"keep-owner", NULL, OPT_FLAG,
	 .text = "fail instead of fencing another host that has the volume open but is silent"},
	{NULL},
};

static const struct cmd_opt opts_snapshot_list[] = {
	{"all", NULL, OPT_FLAG,
	 .text = "include deleted snapshots that a clone or rollback still needs"},
	{NULL},
};

static const struct cmd_opt opts_snapshot_schedule[] = {
	{"every", "INTERVAL", OPT_TEXT,
	 .text = "time between snapshots, such as 15m, 1h, 1d or 1w"},
	{"retain", "N", OPT_NUMBER, .min = 1, .max = 4095,
	 .text = "number of this schedule's snapshots to keep"},
	{"off", NULL, OPT_FLAG,
	 .text = "remove the schedule of --every, or all; their snapshots stay"},
	{NULL},
};

static const struct cmd_opt opts_volume_delete[] = {
	{"with-snapshots", NULL, OPT_FLAG, .text = "delete the volume's snapshots, too"},
	{"force", NULL, OPT_FLAG,
	 .text = "continue if nodes are unresponsive; their replicas are freed when they are back"},
	{NULL},
};

static const struct cmd_opt opts_export[] = {
	{"wait", NULL, OPT_FLAG,
	 .text = "do not take over; wait until the current owner closes the volume or is "
		 "unresponsive for 5 seconds"},
	{"standby", NULL, OPT_FLAG,
	 .text = "accept connections immediately, and take over when the owner exits or fails"},
	{"take-over", NULL, OPT_FLAG,
	 .text = "take over from the current owner, regardless of export.take_over"},
	{"host", "NAME", OPT_CONF, "export.host",
	 .text = "name of this host in the list of named standbys"},
	{"unix", "PATH", OPT_CONF, "export.unix", .text = "Unix socket for NBD clients"},
	{"vhost-user", "PATH", OPT_CONF, "export.vhost_user",
	 .text = "Unix socket for vhost-user-blk clients, in addition to NBD"},
	{"unix-group", "GROUP", OPT_CONF, "export.unix_group",
	 .text = "group whose members may connect to the Unix sockets"},
	{"unix-mode", "MODE", OPT_CONF, "export.unix_mode",
	 .text = "permissions of the Unix sockets; default: 0660"},
	{"tcp", "ADDR:PORT", OPT_CONF, "export.tcp",
	 .text = "address and port for NBD over TCP; default port: 10809"},
	{"allow", "NET,...", OPT_CONF, "export.allow",
	 .text = "client addresses that may connect over TCP, such as 10.0.0.0/24"},
	{"tls", "off|on|require", OPT_CONF, "export.tls",
	 .text = "TLS policy for TCP; default: require if certificates or pre-shared keys are "
		 "configured"},
	{"tls-certificates", "DIR", OPT_CONF, "export.tls_certificates",
	 .text = "directory with server-cert.pem, server-key.pem and ca-cert.pem"},
	{"tls-psk", "FILE", OPT_CONF, "export.tls_psk",
	 .text = "file of pre-shared keys created by psktool; an alternative to certificates"},
	{"tls-verify-peer", NULL, OPT_FLAG, "export.tls_verify_peer",
	 .text = "require client certificates; this is the default unless the configuration "
		 "disables it"},
	{"tcp-without-tls", NULL, OPT_FLAG, "export.tcp_without_tls",
	 .text = "serve remote clients without TLS; only for trusted networks"},
	{"read-only", NULL, OPT_FLAG, .text = "reject writes"},
	OPT_VOLUME_KEY,
	OPT_VOLUME_KEY_COMMAND,
	{"name", "EXPORTNAME", OPT_TEXT, .text = "NBD export name; default: the volume name"},
	{"lost", "NODE,...", OPT_TEXT,
	 .text = "declare the disks of these nodes permanently lost, and open the volume without "
		 "them"},
	{"listen", "ADDR[:PORT]", OPT_CONF, "export.listen",
	 .text = "local address for traffic to the storage nodes"},
	{"interface", "IF", OPT_CONF, "export.interface",
	 .text = "network interface for the BPF offloads"},
	{"transport", "auto|xdp|udp", OPT_CONF, "export.transport",
	 .text = "use of BPF: udp disables all BPF offloads; auto and xdp use them where possible. "
		 "An export always receives on a UDP socket"},
	{"quiet", NULL, OPT_FLAG, .text = "log only warnings and errors"},
	{NULL},
};

#define OPT_LEVEL                                                                                  \
	{                                                                                          \
		"level", "mac|aead", OPT_TEXT,                                                     \
			.text = "security level: mac authenticates packets; aead also encrypts "   \
				"and authenticates their payloads; default for a first key: mac"   \
	}

static const struct cmd_opt opts_key_new[] = {
	OPT_LEVEL,
	{NULL},
};

static const struct cmd_opt opts_key_rotate[] = {
	OPT_LEVEL,
	{"force", NULL, OPT_FLAG,
	 .text = "do not wait for nodes that are unresponsive or lack the new key; they are locked "
		 "out until they get the key file"},
	{NULL},
};

static const struct cmd_opt opts_map[] = {
	{"read-only", NULL, OPT_FLAG, .text = "create a read-only device"},
	{"driver", "auto|ublk|nbd", OPT_CONF, "export.map_driver",
	 .text = "kernel driver for a new device; default: ublk if the kernel has it, else nbd"},
	{"again", NULL, OPT_FLAG,
	 .text = "only reconnect an existing device to a restarted export; do not create one"},
	{NULL},
};

static const struct cmd_opt opts_unmap[] = {
	{"force", NULL, OPT_FLAG,
	 .text = "unmap even if the device is in use or the volume is unresponsive; its users get "
		 "I/O errors, and unflushed data is lost"},
	{NULL},
};

static const struct cmd_opt opts_status[] = {
	{"check", NULL, OPT_FLAG, .text = "exit with status 1 if there is any warning"},
	{"health", NULL, OPT_FLAG,
	 .text = "print one line and exit with 0 (healthy), 1 (degraded or unknown), 3 (at risk) "
		 "or 4 (down)"},
	{"watch", NULL, OPT_FLAG, .text = "refresh every two seconds until Ctrl-C"},
	{NULL},
};

static const struct cmd_opt opts_metrics[] = {
	{"listen", "ADDR[:PORT]", OPT_CONF, "metrics.listen",
	 .text = "address and TCP port to listen on; default: 127.0.0.1:7117"},
	{"once", NULL, OPT_FLAG, .text = "print the metrics once and exit"},
	{NULL},
};

static const struct cmd_opt opts_trace[] = {
	{"seconds", "N", OPT_NUMBER, .min = 1, .max = 86400,
	 .text = "duration of the trace; default: until Ctrl-C"},
	{"only", "read|write", OPT_TEXT, .text = "trace only reads or only writes"},
	{"svg", "FILE", OPT_PATH, .text = "write the histograms to an SVG file on exit"},
	{NULL},
};

static const struct cmd_opt opts_bench[] = {
	{"rw", "read|write|both|mixed|database", OPT_TEXT,
	 .text = "workload; default: read on a VOLUME, all of them on the cluster"},
	{"destroy-data", NULL, OPT_FLAG, .text = "allow the benchmark to overwrite the volume"},
	{"block-size", "SIZE", OPT_SIZE, .text = "request size; default: 4K"},
	{"depth", "N", OPT_NUMBER, .min = 1, .max = 1024, .text = "queue depth; default: 32"},
	{"seconds", "N", OPT_NUMBER, .min = 1, .max = 86400,
	 .text = "duration of each workload; default: 5"},
	{"replicas", "N", OPT_NUMBER, .min = 1, .max = 5,
	 .text = "replicas of each scratch volume; default: 3"},
	{"size", "SIZE", OPT_SIZE, .text = "maximum size of each scratch volume; default: 1G"},
	{"svg", "FILE", OPT_PATH, .text = "write the latency distributions to an SVG file"},
	{"force", NULL, OPT_FLAG, .text = "take over the volume even if another host owns it"},
	{NULL},
};

#endif
