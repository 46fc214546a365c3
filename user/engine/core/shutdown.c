/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/core/shutdown.h"

#include <stdlib.h>

#include "base/minmax.h"

/* A host has up to two entries: its use of the nodes, and its last notice. */
static struct shutdown_peer *get_peer(struct shutdown_wait *w, const struct host_report *r)
{
	for (struct shutdown_peer *p = w->at; p && p < w->at + w->n; p++)
		if (!strcmp(p->report.address, r->address) && !strcmp(p->report.name, r->name) &&
		    host_is_notice(p->report.state) == host_is_notice(r->state))
			return p;
	w->at = realloc(w->at, (w->n + 1) * sizeof(*w->at));
	XBD_ASSERT(w->at);
	w->at[w->n] = (struct shutdown_peer){0};
	return &w->at[w->n++];
}

/* The sender of an older notice is off, or has booted again. */
static bool is_current(const struct host_report *r, uint64_t age_max_ns)
{
	return r->age_ns < (r->state == HOST_RELEASED ? age_max_ns + 2 * SHUTDOWN_NOTICE_NS
						      : SHUTDOWN_SILENT_NS);
}

static void take_report(struct shutdown_wait *w, uint64_t now, const struct host_report *r)
{
	uint64_t heard_at = now;
	struct shutdown_peer *p;

	if (host_is_notice(r->state)) {
		if (!is_current(r, now - w->began_at))
			return;
		heard_at -= min_u64(r->age_ns, now);
	}
	p = get_peer(w, r);
	if (heard_at < p->heard_at) /* this node has missed the last notice */
		return;
	p->report = *r;
	p->heard_at = heard_at;
}

/* address: NULL = any. */
static bool has_entry(const struct shutdown_wait *w, const char *address, bool is_notice)
{
	for (struct shutdown_peer *p = w->at; p && p < w->at + w->n; p++)
		if (host_is_notice(p->report.state) == is_notice &&
		    (!address || !strcmp(p->report.address, address)))
			return true;
	return false;
}

static enum shutdown_verdict judge_peer(const struct shutdown_wait *w, uint64_t now,
					const struct shutdown_peer *p, uint64_t grace_until)
{
	const struct host_report *r = &p->report;

	if (r->state == HOST_USES_NODE) {
		if (p->heard_at < now || now >= grace_until || has_entry(w, r->address, true))
			return SHUTDOWN_FREE;
		return SHUTDOWN_AWAITS_NOTICE;
	}
	if (r->state == HOST_RELEASED || now - p->heard_at >= SHUTDOWN_SILENT_NS)
		return SHUTDOWN_FREE;
	/* An export may need nodes that it has not used yet: as a standby, or for a clone's base.
	 */
	if (r->state == HOST_STOPPING && !has_entry(w, r->address, false))
		return SHUTDOWN_FREE;
	return now - w->began_at < w->timeout_ns ? SHUTDOWN_AWAITS_CLIENTS : SHUTDOWN_EXPIRED;
}

enum shutdown_verdict shutdown_wait_step(struct shutdown_wait *w, uint64_t now,
					 const struct host_report *reports, size_t n)
{
	enum shutdown_verdict verdict = SHUTDOWN_FREE;
	uint64_t grace_ns;

	XBD_ASSERT(now >= w->began_at);
	for (size_t i = 0; i < n; i++)
		take_report(w, now, &reports[i]);
	grace_ns = has_entry(w, NULL, true) ? SHUTDOWN_JOINT_GRACE_NS : SHUTDOWN_GRACE_NS;
	w->until = w->began_at + min_u64(grace_ns, w->timeout_ns);
	for (struct shutdown_peer *p = w->at; p && p < w->at + w->n; p++) {
		p->verdict = judge_peer(w, now, p, w->until);
		if (p->verdict > verdict)
			verdict = p->verdict;
	}
	if (verdict == SHUTDOWN_AWAITS_CLIENTS)
		w->until = w->began_at + w->timeout_ns;
	return verdict;
}

void shutdown_wait_free(struct shutdown_wait *w)
{
	free(w->at);
	w->at = NULL;
	w->n = 0;
}
