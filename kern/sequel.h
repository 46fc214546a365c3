/* SPDX-License-Identifier: GPL-2.0-only */
/*
 * The fragments of an operation mostly arrive back to back. XDP checks the first in full; those
 * that follow it with the same addresses and the same header get its verdict, and only the daemon
 * checks their tags. To forge one, a sender must have seen the first, and could replay that anyway.
 */
#ifndef XBD_KERN_SEQUEL_H
#define XBD_KERN_SEQUEL_H

#include "stores.h"

#define WORD_OF(field) (__builtin_offsetof(struct xbd_hdr, field) / 4)

/* What the next frame on this CPU has to be. */
struct sequel {
	union {
		struct xbd_hdr h;
		__u32 words[16];
	};
	struct xbd_frame f;
	__u32 linear_len;
	__u32 left; /* fragments; 0 = none is expected */
	__u32 number;
	int verdict;
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct sequel);
} sequels SEC(".maps");

static __always_inline void expect_sequel(struct sequel *s, const struct xdp_md *ctx,
					  const struct xbd_frame *f, const struct xbd_hdr *h,
					  __u32 number, int verdict)
{
	if (h->frag + 1 >= h->nfrag)
		return;
	s->h = *h;
	s->h.frag++;
	s->f = *f;
	s->linear_len = ctx->data_end - ctx->data;
	s->left = h->nfrag - s->h.frag;
	s->number = number;
	s->verdict = verdict;
}

/* Unrolled: a loop would cost twice as much. */
#define SAME_WORDS(a, b, from, to)                                                                 \
	({                                                                                         \
		__u32 differ = 0;                                                                  \
		_Pragma("unroll") for (__u32 i = (from); i < (to); i++) differ |=                  \
			((const __u32 *)(a))[i] ^ ((const __u32 *)(b))[i];                         \
		!differ;                                                                           \
	})

/* Is this the frame that is expected? Then the one after it is. */
static __always_inline bool take_sequel(struct sequel *s, const struct xdp_md *ctx)
{
	struct xbd_cursor c = {(void *)(long)ctx->data, (void *)(long)ctx->data_end};
	__u32 left = s->left;
	struct xbd_frame f;

	s->left = 0;
	if (!left || c.end - c.pos != s->linear_len || xbd_parse(&c, &f) != XBD_V_ACCEPTED ||
	    c.pos + sizeof(struct xbd_hdr) > c.end)
		return false;
	if (!SAME_WORDS(&f, &s->f, 0, sizeof(f) / 4) ||
	    !SAME_WORDS(c.pos, s->words, 0, WORD_OF(crc)) ||
	    !SAME_WORDS(c.pos, s->words, WORD_OF(crc) + 1, WORD_OF(tag)))
		return false;
	s->h.frag++;
	s->left = left - 1;
	return true;
}

#endif
