/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The policy of all reads, of a volume or of a snapshot. The caller knows which replicas have the
 * data, sends the requests and runs the timers. Sets of slots and of blocks are bitmaps.
 */
#ifndef XBD_READS_H
#define XBD_READS_H

#include "base/bits.h"
#include "base/list.h"
#include "base/time.h"
#include "engine/core/fragments.h"
#include "engine/core/window.h"

#define READ_NODES_MAX 64u
#define RTO_MIN_NS     (2 * NS_MS) /* the default */
#define RTO_MAX_NS     (250 * NS_MS)
#define DOWN_NS	       (500 * NS_MS)  /* silent that long although asked: down */
#define READ_FIRST_NS  (10 * NS_MS)   /* shortest timeout of a read */
#define READ_MAX_NS    (4000 * NS_MS) /* longest, when all stores are slow */
#define READ_FRESH_NS  (50 * NS_MS)   /* an older latency is replaced, not smoothed */
#define SLOW_RATIO     4u /* a replica whose latency exceeds that of others by more is slow */

/* Round trips to one replica. */
struct rtt {
	uint64_t srtt_ns, rttvar_ns, rto_ns; /* RFC 6298 */
	uint64_t read_ns; /* smoothed, of reads alone: leases do not wait for the disk */
	uint64_t read_at; /* when the last one was measured */
};

struct read_path {
	struct window_share share;
	uint64_t answered; /* send time of the newest request with a reply: later ones may be queued
			    */
	uint64_t read_ns, read_at; /* smoothed latency of the disk's reads, and its last sample */
	uint64_t disk_ns; /* if it is local: how long it holds reads, without single delays */
	uint64_t probe_at;
	uint32_t nreads; /* in flight */
	bool is_local;	 /* on this host: its reads load no link */
};

struct read_paths {
	struct window_share
		share; /* for all nodes, whose replies meet at this host's switch port */
	uint64_t answered;
	struct list waiting; /* reads that wait for a window; the caller serves them */
	struct window_user user;
	const struct read_path *last_lossy, *batch;
	uint64_t batch_until, rto_min_ns, *random;
	uint8_t batch_left;
	bool has_local;
	int32_t credit; /* for extra reads */
	struct read_path node[READ_NODES_MAX];
};

/* The replicas of one shard, by slot. */
struct read_sources {
	struct read_paths *paths;
	struct read_path *path[XBD_SLOTS];
	const struct rtt *rtt[XBD_SLOTS];
};

/* One read, and its requests to one replica. */
struct read_attempt {
	struct read_path *path;
	const struct rtt *rtt;
	uint32_t tries;
	uint32_t timeouts;	       /* live replicas in a row that did not reply in time */
	uint32_t asked;		       /* blocks in the congestion windows */
	uint32_t suspect;	       /* blocks that timed out, and may be lost */
	uint64_t asked_at, suspect_at; /* last request for these */
	uint64_t backoff_ns;
	bool may_hedge; /* the timer is for that, before the timeout */
	bool in_bursts; /* it takes several requests */
};

/* --- read_source.c: the choice of a replica, and timeouts. `able`: the slots that are up. --- */

/* `slots` without those that are much slower than the fastest: it pays to wait for the others. */
uint8_t read_fast_slots(const struct read_sources *s, uint8_t slots);
/* The one of `slots` that is expected to reply first; XBD_SLOT_NONE = there is none. */
uint8_t read_choose(const struct read_sources *s, uint8_t slots);
/* Likewise for the first attempt at `count` blocks, which may follow the reads just before it. */
uint8_t read_choose_first(const struct read_sources *s, uint64_t now, uint8_t slots,
			  uint32_t count);
/* Call it once per read. Returns an idle slot to measure with an extra read, or XBD_SLOT_NONE. */
uint8_t read_choose_probe(const struct read_sources *s, uint64_t now, uint8_t slots);
/* read_end() must follow. */
void read_begin(const struct read_sources *s, struct read_attempt *a, uint8_t slot, bool may_hedge);
/* The timer after a request, and after a part of the reply to the request of `sent_at`. */
uint64_t read_wait_ns(const struct read_sources *s, struct read_attempt *a, uint64_t now,
		      uint8_t able);
uint64_t read_rest_ns(struct read_attempt *a, uint64_t now, uint64_t sent_at);

enum read_step {
	READ_WAIT, /* for *wait_ns more */
	READ_RETRANSMIT,
	READ_HEDGE,  /* the reply is late, and one of `others` is faster */
	READ_SWITCH, /* the replica is unresponsive */
};
enum read_step read_expire(const struct read_sources *s, struct read_attempt *a, uint64_t now,
			   uint8_t able, uint8_t others, uint64_t *wait_ns);

/* --- read_window.c: congestion control. `todo`: the blocks still to come. --- */

/* The caller then binds all->share and each node. `wake` as in struct window_user. */
void read_paths_init(struct read_paths *all, uint64_t rto_min_ns, uint64_t *random,
		     void (*wake)(void *ctx), void *ctx);
void read_paths_bind(struct read_paths *all, uint32_t node, struct window *w);
void read_paths_unbind(struct read_paths *all);
void read_paths_set_local(struct read_paths *all, uint32_t node, bool is_local);
/* Those of `slots` whose windows allow a request now. */
uint8_t read_open_slots(const struct read_sources *s, const struct read_attempt *a, uint64_t now,
			uint32_t todo, uint8_t slots);
/* The blocks to request now. `entry` is in all->waiting while others remain. */
uint32_t read_take_blocks(struct read_paths *all, struct read_attempt *a, uint64_t now,
			  uint32_t todo, struct list_node *entry);
