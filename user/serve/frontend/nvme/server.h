/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The NVMe/TCP front end: the connections of one volume on the event loop. It has no socket of its
 * own, and adopts what the portal of the export service has authenticated. See proto/clients.md.
 *
 * Each file calls only those listed before it. All but the last are sans-I/O:
 *   name         the NQN of a subsystem
 *   queue        PDUs and digests; wire has the constants
 *   greeting     Connect and authentication
 *   admin        the admin queue; discovery: the portal's controller
 *   identify     the pages of an I/O controller
 *   io           the I/O queue
 *   controller   controllers as paths of the block layer (subsystem.h)
 *   server       sockets and TLS
 */
#ifndef XBD_NVME_SERVER_H
#define XBD_NVME_SERVER_H

#include "serve/frontend/admission.h"
#include "serve/frontend/nvme/subsystem.h"
#include "sys/io/loop_task.h"

/* After nvme_subsystem_init with nvme_server_ops, set the next group and call nvme_server_init. */
struct nvme_server {
	struct nvme_subsystem subsystem;

	struct loop *loop;
	struct loop_task *task; /* calls nvme_server_run after blk_run */
	void (*log)(struct nvme_server *s, bool warning, const char *text);
	bool (*knows_size)(const struct nvme_server *s); /* as in struct nvme_subsystem_ops */

	/* private */
	struct list sessions, ready;
	unsigned nsessions;
	json_t *lost; /* entries for the next list of paths; NULL = none */
	struct loop_timer timer;
};

extern const struct nvme_subsystem_ops nvme_server_ops;

void nvme_server_init(struct nvme_server *s);
/* Requires that no connection remains, and that the volume is stopped. */
void nvme_server_free(struct nvme_server *s);

/*
 * The portal's side: a new entry for a parcel's connections. With TLS, the handshake and the
 * greeting have yet to begin, and `g` has only the NQNs and the controller's ID.
 */
json_t *nvme_describe_connection(const struct nvme_queue *q, const struct nvme_greeting *g);
void nvme_restore_connection(struct nvme_queue *q, struct nvme_greeting *g, const json_t *entry);
void nvme_server_adopt(struct nvme_server *s, struct parcel *p, const json_t *entry);

void nvme_server_run(struct nvme_server *s);
bool nvme_server_has_work(const struct nvme_server *s);
/* As apply_grants of struct frontend_ops. */
bool nvme_server_apply_grants(struct nvme_server *s, const struct grants *grants, json_t *paths);
/* Ends all paths. Returns whether their connections are closed. */
bool nvme_server_disconnect(struct nvme_server *s, const char *cause);

#endif
