/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An export that serves no I/O publishes its findings for "xbd status" on other hosts. The notice
 * is the text of a lock in the metadata, so it ends with its process and wakes no other export:
 * {"volume", "host", "run_dir", "findings": [{"code", "node", "cause", "remedy"}]}. While
 * the host has clients but not the volume, NOTICE_USED has its UUID: commands treat it as in use.
 */
#ifndef XBD_VOLUME_NOTICE_H
#define XBD_VOLUME_NOTICE_H

#include "control/meta/holder.h"

/* As lock_keeper_new, for all notices of a process. lock_keeper_free takes a second at most. */
struct lock_keeper *notice_new_keeper(const struct xbd_conf *conf);
/* As lock_holder_new. keeper: NULL = one of its own. */
struct lock_holder *notice_new(struct lock_keeper *keeper, const struct xbd_conf *conf,
			       const char *volume);
/*
 * Never blocks; a failure only leaves other hosts uninformed. *n may start as NULL. findings: as
 * from findings_json(); only those of level "down" count. used: the volume of this host's clients,
 * or NULL. Without both, the notice is withdrawn. Returns whether it has findings now.
 */
bool notice_set(struct lock_holder **n, const struct xbd_conf *conf, const char *volume,
		const json_t *findings, const struct xbd_uuid *used);
/* The same for an export that waits to open its volume. why: NULL = that is no problem. */
bool notice_set_waiting(struct lock_holder **n, const struct xbd_conf *conf, const char *volume,
			const char *why, const struct xbd_uuid *used);

#endif
