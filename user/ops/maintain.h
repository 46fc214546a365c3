/* SPDX-License-Identifier: BSD-2-Clause */
/* A process that owns a volume without clients, for the requests on its control socket. */
#ifndef XBD_OPS_MAINTAIN_H
#define XBD_OPS_MAINTAIN_H

#include "volume/volume.h"

/* Until SIGTERM or SIGINT, or until another owner has fenced it. An error is logged. */
int maintain_volume(const struct volume_config *config);

#endif
