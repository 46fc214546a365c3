/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The configuration: one struct, one table of keys (CONF_KEYS) from which parsing, defaults,
 * checks, `xbd config show` and xbd.conf(5) come. The file is libconfig's format. Every key can be
 * set by the command line as well, through conf_set(), with the same checks.
 */
#ifndef XBD_CONFIG_H
#define XBD_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "sys/config/addresses.h"
#include "sys/config/uuid.h"

#define CONF_FILE     "/etc/xbd/xbd.conf" /* read if it exists and no other file is named */
#define CONF_PATH_MAX 256
#define CONF_WHY_MAX  512 /* enough for every message of conf_*() */

#define CONF_CLUSTER_DIR  "/etc/xbd/cluster"		   /* written by xbd cluster */
#define CONF_CLUSTER_FILE CONF_CLUSTER_DIR "/cluster.conf" /* overrides CONF_FILE */
/* CONF_FILE overrides it. Not part of CONF_CLUSTER_FILE: older programs read that, and refuse it
 * if it has a setting that they do not know. */
#define CONF_SHARED_FILE CONF_CLUSTER_DIR "/shared.conf"

#define CONF_AUTO UINT64_MAX /* a size whose default is "auto" has that value */

/* An automatic rate starts at 8 MiB/s. */
static inline uint64_t conf_size(uint64_t value)
{
	return value == CONF_AUTO ? 8u << 20 : value;
}

/* What the value of a key is; the C type of its field follows from it. */
enum conf_kind {
	CONF_TEXT,   /* char[] */
	CONF_PATH,   /* char[CONF_PATH_MAX], absolute, or empty where the default is empty */
	CONF_NAME,   /* char[XBD_NAME_MAX + 1], text_name() or empty */
	CONF_UUID,   /* struct xbd_uuid; empty text = zero */
	CONF_ADDR,   /* char[XBD_ADDR_TEXT], text_addr() or empty */
	CONF_ADDRS,  /* the same, followed by char[XBD_MORE_TEXT]: addresses_split() */
	CONF_BOOL,   /* bool */
	CONF_NUMBER, /* uint32_t */
	CONF_SIZE,   /* uint64_t, bytes */
	CONF_CHOICE, /* uint32_t, index into the words of `choices` */
	CONF_NETS,   /* char[], nets_parse() or empty */
	CONF_MODE,   /* uint32_t, permissions of a file, octal */
	CONF_QUEUES, /* uint64_t, a bit for each receive queue; queues_parse() */
	CONF_CPU,    /* char[], the number of a processor, or empty */
	CONF_MAIL,   /* char[LIST_TEXT], for recipients_parse(); see effect.h */
	CONF_HOSTS,  /* char[LIST_TEXT], for host_names_parse(); see effect.h */
};

enum conf_tls { CONF_TLS_AUTO, CONF_TLS_OFF, CONF_TLS_ON, CONF_TLS_REQUIRE };
enum conf_take_over { CONF_TAKE_ALWAYS, CONF_TAKE_IF_FREE };
enum conf_map_driver { CONF_MAP_AUTO, CONF_MAP_UBLK, CONF_MAP_NBD };
enum conf_on_no_quorum { CONF_SUSPEND, CONF_IO_ERROR };

struct conf_node {
	char name[XBD_NAME_MAX + 1];
	char store[CONF_PATH_MAX];
	char listen[XBD_ADDR_TEXT];
	char more_listen[XBD_MORE_TEXT]; /* the rest of the setting's list */
	char allow[512];
	char interface[16];
	uint32_t transport; /* enum net_transport */
	bool prefer_xdp;
	char cpu[8];
	bool witness;
	uint32_t lease_ms;
	uint32_t frames;
	uint64_t queues;
	uint32_t ops_max;
	uint64_t data_memory; /* bytes */
	uint64_t scrub_rate;  /* bytes per second, or CONF_AUTO */
	uint32_t scrub_hours;
	uint32_t reopen_s;
	uint64_t defrag_rate; /* bytes per second */
	uint64_t table_cache; /* read it by conf_table_cache() */
	char pin_dir[CONF_PATH_MAX];
};

