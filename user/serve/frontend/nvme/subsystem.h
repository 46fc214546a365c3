/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A volume as an NVMe subsystem with one namespace. Sans-I/O. Each controller is a path of the
 * block layer, with an admin queue and one I/O queue; ANA reports it as optimized while it is
 * active.
 *
 * The driver attaches queues that have been greeted, runs each after input, output or `wake`, and
 * detaches it when its connection has ended.
 */
#ifndef XBD_NVME_SUBSYSTEM_H
#define XBD_NVME_SUBSYSTEM_H

#include "engine/block/path.h"
#include "serve/frontend/nvme/admin.h"
#include "serve/frontend/nvme/greeting.h"

#define NVME_CONTROLLERS_MAX	    64u
#define NVME_CLIENT_CONTROLLERS_MAX 8u
#define NVME_KEEP_ALIVE_MAX_MS	    300000u /* so long a dead client can keep the volume */

#define NVME_DISCONNECTED "the client has disconnected"

struct nvme_command {
	struct blk_request req;
	struct list_node link; /* in one of the controller's lists, or in none */
	uint64_t begin_ns;
	uint64_t replied_to; /* READ: the output has the data up to here */
	uint16_t id;
	enum nvme_status status; /* of a command that the block layer has not got */
	bool is_started;	 /* it has */
};

struct nvme_controller {
	struct blk_path path;
	struct nvme_subsystem *subsystem;
	struct list_node link;
	struct nvme_queue *admin_queue, *io_queue; /* NULL = not attached */
	struct nvme_admin admin;
	enum blk_path_state seen_state; /* by nvme_subsystem_run */
	char nqn[NVME_NQN_BYTES];	/* as the host has asked for the subsystem */
	uint64_t announced_size;	/* 0 = the host has none from this controller */
	uint64_t repeat_at, repeat_ns;	/* of the event for the size; 0 = it is not repeated */
	bool has_announced_state;
	bool lingers;  /* it is dead, but the host may still shut it down */
	bool is_ended; /* its commands are cancelled */

	struct list free, ready;
	struct list awaiting;	      /* writes without data; the first one may have an R2T */
	struct nvme_command *current; /* it is not issued completely */
	const uint8_t *payload;	      /* the rest of its data */
	uint8_t *staging;	      /* for the data of that R2T */
	uint32_t staged;
	bool has_requested_data;
	unsigned ncommands; /* slots that were ever used */
	struct nvme_command commands[NVME_QUEUE_DEPTH];
};

struct nvme_subsystem_ops {
	/* The queue has output, a fault, or can go on. May come at any time. */
	void (*wake)(struct nvme_subsystem *s, struct nvme_queue *q);
	/* An active path has begun or ended, or any path has timed out. */
	void (*report)(struct nvme_subsystem *s, const struct blk_path *path);
	/* As in struct blk_channel_ops. */
	void (*trim)(struct nvme_subsystem *s, struct nvme_queue *q);
	/* False: the volume may have grown without this host's knowledge. */
	bool (*knows_size)(const struct nvme_subsystem *s);
};

struct nvme_subsystem {
	const struct nvme_subsystem_ops *ops;
	struct blk *blk;
	struct xbd_uuid uuid;
	char uuid_text[NVME_UUID_BYTES], model[41];
	struct blk_stats stats;
	struct list controllers;
	struct list spare; /* their channels must outlive the volume */
	uint64_t size;
	bool has_work; /* for nvme_subsystem_run */
};

#define FOR_CONTROLLERS(c, s) LIST_FOR_EACH (struct nvme_controller, c, &(s)->controllers, link)

/* uuid_text and name: of the volume. */
void nvme_subsystem_init(struct nvme_subsystem *s, const struct nvme_subsystem_ops *ops,
			 struct blk *blk, const struct xbd_uuid *uuid, const char *uuid_text,
			 const char *name);
/* The volume must be stopped, and all queues detached. */
void nvme_subsystem_free(struct nvme_subsystem *s);
/* Once per loop iteration: announces growth, and frees dead controllers. */
void nvme_subsystem_run(struct nvme_subsystem *s);

/* The client is authenticated. A refusal is the queue's fault. */
void nvme_queue_attach(struct nvme_subsystem *s, struct nvme_queue *q,
		       const struct nvme_greeting *g, const char *client, bool is_shared);
void nvme_queue_run(struct nvme_queue *q);
/* False: room in its output would not let it go on. */
bool nvme_queue_awaits_room(const struct nvme_queue *q);
/* Requires a fault. Also if it was never attached; its buffers are no longer used. */
void nvme_queue_detach(struct nvme_queue *q);
/* Ends its path, and gives both of its queues this fault. */
void nvme_controller_close(struct nvme_controller *c, const char *cause);

#endif
