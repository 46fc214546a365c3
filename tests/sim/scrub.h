/* SPDX-License-Identifier: BSD-2-Clause */
/* Stores that lose content without an error, and the reports of owners about that. */
#ifndef SIM_SCRUB_H
#define SIM_SCRUB_H

#include "sim.h"

/* Called every `ns`. */
void scrubs_tick(struct sim *s, uint64_t ns);
/* Fails the run if an owner blames a store, or reports a loss, without a cause. */
void scrubs_check_event(struct host *owner, enum co_event what, uint8_t slot);
/* Once all has converged, one store reverts blocks. NULL = that is over, or not wanted. */
const char *scrubs_continue(struct host *owner);

void play_scrub(struct play *p);
void play_revert(struct play *p);
void play_tear(struct play *p);
void play_forge(struct play *p);
void play_expect_loss(struct play *p);
void play_check_loss(struct play *p);
void play_check_idle(struct play *p);

#endif
