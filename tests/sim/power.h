/* SPDX-License-Identifier: BSD-2-Clause */
/* Power cuts in which a disk that ignores flushes loses its last writes, and a server boots late.
 */
#ifndef SIM_POWER_H
#define SIM_POWER_H

#include "mstore.h"

void power_draw(struct options *o, uint64_t seed);
/* From now on one disk only caches its writes. An EV_HEAL with `arg` leads to power_cut(). */
void power_begin(struct sim *s, uint32_t arg);
/* durable: the disk of h, as power_begin() has found it. */
void power_cut(struct host *h, struct mdisk *durable);

#endif
