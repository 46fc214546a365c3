/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What `xbd host apply` remembers, in one file beside the settings that it writes. JSON:
 *
 *   boot     of the machine: what cards did before is of no use after the next one
 *   cards    {NAME: what it did before}, see struct steer_before
 *   refused  {NAME: {steps, kernel, nic, why}}: the kinds of step that its driver has refused,
 *            valid while `kernel` and `nic` are the same. `why` only if it takes no rules at all.
 *   files    {PATH: its text before, null = there was none}
 *   stores   {NAME: {store, place}}: which disk a store was on, to find it, and to know a
 *            replaced one
 */
#ifndef XBD_HOST_RECORD_H
#define XBD_HOST_RECORD_H

#include <jansson.h>

#include "ops/host/steer.h"

#define RECORD_FILE "applied.json"

/* The record of a folder; an empty one if there is none. NULL: it cannot be used, `why` says why.
 */
json_t *record_load(const char *dir, char *why, size_t why_size);
/* 0 or negative errno. */
[[nodiscard]] int record_save(const char *dir, const json_t *record);
int record_remove(const char *dir);
/* Fails if `dir` cannot hold files. Privileges are not checked, so any user can make a dry run. */
int record_check_dir(const char *dir, char *why, size_t why_size);

/* False = the card was not changed, or is another one since. */
bool record_get_card(const json_t *record, const char *card, struct steer_before *out);
void record_put_card(json_t *record, const struct steer_before *before);

/*
 * Fills in name, store and place of the nodes that still have settings in `dir`, at most
 * SERVER_SEATS_MAX. Returns their number.
 */
size_t record_list_nodes(const json_t *record, const char *dir, struct server_seat *out);

struct record_refusal {
	uint32_t steps; /* STEER_BIT() of each kind; with STEER_ADD the NIC gets no rules ... */
	char why[128];	/* ... for this reason */
};

/* Empty once the NIC, its driver, firmware or queues, the kernel or `stores` have changed. */
struct record_refusal record_get_refusal(const json_t *record, const char *card, uint32_t stores);
/* stores: from steer_sum_stores(). */
void record_put_refusal(json_t *record, const char *card, uint32_t stores,
			const struct record_refusal *r);

/* The object of that name in the record, which is made if it is missing. */
json_t *record_part(json_t *record, const char *name);

#endif
