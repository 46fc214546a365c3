/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Every problem that xbd reports: X(CODE, severity, subject, cause, remedy).
 *
 * Codes are stable: scripts, alerts and other versions depend on them. The severity is a minimum
 * (findings_about); NOTE does not affect health. An empty remedy means that the problem resolves
 * without action. {name} stands for a member of struct finding_args. {one|many} agrees with the
 * member before it. xbd-findings(7) is generated from this table.
 */
#ifndef XBD_HEALTH_TABLE_H
#define XBD_HEALTH_TABLE_H

#include "engine/health/table_backup.h"
#include "engine/health/table_clients.h"
#include "engine/health/table_content.h"
#include "engine/health/table_hosts.h"
#include "engine/health/table_metadata.h"
#include "engine/health/table_mirror.h"
#include "engine/health/table_mode.h"
#include "engine/health/table_network.h"
#include "engine/health/table_speed.h"

#define DAEMON_FINDINGS(X)                                                                         \
	X(DAEMON_EXITED, DEGRADED, "export or node",                                               \
	  "stale socket: the daemon is not running ({path})",                                      \
	  "restart it (its log shows why it exited), or delete the socket if the daemon is no "    \
	  "longer needed")                                                                         \
	X(DAEMON_UNRESPONSIVE, UNKNOWN, "export or node",                                          \
	  "the daemon does not reply on its control socket {path}",                                \
	  "check what blocks it, or restart it")                                                   \
	X(DAEMON_DENIED, UNKNOWN, "export or node", "no permission to query {path}", "use sudo")   \
	X(DAEMON_QUERY_FAILED, UNKNOWN, "export or node", "cannot query the daemon: {reason}",     \
	  "check its log")                                                                         \
	X(VERSION_MISMATCH, DEGRADED, "export or node",                                            \
	  "runs version {other}, but this command is version {reason}",                            \
	  "restart it to finish the update")                                                       \
	X(KEY_NOT_SET, DEGRADED, "export or node",                                                 \
	  "no key is set: anyone on this network can read and write the volumes",                  \
	  "\"xbd key rotate\" adds a key while the cluster runs")                                  \
	X(TLS_FILES_INVALID, DEGRADED, "export", "its TLS files cannot be used: {reason}",         \
	  "correct them; the previous files stay in use, but a restart would fail")                \
	X(CERTIFICATE_EXPIRING, DEGRADED, "export or host",                                        \
	  "{other} in {path} expires in {n} day{|s}",                                              \
	  "renew it; an export reloads its TLS files without a restart")                           \
	X(CERTIFICATE_EXPIRED, DEGRADED, "export or host",                                         \
	  "{other} in {path} has expired, so new connections that depend on it fail",              \
	  "renew it; an export reloads its TLS files without a restart")                           \
	X(CRL_EXPIRED, DEGRADED, "export",                                                         \
	  "a certificate revocation list in {path} has expired and still applies, but may lack "   \
	  "later revocations",                                                                     \
	  "renew it; no restart is needed")                                                        \
	X(STORE_OPENING, DEGRADED, "node", "its store is being opened ({reason}, {n} %)", "")      \
	X(STORE_REOPENING, DEGRADED, "export or node",                                             \
	  "node {node} is reopening its store after an error ({reason})",                          \
	  "wait; \"journalctl -k\" there may show the cause")                                      \
	X(STORE_FAILED, DEGRADED, "node", "out of service after a disk error ({reason})",          \
	  "put in a new disk, and run \"xbd node join DISK --replaces {node}\" there")             \
	X(STORE_HUNG, DEGRADED, "node",                                                            \
	  "the disk of node {node} has completed no request for {n} s",                            \
	  "check \"journalctl -k\" there, and replace the disk if it stays hung; volumes use "     \
	  "their other replicas meanwhile")                                                        \
	X(STORE_NOT_RUNNING, DEGRADED, "node",                                                     \
	  "its store is configured on this host, but no xbdd serves it",                           \
	  "\"systemctl status xbdd@{node}\" there shows why; if the node was removed, delete its " \
	  "file in /etc/xbd/node")                                                                 \
	X(STORE_NO_SPACE, DEGRADED, "export or node",                                              \
	  "the storage below the store of node {node} is full: new data is refused there; reads, " \
	  "overwrites and trims continue",                                                         \
	  "add space; xbdd detects it automatically")                                              \
	X(STORE_FULL, DEGRADED, "export or node",                                                  \
	  "node {node} is full: writes that need more space fail or skip this node",               \
	  "delete snapshots or volumes, trim data, or give the node a larger disk")                \
	X(STORE_RESERVED, DEGRADED, "export or node",                                              \
	  "the free space of node {node} is reserved for volumes that are not thin: writes that "  \
	  "grow a thin volume or keep a snapshot's block fail or skip this node",                  \
	  "delete snapshots or volumes, trim thin volumes, or add nodes")                          \
	X(COPY_PAUSED, DEGRADED, "export",                                                         \
	  "copying to node {node} is paused: its remaining space is reserved for clients",         \
	  "delete snapshots or volumes, trim data, or add nodes; copying then continues")          \
	X(STORE_NEARLY_FULL, DEGRADED, "node or volume", "stores are up to {n} % full ({other})",  \
	  "add nodes and run \"xbd rebalance\", or delete or trim data, before writes fail")       \
	X(SCRUB_OVERDUE, DEGRADED, "node",                                                         \
	  "the scrub of node {node} has checked {n} % of its data in {m} hour{|s}, so damage may " \
	  "go unnoticed",                                                                          \
	  "set node.scrub_rate to \"auto\"; if the disk is too busy or slow, raise "               \
	  "node.scrub_hours")                                                                      \
	X(DISK_ERROR, DEGRADED, "node", "disk error: {reason}",                                    \
	  "check \"journalctl -k\"; replace the disk if errors recur")

