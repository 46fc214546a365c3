/* SPDX-License-Identifier: BSD-2-Clause */
/* The rows of table.h that are about etcd and its upkeep. */
#ifndef XBD_HEALTH_TABLE_METADATA_H
#define XBD_HEALTH_TABLE_METADATA_H

#define ETCD_FINDINGS(X)                                                                           \
	X(METADATA_EMPTY, UNKNOWN, "cluster",                                                      \
	  "etcd lists no nodes and no volumes below {path}: it is new, or has lost its data",      \
	  "in a new cluster, run \"xbd node join\"; otherwise check etcd.prefix, or run \"xbd "    \
	  "meta "                                                                                  \
	  "restore\" or \"xbd meta rebuild --nodes ADDRESS,...\"; running exports are not "        \
	  "affected")                                                                              \
	X(ETCD_NO_QUORUM, UNKNOWN, "cluster",                                                      \
	  "etcd has no quorum, as seen from this host: {n} of its {m} voting member{|s} "          \
	  "respond{s|}, but no majority has a leader",                                             \
	  "bring members back, or reconnect this host; if a majority is lost for good, run \"xbd " \
	  "cluster recover\", or restore an etcd of your own; running exports are not affected")   \
	X(ETCD_NO_SPARE, DEGRADED, "cluster",                                                      \
	  "{n} of etcd's {m} voting members work, so one more loss ends its quorum",               \
	  "bring the missing members back, or add members until three work")                       \
	X(ETCD_MEMBER_DOWN, DEGRADED, "cluster",                                                   \
	  "etcd member {other} at {address} does not work: {reason}",                              \
	  "start it, or check its network; if its machine is lost, join a new one under its "      \
	  "name with \"xbd cluster join\", or use \"etcdctl member\" for an etcd of your own")     \
	X(ETCD_LEARNER_STUCK, DEGRADED, "cluster",                                                 \
	  "etcd member {other} at {address} is a learner that cannot catch up, and keeps others "  \
	  "from joining: {reason}",                                                                \
	  "repeat \"xbd cluster join\" on its machine, or remove it with \"xbd cluster remove\"; " \
	  "for an etcd of your own, start it or use \"etcdctl member remove\"")                    \
	X(ETCD_LEARNER, NOTE, "cluster",                                                           \
	  "etcd member {other} is a learner, and does not vote yet",                               \
	  "xbd promotes its own members; for an etcd of your own, use \"etcdctl member promote\"") \
	X(ETCD_MEMBER_UNREACHABLE, NOTE, "cluster",                                                \
	  "etcd member {other} does not respond to this host at {address} ({reason}), but is "     \
	  "connected to its peers",                                                                \
	  "check the member and the network, if this host should reach it")                        \
	X(ETCD_NOT_CHECKED, NOTE, "cluster", "etcd's {other} could not be checked: {reason}",      \
	  "monitor them with \"etcdctl endpoint status\" as etcd's root, or allow xbd's user to "  \
	  "query them")                                                                            \
	X(AGENT_NOT_RUNNING, DEGRADED, "host",                                                     \
	  "its xbd-agent does not run or cannot reach etcd, so it follows no change of the "       \
	  "cluster",                                                                               \
	  "\"systemctl status xbd-agent\" there shows why")                                        \
	X(HOST_ADDRESS_GONE, DEGRADED, "host", "this host no longer has its address {reason}",     \
	  "restore it, or run \"xbd cluster readdress --listen NEW-ADDRESS\"")                     \
	X(AGENT_PROBLEM, DEGRADED, "host", "xbd-agent cannot do its work: {reason}",               \
	  "remove that cause; the agent keeps trying, and logs to \"journalctl -u xbd-agent\"")    \
	X(ETCD_ALARM, DEGRADED, "cluster",                                                         \
	  "etcd has raised the alarm {reason} and accepts no changes: volumes cannot be created, " \
	  "moved or deleted",                                                                      \
	  "for NOSPACE, compact and defragment etcd or raise its quota, then run \"etcdctl alarm " \
	  "disarm\"; running exports are not affected")                                            \
	X(ETCD_NEARLY_FULL, DEGRADED, "cluster", "etcd's database has {n} of its quota of {m}",    \
	  "compact and defragment etcd, and set its --auto-compaction-retention")

#endif
