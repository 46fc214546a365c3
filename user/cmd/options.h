/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of each command that has some. Part of table.c. */
#ifndef XBD_CMD_OPTIONS_H
#define XBD_CMD_OPTIONS_H

#include "cmd/table.h"

static const struct cmd_opt opts_witness_run[] = {
	{"name", "NAME", OPT_CONF, "node.name", .text = "name of this node; witness unless given"},
	{"store", "PATH", OPT_CONF, "node.store",
	 .text = "file for its records, made if it does not exist; "
		 "/var/lib/xbd/NAME.store unless given"},
	{"listen", "ADDR[:PORT]", OPT_CONF, "node.listen",
	 .text = "address and UDP port to serve on (port 7117 unless given)"},
	{"transport", "auto|xdp|udp", OPT_CONF, "node.transport",
	 .text = "how packets come in; udp unless given, which is enough for the few there are"},
	{"quiet", NULL, OPT_FLAG, .text = "log only what is wrong"},
	{NULL},
};

static const struct cmd_opt opts_store_format[] = {
	{"size", "SIZE", OPT_SIZE,
	 .text = "make a file of this size; not for block devices and files that exist"},
	{"cluster", "UUID", OPT_CONF, "cluster",
	 .text = "cluster the store belongs to; without it, it can join any one cluster"},
	{"shards-max", "N", OPT_NUMBER, .min = 1, .max = 65536,
	 .text = "shards the store can hold; without it a number fit for its size"},
	{"journal", "SIZE", OPT_SIZE,
	 .text = "size of the journal; without it one fit for the disk"},
	{"force", NULL, OPT_FLAG, .text = "overwrite what is there"},
	{NULL},
};

static const struct cmd_opt opts_node_join[] = {
	{"name", "NAME", OPT_NAME,
	 .text = "name of the node, which no other one of the cluster may have; made from the "
		 "host's name unless given"},
	{"listen", "ADDR[:PORT]", OPT_ADDR,
	 .text = "address to serve on; without it one of the fastest network card"},
	{"size", "SIZE", OPT_SIZE,
	 .text = "make a file of this size; not for block devices and files that exist"},
	{"force", NULL, OPT_FLAG, .text = "overwrite what is there, also a store"},
	{NULL},
};

static const struct cmd_opt opts_config_show[] = {
	{"node", "NAME", OPT_NAME, .text = "with the settings of this node of the machine"},
	{NULL},
};

static const struct cmd_opt opts_meta_copy[] = {
	{"keep", NULL, OPT_FLAG, .text = "only make a copy: the cluster goes on using FROM"},
	{NULL},
};

static const struct cmd_opt opts_meta_restore[] = {
	{"force", NULL, OPT_FLAG, .text = "replace the records that are there"},
	{NULL},
};

static const struct cmd_opt opts_meta_rebuild[] = {
	{"nodes", "ADDR,...", OPT_TEXT,
	 .text = "addresses of all nodes and witnesses that the records lack"},
	{"names", "OLD=NEW,...", OPT_TEXT,
	 .text = "names for volumes; OLD is the present name or the UUID"},
	{"force", NULL, OPT_FLAG,
	 .text = "do without nodes that do not answer and stores that are not found"},
	{NULL},
};

static const struct cmd_opt opts_host_apply[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "only show what would be done"},
	{"undo", NULL, OPT_FLAG, .text = "the same as xbd host undo"},
	{"cards", NULL, OPT_FLAG,
	 .text = "only network cards, and nothing at all while an address is missing: for the "
		 "start "
		 "of the machine"},
	{NULL},
};

static const struct cmd_opt opts_host_undo[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "only show what would be done"},
	{NULL},
};

static const struct cmd_opt opts_node_add[] = {
	{"host", "NAME", OPT_NAME,
	 .text = "machine that it is on, if the daemon cannot know: a virtual machine's host"},
	{"rack", "NAME", OPT_NAME, .text = "rack that it is in"},
	{"zone", "NAME", OPT_NAME, .text = "zone, room or site that it is in"},
	{"replace", NULL, OPT_FLAG,
	 .text = "the node has a new store, because its disk was lost or replaced"},
	{NULL},
};

#define OPT_LIMIT                                                                                  \
	{                                                                                          \
		"limit", "SIZE", OPT_CONF, "export.move_rate",                                     \
			.text = "bytes to copy per second, such as 100M; 0 = as many as can be; "  \
				"export.move_rate unless given"                                    \
	}

