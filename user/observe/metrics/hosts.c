/* SPDX-License-Identifier: BSD-2-Clause */
/* Metrics of the hosts of a managed cluster. Every host reports all of them. */
#include <string.h>

#include "base/json_items.h"
#include "base/json_text.h"
#include "observe/metrics/parts.h"

/* The samples of one family for one host, which is an element of hosts_json(). */
#define SAMPLES(name) static void name(struct family *m, struct labels *l, const json_t *h)

SAMPLES(up)
{
	const char *state = get_text(h, "state");

	if (strcmp(state, host_state_words[HOST_UNKNOWN]))
		family_sample(m, "", l, !strcmp(state, host_state_words[HOST_UP]));
}

SAMPLES(info)
{
	static const char *const keys[] = {"address", "rack",	      "zone", "role",
					   "version", "etcd_version", NULL};

	for (const char *const *key = keys; *key; key++)
		labels_add(l, l, *key, get_text(h, *key));
	family_sample(m, "", l, 1);
}

SAMPLES(problem)
{
	if (*get_text(h, "version")) /* it has a report */
		family_sample(m, "", l, *get_text(h, "problem") != 0);
}

SAMPLES(free_bytes)
{
	metrics_sample_json(m, l, json_object_get(h, "free"));
}

SAMPLES(standbys)
{
	metrics_sample_json(m, l, json_object_get(h, "standby_count"));
}

SAMPLES(disks)
{
	struct labels more;

	FOR_ITEMS (disk, json_object_get(h, "disks")) {
		labels_add(&more, l, "node", get_text(disk, "node"));
		labels_add(&more, &more, "serial", get_text(disk, "serial"));
		labels_add(&more, &more, "path", get_text(disk, "path"));
		family_sample(m, "", &more, !strcmp(get_text(disk, "state"), "dead"));
	}
}

void metrics_print_hosts(FILE *f, const json_t *hosts)
{
	static const struct {
		const char *name, *help;
		void (*print)(struct family *m, struct labels *l, const json_t *h);
	} families[] = {
		{"host_up", "1: the host is up; 0: it is down; absent if that is not known", up},
		{"host_info", "1; the host's record and versions", info},
		{"host_agent_problem", "1: a step of the host's agent keeps failing", problem},
		{"host_free_bytes", "free space below /var/lib, up to 10 minutes ago", free_bytes},
		{"host_standbys", "standbys that run on the host", standbys},
		{"host_disk_dead", "1: the disk is dead, or was when its daemon started", disks},
	};
	struct labels l;
	struct family m;

	for (size_t i = 0; i < sizeof(families) / sizeof(*families); i++) {
		family_begin(&m, f, "gauge", families[i].name, families[i].help);
		FOR_ITEMS (h, hosts) {
			labels_add(&l, NULL, "host", get_text(h, "name"));
			families[i].print(&m, &l, h);
		}
	}
}