struct conf_export {
	char unix_socket[CONF_PATH_MAX];
	char vhost_user[CONF_PATH_MAX];
	char volume_key[CONF_PATH_MAX];
	char volume_key_command[512];
	uint32_t map_driver; /* enum conf_map_driver */
	char unix_group[64];
	uint32_t unix_mode;
	char tcp[XBD_ADDR_TEXT];
	char allow[512];
	uint32_t tls; /* enum conf_tls */
	char tls_certificates[CONF_PATH_MAX];
	char tls_psk[CONF_PATH_MAX];
	bool tls_verify_peer;
	bool tcp_without_tls;
	char portal[512];
	uint32_t portal_nbd_port;
	uint32_t connections_max;
	uint32_t handshake_ms;
	uint32_t take_over; /* enum conf_take_over */
	char host[XBD_NAME_MAX + 1];
	char listen[XBD_ADDR_TEXT];
	char fallback[512];
	char interface[16];
	uint32_t transport; /* enum net_transport */
	uint32_t lease_ms;
	uint32_t lease_every_ms;
	uint32_t lag_ms;
	uint32_t ops_max;
	uint64_t window;       /* bytes */
	uint32_t on_no_quorum; /* enum conf_on_no_quorum */
	uint32_t no_quorum_ms;
	uint64_t move_rate; /* bytes per second */
	uint32_t fold;	    /* enum net_ackagg */
	bool fan_out, direct_reads;
	uint32_t spin_us;
	uint32_t fan_mark;
	uint32_t relay;	  /* enum co_relay_mode */
	uint32_t receive; /* enum net_transport */
};

struct conf_manager {
	uint32_t replace_after_s;
	bool balance, mirror_any_command;
};

struct conf_notify {
	char command[512];
	char mail_to[256];
};

struct conf_metrics {
	char listen[XBD_ADDR_TEXT];
	char page_hosts[256];
};

struct conf_etcd {
	char prefix[64];
	char ca_file[CONF_PATH_MAX], cert_file[CONF_PATH_MAX], key_file[CONF_PATH_MAX];
	char user[64];
	char password_file[CONF_PATH_MAX];
	uint32_t timeout_ms;
	char copy_dir[CONF_PATH_MAX];
	/* Set by conf_load, so that daemons can read these settings again; "" = no file. */
	char source[CONF_PATH_MAX], source_meta[CONF_PATH_MAX]; /* its path, and its `meta` */
};

struct xbd_conf {
	char run_dir[CONF_PATH_MAX];
	char meta[CONF_PATH_MAX];
	char key_file[CONF_PATH_MAX];
	struct xbd_uuid cluster; /* zero = any */
	uint32_t spin_us;
	uint32_t full_percent;
	uint32_t shutdown_wait_s;
	struct conf_node node;
	struct conf_export export;
	struct conf_manager manager;
	struct conf_notify notify;
	struct conf_metrics metrics;
	struct conf_etcd etcd;
	char open_comment[CONF_PATH_MAX]; /* FILE:LINE of a comment without an end, or "" */
};

/*
 * X(group, name, field, KIND, default, min, max, choices, text): `group` is "" for the top level;
 * default is text as it could stand in the file; min and max are bytes for CONF_SIZE.
 */
