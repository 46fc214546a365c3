/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/metrics.h"

#include <errno.h>

#include "control/query/daemons.h"
#include "observe/metrics/parts.h"

int metrics_query_daemons(struct survey *s)
{
	static const char *const cmds[] = {"status", "stats"};
	int err =
		daemons_query_all(&s->daemons, s->cl->conf->run_dir, NULL, cmds, 2, METRICS_ASK_MS);

	if (err == -EACCES || daemons_are_denied(&s->daemons))
		return -EACCES;
	survey_check_run_dir(s, err);
	return 0;
}

void metrics_print(FILE *f, const struct survey *s, const json_t *status)
{
	const struct reports *daemons = &s->daemons;
	struct family m;

	family_begin(&m, f, "gauge", "daemons", "daemons of this host that have a control socket");
	family_sample(&m, "", &(struct labels){""}, (double)daemons->n);
	metrics_print_state(f, s, json_object_get(status, "warnings"));
	metrics_print_cluster(f, status);
	metrics_print_hosts(f, json_object_get(status, "hosts"));
	metrics_print_latency(f, daemons);
	metrics_print_counters(f, daemons);
}

void metrics_print_copy(FILE *f, struct survey *s, const struct status_copy *copy)
{
	json_auto_t *local = NULL;
	struct family m;

	if (copy->error)
		FINDINGS_ADD(survey_about_host(s), CHECK_FAILED, .other = "the cluster",
			     .reason = copy->error);
	if (copy->error || !copy->status)
		local = json_pack("{s:s*, s:o}", "health",
				  copy->error ? health_words[HEALTH_UNKNOWN] : NULL, "warnings",
				  findings_json(&s->findings));
	metrics_print(f, s, local ?: copy->status);
	family_begin(
		&m, f, "gauge", "status_age_seconds",
		"age of the status from which the findings and the cluster's metrics are taken");
	if (!local)
		family_sample(&m, "", &(struct labels){""}, (double)copy->age_ms * 1e-3);
}
