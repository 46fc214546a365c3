/* SPDX-License-Identifier: BSD-2-Clause */
/* The rows of table.h that are about hosts, mostly those of a managed cluster. */
#ifndef XBD_HEALTH_TABLE_HOSTS_H
#define XBD_HEALTH_TABLE_HOSTS_H

#define ROSTER_FINDINGS(X)                                                                         \
	X(HOST_DOWN, DEGRADED, "host",                                                             \
	  "it is down or cut off: its agent at {address} has stopped reporting",                   \
	  "bring it back; if it is lost, see \"Replacing a server\" in xbd(7)")                    \
	X(MANAGER_MISSING, DEGRADED, "cluster",                                                    \
	  "no manager has been active for {n} s or more, so lost replicas are not replaced, and "  \
	  "no scheduled snapshot or mirror runs",                                                  \
	  "run \"systemctl enable --now xbd-manager\" on the hosts; \"journalctl -u "              \
	  "xbd-manager\" shows why it has stopped")                                                \
	X(NOTIFIER_MISSING, DEGRADED, "cluster",                                                   \
	  "no manager has watched the health for {n} s or more, so the operator is not notified",  \
	  "run \"systemctl restart xbd-manager\" on the hosts; its log shows the cause")           \
	X(CHECK_FAILED, UNKNOWN, "host", "{other} could not be checked: {reason}",                 \
	  "remove that cause; until then, problems may go unnoticed")                              \
	X(PROBLEM_NOT_KNOWN, DEGRADED, "export, node or host",                                     \
	  "its host reports a problem that this version does not know",                            \
	  "run \"xbd status\" on that host")                                                       \
	X(SWAP_ON_VOLUME, DEGRADED, "export",                                                      \
	  "swap space {path} is on this volume, which is not supported: the host can freeze when " \
	  "it is short of memory",                                                                 \
	  "run \"swapoff {path}\" there, and move the swap space to a local disk")                 \
	X(HOST_SPACE_LOW, DEGRADED, "host",                                                        \
	  "only {n} MiB are free below /var/lib, which holds etcd and the metadata's backups",     \
	  "free space there")                                                                      \
	X(SERVICE_NOT_RUNNING, DEGRADED, "host",                                                   \
	  "its export service does not respond, so clients there cannot use volumes",              \
	  "run \"systemctl restart xbd-volumes\" there; \"journalctl -u xbd-volumes\" shows why "  \
	  "it has stopped")                                                                        \
	X(STANDBY_NOT_RUNNING, DEGRADED, "volume", "its standby on host {reason} does not run",    \
	  "run \"systemctl start xbd-standby@{other}\" there")                                     \
	X(STANDBY_HOST_DOWN, DEGRADED, "volume", "its standby's host {reason} is down",            \
	  "bring that host back, or name another with \"xbd volume standby\"")                     \
	X(STANDBY_HOST_UNKNOWN, DEGRADED, "volume",                                                \
	  "its standby {reason} is no host of the cluster",                                        \
	  "correct the list with \"xbd volume standby\"")                                          \
	X(KEY_ON_ONE_HOST, DEGRADED, "volume",                                                     \
	  "only {address} has its key, so it cannot be used on {reason}, nor after that host's "   \
	  "loss",                                                                                  \
	  "copy the key there; see \"Encrypting a volume\" in xbd(7)")                             \
	X(STANDBY_LACKS_KEY, DEGRADED, "volume",                                                   \
	  "its key is missing on {reason}, where it has a standby",                                \
	  "copy the key there; see \"Encrypting a volume\" in xbd(7)")                             \
	X(HOST_LACKS_KEY, NOTE, "volume", "its key is missing on {reason}",                        \
	  "copy the key there before a client needs it, unless Kubernetes supplies it")            \
	X(STANDBYS_NOT_SPREAD, AT_RISK, "volume",                                                  \
	  "the loss of {reason} would stop all its standbys",                                      \
	  "add a host elsewhere, such as {other}, with \"xbd volume standby\"")                    \
	X(VOLUME_NOT_SPREAD, AT_RISK, "volume",                                                    \
	  "the loss of {reason} would stop it: too many of its replicas are there",                \
	  "run \"xbd rebalance\"")                                                                 \
	X(VOLUME_NEEDS_WITNESS, AT_RISK, "volume",                                                 \
	  "it has no witness elsewhere, so the loss of {reason} would stop it",                    \
	  "run \"xbd volume set {other} --witness {node}\"")                                       \
	X(VOLUME_NEEDS_THREE, AT_RISK, "volume",                                                   \
	  "with {n} replicas, the loss of {reason} would stop it",                                 \
	  "run \"xbd volume set {other} --replicas 3\"")                                           \
	X(VOLUME_NEEDS_PAIR, AT_RISK, "volume",                                                    \
	  "the loss of {reason} would stop it, but not two replicas with a witness",               \
	  "run \"xbd volume set {other} --replicas 2\", then \"xbd volume set {other} --witness "  \
	  "{node}\"")                                                                              \
	X(VOTERS_NOT_SPREAD, DEGRADED, "cluster",                                                  \
	  "the loss of {reason} would end etcd's quorum, although other hosts can vote",           \
	  "the agents move the votes; if this stays, \"xbd cluster list\" shows why")              \
	X(VOTER_NEEDS_ETCD, DEGRADED, "cluster",                                                   \
	  "the loss of {reason} would end etcd's quorum, because host {other} cannot vote",        \
	  "install the package xbd-cluster there, and repeat \"xbd cluster join\"")                \
	X(ETCD_NOT_RESTARTED, DEGRADED, "host",                                                    \
	  "etcd was updated to {reason}, but the former program ({other}) still runs",             \
	  "run \"systemctl restart xbd-etcd\" there, on one host at a time")                       \
	X(ETCD_VERSION_UNSAFE, DEGRADED, "host", "its etcd {other} {reason}",                      \
	  "update etcd; see \"Versions of etcd\" in xbd(7)")                                       \
	X(ETCD_VERSION_UNTESTED, NOTE, "cluster", "etcd {other} is newer than this xbd knows",     \
	  "upgrade xbd; see \"Versions of etcd\" in xbd(7)")                                       \
	X(ETCD_UPGRADE_UNSAFE, NOTE, "cluster",                                                    \
	  "etcd {other} may keep outdated members in its database, which breaks an upgrade to "    \
	  "3.6",                                                                                   \
	  "before you install 3.6, run 3.5.26 or a later 3.5 on all hosts")

#endif
