/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef XBD_CO_DISCARD_H
#define XBD_CO_DISCARD_H

#include "engine/coordinator/state/state.h"

/* Each page of the range stays as it is, or becomes zero. */
static inline void co_discard(const struct co *co, void *at, size_t bytes)
{
	if (co->cfg.pages && bytes)
		co->cfg.pages->discard(at, bytes);
}

#endif
