/* SPDX-License-Identifier: BSD-2-Clause */
/* An idle coordinator returns the memory that earlier requests have used (co_config.pages). */
#ifndef XBD_CO_MEMORY_H
#define XBD_CO_MEMORY_H

#include "engine/coordinator/state/state.h"

/* Each page of the range stays as it is, or becomes zero. */
static inline void co_discard(const struct co *co, void *at, size_t bytes)
{
	if (co->cfg.pages && bytes)
		co->cfg.pages->discard(at, bytes);
}

/* No operation or job is in use. */
void co_memory_release(struct co *co);

#endif