#define VOLUME_FINDINGS(X)                                                                         \
	X(EXPORT_WAITING, DOWN, "export", "it serves no I/O yet: {reason}",                        \
	  "the export continues when that is resolved")                                            \
	X(EXPORT_DOWN, DOWN, "export", "it reports a problem that this version does not know",     \
	  "run \"xbd status\" on its host")                                                        \
	X(OWNER_NOT_BACK, DOWN, "volume",                                                          \
	  "its owner did not close it, and has not returned since a repair or a command opened "   \
	  "the volume: that owner's clients, if any, wait",                                        \
	  "bring the owner back; if it is gone for good, run \"xbd export {other}\" on any host, " \
	  "and stop that export if it is not needed")                                              \
	X(OWNER_UNRESPONSIVE, DOWN, "volume",                                                      \
	  "its owner has not closed it, and has not contacted the nodes for {n} s: it hangs, has " \
	  "died or is cut off, and its clients, if any, wait",                                     \
	  "bring the owner back; if it is gone for good, run \"xbd export {other}\" on any host, " \
	  "and stop that export if it is not needed")                                              \
	X(OWNER_MISSES_NODE, DEGRADED, "volume",                                                   \
	  "node {node} responds to this host, but has had no request from the volume's owner "     \
	  "for {n} s",                                                                             \
	  "\"xbd status\" on the owner's host shows the cause")                                    \
	X(EXPORT_FENCED, DOWN, "export",                                                           \
	  "another host has taken over this volume, and this export serves no more I/O",           \
	  "stop it, or restart it to take the volume back")                                        \
	X(SNAPSHOT_UNREADABLE, DOWN, "export", "{reason}", "bring back the nodes that are down")   \
	X(SNAPSHOT_DELETED, DOWN, "export", "its snapshot has been deleted, so reads fail",        \
	  "stop the export")                                                                       \
	X(EXPORT_ADDRESS_GONE, DEGRADED, "export", "{reason} (export.listen)",                     \
	  "assign the address to an interface again, or remove the setting and restart the "       \
	  "export")                                                                                \
	X(VOLUME_OPENING, DOWN, "export", "requests wait until the volume is open ({reason})",     \
	  "make sure that a majority of the replicas of every shard is reachable")                 \
	X(VOLUME_UNDECIDED, DOWN, "export",                                                        \
	  "requests wait: a write from just before a crash is damaged, and only a replica that "   \
	  "is "                                                                                    \
	  "down can tell whether it had completed",                                                \
	  "bring back the nodes that are down, or see \"A lost disk\" in xbd(7)")                  \
	X(VOLUME_AWAITS_NODE, DOWN, "export or volume",                                            \
	  "it waits for node {node}, which may have the only copy of the last writes, because "    \
	  "other nodes have crashed or lost power",                                                \
	  "bring that node back; if it will not return, run \"xbd node set {node} "                \
	  "--stop-waiting\"")                                                                      \
	X(VOLUME_NO_QUORUM, DOWN, "export",                                                        \
	  "requests wait: no majority of the replicas is reachable and has free space",            \
	  "bring back the nodes that are down")                                                    \
	X(REQUESTS_BLOCKED, DOWN, "export", "a {other} has waited {n} s for {reason}",             \
	  "fix the other problems listed; if there are none, check the load on the disks and "     \
	  "links of those nodes")                                                                  \
	X(BASE_UNREADABLE, DOWN, "export", "requests wait or fail: {reason}",                      \
	  "see \"Clones and rollback\" in xbd(7)")                                                 \
	X(BASE_DEGRADED, DEGRADED, "volume",                                                       \
	  "it reads from snapshot {other}, which is not intact on all of its replicas",            \
	  "fix the problems listed for that volume and its nodes")                                 \
	X(BASE_FEWER_REPLICAS, DEGRADED, "volume",                                                 \
	  "it should have {m} replicas, but reads from snapshot {other}, which has only {n}",      \
	  "the manager corrects this if the stores have room; \"xbd volume flatten {reason}\" "    \
	  "does so now, or reports why it cannot")                                                 \
	X(BASE_DAMAGED, DEGRADED, "volume",                                                        \
	  "it reads from snapshot {other}, which has damaged blocks on all replicas that respond", \
	  "\"xbd snapshot verify {reason}\" locates the damage")                                   \
	X(BASE_UNAVAILABLE, DOWN, "volume",                                                        \
	  "reads of inherited blocks wait: no replica that has snapshot {other} responds",         \
	  "bring back the nodes that are down")                                                    \
	X(BASE_LOST, DOWN, "volume",                                                               \
	  "inherited blocks cannot be read: no replica has snapshot {other}",                      \
	  "restore the volume from a backup, or delete it")                                        \
	X(BASE_UNKNOWN, DOWN, "volume",                                                            \
	  "reads of inherited blocks wait: the volume of snapshot {other} is not in the metadata", \
	  "run \"xbd meta rebuild\"")                                                              \
	X(PARENT_UNREACHABLE, DOWN, "volume",                                                      \
	  "it was deleted, but clones need it, and it cannot be repaired without a majority",      \
	  "if the other disks are lost for good, run \"xbd export {other} --lost {reason}\"")      \
	X(PARENT_MISSING, DOWN, "volume",                                                          \
	  "it was deleted and kept for clones, but no replica of one of its shards responds",      \
	  "bring back its nodes or their disks; only if those are lost for good, delete its "      \
	  "clones, and run \"xbd volume delete {other} --with-snapshots --force\"")                \
	X(PARENT_HOLDS_SPACE, DEGRADED, "volume",                                                  \
	  "it was deleted, but keeps data for its clones on node {node}, which is {m} % full",     \
	  "\"xbd volume list\" shows the clones: delete or flatten them")                          \
	X(CLEANUP_PENDING, NOTE, "volume",                                                         \
	  "it was deleted, and may hold data that no clone needs",                                 \
	  "the manager frees it; without one, run \"xbd rebalance\"")                              \
	X(FLATTEN_STALLED, DEGRADED, "export", "flattening has stopped, and is retried: {reason}", \
	  "free space on full stores, or check the base with \"xbd snapshot verify\"")             \
	X(REQUESTS_THROTTLED, DEGRADED, "export",                                                  \
	  "a request has waited {n} s for the rate limits",                                        \
	  "raise the limits with \"xbd volume set\", or lower the clients' queue depth")           \
	X(VHOST_DEVICE_STOPPED, DOWN, "export", "a vhost-user device serves no I/O: {reason}",     \
	  "restart the VM")                                                                        \
	X(DEVICE_DETACHED, DOWN, "export", "its mapped device is {reason} and serves no I/O",      \
	  "unless \"xbd map\" is at work, run it for this volume")                                 \
	X(DEVICE_STALE, DOWN, "export",                                                            \
	  "its mapped device cannot resume: another host has written to the volume",               \
	  "run \"xbd unmap --force\" for this volume, and unmount the device")                     \
	X(DEVICE_WAITING, DOWN, "export",                                                          \
	  "I/O on its mapped device waits: this host does not serve the volume",                   \
	  "start the export, or fix the problem that it reports; \"xbd unmap --force\" fails the " \
	  "I/O instead")                                                                           \
	X(VOLUME_UNREACHABLE, DOWN, "volume",                                                      \
	  "no majority of its replicas responds to this host: requests wait, and it cannot be "    \
	  "opened",                                                                                \
	  "bring back the nodes that are down")                                                    \
	X(VOLUME_WRITES_MISSING, DOWN, "export",                                                   \
	  "requests wait: a store is a clone or an old copy, and lacks acknowledged writes",       \
	  "stop it and bring back the original (\"xbd node add NAME ADDRESS\" if the address "     \
	  "differs) or the other replicas; see \"Cloned disks\" in xbd(7)")                        \
	X(VOLUME_SUPERSEDED, DOWN, "export or volume",                                             \
	  "it cannot be opened, and requests wait: the disks that respond may lack what was "      \
	  "written since \"xbd export --lost\"",                                                   \
	  "bring back the other nodes, or declare those lost too; see \"A lost disk\" in xbd(7)")  \
	X(VOLUME_DAMAGED, DOWN, "volume",                                                          \
	  "it cannot be opened: replicas that respond have lost metadata or are incomplete",       \
	  "keep their disks, and bring back nodes that are down; otherwise stop its exports and "  \
	  "run \"xbd export {other} --lost {reason}\", which accepts that acknowledged writes "    \
	  "may be missing; see \"A damaged last copy\" in xbd(7)")                                 \
	X(SHARD_MISSING, DOWN, "volume",                                                           \
	  "it cannot be opened: no disk that responds has shard {n}, because stores were "         \
	  "replaced or have lost its metadata",                                                    \
	  "bring back its other disks, and run \"xbd meta rebuild\" if it has moved; otherwise "   \
	  "restore the volume from a backup")                                                      \
	X(VOLUME_NO_REPLICA, DOWN, "volume", "no node that responds has a complete replica of it", \
	  "bring back its other disks; if they are lost, see \"A lost disk\" in xbd(7)")           \
	X(SHARD_UNREACHABLE, DOWN, "volume",                                                       \
	  "it cannot be opened: shard {n} can only be on nodes that do not respond: {other}",      \
	  "bring them back, and keep their disks")                                                 \
	X(EPOCHS_LOW, DEGRADED, "export or volume",                                                \
	  "over half of its epochs are used, and near their end it becomes read-only",             \
	  "stop what opens it so often (see the export's log), and plan to copy its data to a "    \
	  "new volume")                                                                            \
	X(EPOCHS_READ_ONLY, DOWN, "export or volume",                                              \
	  "its epochs are nearly used up, so it is read-only", "copy its data to a new volume")    \
	X(EPOCHS_EXHAUSTED, DOWN, "export or volume",                                              \
	  "its last epoch is in use, so it cannot be opened again",                                \
	  "if it is still served, copy its data to a new volume now")                              \
	X(REPLICAS_LOST, DEGRADED, "export or volume",                                             \
	  "it has {n} of {m} replicas, because disks were declared lost (\"xbd export --lost\")",  \
	  "replace those disks, or run \"xbd node drain\" for their nodes")                        \
	X(REPLICAS_RESYNCING, DEGRADED, "export",                                                  \
	  "node {node} is being resynced (replicas behind: {n}, regions remaining: {m})", "")      \
	X(REPLICAS_RESYNCING_ELSEWHERE, DEGRADED, "volume",                                        \
	  "its owner is resyncing node {node} (replicas missing: {n}, behind: {m})", "")           \
	X(REPLICAS_INCOMPLETE, DEGRADED, "volume",                                                 \
	  "node {node} is out of date (replicas missing: {n}, behind: {m}), and no host has the "  \
	  "volume open to resync it",                                                              \
	  "the manager resyncs it; without one, run \"xbd rebalance\"")                            \
	X(SNAPSHOTS_RESYNCING, DEGRADED, "export",                                                 \
	  "node {node} is catching up on snapshots (replicas behind: {n})", "")                    \
	X(SNAPSHOTS_INCOMPLETE, DEGRADED, "volume",                                                \
	  "node {node} has missed changes to its snapshots (replicas: {n})",                       \
	  "the volume's owner or the manager resyncs it; without either, run \"xbd rebalance\"")   \
	X(SNAPSHOTS_FEWER_REPLICAS, DEGRADED, "volume",                                            \
	  "it has {m} replicas, but its snapshots from before it was flattened read from "         \
	  "snapshot {other}, which has only {n}",                                                  \
	  "delete those snapshots, or run \"xbd volume set {reason} --replicas {m}\"")             \
	X(SNAPSHOTS_ENDED, DEGRADED, "volume",                                                     \
	  "it can get no more snapshots and cannot be rolled back, because it has grown to {n} "   \
	  "shards and snapshots allow {m}",                                                        \
	  "copy it to a volume with larger shards, or delete its snapshots, schedules and "        \
	  "mirror; see \"Limits of snapshots\" in xbd(7)")                                         \
	X(SNAPSHOTS_LOST, DEGRADED, "export or volume", "no replica has {n} of its snapshots",     \
	  "\"xbd snapshot list\" shows which: delete them")                                        \
	X(DATA_LOST, DEGRADED, "volume",                                                           \
	  "reads of {other} fail at {reason}: no reachable replica has a good copy",               \
	  "bring back nodes that are down, overwrite the range or delete the snapshot; see "       \
	  "\"Lost blocks\" in xbd(7)")                                                             \
	X(RECORDS_LOST, DEGRADED, "volume",                                                        \
	  "no reachable replica has a good copy of {n} of the records about its snapshots, "       \
	  "clones and keys",                                                                       \
	  "bring back nodes that are down, or run \"xbd volume discard-lost {other}\"; see "       \
	  "\"Lost blocks\" in xbd(7)")                                                             \
	X(SNAPSHOTS_HOLD_SPACE, DEGRADED, "volume",                                                \
	  "its snapshots hold {n} on node {node}, which is {m} % full",                            \
	  "\"xbd snapshot list\" shows what each holds: delete some")                              \
	X(RECEIVE_UNFINISHED, DEGRADED, "volume",                                                  \
	  "it serves no clients, because the receive of snapshot {reason} has stopped",            \
	  "repeat the same send, adding --resume-at {n}, or run \"xbd receive abort {other}\"")    \
	X(SCHEDULE_OVERDUE, DEGRADED, "volume",                                                    \
	  "the snapshot that is due every {other} was not taken",                                  \
	  "check that a manager runs, and read its log")                                           \
	X(RETENTION_SUSPENDED, NOTE, "volume",                                                     \
	  "its schedule for every {other} keeps all snapshots, as after a restore of the "         \
	  "metadata",                                                                              \
	  "set the retention again with \"xbd snapshot schedule\"")                                \
	X(BOOK_UNREADABLE, DEGRADED, "export",                                                     \
	  "cannot read the list of the volume's snapshots, so they are not repaired, moved or "    \
	  "changed: {reason}",                                                                     \
	  "bring back nodes that are down; if the format is not supported, upgrade this host")     \
	X(REPLICAS_COLOCATED, DEGRADED, "volume",                                                  \
	  "replicas on node {node} share a machine, rack or zone with another replica (shards: "   \
	  "{n}), although there is room elsewhere",                                                \
	  "\"xbd rebalance\" separates them, for all volumes at once")                             \
	X(REPLICAS_IN_OTHER_CLASS, DEGRADED, "volume",                                             \
	  "node {node} holds replicas (shards: {n}), but is not of the volume's class",            \
	  "the manager or \"xbd rebalance\" moves them")                                           \
	X(REPLICAS_SHARE_MACHINE, NOTE, "volume",                                                  \
	  "it has replicas of the same shard on nodes {node} and {other}, which are on the same "  \
	  "machine",                                                                               \
	  "add a disk on another machine if none has room, and run \"xbd rebalance\"")             \
	X(REPLICAS_SHARE_DISK, NOTE, "volume",                                                     \
	  "it has replicas of the same shard on nodes {node} and {other}, which are on one disk",  \
	  "add a disk if there is no other, and run \"xbd rebalance\"")                            \
	X(DRAIN_UNFINISHED, DEGRADED, "volume",                                                    \
	  "the drained node {node} still holds replicas (shards: {n})",                            \
	  "continue with \"xbd node drain {node}\"")                                               \
	X(STEP_STALLED, DEGRADED, "volume", "a move or repair has stalled: {reason}",              \
	  "remove that cause; the manager or \"xbd rebalance\" then continues")                    \
	X(MOVE_UNFINISHED, DEGRADED, "volume",                                                     \
	  "a move from node {node} to node {other} is unfinished (shards: {n})",                   \
	  "the manager or \"xbd rebalance\" continues it, and xbd rebalance cancel undoes it")

