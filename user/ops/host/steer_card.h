/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Runs the steps of steer.h on one NIC. A step that the driver refuses, with any error, is reported
 * once and recorded (record.h), and later runs skip it. Rules work without the RSS table; if the
 * rules are refused, the NIC is put back as it was.
 */
#ifndef XBD_HOST_STEER_CARD_H
#define XBD_HOST_STEER_CARD_H

#include "ops/host/apply.h"

/* card: its index in the plan, which is outdated after a refusal. 0 or a negative error. */
int steer_card(struct apply *a, size_t card);
/* On request, so it tries each step, and a refusal is an error. */
int steer_card_undo(struct apply *a, const struct steer_before *before);
/* Reports what steer_card() would change. */
void steer_card_check(struct apply *a, size_t card);

#endif