static const struct cmd_opt opts_node_drain[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "only show what would move"},
	OPT_LIMIT,
	{"undo", NULL, OPT_FLAG,
	 .text = "the node may get data again, and keeps what has not moved yet"},
	{NULL},
};

static const struct cmd_opt opts_rebalance[] = {
	{"dry-run", NULL, OPT_FLAG, .text = "only show what would move"},
	OPT_LIMIT,
	{"undo", NULL, OPT_FLAG, .text = "give up all moves that were begun and not finished"},
	{NULL},
};

static const struct cmd_opt opts_store_check[] = {
	{"repair", NULL, OPT_FLAG,
	 .text = "correct what has a second copy, and mark the rest for repair by the other "
		 "replicas"},
	{"quick", NULL, OPT_FLAG, .text = "tables and journal only, not the data"},
	{NULL},
};

#define OPT_THIN                                                                                   \
	{                                                                                          \
		"thin", NULL, OPT_FLAG,                                                            \
			.text = "the volume may be larger than the stores that it lies on: space " \
				"is taken when data is written"                                    \
	}

static const struct cmd_opt opts_volume_create[] = {
	{"size", "SIZE", OPT_SIZE, .required = true, .text = "size, a multiple of 4 KiB"},
	{"replicas", "N", OPT_NUMBER, .min = 1, .max = 5,
	 .text = "copies, each on another node; 3 unless given"},
	{"shard-size", "SIZE", OPT_SIZE,
	 .text = "unit of distribution, a multiple of 128M up to 64G, which is the default"},
	{"nodes", "NODE,...", OPT_TEXT,
	 .text = "choose among these nodes only, by their names or addresses; those that the "
		 "cluster does not know yet become known"},
	{"export", NULL, OPT_FLAG,
	 .text = "serve it on this host, now and whenever the host starts"},
	OPT_THIN,
	{"witness", "NODE", OPT_NAME, .text = "node that votes when a volume is opened"},
	{"mode", "majority|in-sync", OPT_TEXT,
	 .text = "who has to have a write before it is acknowledged: a majority of the replicas, "
		 "which is the default, or all that are in sync"},
	{"min-copies", "N", OPT_NUMBER, .min = 1, .max = 5,
	 .text = "in-sync mode: with fewer replicas in sync writes wait; half of them, rounded up, "
		 "unless given"},
	{NULL},
};

static const struct cmd_opt opts_volume_resize[] = {
	{"size", "SIZE", OPT_SIZE, .required = true, .text = "new size; larger than the old one"},
	OPT_THIN,
	{NULL},
};

static const struct cmd_opt opts_volume_move[] = {
	OPT_LIMIT,
	{"no-wait", NULL, OPT_FLAG, .text = "do not wait until the data is there"},
	{NULL},
};

static const struct cmd_opt opts_volume_standby[] = {
	{"none", NULL, OPT_FLAG, .text = "name no host"},
	{NULL},
};

static const struct cmd_opt opts_volume_delete[] = {
	{"force", NULL, OPT_FLAG,
	 .text = "go on when nodes do not answer; what they hold of the volume stays on their "
		 "disks"},
	{NULL},
};

static const struct cmd_opt opts_export[] = {
	{"wait", NULL, OPT_FLAG,
	 .text = "take the volume from no host that uses it: wait until that closes it or is "
		 "silent "
		 "for 5 seconds"},
	{"standby", NULL, OPT_FLAG,
	 .text = "let clients in at once, and take the volume when the host that has it ends"},
	{"take-over", NULL, OPT_FLAG,
	 .text = "take the volume from a host that serves it, whatever export.take_over says"},
	{"host", "NAME", OPT_CONF, "export.host", .text = "name of this host among the standbys"},
	{"unix", "PATH", OPT_CONF, "export.unix", .text = "Unix socket for NBD clients"},
	{"unix-group", "GROUP", OPT_CONF, "export.unix_group",
	 .text = "group whose members may connect to it"},
	{"unix-mode", "MODE", OPT_CONF, "export.unix_mode",
	 .text = "its permissions; 0660 unless given"},
	{"tcp", "ADDR:PORT", OPT_CONF, "export.tcp", .text = "address and port for NBD over TCP"},
	{"allow", "NET,...", OPT_CONF, "export.allow",
	 .text = "addresses of clients that may connect over TCP, such as 10.0.0.0/24"},
	{"tls", "off|on|require", OPT_CONF, "export.tls",
	 .text = "TLS over TCP: require unless given, once there are certificates or keys"},
	{"tls-certificates", "DIR", OPT_CONF, "export.tls_certificates",
	 .text = "directory with server-cert.pem, server-key.pem and ca-cert.pem"},
	{"tls-psk", "FILE", OPT_CONF, "export.tls_psk",
	 .text = "pre-shared keys instead of certificates, made by psktool"},
	{"tls-verify-peer", NULL, OPT_FLAG, "export.tls_verify_peer",
	 .text = "clients need a certificate, too; so it is unless the configuration says else"},
	{"tcp-without-tls", NULL, OPT_FLAG, "export.tcp_without_tls",
	 .text = "serve other machines without TLS, in a network of trusted machines"},
	{"read-only", NULL, OPT_FLAG, .text = "refuse writes"},
	{"name", "EXPORTNAME", OPT_TEXT,
	 .text = "export name that NBD clients ask for; the volume's name unless given"},
	{"lost", "NODE,...", OPT_TEXT,
	 .text = "the disks of these nodes are lost for good: open without them"},
	{"listen", "ADDR[:PORT]", OPT_CONF, "export.listen",
	 .text = "own address for talking to storage nodes"},
	{"interface", "IF", OPT_CONF, "export.interface", .text = "network interface for XDP"},
	{"transport", "auto|xdp|udp", OPT_CONF, "export.transport",
	 .text = "how packets come in: auto takes XDP where it works and UDP sockets else"},
	{"quiet", NULL, OPT_FLAG, .text = "log only what is wrong"},
	{NULL},
};

