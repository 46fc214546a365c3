/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/spin.h"

#include "base/time.h"

#define LEARN_MAX_NS NS_MS /* longer waits count as this long */
#define EVENTS_MAX   32u   /* times 16: two */
#define BUSY_TURNS   64u
#define BUSY_NS	     (16 * NS_MS) /* ... in this time */

uint64_t spin_note_turn(struct spin_user *u, uint64_t now_ns)
{
	bool is_busy = now_ns - u->since_ns < BUSY_NS;

	if (++u->turns < BUSY_TURNS)
		return 0;
	*u = (struct spin_user){now_ns};
	return is_busy ? now_ns + BUSY_NS : 0;
}

void spin_learn(struct spin *s, uint64_t wait_ns, uint64_t events)
{
	uint32_t wait = min_u64(wait_ns, LEARN_MAX_NS);
	uint32_t n = events < 64 ? (uint32_t)events * 16 : 1024;

	s->wait_ns = (7 * s->wait_ns + wait) / 8;
	s->events = (7 * s->events + n) / 8;
}

void spin_note_crowded(struct spin *s, uint64_t now_ns)
{
	s->back_off_ns = backoff_next(s->back_off_ns, 10 * NS_MS, NS_S);
	s->not_before_ns = now_ns + s->back_off_ns;
}

bool spin_pays(const struct spin *s, uint64_t now_ns)
{
	return s->max_ns && s->wait_ns <= s->max_ns && s->events <= EVENTS_MAX &&
	       now_ns >= s->not_before_ns;
}

void spin_note_event(struct spin *s)
{
	s->back_off_ns -= s->back_off_ns / 64;
}