#define NODE_FINDINGS(X)                                                                           \
	X(NODE_UNREACHABLE, DEGRADED, "export",                                                    \
	  "node {node} does not respond at {address}, for an unknown reason",                      \
	  "check that xbdd runs there, that the network works, and that neither a firewall nor "   \
	  "node.allow blocks its UDP port; if its address has changed, run \"xbd node add "        \
	  "{node} ADDRESS\"")                                                                      \
	X(NODE_DAEMON_DEAD, DEGRADED, "export",                                                    \
	  "node {node} is reachable at {address}, but no xbdd runs there, or its store is "        \
	  "opening",                                                                               \
	  "start it, or see its log; if its address has changed, run \"xbd node add {node} "       \
	  "ADDRESS\"")                                                                             \
	X(NODE_DAEMON_HUNG, DEGRADED, "export",                                                    \
	  "node {node} is reachable, but its xbdd has not run for {n} s",                          \
	  "check on that node why it is blocked, or restart it")                                   \
	X(NODE_OVERLOADED, DEGRADED, "export",                                                     \
	  "xbdd runs on node {node}, but its replies are lost or late",                            \
	  "check the load there and the network's MTU")                                            \
	X(NODE_DROPS_DATA, DEGRADED, "export",                                                     \
	  "node {node} responds, but data does not get through: packets of more than a few "       \
	  "hundred bytes are lost",                                                                \
	  "check the MTU of all switches and interfaces on the path")                              \
	X(NODE_BLOCKS_EXPORT, DEGRADED, "export",                                                  \
	  "node {node} responds to this command, but not to the export",                           \
	  "if the key file has changed, run \"xbd key load\"; otherwise look for a firewall that " \
	  "blocks UDP from the export's port")                                                     \
	X(NODE_CONNECTING, DEGRADED, "export",                                                     \
	  "node {node} responds, and {other} has just started", "wait a moment")                   \
	X(NODE_KEY_MISMATCH, DEGRADED, "export or node", "node {node} runs, but {reason}",         \
	  "\"xbd key status\" compares the keys")                                                  \
	X(NODE_DISK_FAILED, DEGRADED, "export", "the disk of node {node} has failed",              \
	  "replace it; see \"Replacing a dead disk\" in xbd(7)")                                   \
	X(NODE_DISK_HUNG, DEGRADED, "export or node",                                              \
	  "xbdd runs on node {node}, but its disk completes no requests",                          \
	  "check \"journalctl -k\" there, and replace the disk if it stays hung; the other "       \
	  "replicas serve meanwhile, if they are enough")                                          \
	X(NODE_DISK_SLOW, DEGRADED, "export",                                                      \
	  "the disk of node {node} is slow: its fastest requests take {n} ms, those of its peers " \
	  "{m} ms",                                                                                \
	  "check the disk's health (\"smartctl -a\") and what else uses it, or move its data "     \
	  "with \"xbd node drain {node}\"")                                                        \
	X(NODE_LINK_SLOW, NOTE, "export",                                                          \
	  "the round trip to node {node} takes {n} ms, to its peers {m} ms",                       \
	  "check the network, unless the node is meant to be remote; reads prefer the nearer "     \
	  "replicas")                                                                              \
	X(NODE_DISK_CHANGED, DEGRADED, "export", "node {node} has a different disk than before",   \
	  "wait if the disk is new: it will be resynced; otherwise put the right disk back "       \
	  "(\"xbd node info {node}\" shows both)")                                                 \
	X(NODE_DISK_FOREIGN, DEGRADED, "export",                                                   \
	  "the disk of node {node} holds another volume under the same shard number, like a disk " \
	  "of another cluster, and is not written to",                                             \
	  "put the right disk back, and this one into its own cluster")                            \
	X(NODE_TOO_OLD, DEGRADED, "export or node",                                                \
	  "node {node} is not used, because it runs a version before 0.1.6",                       \
	  "on its host, stop all daemons of xbd, install this version, and start them")            \
	X(NODE_ADDRESS_TAKEN, DEGRADED, "export", "{other} now has the address of node {node}",    \
	  "set the new address with \"xbd node add {node} ADDRESS\"")                              \
	X(NODE_ADDRESS_UNCONFIRMED, DEGRADED, "export",                                            \
	  "node {node} is reported at {address}, but its store does not respond there",            \
	  "check that xbdd runs there and that the network works")                                 \
	X(NODE_CLONED, DEGRADED, "export or node",                                                 \
	  "two stores claim the identity of node {node}: the one in use at {address}, and one at " \
	  "{other}",                                                                               \
	  "stop the clone; if the original is at {other}, run \"xbd node add {node} {other}\"")    \
	X(NODE_DOWN, DEGRADED, "node", "{address} {reason}",                                       \
	  "if it does not come back, the manager or \"xbd node drain {node}\" creates new "        \
	  "replicas on other nodes, if there are any")                                             \
	X(WITNESS_DOWN, DEGRADED, "node", "{address} {reason}",                                    \
	  "bring it back; until then its volumes run without a witness")                           \
	X(STORE_REPLACED, DEGRADED, "node",                                                        \
	  "its store differs from the metadata: a replaced disk, or the disk of another node",     \
	  "if the disk is new, run \"xbd node add {node} {address} --replace\"; otherwise put "    \
	  "the right disk back")                                                                   \
	X(STORE_RENAMED, DEGRADED, "node",                                                         \
	  "its store has lost metadata and has a new UUID, but still holds its data",              \
	  "keep the disk, and run \"xbd node add {node} {address} --replace\", which erases "      \
	  "nothing")                                                                               \
	X(STORE_MISPLACED, DEGRADED, "node",                                                       \
	  "the store at its address {address} has the identity of node {other}, and is not "       \
	  "resynced as a new disk",                                                                \
	  "put the right disk back, or correct the addresses with \"xbd node add\"")