#define OPT_LEVEL                                                                                  \
	{                                                                                          \
		"level", "mac|aead", OPT_TEXT,                                                     \
			.text = "mac (the default): packets are signed; aead: their contents are " \
				"encrypted and authenticated as well"                              \
	}

static const struct cmd_opt opts_key_new[] = {
	OPT_LEVEL,
	{NULL},
};

static const struct cmd_opt opts_key_rotate[] = {
	OPT_LEVEL,
	{"force", NULL, OPT_FLAG,
	 .text = "do not wait for nodes that do not answer or lack the new key; they are shut out "
		 "until they get the key file"},
	{NULL},
};

static const struct cmd_opt opts_map[] = {
	{"read-only", NULL, OPT_FLAG, .text = "nobody can write to the device"},
	{"again", NULL, OPT_FLAG,
	 .text = "only if it is a block device already: connect that to an export that was started "
		 "again"},
	{NULL},
};

static const struct cmd_opt opts_unmap[] = {
	{"force", NULL, OPT_FLAG,
	 .text = "even if it is in use or the volume does not answer: who uses it gets errors, and "
		 "what is not on the volume yet is lost"},
	{NULL},
};

static const struct cmd_opt opts_status[] = {
	{"check", NULL, OPT_FLAG, .text = "exit with status 1 if there is any warning"},
	{"health", NULL, OPT_FLAG,
	 .text = "print one line, and exit with 0 if all is healthy, 1 if it is degraded, 3 at "
		 "risk, 4 down"},
	{"watch", NULL, OPT_FLAG, .text = "look again every two seconds, until Ctrl-C"},
	{NULL},
};

static const struct cmd_opt opts_metrics[] = {
	{"listen", "ADDR[:PORT]", OPT_CONF, "metrics.listen",
	 .text = "address and TCP port to serve on; 127.0.0.1:7117 unless given"},
	{"once", NULL, OPT_FLAG, .text = "print the metrics and end"},
	{NULL},
};

static const struct cmd_opt opts_trace[] = {
	{"seconds", "N", OPT_NUMBER, .min = 1, .max = 86400,
	 .text = "how long to look; until Ctrl-C unless given"},
	{"only", "read|write", OPT_TEXT, .text = "leave out the other direction"},
	{"svg", "FILE", OPT_PATH, .text = "write a picture of the histograms at the end"},
	{NULL},
};

static const struct cmd_opt opts_bench[] = {
	{"rw", "read|write|both", OPT_TEXT,
	 .text = "what to measure; read unless given, since writing destroys data"},
	{"destroy-data", NULL, OPT_FLAG, .text = "what is on the volume may be overwritten"},
	{"block-size", "SIZE", OPT_SIZE, .text = "bytes of each request; 4K unless given"},
	{"depth", "N", OPT_NUMBER, .min = 1, .max = 1024,
	 .text = "requests at the same time; 32 unless given"},
	{"seconds", "N", OPT_NUMBER, .min = 1, .max = 86400,
	 .text = "how long to measure each load; 5 unless given"},
	{"svg", "FILE", OPT_PATH, .text = "write a picture of the distributions"},
	{"force", NULL, OPT_FLAG, .text = "take the volume even from a host that uses it"},
	{NULL},
};

#endif
