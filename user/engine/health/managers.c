/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/health/managers.h"

#include <string.h>

#include "engine/health/relay.h"

static bool has_manager(const json_t *locks)
{
	return json_object_get(locks, "manager");
}

static bool has_notifier(json_t *locks)
{
	const char *name;
	json_t *text;

	json_object_foreach(locks, name, text)
	{
		if (!strncmp(name, NOTIFIER_LOCK_PREFIX, strlen(NOTIFIER_LOCK_PREFIX)))
			return true;
	}
	return false;
}

static void track_gap(int64_t *since_ms, bool is_missing, int64_t now_ms)
{
	if (!is_missing)
		*since_ms = 0;
	else if (!*since_ms)
		*since_ms = now_ms;
}

void managers_observe(struct manager_gaps *g, json_t *locks, int64_t now_ms)
{
	track_gap(&g->manager_ms, locks && !has_manager(locks), now_ms);
	track_gap(&g->notifier_ms, locks && !has_notifier(locks), now_ms);
}

void managers_report(const struct manager_gaps *g, json_t *report, int64_t now_ms)
{
	json_auto_t *missing = json_object();

	if (g->manager_ms && now_ms - g->manager_ms >= MANAGERS_GAP_MS)
		json_object_set_new(missing, "manager", json_true());
	if (g->notifier_ms && now_ms - g->notifier_ms >= MANAGERS_GAP_MS)
		json_object_set_new(missing, "notifier", json_true());
	if (json_object_size(missing))
		json_object_set(report, "missing", missing);
}

static bool is_reported(const struct host_views *hosts, const char *role)
{
	FOR_EACH (h, *hosts)
		if (json_object_get(json_object_get(h->report, "missing"), role))
			return true;
	return false;
}

void diagnose_managers(struct findings *l, const struct host_views *hosts, json_t *locks)
{
	findings_about(l, "cluster", "manager", HEALTH_GOOD);
	if (!has_manager(locks) && is_reported(hosts, "manager"))
		FINDINGS_ADD(l, MANAGER_MISSING, .n = NUMBER(MANAGERS_GAP_MS / 1000));
	if (!has_notifier(locks) && is_reported(hosts, "notifier"))
		FINDINGS_ADD(l, NOTIFIER_MISSING, .n = NUMBER(MANAGERS_GAP_MS / 1000));
}
