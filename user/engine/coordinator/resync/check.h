/* SPDX-License-Identifier: BSD-2-Clause */
/* A job of the scrub: it marks a region dirty on synced replicas that differ from the others. */
#ifndef XBD_CO_CHECK_H
#define XBD_CO_CHECK_H

#include "engine/coordinator/state/state.h"

void co_check_begin(struct co_shard *sh, struct co_job *j);
/* A store's reply asks for this pause before the next check. */
void co_check_pause(struct co *co, uint64_t ns);
/* All lists have arrived. */
void co_check_judge(struct co_shard *sh, struct co_job *j);
void co_check_end(struct co *co, const struct co_job *j);

#endif