#define CONF_KEYS(X)                                                                               \
	X("", "run_dir", run_dir, PATH, "/run/xbd", 0, 0, NULL,                                    \
	  "directory of the daemons' control sockets")                                             \
	X("", "meta", meta, TEXT, "/var/lib/xbd/meta", 0, 0, NULL,                                 \
	  "metadata backend: a directory, as /path or file:/path, or the members of an etcd "      \
	  "cluster, as etcd:URL,URL,URL")                                                          \
	X("", "key_file", key_file, PATH, "", 0, 0, NULL,                                          \
	  "cluster key file, created by xbd key new; empty = /etc/xbd/key, if it exists")          \
	X("", "cluster", cluster, UUID, "", 0, 0, NULL,                                            \
	  "UUID of the cluster; empty = the UUID in the metadata or the store")                    \
	X("", "spin_us", spin_us, NUMBER, "0", 0, 1000, NULL,                                      \
	  "maximum time in microseconds that a daemon busy-polls before it sleeps. Polling is "    \
	  "adaptive, and lowers latency on machines with idle CPUs; 0 = disabled")                 \
	X("", "full_percent", full_percent, NUMBER, "80", 1, 100, NULL,                            \
	  "store usage, in percent, at which xbd status warns and the manager moves shards away")  \
	X("", "shutdown_wait_s", shutdown_wait_s, NUMBER, "300", 0, 1200, NULL,                    \
	  "maximum time in seconds, from the start of a shutdown, for which this host keeps its "  \
	  "nodes running for the clients of other hosts that shut down too; 0 = no wait")          \
	X("node", "name", node.name, NAME, "", 0, 0, NULL, "name of this storage node")            \
	X("node", "store", node.store, PATH, "", 0, 0, NULL,                                       \
	  "block device or file that holds the store, formatted by xbd store format")              \
	X("node", "listen", node.listen, ADDRS, "", 0, 0, NULL,                                    \
	  "address and UDP port to listen on; default port: 7117. Up to three more addresses may " \
	  "follow, separated by commas")                                                           \
	X("node", "allow", node.allow, NETS, "", 0, 0, NULL,                                       \
	  "source addresses that this node accepts, such as 10.0.0.0/24, fd00::/64. Include the "  \
	  "exporting hosts, the other nodes and the hosts that run xbd commands; empty = all")     \
	X("node", "interface", node.interface, TEXT, "", 0, 0, NULL,                               \
	  "network interface for XDP; empty = the interface that has the listen address")          \
	X("node", "transport", node.transport, CHOICE, "auto", 0, 0, "auto|xdp|udp",               \
	  "datapath: auto uses native XDP on physical and virtio NICs; xdp uses any XDP mode "     \
	  "and fails if none works; udp uses only a UDP socket")                                   \
	X("node", "prefer_xdp", node.prefer_xdp, BOOL, "false", 0, 0, NULL,                        \
	  "with transport auto, use any XDP mode that works, even if it needs more CPU time than " \
	  "UDP")                                                                                   \
	X("node", "cpu", node.cpu, CPU, "", 0, 65535, NULL,                                        \
	  "CPU to pin the daemon to; memory is allocated on that CPU's NUMA node; empty = not "    \
	  "pinned")                                                                                \
	X("node", "witness", node.witness, BOOL, "false", 0, 0, NULL,                              \
	  "run as a witness, which votes but holds no data")                                       \
	X("node", "lease_ms", node.lease_ms, NUMBER, "600", 50, 60000, NULL,                       \
	  "duration of the read leases that this node grants, in milliseconds; exports use at "    \
	  "most 600")                                                                              \
	X("node", "frames", node.frames, NUMBER, "4096", 256, 262144, NULL,                        \
	  "packet buffers per AF_XDP queue; more than 4 queues share the buffers of 4")            \
	X("node", "queues", node.queues, QUEUES, "", 0, 0, NULL,                                   \
	  "NIC receive queues for this store, such as 16 or 4-7; empty = all queues that no "      \
	  "other store on this machine uses, or a fair share of them")                             \
	X("node", "ops_max", node.ops_max, NUMBER, "1024", 16, 65536, NULL,                        \
	  "maximum number of operations in reassembly or in disk I/O")                             \
	X("node", "data_memory", node.data_memory, SIZE, "64M", 4194304, 68719476736, NULL,        \
	  "buffer memory for the data of operations in flight")                                    \
	X("node", "scrub_rate", node.scrub_rate, SIZE, "auto", 0, 68719476736, NULL,               \
	  "limit in bytes per second for the scrub, which reads the store to detect corruption "   \
	  "early; auto = 8M, or more if a pass needs it to end within scrub_hours; 0 = disabled")  \
	X("node", "scrub_hours", node.scrub_hours, NUMBER, "168", 0, 8760, NULL,                   \
	  "interval between the starts of two scrub passes, in hours; a pass that takes longer "   \
	  "is reported as overdue; 0 = no pause between passes")                                   \
	X("node", "reopen_s", node.reopen_s, NUMBER, "60", 0, 86400, NULL,                         \
	  "seconds for which a store is reopened after a disk error before its disk counts as "    \
	  "failed; 0 = the first error takes it out of service until xbdd restarts")               \
	X("node", "defrag_rate", node.defrag_rate, SIZE, "8M", 0, 68719476736, NULL,               \
	  "defragmentation rate in bytes per second, for data that reads found fragmented; 0 = "   \
	  "disabled")                                                                              \
	X("node", "table_cache", node.table_cache, SIZE, "auto", 1048576, 1099511627776, NULL,     \
	  "cache size for the store's block tables; uncached tables are read on demand. auto "     \
	  "divides a sixteenth of the memory among the machine's stores, and is at least 256M")    \
	X("node", "pin_dir", node.pin_dir, PATH, "", 0, 0, NULL,                                   \
	  "directory on a bpffs in which BPF maps are pinned; empty = not pinned")                 \
	X("export", "unix", export.unix_socket, PATH, "", 0, 0, NULL,                              \
	  "Unix socket for NBD clients; empty = RUN_DIR/VOLUME.nbd, unless tcp is set")            \
	X("export", "vhost_user", export.vhost_user, PATH, "", 0, 0, NULL,                         \
	  "Unix socket for vhost-user-blk clients; empty = none")                                  \
	X("export", "volume_key", export.volume_key, PATH, "/etc/xbd/volume-keys/", 0, 0, NULL,    \
	  "key file of an encrypted volume, or a directory whose files are all tried")             \
	X("export", "volume_key_command", export.volume_key_command, TEXT, "", 0, 0, NULL,         \
	  "shell command that prints the key of the volume in $XBD_VOLUME and $XBD_VOLUME_UUID; "  \
	  "empty = use volume_key")                                                                \
	X("export", "map_driver", export.map_driver, CHOICE, "auto", 0, 0, "auto|ublk|nbd",        \
	  "kernel driver that xbd map uses; auto = ublk where it is safe, else nbd")               \
	X("export", "unix_group", export.unix_group, TEXT, "", 0, 0, NULL,                         \
	  "group whose members may connect to the Unix sockets; empty = the group of the process") \
	X("export", "unix_mode", export.unix_mode, MODE, "0660", 0, 0777, NULL,                    \
	  "permissions of the Unix sockets, in octal")                                             \
	X("export", "tcp", export.tcp, ADDR, "", 0, 0, NULL,                                       \
	  "address and port for NBD over TCP; default port: 10809")                                \
	X("export", "allow", export.allow, NETS, "", 0, 0, NULL,                                   \
	  "client addresses that may connect over TCP, such as 10.0.0.0/24, fd00::/64; empty = "   \
	  "all")                                                                                   \
	X("export", "tls", export.tls, CHOICE, "auto", 0, 0, "auto|off|on|require",                \
	  "TLS policy for TCP: require rejects clients without TLS; on makes TLS optional; auto "  \
	  "means require if tls_certificates or tls_psk is set, and off otherwise")                \
	X("export", "tls_certificates", export.tls_certificates, PATH, "", 0, 0, NULL,             \
	  "directory with server-cert.pem, server-key.pem, ca-cert.pem and optionally "            \
	  "ca-crl.pem; changed files take effect for new connections")                             \
	X("export", "tls_psk", export.tls_psk, PATH, "", 0, 0, NULL,                               \
	  "file of pre-shared keys created by psktool; an alternative to certificates")            \
	X("export", "tls_verify_peer", export.tls_verify_peer, BOOL, "true", 0, 0, NULL,           \
	  "require a client certificate signed by a CA in ca-cert.pem")                            \
	X("export", "tcp_without_tls", export.tcp_without_tls, BOOL, "false", 0, 0, NULL,          \
	  "serve remote clients without TLS. Any machine that can reach the address can then "     \
	  "read and modify the volume, so use this only on trusted networks")                      \
	X("export", "portal", export.portal, NETS, "", 0, 0, NULL,                                 \
	  "subnet or address, such as 192.168.1.0/24, in which the export service accepts the "    \
	  "clients of published volumes; empty = all addresses of this host")                      \
	X("export", "portal_nbd_port", export.portal_nbd_port, NUMBER, "10809", 1, 65535, NULL,    \
	  "TCP port for the clients of xbd volume publish --nbd")                                  \
	X("export", "connections_max", export.connections_max, NUMBER, "64", 1, 1024, NULL,        \
	  "maximum number of concurrent NBD connections")                                          \
	X("export", "handshake_ms", export.handshake_ms, NUMBER, "10000", 100, 600000, NULL,       \
	  "timeout for the NBD handshake, in milliseconds; slower clients are disconnected")       \
	X("export", "take_over", export.take_over, CHOICE, "if-free", 0, 0, "always|if-free",      \
	  "behaviour of xbd export and xbd_open if another host owns the volume: always takes "    \
	  "over; if-free fails, unless this host is a named standby or --take-over is given")      \
	X("export", "host", export.host, NAME, "", 0, 0, NULL,                                     \
	  "name of this host in a volume's list of named standbys; empty = the short host name")   \
	X("export", "listen", export.listen, ADDR, "", 0, 0, NULL,                                 \
	  "local address for traffic to the storage nodes; empty = any address of this host, "     \
	  "following address changes")                                                             \
	X("export", "fallback", export.fallback, NETS, "", 0, 0, NULL,                             \
	  "subnets, such as 192.168.0.0/24, in which a node's address is used only while none of " \
	  "its other addresses works")                                                             \
	X("export", "interface", export.interface, TEXT, "", 0, 0, NULL,                           \
	  "network interface for the BPF offloads; empty = the interface that has the listen "     \
	  "address, or that of the routes to the nodes")                                           \
	X("export", "transport", export.transport, CHOICE, "auto", 0, 0, "auto|xdp|udp",           \
	  "use of BPF: udp disables all BPF offloads; auto and xdp use them where possible")       \
	X("export", "receive", export.receive, CHOICE, "udp", 0, 0, "auto|xdp|udp",                \
	  "datapath for blocks: udp uses the UDP socket; auto uses AF_XDP with native XDP, xdp "   \
	  "in any mode, and both fall back to the socket. AF_XDP saves CPU time, but takes the "   \
	  "NIC's receive queues; see xbd(7)")                                                      \
	X("export", "lease_ms", export.lease_ms, NUMBER, "600", 50, 60000, NULL,                   \
	  "lease timeout in milliseconds. If leases are not renewed for this long, the volume is " \
	  "suspended and standbys can take over")                                                  \
	X("export", "lease_every_ms", export.lease_every_ms, NUMBER, "100", 10, 20000, NULL,       \
	  "lease renewal interval in milliseconds; keep it well below lease_ms. A volume with "    \
	  "few requests and no standby skips up to three renewals")                                \
	X("export", "lag_ms", export.lag_ms, NUMBER, "1000", 10, 600000, NULL,                     \
	  "time in milliseconds after which a replica that has not acknowledged a write is "       \
	  "skipped and marked dirty for resync")                                                   \
	X("export", "ops_max", export.ops_max, NUMBER, "4096", 16, 65536, NULL,                    \
	  "maximum number of operations in flight")                                                \
	X("export", "window", export.window, SIZE, "32M", 131072, 1073741824, NULL,                \
	  "maximum unacknowledged bytes in flight to one replica")                                 \
	X("export", "on_no_quorum", export.on_no_quorum, CHOICE, "suspend", 0, 0,                  \
	  "suspend|io-error",                                                                      \
	  "behaviour without a majority of replicas: suspend blocks requests; io-error fails "     \
	  "them after no_quorum_ms")                                                               \
	X("export", "no_quorum_ms", export.no_quorum_ms, NUMBER, "30000", 100, 86400000, NULL,     \
	  "time in milliseconds that requests wait for a majority before io-error fails them")     \
	X("export", "move_rate", export.move_rate, SIZE, "0", 0, 68719476736, NULL,                \
	  "maximum rate in bytes per second for moving the replicas of a volume; 0 = no cap. "     \
	  "Moves always slow down when they delay clients")                                        \
	X("export", "fold", export.fold, CHOICE, "auto", 0, 0, "auto|xdp|tc|off",                  \
	  "where a BPF program performs ACK aggregation: tc and auto use TC; xdp uses the "        \
	  "driver's XDP hook and falls back to TC; off disables it")                               \
	X("export", "fan_out", export.fan_out, BOOL, "true", 0, 0, NULL,                           \
	  "fan writes out to all replicas with a BPF program, where possible")                     \
	X("export", "fan_mark", export.fan_mark, NUMBER, "0", 0, UINT32_MAX, NULL,                 \
	  "packet mark (fwmark) of fan-out writes and their clones, for use in firewall rules; 0 " \
	  "= none. Kubernetes, Cilium, Calico and others reserve some mark bits")                  \
	X("export", "direct_reads", export.direct_reads, BOOL, "true", 0, 0, NULL,                 \
	  "read a replica on this host from its disk, without a message to its node")              \
	X("export", "spin_us", export.spin_us, NUMBER, "200", 0, 1000, NULL,                       \
	  "like spin_us, while one volume has thousands of requests a second; 0 = disabled")       \
	X("export", "relay", export.relay, CHOICE, "auto", 0, 0, "auto|on|off",                    \
	  "send each write to one node, which forwards it to the other replicas; auto relays "     \
	  "only while this host's link is loaded")                                                 \
	X("manager", "replace_after_s", manager.replace_after_s, NUMBER, "600", 1, 31536000, NULL, \
	  "time in seconds that a node must be down before its replicas are replaced")             \
	X("manager", "balance", manager.balance, BOOL, "true", 0, 0, NULL,                         \
	  "move shards off stores that are fuller than full_percent")                              \
	X("manager", "mirror_any_command", manager.mirror_any_command, BOOL, "false", 0, 0, NULL,  \
	  "let --via of a mirror be any shell command, not only ssh. Any holder of the cluster "   \
	  "key can then make this host run commands")                                              \
	X("notify", "command", notify.command, TEXT, "", 0, 0, NULL,                               \
	  "shell command that the manager runs when the health changes, and daily while it is "    \
	  "bad, with the findings as JSON on standard input; empty = send mail")                   \
	X("notify", "mail_to", notify.mail_to, MAIL, "root", 0, 0, NULL,                           \
	  "recipients of that mail, if sendmail exists, such as root, Storage <ops@example.org>; " \
	  "empty = no mail")                                                                       \
	X("metrics", "listen", metrics.listen, ADDR, "127.0.0.1:7117", 0, 0, NULL,                 \
	  "address and TCP port on which xbd metrics listens; default port: 7117. There is no "    \
	  "authentication")                                                                        \
	X("metrics", "page_hosts", metrics.page_hosts, HOSTS, "", 0, 0, NULL,                      \
	  "comma-separated host names, addresses or URLs, without wildcards, under which the "     \
	  "status page is also served on metrics.listen, without authentication; by default it "   \
	  "is served on loopback only")                                                            \
	X("etcd", "prefix", etcd.prefix, TEXT, "/xbd/", 0, 0, NULL,                                \
	  "key prefix of this cluster; clusters that share an etcd need distinct prefixes")        \
	X("etcd", "ca_file", etcd.ca_file, PATH, "", 0, 0, NULL,                                   \
	  "CA certificate that verifies the etcd members over https; empty = the system's CAs")    \
	X("etcd", "cert_file", etcd.cert_file, PATH, "", 0, 0, NULL,                               \
	  "client certificate of this host, if etcd requires one")                                 \
	X("etcd", "key_file", etcd.key_file, PATH, "", 0, 0, NULL,                                 \
	  "private key of the client certificate; empty = the key is in cert_file")                \
	X("etcd", "user", etcd.user, TEXT, "", 0, 0, NULL,                                         \
	  "user name for etcd authentication; empty = none")                                       \
	X("etcd", "password_file", etcd.password_file, PATH, "", 0, 0, NULL,                       \
	  "file whose first line is the password of the etcd user")                                \
	X("etcd", "timeout_ms", etcd.timeout_ms, NUMBER, "10000", 100, 3600000, NULL,              \
	  "request timeout in milliseconds, for members that hang or have no leader")              \
	X("etcd", "copy_dir", etcd.copy_dir, PATH, "/var/cache/xbd", 0, 0, NULL,                   \
	  "directory in which exports cache their metadata, so that they can start while etcd is " \
	  "down")