/* A reply to the request of `sent_at` was taken. */
void read_note_data(struct read_paths *all, struct read_attempt *a, uint64_t now, uint32_t todo,
		    uint64_t sent_at);
/* The blocks in flight are not expected any more. */
void read_forget(struct read_paths *all, struct read_attempt *a, uint64_t now);
void read_end(struct read_paths *all, struct read_attempt *a, uint64_t now);

static inline bool read_window_is_full(struct read_paths *all, uint64_t now)
{
	return !window_has_room(&all->share, now, XBD_BLOCK_SIZE);
}

/* A read that has been served before waits at the front. */
static inline void read_enqueue(struct read_paths *all, struct list_node *entry, bool front)
{
	if (!list_is_linked(entry))
		(front ? list_prepend : list_append)(&all->waiting, entry);
}

static inline void read_dequeue(struct list_node *entry)
{
	if (list_is_linked(entry))
		list_remove(entry);
}

/* --- measurements: inline, because they run for every reply --- */

/* How long its reads take of late; 0 = there were none. */
static inline uint64_t rtt_read_ns(const struct rtt *l, uint64_t now)
{
	return now - l->read_at < READ_MAX_NS ? l->read_ns : 0;
}

static inline void rtt_sample(struct rtt *l, uint64_t rtt, uint64_t rto_min_ns)
{
	if (!l->srtt_ns) {
		l->srtt_ns = rtt;
		l->rttvar_ns = rtt / 2;
	} else {
		/* One packet that was delayed for long must not cause equally long pauses. */
		rtt = min_u64(rtt, 2 * l->rto_ns);
		l->rttvar_ns = (3 * l->rttvar_ns +
				(rtt > l->srtt_ns ? rtt - l->srtt_ns : l->srtt_ns - rtt)) /
			       4;
		l->srtt_ns = (7 * l->srtt_ns + rtt) / 8;
	}
	/* behind a steady queue the variation is almost zero */
	l->rto_ns =
		l->srtt_ns + (8 * l->rttvar_ns > l->srtt_ns ? 4 * l->rttvar_ns : l->srtt_ns / 2);
	l->rto_ns = min_u64(max_u64(l->rto_ns, rto_min_ns), RTO_MAX_NS);
}

static inline void read_note_latency(struct read_path *p, uint64_t now, uint64_t rtt)
{
	p->read_ns = now - p->read_at < READ_FRESH_NS ? (7 * p->read_ns + rtt) / 8 : rtt;
	p->read_at = now;
}

static inline void read_note_answered(struct read_paths *all, struct read_path *p, uint64_t sent_at)
{
	p->answered = max_u64(p->answered, sent_at);
	all->answered = max_u64(all->answered, sent_at);
}

static inline void read_note_disk(struct read_path *p, uint64_t rtt, uint64_t held_ns)
{
	p->disk_ns = min_u64(held_ns ?: rtt, p->disk_ns * 5 / 4 ?: rtt);
}

static inline void rtt_note_read(struct rtt *l, uint64_t now, uint64_t rtt)
{
	l->read_ns = (7 * rtt_read_ns(l, now) + min_u64(rtt, READ_MAX_NS)) / 8;
	l->read_at = now;
}

/* It says nothing about the round trips to the node. */
static inline void read_measure_direct(struct read_paths *all, struct read_path *p, struct rtt *l,
				       uint64_t now, uint64_t sent_at)
{
	read_note_latency(p, now, now - sent_at);
	read_note_disk(p, now - sent_at, 0);
	read_note_answered(all, p, sent_at);
	rtt_note_read(l, now, now - sent_at);
}

/* Timeouts follow it, so an outage of the network must not count. */
static inline uint64_t read_latency_ns(const struct xbd_hdr *data, uint64_t rtt)
{
	return data->commit ? min_u64(rtt, data->commit + RTO_MAX_NS) : rtt;
}

/*
 * A reply took `rtt`. `is_prompt`: it waits for no disk. False: the request sent at `answered` has
 * overtaken it, and not because the store held it, so its delay is not that of a queue.
 */
static inline bool read_measure(struct read_paths *all, struct read_path *p, struct rtt *l,
				uint64_t now, uint64_t rtt, const struct xbd_hdr *h, bool is_prompt,
				uint64_t answered)
{
	bool is_data = h->type == XBD_T_DATA;
	uint64_t held_ns = is_prompt ? 0 : h->commit;

	if (is_data && h->nfrag && !h->frag) { /* zeroes need no disk */
		read_note_latency(p, now, read_latency_ns(h, rtt));
		if (p->is_local) {
			read_note_disk(p, rtt, held_ns);
			p->read_ns =
				p->nreads ? p->read_ns : rtt; /* a probe ends a stall at once */
		}
	}
	if ((is_prompt || held_ns) && now - rtt + held_ns + all->rto_min_ns < answered)
		return false;
	if (is_prompt || is_data)
		read_note_answered(all, p, now - rtt);
	/* A local replica waits for a CPU, not in the queue of a link. */
	if ((is_prompt || (is_data && held_ns && held_ns <= rtt && !h->frag)) && !p->is_local)
		congestion_sample(
			window_congestion(&all->share), now, rtt,
			rtt - congestion_sample(window_congestion(&p->share), now, rtt, held_ns));
	if (is_data && XBD_STATUS(h->stamp) == XBD_S_OK)
		rtt_note_read(l, now, read_latency_ns(h, rtt));
	rtt_sample(l, rtt, all->rto_min_ns);
	return true;
}

#endif