#define CLUSTER_FINDINGS(X)                                                                        \
	X(VOLUME_DELETING, DEGRADED, "volume", "its deletion was begun and is not finished",       \
	  "run \"xbd volume delete {other}\" again, or let the manager finish it")                 \
	X(REPLICA_COUNT_CHANGING, DEGRADED, "volume",                                              \
	  "{n} of its shards {does|do} not have {m} replica{|s} yet",                              \
	  "the manager or \"xbd rebalance\" changes that, if a node has room")                     \
	X(WITNESS_CHANGING, DEGRADED, "volume", "its witness {node} has yet to {reason}",          \
	  "the manager or \"xbd rebalance\" finishes that")                                        \
	X(METADATA_OUTDATED, DEGRADED, "cluster",                                                  \
	  "it is older than what the stores know, as after a restore: nothing is deleted, and "    \
	  "names that may have changed are not served",                                            \
	  "run \"xbd meta rebuild\"")                                                              \
	X(STORE_OTHER_CLUSTER, DEGRADED, "node",                                                   \
	  "its store belongs to cluster {other}: other metadata lists it, too",                    \
	  "keep one set of metadata, and add the other's volumes to it with \"xbd meta rebuild\"") \
	X(SHARDS_UNKNOWN, NOTE, "node",                                                            \
	  "node {node} still holds {n} shard{|s} unknown to this metadata: it is outdated, "       \
	  "or other metadata uses the node",                                                       \
	  "\"xbd meta rebuild\" adds their volumes, which can then be used or deleted")            \
	X(STORE_OVERCOMMITTED, NOTE, "node",                                                       \
	  "volumes without --thin can put {n} on node {node}, whose store has {m}",                \
	  "writes fail when it is full: watch \"xbd df\", or add nodes and run \"xbd rebalance\"") \
	X(STORE_CAN_GROW, NOTE, "node", "its disk is now larger than its store",                   \
	  "restart its xbdd to use the new space")                                                 \
	X(NODE_IN_MAINTENANCE, NOTE, "node", "in maintenance: its replicas are not replaced",      \
	  "afterwards run \"xbd node end-maintenance {node}\"")                                    \
	X(NODE_DRAINED, NOTE, "node", "drained: it gets no new replicas",                          \
	  "when it is empty, run \"xbd node remove {node}\"")                                      \
	X(NODE_GIVEN_UP, NOTE, "node", "given up by the manager, which replaces its replicas",     \
	  "bring it back, or run \"xbd node remove {node}\" when it is empty")                     \
	X(REPLICAS_NO_TARGET, NOTE, "cluster",                                                     \
	  "{n} replica{|s} cannot be placed: no other node is running, of the volume's class, "    \
	  "in a separate failure domain, and has room",                                            \
	  "add a node, or free space")                                                             \
	X(CLUSTER_OUTAGE, NOTE, "cluster",                                                         \
	  "over a quarter of the machines, or a whole rack or zone, do not respond, so the "       \
	  "manager gives up none of them",                                                         \
	  "check the network and the power; \"xbd node drain\" replaces a node that is lost for "  \
	  "good")                                                                                  \
	X(VOLUMES_DEGRADED, NOTE, "cluster",                                                       \
	  "degraded volumes, which have fewer complete replicas than they should: {n}",            \
	  "they are filled when their nodes are back")                                             \
	X(MANAGER_NOT_RUNNING, NOTE, "cluster",                                                    \
	  "no manager runs, so lost replicas are not replaced automatically",                      \
	  "run \"systemctl enable --now xbd-manager\" on a host that has the metadata")            \
	X(MANAGER_PAUSED, NOTE, "cluster", "the manager is paused",                                \
	  "\"xbd manager resume\" lets it continue")                                               \
	X(METADATA_NO_BACKUP, NOTE, "cluster",                                                     \
	  "{n} {volume is|volumes are} in no backup of the metadata",                              \
	  "run \"xbd meta backup FILE\", and keep the file on another machine")                    \
	ETCD_FINDINGS(X)

