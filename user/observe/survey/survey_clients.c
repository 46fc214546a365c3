/* SPDX-License-Identifier: BSD-2-Clause */
/* The clients outside the cluster, and their paths. */
#include "control/query/clients.h"
#include "control/query/portals.h"
#include "engine/health/clients.h"
#include "observe/survey/survey.h"

void survey_clients(struct survey *s, const struct cluster_view *w)
{
	const struct meta_volumes volumes = {w->volumes, w->nvolumes};
	json_auto_t *portals = portals_select(w->claims);
	AUTO(meta_clients) all = {0};
	size_t first;

	if (survey_check(s, clients_load(s->cl, &all), "the clients"))
		return;
	first = s->findings.n;
	s->clients = clients_describe(all.record, &volumes, portals);
	diagnose_clients(&s->findings, s->clients, &s->volumes);
	for (size_t i = first; i < s->findings.n; i++)
		s->findings.at[i].is_cluster_wide = true;
}
