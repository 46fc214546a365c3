/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Findings that one host makes and others read, in the texts of locks: an export's notice
 * (volume/notice.h), an agent's report (proto/members.md) and a notifier's problems. Pure.
 */
#ifndef XBD_HEALTH_RELAY_H
#define XBD_HEALTH_RELAY_H

#include "engine/health/diagnose.h"

#define NOTIFIER_LOCK_PREFIX "notifier-"
#define NOTICE_PREFIX	     "notice-"
#define NOTICE_USED	     "used"

/* Whether a finding about a daemon or its host is one that other hosts cannot make. */
bool finding_is_host_only(const struct finding *f);

/*
 * At most `max` of those, for a report or a notifier: one of each code first, and the most severe
 * first. A failed query counts from its second time in a row; *failed keeps that state between
 * calls, starts as NULL, and is the caller's to release.
 */
json_t *relay_encode(const struct findings *l, size_t max, json_t **failed);
/* Adds one of them, unless the list has it. */
void relay_decode(struct findings *l, const char *host, const json_t *finding);

/* The host that reads the locks. It skips its own, as it queries its daemons directly. */
struct relay_reader {
	const char *hostname; /* as in its notices */
	const char *name;     /* as in its notifier's problems */
	const char *run_dir;
	const char *volume; /* read only the notices of this one; NULL = all locks */
};

/* Adds the findings of all notices and notifiers. locks: from claims_load(). */
void diagnose_locks(struct findings *l, json_t *locks, const struct relay_reader *reader,
		    struct volume_views *volumes);

#endif
