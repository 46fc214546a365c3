/* SPDX-License-Identifier: BSD-2-Clause */
/* The rows of table.h that are about the datapath. */
#ifndef XBD_HEALTH_TABLE_MODE_H
#define XBD_HEALTH_TABLE_MODE_H

/* Why a better datapath mode is not used. The daemon's own text replaces the cause. */
#define MODE_FINDINGS(X)                                                                           \
	X(MODE_CONFIGURED, NOTE, "export or node", "the configuration selects another mode",       \
	  "change the setting")                                                                    \
	X(XDP_NO_GAIN, NOTE, "export or node",                                                     \
	  "the available XDP modes save little or no CPU time here",                               \
	  "none needed; \"node.prefer_xdp = true\" selects XDP anyway")                            \
	X(BPF_DETACHED, NOTE, "export or node", "the program was detached",                        \
	  "for XDP, run \"xbd host resume\", which may drop the link for some seconds; otherwise " \
	  "restart the daemon")                                                                    \
	X(XDP_PAUSED, NOTE, "export or node", "XDP is not attached until it is requested",         \
	  "run \"xbd host resume\" when the link may drop for some seconds, or wait for the next " \
	  "boot")                                                                                  \
	X(XDP_PENDING, NOTE, "export or node", "XDP is being set up or tested on the NIC",         \
	  "if this lasts for minutes, see \"journalctl -u xbd-host\"")                             \
	X(XDP_UNCHECKED, NOTE, "export or node", "zero-copy mode has not been tested on the NIC",  \
	  "run \"xbd host check\", which may drop the link for some seconds")                      \
	X(XDP_UNSTEERED, NOTE, "export or node", "zero-copy mode is used on at most 4 queues",     \
	  "run \"xbd host apply\" if the NIC has flow rules, or list queues in node.queues")       \
	X(XDP_FAULTY, NOTE, "export or node", "a faster mode has failed on this NIC",              \
	  "update the NIC's driver or firmware; \"xbd host check\" tests it again, and prints "    \
	  "JSON for a bug report with --json")                                                     \
	X(PROGRAM_AHEAD, NOTE, "export or node", "another BPF program keeps packets from xbd's",   \
	  "\"bpftool net\" and \"xdp-loader status\" show the order; let that program continue "   \
	  "the chain, or accept the CPU time of the UDP socket")                                   \
	X(PACKETS_DAMAGED, NOTE, "export or node",                                                 \
	  "{n} packet{|s} or block{|s} arrived damaged by AF_XDP, and {m} by the UDP socket; "     \
	  "none was used",                                                                         \
	  "\"xbd host check\" tests this host's NICs; otherwise check the switches, and the NICs " \
	  "and memory of the senders")                                                             \
	X(PACKETS_BEING_DAMAGED, DEGRADED, "export or node",                                       \
	  "packets keep arriving damaged ({n} lately), and have to be retransmitted",              \
	  "\"xbd host check\" tests this host's NICs; otherwise check the switches, and the NICs " \
	  "and memory of the senders")                                                             \
	X(BPF_NO_CAPABILITY, NOTE, "export or node", "the daemon lacks a capability",              \
	  "run the daemon as root, or grant the capability: under systemd with "                   \
	  "AmbientCapabilities=, and LimitMEMLOCK=infinity for locked memory")                     \
	X(BPF_USER_NAMESPACE, NOTE, "export or node", "the daemon runs in a user namespace",       \
	  "run it outside the container, or in a privileged one")                                  \
	X(BPF_FORBIDDEN, NOTE, "export or node",                                                   \
	  "a security module, seccomp or kernel lockdown forbids BPF",                             \
	  "allow the daemon the bpf system call; \"journalctl -k\" may show what refused it")      \
	X(BPF_REJECTED, NOTE, "export or node", "the kernel's verifier rejects a program",         \
	  "report a bug with this line; the daemon works without the program")                     \
	X(TC_UNSUPPORTED, NOTE, "export or node", "the kernel cannot attach TC programs",          \
	  "install the kernel's modules, or Linux 6.6 or newer")                                   \
	X(XDP_VLAN_STRIPPED, NOTE, "export or node", "the NIC strips VLAN tags",                   \
	  "run \"xbd host apply\" or \"ethtool -K IF rxvlan off\"; either may drop the link for "  \
	  "some seconds")                                                                          \
	X(XDP_NO_UPLINK, NOTE, "export or node", "the bridge has no single uplink",                \
	  "set node.interface to the NIC that leads to the other hosts")                           \
	X(XDP_BYPASSED, NOTE, "export or node",                                                    \
	  "the driver does not pass packets to XDP programs",                                      \
	  "if the NIC was down or got another MTU, run \"xbd host pause\" and \"xbd host "         \
	  "resume\", which may drop the link for some seconds; on virtio, enable mergeable "       \
	  "receive buffers (QEMU: mrg_rxbuf=on)")                                                  \
	X(XDP_STALLED, NOTE, "export or node", "packets do not arrive at the AF_XDP sockets",      \
	  "restart the daemon; if it recurs, report a bug with the NIC's driver (\"ethtool -i "    \
	  "IF\")")                                                                                 \
	X(XDP_QUEUES_TAKEN, NOTE, "export or node", "other stores use all receive queues",         \
	  "each store needs its own receive queue: \"ethtool -L IF combined N\" enables more, if " \
	  "the NIC has them")                                                                      \
	X(XDP_QUEUES_INVALID, NOTE, "export or node",                                              \
	  "the queues in node.queues are not available",                                           \
	  "list only queues that the NIC has, and each for one store only")                        \
	X(XDP_OTHER_VERSION, NOTE, "export or node",                                               \
	  "another xbd daemon's XDP program cannot be shared",                                     \
	  "restart the other daemons of this host with this version; this daemon then joins them") \
	X(XDP_OCCUPIED, NOTE, "export or node", "another XDP program is attached",                 \
	  "if that program is not needed, detach it and restart the daemon: \"bpftool net\" "      \
	  "shows it, \"ip link set IF xdp off\" or \"bpftool link detach id ID\" removes it")      \
	X(XDP_DISPATCHER_CLOSED, NOTE, "export or node",                                           \
	  "the daemon cannot join the attached XDP programs",                                      \
	  "if they are not needed, detach them and restart the daemon: \"xdp-loader status\" "     \
	  "shows them, \"xdp-loader unload IF --all\" removes them")                               \
	X(FAN_OUT_DROPPED, NOTE, "export", "packets cloned by TC do not reach some nodes",         \
	  "let UDP packets to the nodes pass: a firewall rule (\"nft list ruleset\"), a TC "       \
	  "filter or another BPF program (\"bpftool net\") drops them; or set \"fan_out = "        \
	  "false\"")                                                                               \
	/* Generic codes: any other reason, or a daemon that reports no codes. */                  \
	X(ZEROCOPY_UNAVAILABLE, NOTE, "export or node", "zero-copy AF_XDP is not available",       \
	  "use an MTU of at most 3046, and a NIC whose driver has AF_XDP zero-copy, such as "      \
	  "mlx5, ice, i40e, ixgbe, igc; or virtio from Linux 6.11 on, in QEMU with "               \
	  "iommu_platform=on,disable-legacy=on")                                                   \
	X(NATIVE_XDP_UNAVAILABLE, NOTE, "export or node", "XDP in the driver is not available",    \
	  "needs a driver with XDP, LRO off (ethtool -K IF lro off), and an MTU that the driver "  \
	  "supports with XDP")                                                                     \
	X(AF_XDP_UNAVAILABLE, NOTE, "export or node", "AF_XDP is not available",                   \
	  "needs a kernel with AF_XDP (CONFIG_XDP_SOCKETS)")                                       \
	X(TC_UNAVAILABLE, NOTE, "export", "ACK aggregation or fan-out by TC is not available",     \
	  "needs all nodes behind one interface (export.listen)")

#endif
