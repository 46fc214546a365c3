/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The calendar: events of the virtual clock in order of time, then of insertion. A heap in
 * memory that is kept from seed to seed.
 */
#ifndef SIM_EVENT_H
#define SIM_EVENT_H

#include <stdbool.h>
#include <stdint.h>

enum event_kind {
	EV_PACKET,	/* ptr: struct packet, arrives at host */
	EV_SWITCH,	/* ptr: struct packet for host, arrives at the switch */
	EV_TICK,	/* deadline of a host; gen: the host's tick counter */
	EV_TURN,	/* end of a host's turn; gen: its incarnation */
	EV_APPLY,	/* ptr: struct mop, takes effect on the medium */
	EV_DONE,	/* ptr: struct mop, completion reaches the process */
	EV_DISK,	/* ptr: struct fdop, completion of a fake disk */
	EV_DIRECT,	/* ptr: a direct read of the host */
	EV_BOOT,	/* host starts */
	EV_FAULT,	/* arg: enum fault_kind */
	EV_HEAL,	/* arg: enum fault_kind; a fault that lasts ends */
	EV_CLIENT,	/* a client of the coordinator on host acts */
	EV_AUDIT,	/* look at the invariants from outside */
	EV_HOST_ANSWER, /* a host tells of its daemon; arg: the storage node */
	EV_MTU,		/* ways on which long packets are lost; arg: mtu.c's */
	EV_FABRIC,	/* its links change, or the reply to a probe arrives; arg: fabric.c's */
	EV_CREATE,	/* the administrator makes sure that the shards exist */
	EV_COMMAND,	/* ... or does something with snapshots */
};

struct event {
	uint64_t key; /* time, then order of insertion */
	void *ptr;
	uint32_t gen, arg;
	uint8_t kind, host;
};

struct calendar {
	struct event *heap;
	uint32_t n, room, order;
};

void calendar_clear(struct calendar *c);
/* at: ns, below 2^41 (half an hour). */
void calendar_push(struct calendar *c, uint64_t at, struct event ev);
/* False if empty. */
bool calendar_pop(struct calendar *c, struct event *ev);
uint64_t event_at(const struct event *ev);
void calendar_free(struct calendar *c);

#endif
