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

/* A mapped device caches data, so it counts as a client that has written and always waits. */
enum handover_device {
	HANDOVER_DEVICE_NONE,
	HANDOVER_DEVICE_WAITS,
	HANDOVER_DEVICE_RESUMES, /* this host owns the volume, and no other has written */
	HANDOVER_DEVICE_STALE,
};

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

/* Zero it, then set the first group. It outlives each coordinator. */
struct handover {
	struct blk *blk;
	/* Whether a client caches data that would be stale when the volume returns. */
	bool (*is_pinned)(void *ctx);
	/* Whether that client is a mapped device, which can wait if this host is fenced. */
	bool (*has_device)(void *ctx);
	void *ctx;
	struct co_standby_config cfg; /* rank, may_ask, silence_ms, wants_unused */
	bool summoned;		      /* an administrator has requested a takeover */
	enum handover_device device;  /* the caller may set NONE, or WAITS after handover_inherit */
	bool lacks_epochs; /* handover_inherit gets only some of the shards that were served */
	bool may_vacate;   /* it was started as a standby */
	bool only_resumes; /* it opens the volume as soon as that is free, but never requests it */

	enum handover_role role;
	bool is_paused;		 /* see handover_pause */
	unsigned fenced_clients; /* by the last HANDOVER_ACQUIRED or HANDOVER_OVERWRITTEN */
	uint32_t *epochs;	 /* by shard: the last epoch in which this host served it */
	uint32_t nepochs;	 /* 0 = it never did */
	bool inherited;		 /* the epochs are those of an earlier process */
	uint64_t unused_at;	 /* from then on the volume counts as unused; 0 = it has clients */
	bool had_path;		 /* its last clients included an active path */
	uint64_t away_until;	 /* it has vacated the volume, and takes it only for a client */
	uint64_t writes_at;	 /* writes are held at least until then; 0 = they are not */
	struct handover_rival rival;
	enum co_handover last_request;
};

/*
 * A client has written through an earlier process, which served the shards in these epochs. Returns
 * whether it can wait as a writer; never while the coordinator opens or serves the volume.
 */
bool handover_inherit(struct handover *h, struct co *co, const uint32_t *epochs, uint32_t n);
/* The connected clients pass to another process, which gets `epochs`. No request may follow. */
void handover_suspend(struct handover *h, const struct co *co, uint32_t nshards);
/* In that process, in place of handover_inherit. `inherited`: as it was in the first one. */
bool handover_continue(struct handover *h, struct co *co, const uint32_t *epochs, uint32_t n,
		       bool inherited);
/* In place of co_open. */
void handover_stand_by(struct handover *h, struct co *co, uint64_t now_ns);
/*
 * While it is paused, a standby neither takes nor requests the volume, and an opening that has
 * begun does not end with HANDOVER_ACQUIRED. The owner still learns of writers that wait here.
 */
void handover_pause(struct handover *h, struct co *co, bool is_paused);
/* After each co_tick. The coordinator and the block layer may have new work afterwards. */
enum handover_event handover_step(struct handover *h, struct co *co, uint32_t nshards);
void handover_free(struct handover *h);

#endif
