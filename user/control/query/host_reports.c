/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/query/host_reports.h"

#include <inttypes.h>

#include "base/json_text.h"
#include "control/claim.h"
#include "control/meta/lock.h"

#define ID_LEN	   32u
#define SERIAL_LEN 16u

/* All keys start alike. */
const char *host_report_id(const json_t *host)
{
	const char *key = get_text(host, "key");

	return strlen(key) > ID_LEN ? key + strlen(key) - ID_LEN : key;
}

bool host_has_reported(const json_t *host)
{
	return *get_text(host, "reports") &&
	       !strcmp(get_text(host, "reports"), host_report_id(host));
}

void host_report_name_lock(const json_t *host, uint64_t serial, char name[HOST_REPORT_LOCK_MAX])
{
	snprintf(name, HOST_REPORT_LOCK_MAX, "host-%s-%016" PRIx64, host_report_id(host), serial);
}

json_t *host_report_find(json_t *locks, const json_t *host)
{
	char first[HOST_REPORT_LOCK_MAX];
	const char *name, *newest = first;
	json_t *text;

	host_report_name_lock(host, 0, first);
	json_object_foreach(locks, name, text)
	{
		if (!strncmp(name, first, strlen(first) - SERIAL_LEN) && strcmp(name, newest) > 0)
			newest = name;
	}
	return json_object_get(locks, newest);
}

/* Disks that work go first. False = nothing is left to drop. */
static bool drop_disk(json_t *disks)
{
	size_t n = json_array_size(disks);

	for (size_t i = n; i--;)
		if (!strcmp(get_text(json_array_get(disks, i), "state"), "running"))
			return !json_array_remove(disks, i);
	return n && !json_array_remove(disks, n - 1);
}

static bool drop_part(json_t *report)
{
	json_t *findings = json_object_get(report, "findings");

	if (!json_object_del(report, "keyless"))
		return true;
	if (json_array_size(findings) > 1)
		return !json_array_remove(findings, json_array_size(findings) - 1);
	if (strlen(get_text(report, "standbys")) + strlen(get_text(report, "exports")) <=
		    META_LOCK_TEXT_MAX / 4 * 3 &&
	    drop_disk(json_object_get(report, "disks")))
		return true;
	/* A part of these would pass for all. */
	return !(json_object_del(report, "standbys") & json_object_del(report, "exports") &
		 json_object_del(report, "unserved"));
}

char *host_report_format(const json_t *report)
{
	json_auto_t *copy = json_deep_copy(report);

	while (json_dumpb(copy, NULL, 0, JSON_COMPACT) >= META_LOCK_TEXT_MAX && drop_part(copy))
		;
	return json_dumps(copy, JSON_COMPACT);
}

static json_t *copy_without_figures(const json_t *report)
{
	json_t *copy = json_deep_copy(report), *findings = json_object_get(copy, "findings");
	json_int_t room = json_integer_value(json_object_get(report, "free"));

	json_object_set_new(copy, "free", json_boolean(room < HOST_FREE_MIN));
	for (size_t i = 0; i < json_array_size(findings); i++)
		json_object_del(json_array_get(findings, i), "cause");
	return copy;
}

bool host_report_is_news(const json_t *old, const json_t *report, int64_t age_ms)
{
	json_auto_t *a = copy_without_figures(old), *b = copy_without_figures(report);

	return !json_equal(a, b) || (age_ms >= HOST_REPORT_REFRESH_MS && !json_equal(old, report));
}

/* The roster comes first: an agent publishes its first report before it notes that there. */
int host_views_load(struct cluster *cl, struct cluster_hosts *roster, struct host_views *out)
{
	json_auto_t *locks = NULL;
	int err = cluster_hosts_load(cl, roster);

	if (err || !roster->n || (err = claims_load(cl, &locks)))
		return err;
	out->sources = json_pack("[O, O]", roster->roster, locks);
	out->at = calloc(roster->n, sizeof(*out->at));
	if (!out->sources || !out->at)
		return cluster_fail_memory(cl);
	FOR_EACH (h, *roster)
		out->at[out->n++] =
			(struct host_view){.name = h->name,
					   .address = h->address,
					   .rack = h->rack,
					   .zone = h->zone,
					   .role = h->role,
					   .report = host_report_find(locks, h->record),
					   .has_reported = host_has_reported(h->record)};
	FOR_EACH (h, *out)
		h->is_report_invalid = h->report && !*get_text(h->report, "version");
	return 0;
}
