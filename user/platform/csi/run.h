/* SPDX-License-Identifier: BSD-2-Clause */
/* Runs the host's programs, without a shell. An error's message is the program's error output. */
#ifndef XBD_CSI_RUN_H
#define XBD_CSI_RUN_H

#include <jansson.h>

#include "platform/csi/call.h"
#include "base/json_text.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define WORDS_MAX  20u

#define RUN_TIMEOUT_S	   120
#define RUN_LONG_TIMEOUT_S 3600 /* for work that depends on the size of a volume */

/*
 * Waits until few other calls create or delete volumes on this host. Hundreds at once would starve
 * each other until their locks in etcd expire. The slot is held until the call ends.
 */
int run_await_slot(struct call *c);

int run_program(struct call *c, int timeout_s, const char *const *words);
/* Runs "xbd --json WORDS". *result (optional) is what it printed, even if it failed, or NULL. */
int run_xbd(struct call *c, json_t **result, const char *const *words);

/* 0 and false if the key is missing. */
int64_t get_number(const json_t *object, const char *key);
bool get_flag(const json_t *object, const char *key);

#endif
