/* SPDX-License-Identifier: BSD-2-Clause */
/* What a coordinator knows as a standby, and of standbys. A part of struct co. */
#ifndef XBD_CO_STANDBY_STATE_H
#define XBD_CO_STANDBY_STATE_H

#include "engine/coordinator/standby.h"

/* What a store of the first shard said last. Times are of this host; 0 = never. */
struct co_sighting {
	uint64_t asked_at;  /* the question that it has answered */
	uint64_t at;	    /* the answer */
	uint64_t since;	    /* it has answered without a gap, and no new owner has come */
	uint64_t closed_at; /* it first said that the owner had closed the volume */
	uint64_t poked_at;  /* it was first told to pass on that clients wait */
	uint64_t quiet_ns;  /* it had not heard the owner for that long */
	uint32_t promised;
	bool may_rest; /* the owner may be silent because it rests */
	bool relays;   /* it is sent WANT */
};

/* Owner: standby/watch.c */
struct co_standby {
	struct co_standby_config cfg;
	struct co_sighting store[XBD_SLOTS];
	bool on;     /* the volume is not ours yet ... */
	bool taking; /* ... but promises for its first shard are asked for */
	bool wanted;
	bool is_borrowed; /* see co_is_borrowed() */
	bool able;	  /* a majority of every shard replies, and has working disks */
	/* The stores' record under the last owner, read only while a store is unresponsive. */
	uint32_t ballot;       /* 0 = not known */
	uint8_t members, base; /* slots, with the witness */
	uint32_t highest;      /* epoch that any store has promised */
	uint64_t wanted_at;    /* clients wait since then; 0 = none do */
	uint64_t ask_at;       /* the stores, next */
	uint64_t released_at;  /* cfg.released */
	uint64_t give_up_at;   /* another standby asks for the same epoch; 0 = none does */
	uint64_t jitter_ns;
	uint64_t ask_unused_at;	   /* when the next XBD_WANT_UNUSED is due */
	uint64_t foreign_write_at; /* Owner: recovery/promise.c */
	/* Owner: standby/written.c */
	bool checked;	     /* under this owner, no store that replies had data above cfg.epochs */
	bool overwritten;    /* one has */
	uint32_t next_shard; /* to be checked again ... */
	uint64_t check_at;   /* ... at this time */
};

/* Owner: standby/handover.c */
struct co_asked {
	uint64_t until;	       /* a standby waits for the volume; 0 = none does */
	uint64_t since;	       /* when it began to ask */
	bool insists;	       /* XBD_WANT_HANDOVER */
	bool able;	       /* XBD_WANT_ABLE */
	uint32_t wrote_in;     /* what it said of its clients */
	bool checked;	       /* XBD_WANT_CHECKED */
	bool has_written;      /* this owner, outside the book */
	uint64_t unused_until; /* like `until`, for XBD_WANT_UNUSED */
	uint64_t vacate_until; /* ... and for XBD_WANT_VACATE */
	uint64_t writer_until; /* see co_is_recalled() */
};

#endif
