/* SPDX-License-Identifier: BSD-2-Clause */
/* An idle coordinator returns the memory that earlier requests have used (co_config.pages). */
#ifndef XBD_CO_MEMORY_H
#define XBD_CO_MEMORY_H

#include "engine/coordinator/state/state.h"

/* No operation or job is in use. */
void co_memory_release(struct co *co);

#endif
