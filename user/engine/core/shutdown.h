/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Decides how long a host that shuts down keeps its nodes running for the clients of other hosts.
 * Its input is what its own nodes know of those hosts.
 */
#ifndef XBD_CORE_SHUTDOWN_H
#define XBD_CORE_SHUTDOWN_H

#include "base/time.h"
#include "engine/core/host_state.h"

#define SHUTDOWN_NOTICE_NS NS_S	       /* between the notices of a host */
#define SHUTDOWN_SILENT_NS (15 * NS_S) /* a host without notices for so long is gone */
/* For so long, a host that uses the nodes may still begin to shut down: */
#define SHUTDOWN_GRACE_NS	(10 * NS_S)
#define SHUTDOWN_JOINT_GRACE_NS (30 * NS_S) /* if a third host already has */

struct host_report {
	char address[48]; /* "" = a node has not replied, so any host may use it */
	char name[HOST_NOTICE_NAME + 1];
	enum host_state state;
	uint64_t age_ns; /* of a notice */
};

enum shutdown_verdict {
	SHUTDOWN_FREE,		 /* no other host needs the nodes */
	SHUTDOWN_AWAITS_NOTICE,	 /* a host that uses them may be about to shut down */
	SHUTDOWN_AWAITS_CLIENTS, /* a host is shutting down, and its clients still run */
	SHUTDOWN_EXPIRED,	 /* likewise, but the timeout has passed */
};

struct shutdown_peer {
	struct host_report report;
	uint64_t heard_at;
	enum shutdown_verdict verdict; /* for this host alone */
};

/* Starts zeroed, except for the first two fields. */
struct shutdown_wait {
	uint64_t began_at, timeout_ns;

	uint64_t until; /* out: when the present wait ends at the latest */
	struct shutdown_peer *at;
	size_t n;
};

/*
 * To be called from the start of the shutdown, with the reports of all local nodes on other hosts.
 * The verdict applies once this host's own clients have ended.
 */
enum shutdown_verdict shutdown_wait_step(struct shutdown_wait *w, uint64_t now,
					 const struct host_report *reports, size_t n);
void shutdown_wait_free(struct shutdown_wait *w);

#endif
