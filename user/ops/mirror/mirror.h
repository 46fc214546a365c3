/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Mirrors to a second cluster (proto/mirror.md). A mirror is named by any of its volumes.
 *
 *	setup.c     add and remove; adopt.c: the other site's part of add
 *	leave.c     a volume leaves, or is deleted; members.c: changes the volumes at one site
 *	series.c    the streams of one volume in a round; arrival.c: the secondary's part
 *	catalog.c   which snapshots the other site has; ended.c: tells it of a removal
 *	roles.c     demote, promote and resync
 *	round.c     the primary's side of a round; run.c: when a manager runs one
 *	peer.c      its requests; link.c: their connection; transmit.c: a stream
 *	route.c     the hosts of a site; login.c: SSH; lanes.c, share.c: turns and the rate limit
 *	remote.c    adds and removes sites; batch.c: one command for many mirrors
 *	serve.c     the secondary's side; request.c: parses a request; verbs.c: carries it out
 *	side.c      the volumes and the record at this site; copy.c: opens those of a secondary
 *	prune.c     the snapshots of the rounds
 */
#ifndef XBD_OPS_MIRROR_MIRROR_H
#define XBD_OPS_MIRROR_MIRROR_H

#include "control/query/mirrors.h"
#include "ops/snapshot/group.h"
#include "ops/volume/request.h"

#define MIRROR_LIMIT_MIN  (16u << 10) /* bytes per second: a record must beat the timeout */
#define MIRROR_RETAIN_MAX 4000u
/* Up to this interval rounds share a connection, as each new one uses up an epoch of the copy. */
#define MIRROR_SHORT_S 40u

/* NULL, 0 and a limit of UINT64_MAX: unchanged, or the default. */
struct mirror_settings {
	const char *via;
	uint32_t every_s, retain;
	uint64_t limit;
};

/* All of these can be repeated after an interruption. *out: the state afterwards. */

/* Also changes the settings of an existing one, and adds volumes to it. */
int mirror_add(struct cluster *cl, const struct group_names *volumes,
	       const struct mirror_settings *set, struct xbd_book_mirror *out);
int mirror_remove(struct cluster *cl, const char *volume, bool force, struct xbd_book_mirror *out);
/* The other site keeps its copy of the volume. */
int mirror_leave(struct cluster *cl, const char *volume);
/* As volume_delete. A primary or a kept copy leaves its mirror first. */
int mirror_delete_volume(struct cluster *cl, const char *volume, unsigned flags,
			 char kept_as[XBD_NAME_MAX + 1]);
/* Tells the other sites of the mirrors that were removed here. via: NULL = all sites. */
void mirror_report_ends(struct cluster *cl, const char *via);
/* Returns when the other site has all that was written before the call. */
int mirror_sync(struct cluster *cl, const char *volume, struct xbd_book_mirror *out);
/* Fails where mirror_demote would, but changes no role. catches_up: also runs a round. */
int mirror_prepare_demotion(struct cluster *cl, const char *volume, bool catches_up, bool force);
int mirror_demote(struct cluster *cl, const char *volume, bool force, struct xbd_book_mirror *out);
/* 1: the volumes are as of out->common, and may lack later writes of the other site. */
int mirror_promote(struct cluster *cl, const char *volume, bool force, struct xbd_book_mirror *out);
/* kept: the name of the snapshots with the unsent writes; "" = it was a secondary already. */
int mirror_resync(struct cluster *cl, const char *volume, bool force, char kept[XBD_NAME_MAX + 1],
		  struct xbd_book_mirror *out);

/* The time until the next round. */
uint64_t mirror_wait_ms(const struct xbd_book_mirror *m);
/* Runs that round, or many with a short interval. If none is near, it only compares the roles. */
int mirror_run(struct cluster *cl, const char *volume);

/*
 * Serves the other site on standard input and output. allowed: the only volumes that it reaches;
 * none = all. like: options for new volumes. via: the way back of new mirrors, or "".
 */
int mirror_serve(struct cluster *cl, const char *const *allowed, unsigned n,
		 const struct volume_request *like, const char *via);

#endif
