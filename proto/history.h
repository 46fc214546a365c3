/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * Snapshots on the wire (snapshots.md). A snapshot is one version in each shard, its cut. The view
 * of a cut has, for each block below the book, the highest version that is not above the cut.
 *
 *	message		ver2		commit		reply
 *	CUT		cut		XBD_CUT_*	CUT_R
 *	CUTS		volume tag	lowest cut	CUTS_R
 *	KEEP		cut		version		REPAIRED
 *	READ, LIST	cut, or 0	as without	DATA, LIST_R
 *	VIEW		cut		volume tag	VIEW_R, with the ticket in `commit`
 *	PEEK, PEEK_LIST	cut		ticket		DATA, LIST_R
 *	PEEK_REGIONS	since		ticket		REGIONS_R; `ver` is the cut
 *
 * With XBD_REGIONS_DATA in its `count`, PEEK_REGIONS is about the data of the view.
 */
#ifndef XBD_HISTORY_H
#define XBD_HISTORY_H

#include "wire.h"

#define XBD_SNAPSHOTS_MAX  4096u /* of a volume, including deleted ones that are still needed */
#define XBD_SHARD_CUTS_MAX (XBD_SNAPSHOTS_MAX + 64u) /* with those that are about to be dropped */

#define XBD_CUT_ADD  1u /* keep the versions that this cut sees */
#define XBD_CUT_SEAL 2u /* the store is whole: it holds exactly the view */
#define XBD_CUT_DROP 3u
#define XBD_CUT_NEW  4u /* ADD, but refused if less than a tenth of the store is free */

/* `block` of a LEASED with XBD_F_BAD: the damage is in the history, and CUTS tells where. */
#define XBD_BAD_HISTORY XBD_BLOCKS_END

/* An element of CUTS_R, in ascending order. XBD_F_MORE: there are further ones. */
struct xbd_cut {
	__u64 ver;
	__u32 kept;  /* overwritten blocks with data for which this is the newest cut that sees them
		      */
	__u32 flags; /* XBD_CUT_F_* */
};
#define XBD_CUT_F_WHOLE	  1u
#define XBD_CUT_F_DAMAGED 2u /* its view has a kept block that is known to be damaged */
#define XBD_CUTS_MAX	  64u

_Static_assert(sizeof(struct xbd_cut) == 16, "cut");
_Static_assert(XBD_CUTS_MAX * sizeof(struct xbd_cut) <= XBD_CONTROL_MAX, "CUTS_R");

#endif
