/* SPDX-License-Identifier: BSD-2-Clause */
/* What port.c uses of trial.c. */
#ifndef XBD_NET_TRIAL_PRIVATE_H
#define XBD_NET_TRIAL_PRIVATE_H

#include "sys/net/trial/trial.h"

#define PINGS 32u /* of each length, direction and queue */

bool tally_is_clean(const struct tally *t);
/* On a new source port; -1 = failed. */
int trial_open_socket(const struct trial *t);
uint64_t trial_measure_cpu(struct trial *t);
/* Does the path still work without AF_XDP? */
bool trial_is_path_clean(struct trial *t);

#endif
