/* SPDX-License-Identifier: BSD-2-Clause */
/* Whether a stream fits the volume that is to receive it. */
#ifndef XBD_STREAM_ADMIT_H
#define XBD_STREAM_ADMIT_H

#include "stream/target.h"

/* Changes nothing. An error names the cause and the remedy. */
int admit_stream(struct target *t, const struct xbd_stream_header *h);

#endif
