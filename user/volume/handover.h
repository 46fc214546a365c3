/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume that moves between hosts, as a sans-I/O state machine. Clients stay connected; the block
 * layer holds their requests while another host owns the volume.
 *
 *	OPENING, STANDBY -> SERVING	the coordinator serves all shards
 *	SERVING -> LEAVING		a standby requests the volume, or has fenced this host
 *	LEAVING -> SERVING		the request was withdrawn
 *	LEAVING -> STANDBY		no request is in flight any more
 *
 * The target of a migration and a guest that was started twice send the same requests. But only the
 * source of a migration has fallen silent, so a host that was handed the volume delays its first
 * write, and gives the volume back if a writer on another host sends a request meanwhile.
 */
#ifndef XBD_VOLUME_HANDOVER_H
#define XBD_VOLUME_HANDOVER_H

#include "engine/block/device.h"
#include "engine/coordinator/standby.h"

enum handover_role { HANDOVER_OPENING, HANDOVER_SERVING, HANDOVER_LEAVING, HANDOVER_STANDBY };

enum handover_event {
	HANDOVER_NOTHING,
	HANDOVER_ACQUIRED,
	HANDOVER_OVERWRITTEN, /* another host has written: old writers have been fenced */
	HANDOVER_ABANDONED,   /* to a standby that reaches more nodes; call handover_step again */
	/* For these two, the caller replaces the coordinator and calls handover_stand_by. */
	HANDOVER_RELEASE, /* co_close comes first */
	HANDOVER_LOST,	  /* it is fenced */
	/* A standby's request is refused ... */
	HANDOVER_REFUSED_OLD,	 /* because its clients wrote before this host did */
	HANDOVER_REFUSED_PINNED, /* because of is_pinned */
	HANDOVER_REFUSED_TAKEN,	 /* because this host has taken the volume over by force */
	HANDOVER_FAILED_PINNED,	 /* fenced while pinned: all requests fail from now on */
};

#define HANDOVER_QUIET_MS 150u /* the first write after a handover waits this long */

/* What is known of a writer on another host, until a client writes here or one disconnects. */
struct handover_rival {
	bool blocks_write;   /* a write waits here, and the volume is not requested for it */
	unsigned recalls;    /* how often the writer has taken the volume back */
	uint64_t overlap_ns; /* for how long clients here had been reading by then */
	uint64_t reading_ns; /* ... and since */
	uint64_t read_at;    /* 0 = no read since this host got the volume */
	size_t channels;
};

struct handover_hooks {
	/* Whether a client caches data that would be stale when the volume returns. */
	bool (*is_pinned)(void *ctx);
	/* Whether that client is a mapped device, which can wait if this host is fenced. */
	bool (*has_device)(void *ctx);
	/* Whether a shared device is mapped. It keeps its requests after its user has died. */
	bool (*has_shared_device)(void *ctx);
	void *ctx;
};

/* For one period as a standby. */
struct handover_terms {
	uint32_t rank, silence_ms; /* as in struct co_standby_config */
	bool may_ask;		   /* also before it has owned the volume */
};

/* What the caller wants at the moment. */
struct handover_wishes {
	bool summoned;	   /* an administrator has requested a takeover */
	bool wants_unused; /* as in struct co_standby_config, like the next */
	bool only_watches;
	bool only_resumes; /* it opens the volume as soon as that is free, but never requests it */
};

/* Of the last HANDOVER_ACQUIRED or HANDOVER_OVERWRITTEN. */
struct handover_verdict {
	unsigned fenced_clients;
	enum writer_verdict device; /* WRITER_UNDECIDED = none has waited */
};

/* It outlives each coordinator. Only handover.c changes it. */
struct handover {
	struct blk *blk;
	struct handover_hooks hooks;
	bool may_vacate;
	bool is_forced; /* set after handover_init: the writers that it fences stay out */
	struct handover_terms terms;
	struct handover_wishes wishes;

	enum handover_role role;
	bool is_paused; /* see handover_pause */
	struct handover_verdict verdict;
	struct writer_record
		*own; /* of the clients that have written here; NULL = it never served */
	/* Of a mapped device, which caches data and so always waits as a writer; NULL = none. */
	struct writer_record *device;
	/* The latest epochs of all records: the coordinator looks for writes after them. */
	struct writer_record *newest;
	uint32_t released, hold_ms; /* as in struct co_standby_config */
	uint64_t unused_at;  /* from then on the volume counts as unused; 0 = it has clients */
	bool had_path;	     /* its last clients included an active path */
	uint64_t away_until; /* it has vacated the volume, and takes it only for a client */
	uint64_t writes_at;  /* writes are held at least until then; 0 = they are not */
	uint64_t change_waits_since; /* as a standby; 0 = no write waits */
	struct handover_rival rival;
	enum co_handover last_request;
};

/* blk->history.volume is set. */
void handover_init(struct handover *h, struct blk *blk, const struct handover_hooks *hooks,
		   bool may_vacate);
/* A writer that is not connected may return, and has less chance of being fenced needlessly. */
void handover_expect_writer(struct handover *h, struct co *co, const struct writer_record *r);
/* Before this host owns the volume: a mapped device waits with this record. NULL: none does. */
void handover_set_device(struct handover *h, struct co *co, const struct writer_record *r);
/*
 * The connected clients pass to another process, so no request may follow. Returns the record of
 * those that have none of their own; NULL = they are old writers.
 */
const struct writer_record *handover_suspend(struct handover *h, const struct co *co);
/* In place of co_open. */
void handover_stand_by(struct handover *h, struct co *co, uint64_t now_ns,
		       const struct handover_terms *terms);
/* It was fenced, and all requests fail from now on. */
void handover_give_up(struct handover *h);
/*
 * While it is paused, a standby neither takes nor requests the volume, and an opening that has
 * begun does not end with HANDOVER_ACQUIRED. The owner still learns of writers that wait here.
 * co: NULL = the next step configures it.
 */
void handover_pause(struct handover *h, struct co *co, bool is_paused);
/* After each co_tick. The coordinator and the block layer may have new work afterwards. */
enum handover_event handover_step(struct handover *h, struct co *co,
				  const struct handover_wishes *wishes);
void handover_free(struct handover *h);

#endif
