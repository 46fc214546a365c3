/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * When to wait awake: instead of going to sleep, the event loop looks for events again and again
 * for a moment. This saves the time of a wake-up for each event, and takes the processor meanwhile.
 * So it is done only while events come one by one and sooner than `max_ns`, and not while other
 * processes want the processor. With many requests under way a sleep is better: it gathers events,
 * and all of them are handled in one turn. Pure: the loop does the waiting.
 */
#ifndef XBD_SPIN_H
#define XBD_SPIN_H

#include <stdbool.h>
#include <stdint.h>

#define SPIN_LOOK_NS 20000u /* a look that took longer: another process has run meanwhile */

struct spin {
	uint32_t max_ns;	/* longest time awake; 0 = never */
	uint32_t turn_ns;	/* that another process may run meanwhile; 0 = SPIN_LOOK_NS */
	uint32_t wait_ns;	/* how long waits take, smoothed */
	uint32_t events;	/* that a wait ends with, smoothed, times 16 */
	uint64_t not_before_ns; /* other processes wanted the processor: sleep until then */
	uint32_t back_off_ns;	/* how long that was the last time; it grows */
	uint64_t spent_ns;	/* CPU time of all waits awake */
};

/* One of several users of a loop. Light ones gain no rate from it, however many they are. */
struct spin_user {
	uint64_t since_ns;
	uint32_t turns;
};

/* The user has a turn. Returns until when it counts as busy; 0 = that is not known anew. */
uint64_t spin_note_turn(struct spin_user *u, uint64_t now_ns);

/* Is it worth while now? */
bool spin_pays(const struct spin *s, uint64_t now_ns);
/*
 * Another process ran while the loop waited awake. Asleep, the loop would have got the processor
 * back as soon as an event came; awake, it has to queue for it. So do not wait awake for a while,
 * and for longer if this happens again.
 */
void spin_note_crowded(struct spin *s, uint64_t now_ns);
/* An event came while the loop waited awake. */
void spin_note_event(struct spin *s);
/* A wait has ended: it took that long and so many events came. */
void spin_learn(struct spin *s, uint64_t wait_ns, uint64_t events);

#endif