/* One row of the table. */
struct conf_key {
	const char *group, *name, *def, *choices, *text;
	enum conf_kind kind;
	uint64_t min, max;
	size_t offset, size; /* of the field in struct xbd_conf */
};

const struct conf_key *conf_keys(size_t *count);
/* "node.name" or "run_dir"; NULL = no such key. */
const struct conf_key *conf_find(const char *dotted);
/* The reverse; it lives until the end of the block. */
#define CONF_DOTTED(key) conf_dotted(key, (char[CONF_DOTTED_MAX]){0})
#define CONF_DOTTED_MAX	 64
const char *conf_dotted(const struct conf_key *key, char text[CONF_DOTTED_MAX]);

/* All defaults. */
void conf_defaults(struct xbd_conf *c);
/*
 * Read a file over what *c holds (call conf_defaults before). path NULL: CONF_FILE, and no error if
 * that does not exist. CONF_SHARED_FILE precedes CONF_FILE, and CONF_CLUSTER_FILE follows it. 0,
 * -XBD_ECONFIG or negative errno; why gets one line "FILE:LINE: KEY: what is wrong", and *c is
 * untouched.
 */
int conf_load(const char *path, struct xbd_conf *c, char *why, size_t why_size);
/*
 * A machine with several stores has settings for each in a file of its own, NAME.conf in the folder
 * "node" beside the configuration file. Reads it over what *c holds, like conf_load; no error if
 * there is none.
 */
int conf_load_node(const char *config, const char *name, struct xbd_conf *c, char *why,
		   size_t why_size);
/* The folder itself; config as for conf_load. -ENOENT: there can be none. */
int conf_node_dir(const char *config, char *buf, size_t size);
/* Set one key ("node.name") from text. 0, -XBD_ECONFIG (why: "KEY: what is wrong"). */
int conf_set(struct xbd_conf *c, const char *dotted, const char *value, char *why, size_t why_size);
/* The value as it could stand in a file, without quotes. */
void conf_value_text(const struct xbd_conf *c, const struct conf_key *key, char *buf, size_t size);

#endif
