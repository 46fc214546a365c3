/* SPDX-License-Identifier: BSD-2-Clause */
#include "metrics/metrics.h"

#include <errno.h>

#include "cluster/daemons.h"
#include "metrics/parts.h"

void metrics_print(FILE *f, const struct reports *daemons)
{
	struct family m;

	family_begin(&m, f, "gauge", "daemons", "daemons of this host that have a control socket");
	family_sample(&m, "", &(struct labels){""}, (double)daemons->n);
	metrics_print_state(f, daemons);
	metrics_print_latency(f, daemons);
	metrics_print_counters(f, daemons);
}

int metrics_collect(FILE *f, const char *run_dir, const char *config)
{
	static const char *const cmds[] = {"status", "stats"};
	struct reports daemons;
	int err = daemons_query_all(&daemons, run_dir, NULL, cmds, 2, METRICS_ASK_MS);

	err = err == -EACCES || daemons_are_denied(&daemons) ? -EACCES : 0;
	daemons_find_absent(&daemons, config);
	if (!err)
		metrics_print(f, &daemons);
	reports_free(&daemons);
	return err;
}
