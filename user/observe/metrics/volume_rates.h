/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The clients and request rates of all hosts' volumes. The metrics server has them for its page,
 * and keeps them in a file of run_dir for "xbd volume list".
 */
#ifndef XBD_METRICS_VOLUME_RATES_H
#define XBD_METRICS_VOLUME_RATES_H

#include <jansson.h>

/*
 * Takes the reference of `rates`, which may be NULL, and returns the next one: by volume,
 * {"clients", "iops"} as far as they are known. samples: "volumes" of page_query_load().
 */
json_t *volume_rates_update(json_t *rates, const json_t *samples);
/* NULL removes the file. A failure only leaves the rates unknown. */
void volume_rates_save(const char *run_dir, json_t *rates);
/* NULL = no metrics server runs here. */
json_t *volume_rates_load(const char *run_dir);

#endif
