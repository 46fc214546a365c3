/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/*
 * Acknowledgement aggregation. The coordinator publishes each write in a table that it shares with
 * a BPF program. The program records the acknowledgements that arrive there, and wakes the process
 * only for those that it must know at once: the one that completes a quorum, and everything
 * unusual. The process can read the table at any time, so no acknowledgement is lost if a packet
 * that was passed on gets lost. The process records those that bypass the program. Plain C for both
 * sides, and for the simulator.
 *
 * Each slot of the table has a word of 64 bits: a mask of 16 bits says which replicas have
 * acknowledged; a generation of 48 bits, which never repeats, says which use of the slot this is.
 * In an odd generation the slot is open; in an even one it is closed: free, or being written.
 *
 * To record an acknowledgement, the program reads the word, compares the full id of the operation,
 * and changes the word only if it is still the same. So an acknowledgement can never be recorded
 * for the slot's next operation.
 */
#ifndef XBD_ACKAGG_H
#define XBD_ACKAGG_H

#include "check.h"

#define XBD_ACKAGG_SLOTS      16384u /* a power of two */
#define XBD_ACKAGG_GEN_SHIFT  16
#define XBD_ACKAGG_VOTE_SHIFT 8 /* mask: low byte = has acknowledged, high byte = as a voter */

struct xbd_ackagg_op {
	__u64 word;		     /*  0 generation << 16 | mask */
	__u64 ver;		     /*  8 full id of the operation: epoch and sequence ... */
	__u32 shard;		     /* 16 ... of this shard */
	__u32 block;		     /* 20 */
	__u16 count;		     /* 24 */
	__u8 need;		     /* 26 votes that complete it */
	__u8 voters;		     /* 27 replica slots whose votes count */
	__u8 node[XBD_REPLICAS_MAX]; /* 28 number of the sender by replica slot */
	__u8 urgent;  /* 33 replica slots whose acknowledgements must all be passed on at once */
	__u8 pad[30]; /* 34 one slot per cache line */
};

/* What becomes of an acknowledgement. X(name, is passed on to the process, text) */
#define XBD_ACKAGG_RESULTS(X)                                                                      \
	X(NOTED, 0, "ACKs aggregated without waking the process")                                  \
	X(COMPLETES, 1, "ACKs that completed a quorum")                                            \
	X(URGENT, 1, "ACKs that open the send window for queued writes")                           \
	X(AGAIN, 1, "duplicate ACKs, caused by retransmission")                                    \
	X(UNKNOWN, 1, "ACKs of operations that are not in the table")                              \
	X(UNCLEAN, 1, "ACKs that report an error or missing fragments")

/*
 * The node behind an address. Of each sender, one packet in 2^24 ns (17 ms) is passed on as a
 * sample: from it the process learns round-trip time and window, and that the node is alive. A
 * packet with a single acknowledgement is a sample only for every 16th write: at a low rate, each
 * would be one.
 */
struct xbd_ackagg_sender {
	__u32 node;
	__u32 sampled; /* when, in units of 2^24 ns */
};
#define XBD_ACKAGG_SAMPLE_SHIFT 24
#define XBD_ACKAGG_SAMPLE_EVERY 16u

enum xbd_ackagg_result {
#define X(name, up, text) XBD_ACKAGG_##name,
	XBD_ACKAGG_RESULTS(X)
#undef X
		XBD_ACKAGG_END
};

/* The map of these counters continues with ACK packets from other hosts. */
enum { XBD_ACKAGG_PASSED, XBD_ACKAGG_CONSUMED, XBD_ACKAGG_PACKETS };

/* The slot of an operation, if it is in the table. */
XBD_INLINE __u32 xbd_ackagg_index(__u32 shard, __u64 ver)
{
	return ((__u32)ver + shard * 2654435761u) & (XBD_ACKAGG_SLOTS - 1);
}

XBD_INLINE int xbd_ackagg_is_open(__u64 word)
{
	return (int)(word >> XBD_ACKAGG_GEN_SHIFT & 1);
}

XBD_INLINE __u32 xbd_ackagg_count_bits(__u32 x)
{
	x = (x & 0x55) + (x >> 1 & 0x55);
	x = (x & 0x33) + (x >> 2 & 0x33);
	return (x & 0x0f) + (x >> 4 & 0x0f);
}

XBD_INLINE int xbd_ackagg_is_complete(const struct xbd_ackagg_op *op, __u64 word)
{
	return xbd_ackagg_count_bits((__u32)(word >> XBD_ACKAGG_VOTE_SHIFT) & op->voters) >=
	       op->need;
}

/* The sender's bits in the mask, 0 if this is not its slot of the shard. */
XBD_INLINE __u64 xbd_ackagg_sender_bits(const struct xbd_ackagg_op *op, __u32 node, __u32 slot,
					__u8 flags)
{
	__u64 bit = 0;

	for (__u32 i = 0; i < XBD_REPLICAS_MAX; i++)
		if (op->node[i] == node && i == slot)
			bit = 1ull << i;
	return flags & XBD_F_VOTER ? bit | bit << XBD_ACKAGG_VOTE_SHIFT : bit;
}

