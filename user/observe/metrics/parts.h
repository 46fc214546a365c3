/* SPDX-License-Identifier: BSD-2-Clause */
/* The parts of metrics_print(); `daemons` as there. */
#ifndef XBD_METRICS_PARTS_H
#define XBD_METRICS_PARTS_H

#include "observe/survey/survey.h"
#include "observe/metrics/family.h"

/* volume="NAME" or node="NAME", valid until the end of the block. */
#define DAEMON_LABELS(r) labels_of_daemon(&(struct labels){""}, r)
const struct labels *labels_of_daemon(struct labels *l, const struct report *r);

void metrics_print_counters(FILE *f, const struct reports *daemons);
void metrics_print_latency(FILE *f, const struct reports *daemons);
void metrics_print_state(FILE *f, const struct survey *s, const json_t *findings);
void metrics_print_cluster(FILE *f, const json_t *status);
void metrics_print_hosts(FILE *f, const json_t *hosts);

/* One sample for each health state. */
void metrics_sample_health(struct family *m, const struct labels *l, enum health health);
/* No sample unless the value is a number or a boolean. */
void metrics_sample_json(struct family *m, const struct labels *l, const json_t *value);

#endif
