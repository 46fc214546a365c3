/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What `xbd host apply` remembers, in one file beside the settings that it writes. JSON:
 *
 *   boot     of the machine: what cards did before is of no use after the next one
 *   cards    {NAME: what it did before}, see struct steer_before
 *   refused  {NAME: {why, kernel}}: its driver took no rule; tried again with another kernel
 *   files    {PATH: its text before, null = there was none}
 *   stores   {NAME: {store, place}}: which disk a store was on, to know a replaced one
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
int record_save(const char *dir, const json_t *record);
int record_remove(const char *dir);
/* Fails if `dir` cannot hold files. Privileges are not checked, so any user can make a dry run. */
int record_check_dir(const char *dir, char *why, size_t why_size);

/* False = the card was not changed, or is another one since. */
bool record_get_card(const json_t *record, const char *card, struct steer_before *out);
void record_put_card(json_t *record, const struct steer_before *before);

/* Why the driver of a card refused rules, under this kernel; NULL = it did not. */
const char *record_refusal(const json_t *record, const char *card);
void record_refuse(json_t *record, const char *card, const char *why);

/* The object of that name in the record, which is made if it is missing. */
json_t *record_part(json_t *record, const char *name);

#endif
