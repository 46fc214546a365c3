/* SPDX-License-Identifier: BSD-2-Clause */
/* The rows of table.h that are about clients outside the cluster. */
#ifndef XBD_HEALTH_TABLE_CLIENTS_H
#define XBD_HEALTH_TABLE_CLIENTS_H

#define CLIENT_FINDINGS(X)                                                                         \
	X(CLIENT_WAITING, DOWN, "volume", "client {other} waits: none of its paths is active",     \
	  "a failover takes seconds; if this stays, see the other findings, and \"xbd client "     \
	  "list\" for a path to the owner")                                                        \
	X(CLIENT_TIMED_OUT, DEGRADED, "volume",                                                    \
	  "client {other} has timed out, and has no path: if it runs, its I/O waits",              \
	  "check that machine and its network; if it is gone for good, run \"xbd volume "          \
	  "unpublish\"")                                                                           \
	X(CLIENT_SECRET_EXPOSED, DEGRADED, "host",                                                 \
	  "it was removed, but still knows the secret of client {other}",                          \
	  "run \"xbd client rekey {other}\", and its script on that client")                       \
	X(CLIENT_WITHOUT_PORTAL, DOWN, "volume",                                                   \
	  "client {other} cannot reach it: it has no named standbys",                              \
	  "name some with \"xbd volume standby\"")                                                 \
	X(CLIENT_PATHS_MISSING, DEGRADED, "volume", "client {other} has no path to {reason}",      \
	  "its timer adds one within a minute; if not, and no host refuses it, check its route "   \
	  "to "                                                                                    \
	  "TCP ports 4420 and 8009 there")                                                         \
	X(CLIENT_REFUSED, DEGRADED, "host", "refusing client {other} {reason}",                    \
	  "for a wrong secret or option, run the script of \"xbd volume publish\" on that "        \
	  "client, or correct its options with "                                                   \
	  "\"xbd client rekey\"; stop a cloned machine, or give it its own NQN")                   \
	X(PORTAL_NOT_LISTENING, DEGRADED, "host",                                                  \
	  "it takes no clients of published volumes: {reason}",                                    \
	  "see \"journalctl -u xbd-volumes\" there, or name other hosts with \"xbd volume "        \
	  "standby\"")

#endif
