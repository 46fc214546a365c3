/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What an exporting host runs above its coordinator: the real block layer and handover, and a
 * front end that submits iovecs. All of it outlives the coordinator in a handover.
 */
#ifndef SIM_FRONTEND_H
#define SIM_FRONTEND_H

#include "sim.h"
#include "volume/handover.h"

#define FRONT_CHANNELS 4u
#define FRONT_REQUESTS 96u
#define KEEP_ALIVE_NS  (3000 * MS)

/* A channel, and what the simulator knows of its client. */
struct sim_channel {
	union {
		struct blk_channel ch;
		struct blk_path path; /* see play_multipath.c */
	};
	bool is_path;
	uint64_t wrote_at; /* its first change reached a coordinator; 0 = none did */
	uint64_t left_at;  /* 0 = the client is there */
	bool left_held;	   /* it left while requests were held */
};

struct front_request {
	struct blk_request req;
	struct co_req *r; /* NULL = free */
	uint64_t submitted_at;
	struct iovec iov[2];
	struct blk_extent_list list;
	struct blk_extent extents[XBD_OP_BLOCKS];
};

struct front {
	struct host *h;
	struct blk blk;
	struct handover handover;
	struct handover_terms terms;
	struct handover_wishes wishes;
	uint64_t now_ns;
	uint64_t unwell_at;	   /* when the status last showed a problem */
	uint64_t foreign_write_at; /* the newest of another host when this one got the volume */
	struct sim_channel channel[FRONT_CHANNELS], *current;
	struct sim_channel path[FRONT_CHANNELS];
	struct front_request request[FRONT_REQUESTS];
};

void front_start(struct host *h, uint64_t size, const struct co_standby_config *standby);
void front_resize(struct host *h, uint64_t size);
void front_stop(struct host *h);
/* Like co_submit, for any range. */
void front_submit(struct host *h, struct co_req *r);
/* After co_tick. */
enum handover_event front_run(struct host *h);
/* The client disconnects without waiting for its requests, and a new one connects. */
void front_reconnect(struct host *h);
/* A multipath client connects, and sends the next requests there. */
void front_add_path(struct host *h, const char *client, bool is_shared);
/* It is a standby without requests, and nothing keeps its volume here. */
bool front_can_park(struct host *h);
/* After handover_suspend: forgets all that a parcel does not carry. */
void front_adopt(struct host *h);
void front_note_departure(struct host *h, struct sim_channel *c);
/* A write of data that was issued at this time has been acknowledged. */
void front_note_write(struct host *h, uint64_t issued_at);
/* While a client waits for long, the export must not report that it is healthy. */
void front_check_status(struct host *h);
/* No buffer is in use. */
bool front_is_idle(const struct host *h);
/* Is it a ZERO that front_submit makes allocate its blocks? */
bool front_keeps_space(const struct sim *s, const struct co_req *r);

#endif
