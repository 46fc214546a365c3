/* SPDX-License-Identifier: BSD-2-Clause */
/* A command keeps a volume open in the host's service. It repeats its pin, so no state is lost. */
#ifndef XBD_OPS_PIN_H
#define XBD_OPS_PIN_H

#include "control/cluster.h"

/*
 * Pins the volume in the host's service until a signal asks this process to stop, and reports as a
 * daemon does. It returns earlier if the service has another configuration file, has stopped, no
 * longer offers the volume, or cannot open it. False: that was so from the start.
 */
bool pin_keep(struct cluster *cl, const char *volume, bool stands_by);

#endif