/*
 * One acknowledgement, from the sender `node` as replica `slot`, of an operation of `shard`, for
 * the entry at its index. If other processors change the word meanwhile it tries again, four times;
 * after that the acknowledgement is passed on, which is always right.
 */
XBD_INLINE int xbd_ackagg_record(struct xbd_ackagg_op *op, __u32 shard, __u32 node, __u32 slot,
				 const struct xbd_ack *a)
{
	if (a->status != XBD_S_OK)
		return XBD_ACKAGG_UNCLEAN;
	for (int i = 0; i < 4; i++) {
		/* an atomic operation, for its barrier: the slot is read after its word */
		__u64 word = __sync_fetch_and_add(&op->word, 0), bits, next;

		if (!xbd_ackagg_is_open(word) || op->ver != a->ver || op->shard != shard ||
		    op->block != a->block || op->count != a->count)
			return XBD_ACKAGG_UNKNOWN;
		bits = xbd_ackagg_sender_bits(op, node, slot, a->flags);
		if (!bits)
			return XBD_ACKAGG_UNKNOWN;
		next = word | bits;
		if (next == word)
			return XBD_ACKAGG_AGAIN;
		if (__sync_val_compare_and_swap(&op->word, word, next) != word)
			continue;
		if (xbd_ackagg_is_complete(op, next) && !xbd_ackagg_is_complete(op, word))
			return XBD_ACKAGG_COMPLETES;
		return op->urgent & bits ? XBD_ACKAGG_URGENT : XBD_ACKAGG_NOTED;
	}
	return XBD_ACKAGG_UNKNOWN;
}

/* The acknowledgement in the header of an ACK. */
XBD_INLINE struct xbd_ack xbd_ackagg_first_ack(const struct xbd_hdr *h)
{
	struct xbd_ack a = {.ver = h->ver,
			    .block = h->block,
			    .count = h->count,
			    .flags = h->flags,
			    .status = XBD_STATUS(h->stamp)};

	return a;
}

XBD_INLINE int xbd_ackagg_passes_up(int result)
{
	return result != XBD_ACKAGG_NOTED;
}

XBD_INLINE int xbd_ackagg_may_be_sample(const struct xbd_hdr *h)
{
	return h->len || h->ver % XBD_ACKAGG_SAMPLE_EVERY == 0;
}

XBD_INLINE int xbd_ackagg_take_sample(struct xbd_ackagg_sender *s, __u64 now_ns)
{
	__u32 now = (__u32)(now_ns >> XBD_ACKAGG_SAMPLE_SHIFT);

	if ((__s32)(now - s->sampled) <= 0)
		return 0;
	s->sampled = now;
	return 1;
}

#ifndef __bpf__
/*
 * A whole ACK that passed all checks; len: bytes of its body. 0 = all of it is recorded, and the
 * process need not see it. The BPF program does the same steps.
 */
XBD_INLINE int xbd_ackagg_record_packet(struct xbd_ackagg_op *table, struct xbd_ackagg_sender *from,
					const struct xbd_hdr *h, const void *body, __u32 len,
					__u64 now_ns)
{
	struct xbd_ack a = xbd_ackagg_first_ack(h);
	int up = xbd_ackagg_may_be_sample(h) && xbd_ackagg_take_sample(from, now_ns);

	if (h->flags & XBD_F_PARTIAL)
		return 1;
	for (__u32 at = 0;; at += sizeof(a)) {
		up |= xbd_ackagg_passes_up(
			xbd_ackagg_record(&table[xbd_ackagg_index(h->shard, a.ver)], h->shard,
					  from->node, h->sender, &a));
		if (at + sizeof(a) > len)
			return up;
		__builtin_memcpy(&a, (const __u8 *)body + at, sizeof(a));
	}
}
#endif

/*
 * The coordinator's side; one thread. A slot is closed before it is written and opened again
 * afterwards; meanwhile nothing is recorded in it.
 */
XBD_INLINE void xbd_ackagg_open_slot(struct xbd_ackagg_op *slot)
{
	__u64 gen = (slot->word >> XBD_ACKAGG_GEN_SHIFT) + 1;

	__atomic_store_n(&slot->word, gen << XBD_ACKAGG_GEN_SHIFT, __ATOMIC_RELEASE);
}

XBD_INLINE void xbd_ackagg_close_slot(struct xbd_ackagg_op *slot)
{
	__u64 gen = (__atomic_load_n(&slot->word, __ATOMIC_RELAXED) >> XBD_ACKAGG_GEN_SHIFT) + 1;

	__atomic_store_n(&slot->word, gen << XBD_ACKAGG_GEN_SHIFT, __ATOMIC_RELAXED);
	__atomic_thread_fence(__ATOMIC_RELEASE); /* before anything new is written to it */
}

_Static_assert(sizeof(struct xbd_ackagg_op) == 64, "one cache line");

#endif