#define HOST_FINDINGS(X)                                                                           \
	X(NO_DAEMONS, DEGRADED, "host",                                                            \
	  "no xbd daemon runs here: there is no control socket in {path}",                         \
	  "start the storage daemon or the export; \"journalctl -b -g xbd\" may show why it "      \
	  "exited")                                                                                \
	X(KEY_UNREADABLE, UNKNOWN, "host", "nodes cannot be queried without the key: {reason}",    \
	  "use sudo, or correct the key file")                                                     \
	X(METADATA_UNAVAILABLE, UNKNOWN, "host",                                                   \
	  "the metadata is not fully usable, so the state of volumes and nodes is unknown: "       \
	  "{reason}",                                                                              \
	  "restore access to it; running exports are not affected")                                \
	X(ETCD_CERTIFICATE_INVALID, DEGRADED, "host", "{other} cannot be used: {reason}",          \
	  "correct the file or the setting")                                                       \
	X(HOST_PLAN_NOT_APPLIED, NOTE, "host", "the host differs from its plan",                   \
	  "run \"xbd host apply\"")                                                                \
	X(HOST_PLAN_INVALID, NOTE, "host", "the settings of the host's stores cannot be read",     \
	  "correct that first")                                                                    \
	X(HOST_CPU_MISMATCH, NOTE, "host", "{node} is not pinned to CPU {n}", "restart its xbdd")

/* clang-format off */
#define FINDINGS(X)                                                                                \
	DAEMON_FINDINGS(X) CONTENT_FINDINGS(X) SPEED_FINDINGS(X) VOLUME_FINDINGS(X)                \
	NODE_FINDINGS(X) CLUSTER_FINDINGS(X) HOST_FINDINGS(X) MODE_FINDINGS(X)                     \
	NETWORK_FINDINGS(X) MIRROR_FINDINGS(X) ROSTER_FINDINGS(X) CLIENT_FINDINGS(X) \
	BACKUP_FINDINGS(X)
/* clang-format on */

enum finding_code {
	FINDING_NONE,
#define X(code, severity, subject, cause, remedy) FINDING_##code,
	FINDINGS(X)
#undef X
		FINDING_COUNT
};

#endif
