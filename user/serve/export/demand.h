/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume in a worker of the export service, as a sans-I/O state machine: how long it stays open,
 * when it gives way, and which new connections it admits. The caller observes the facts, and acts.
 */
#ifndef XBD_EXPORT_DEMAND_H
#define XBD_EXPORT_DEMAND_H

#include <stdbool.h>
#include <stdint.h>

enum demand_phase {
	DEMAND_OPENING,	 /* it takes no connection yet */
	DEMAND_BLIND,	 /* a standby that reaches too few nodes */
	DEMAND_WATCHING, /* a standby that has not begun to take the volume */
	DEMAND_TAKING,
	DEMAND_SERVING, /* the owner, or a snapshot */
	DEMAND_PARKING, /* for a move, which may still fail */
	DEMAND_CLOSING,
};

struct demand_facts {
	enum demand_phase phase;
	bool is_snapshot;
	bool is_own; /* to a command that runs this worker: the pin lasts until it closes */
	bool has_clients;
	bool has_waiters;    /* connections that it has not adopted yet */
	bool has_device;     /* which is bound to this process */
	bool has_remote_nbd; /* clients of the portal: they cannot be parked, and have one path */
	bool has_paths;	     /* of NVMe, which learn a new size only by a new connection */
	bool is_preferred;   /* it is published to one client, and this host is its first standby */
	bool has_vacated;    /* for a command, which may delete or rename it */
	bool is_summoned;
	bool has_command;    /* which changes its replicas, and must see the result to record it */
	bool is_outgrown;    /* only a new opening gets its recorded size */
	bool is_catching_up; /* a replica or the book */
};

enum demand_event {
	/* Orders of the supervisor. */
	DEMAND_OPEN,
	DEMAND_CONNECT,
	DEMAND_RECOVER, /* it was left open */
	DEMAND_TAKE_OVER,
	DEMAND_PIN,	   /* a command keeps it open, and repeats this every second */
	DEMAND_PIN_STEADY, /* the same; see volume_set_steady */
	DEMAND_UNPIN,
	DEMAND_YIELD,
	DEMAND_RELEASE, /* the same, but it finishes an opening */
	DEMAND_MOVE,

	DEMAND_TICK,	/* once a second */
	DEMAND_RESUMED, /* it is open, and not parking */

	/* The name was looked up for the connections that wait. It means ... */
	DEMAND_NAME_SAME,
	DEMAND_NAME_GROWN,   /* ... the open volume, which does not have its new size yet */
	DEMAND_NAME_MOVED,   /* ... perhaps another one: the open one may have been renamed */
	DEMAND_NAME_REUSED,  /* ... another one, and the open one has no record */
	DEMAND_NAME_MISSING, /* ... nothing, or its record cannot be used */
	DEMAND_NAME_UNKNOWN, /* neither the metadata nor the stores can tell now */
};

enum demand_action {
	DEMAND_NOTHING,
	DEMAND_CLOSE, /* connections return to the supervisor, which has it opened again for them */
	DEMAND_PARK,
	DEMAND_STAY, /* as the reply to an order */
	DEMAND_REPORT_DELAY,
	DEMAND_RECLAIM, /* request the volume from its owner */
	/* For the connections whose name was looked up. */
	DEMAND_ADMIT,
	DEMAND_REFUSE,
	DEMAND_LOOK_AGAIN,
};

/* Starts zeroed. */
struct demand {
	uint64_t used_ns;
	uint64_t
		waits_since_ns; /* the first tick with waiters since the last admission; 0 = none */
	uint64_t recovers_until_ns; /* 0 = it has had an owner since it was left open */
	uint64_t settles_until_ns;  /* for a change that a look-up has shown; 0 = none has */
	uint64_t reclaims_ns;	    /* 0 = it is no candidate; UINT64_MAX = it has had its turn */
	uint64_t pinned_until_ns;
	bool is_steady; /* its pin is */
	bool had_client;
	bool is_overdue; /* at the last tick, only a resync has kept it open */
	bool is_moving;
};

enum demand_action demand_step(struct demand *d, enum demand_event event,
			       const struct demand_facts *f, uint64_t now_ns);

static inline bool demand_is_pinned(const struct demand *d, uint64_t now_ns)
{
	return now_ns < d->pinned_until_ns;
}

static inline bool demand_is_open(enum demand_phase phase)
{
	return phase >= DEMAND_BLIND && phase <= DEMAND_SERVING;
}

#endif
