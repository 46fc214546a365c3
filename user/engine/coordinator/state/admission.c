/* SPDX-License-Identifier: BSD-2-Clause */
#include "engine/coordinator/state/admission.h"

#include "engine/coordinator/state/effects.h"

void co_admission_add(struct co_shard *sh, uint8_t slots)
{
	XBD_ASSERT(slots);
	sh->admission.wanted |= slots;
	if (sh->co->now >= sh->admission.retry_at || !XBD_RULE(W4_BACKOFF))
		co_want_new_epoch(sh);
}

void co_admission_omit(struct co_shard *sh, uint8_t slots)
{
	XBD_ASSERT(slots);
	FOR_BITS (i, slots)
		sh->admission.too_slow |= sh->replica[i].link.alive ? bit8(i) : 0;
	co_want_new_epoch(sh);
}
