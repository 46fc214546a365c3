/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/net/peer/frag_len.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "engine/core/codec.h"

bool frag_len_is_valid(uint32_t len)
{
	return xbd_frags_per_block(len) != 0;
}

void frag_rule_init(struct frag_rule *r, uint32_t fixed, uint32_t mtu)
{
	XBD_ASSERT(!fixed || frag_len_is_valid(fixed));
	r->fixed = fixed != 0;
	r->longest = XBD_FRAG_MAX;
	if (fixed)
		r->usual = fixed;
	else
		r->usual = mtu ? codec_frag_len(mtu) : XBD_FRAG_MIN;
}

uint32_t frag_len_for(const struct frag_rule *r, const struct peer *const *to, unsigned count)
{
	uint32_t len = XBD_FRAG_MAX;

	if (r->fixed)
		return r->usual;
	for (unsigned i = 0; i < count; i++) {
		uint32_t one = to[i]->frag_len ? to[i]->frag_len : r->usual;

		one = min_u64(one, r->longest);
		len = min_u64(one, len);
	}
	XBD_ASSERT(frag_len_is_valid(len));
	return len;
}
