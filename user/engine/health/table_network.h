/* SPDX-License-Identifier: BSD-2-Clause */
/* The rows of table.h that are about the network. */
#ifndef XBD_HEALTH_TABLE_NETWORK_H
#define XBD_HEALTH_TABLE_NETWORK_H

#define NETWORK_FINDINGS(X)                                                                        \
	X(OFFLOAD_BROKEN, NOTE, "export or node", "an offload is not used: {reason}",              \
	  "this only costs CPU time; update the driver or firmware of the sender's NIC, or let "   \
	  "its kernel segment (\"ethtool -K IF tx-udp-segmentation off\")")                        \
	X(PATH_MTU_LOW, NOTE, "export", "fragments for node {node} have {n} bytes: {reason}",      \
	  "with an MTU of 4244 or more on all interfaces and switches, a block fits in one "       \
	  "packet")                                                                                \
	X(PATH_SILENT, DEGRADED, "export",                                                         \
	  "node {node} does not reply at {address}; another of its addresses is used",             \
	  "check the NICs, cables and switch of that network, and the node's node.listen")         \
	X(PATH_UNROUTED, NOTE, "export",                                                           \
	  "node {node} has never replied at {address}, on a network that this export is not on",   \
	  "for a second path, give this host an address there, and leave export.listen empty")     \
	X(PATH_AVOIDED, NOTE, "export",                                                            \
	  "the path from port {n} to node {node} at {address} is down, slow or loses packets; "    \
	  "another source port is used",                                                           \
	  "check each member of the bonds and each equal-cost route between the hosts")            \
	X(PATH_LOSSY, NOTE, "export",                                                              \
	  "the path to node {node} at {address} loses {n} % of the probes sent on it",             \
	  "check cables, optics and error counters (\"ip -s link\") on that path, and whether a "  \
	  "link is overloaded")                                                                    \
	X(PATH_SLOW, NOTE, "export",                                                               \
	  "the path to node {node} at {address} is much slower than the one in use",               \
	  "check the negotiated speed (\"ethtool IF\") and the load of the links on that path")    \
	X(PATH_FOREIGN, DEGRADED, "export",                                                        \
	  "another daemon than that of node {node} replies at {address}, which is not used",       \
	  "stop that daemon, or give the node's addresses again with \"xbd node add {node} "       \
	  "ADDRESS,...\"")                                                                         \
	X(NODES_PARTITIONED, NOTE, "export",                                                       \
	  "node {node} cannot reach node {other}: the last relayed writes or repairs between "     \
	  "them were lost",                                                                        \
	  "let the nodes send UDP to each other's ports, with the MTU that this host uses; until " \
	  "then writes and resync avoid this path and may be slower")                              \
	X(PACKETS_MISSTEERED, NOTE, "node",                                                        \
	  "{n} packet{|s} for this store arrived on other receive queues and took the UDP socket", \
	  "run \"{other}\", if the NIC supports flow rules")                                       \
	X(PACKETS_UNAUTHENTIC, NOTE, "export or node",                                             \
	  "{n} packet{|s} refused: from unauthenticated peers or from a host with another key "    \
	  "file",                                                                                  \
	  "\"xbd key status\" compares the nodes; this is normal after a key rotation")            \
	X(PACKETS_NOT_ALLOWED, NOTE, "node",                                                       \
	  "{n} packet{|s} refused: {its|their} source is not in node.allow",                       \
	  "it must list the exporting hosts and the other nodes")                                  \
	X(FIREWALL_AFTER_XDP, NOTE, "export or node",                                              \
	  "XDP runs before the firewall, which sees the first packet of each flow and then one "   \
	  "per second: rules on addresses and ports apply within 2 s, rules on single packets or " \
	  "rates do not",                                                                          \
	  "")                                                                                      \
	X(FIREWALL_BYPASSED, NOTE, "export",                                                       \
	  "BPF programs clone writes after the firewall and consume ACKs before it", "")

#endif
