/* SPDX-License-Identifier: BSD-2-Clause */
/* Requests for a record that counts other stores. recovery/await.c carries them out. */
#ifndef XBD_CO_ADMISSION_H
#define XBD_CO_ADMISSION_H

#include "engine/coordinator/state/state.h"

/* Requests an epoch whose record counts these stores. That is delayed if the last one failed to. */
void co_admission_add(struct co_shard *sh, uint8_t slots);
/* Requests an epoch whose record omits these stores, even if they are alive. */
void co_admission_omit(struct co_shard *sh, uint8_t slots);

#endif
