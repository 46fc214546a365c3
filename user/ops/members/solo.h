/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An etcd of one member, as a child of this process. It listens only on loopback, and works in a
 * directory of its own, so it changes nothing of the host until solo_install.
 */
#ifndef XBD_MEMBERS_SOLO_H
#define XBD_MEMBERS_SOLO_H

#include "ops/members/site.h"

struct solo {
	pid_t pid;
	uint64_t member; /* its ID */
	char location[64];
};

/*
 * Waits until it leads, and points s->location to it. host: its record in the new roster. from: the
 * seat whose keys it gets, except for the locks; NULL = it starts empty.
 */
int solo_start(struct site *s, struct solo *e, const json_t *host, const char *from);
/* Also after a failed start. Fails if it does not end. */
int solo_stop(struct site *s, struct solo *e);
/* For the holder of site_lock: makes its directory that of the host's seat. */
int solo_install(struct site *s, const json_t *host);
/* Deletes what a run has left. */
void solo_discard(void);

#endif
