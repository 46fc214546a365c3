/* SPDX-License-Identifier: BSD-2-Clause */
/* Rows of table.h for content that a disk has lost without an error. */
#ifndef XBD_HEALTH_TABLE_CONTENT_H
#define XBD_HEALTH_TABLE_CONTENT_H

#define CONTENT_FINDINGS(X)                                                                        \
	X(BLOCK_DAMAGED, DEGRADED, "export or node", "block {n} is damaged on node {node}",        \
	  "it is repaired if another replica has a good copy; replace the disk if this recurs")    \
	X(DISK_DAMAGES_DATA, NOTE, "node",                                                         \
	  "reads of damaged blocks since node {node} started: {n}",                                \
	  "the other replicas repair them; replace the disk if the number keeps growing")          \
	X(REPLICA_DIFFERED, NOTE, "export",                                                        \
	  "the scrub found that the store of node {node} differed from other replicas in "         \
	  "{reason}",                                                                              \
	  "the others repair it; replace the disk if this recurs, because it drops or misplaces "  \
	  "writes")                                                                                \
	X(WRITE_TORN, NOTE, "export",                                                              \
	  "writes within {reason} may be lost: they were torn or damaged on node {node} after a "  \
	  "crash, and a replica that may have them was down at the opening",                       \
	  "bring back the nodes that are down; see \"Damaged last writes\" in xbd(7)")             \
	X(WRITE_DISCARDED, NOTE, "export",                                                         \
	  "writes within {reason} are lost, and may have been acknowledged: a crash left them "    \
	  "torn or damaged, and the volume opened without the good copy on node {node}",           \
	  "check the data in that range; see \"Damaged last writes\" in xbd(7)")                   \
	X(WRITE_LOST, DEGRADED, "export",                                                          \
	  "acknowledged writes within {reason} are lost: a disk dropped or damaged them, and the " \
	  "volume opened without the copy on node {node}",                                         \
	  "restore the data in that range, then restart the export; see \"Damaged last writes\" "  \
	  "in xbd(7)")

#endif
