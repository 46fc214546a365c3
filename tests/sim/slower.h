/* SPDX-License-Identifier: BSD-2-Clause */
/* A member that is slower than the others. That is no fault, so it lasts for the whole seed. */
#ifndef SIM_SLOWER_H
#define SIM_SLOWER_H

#include "sim.h"

/* For `--scenario slower`, and which hosts open without waiting for slow members. */
void slower_draw(struct options *o, uint64_t seed, enum scenario sc);
void slower_apply(struct sim *s);

#endif
