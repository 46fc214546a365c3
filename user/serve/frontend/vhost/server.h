/* SPDX-License-Identifier: BSD-2-Clause */
/* The vhost-user-blk front end: a device for each connection that it is given.
 * The loop's callbacks only note events and wake the task; vhost_server_run does the work. */
#ifndef XBD_VHOST_SERVER_H
#define XBD_VHOST_SERVER_H

#include "serve/frontend/vhost/device.h"
#include "sys/io/loop_task.h"
#include "sys/io/parcel.h"
#include "sys/io/unix.h"

#define VHOST_CLIENTS_MAX 4u /* a migration within a host needs two */

struct vhost_server;

struct vhost_server_config {
	struct vhost_export export;
	struct loop_task *task; /* NULL = the owner runs in every iteration */
	void (*warn)(const char *text);
};

/* NULL = out of memory. */
struct vhost_server *vhost_server_open(struct loop *l, const struct vhost_server_config *cfg);
void vhost_server_run(struct vhost_server *s);
bool vhost_server_has_work(const struct vhost_server *s);
/* Takes no more requests. True: all are complete, or left to the next export. */
bool vhost_server_drain(struct vhost_server *s);
/* The volume must be stopped. NULL is allowed. */
void vhost_server_close(struct vhost_server *s);

/* As in nbd/parking.h. An entry with only a socket is a new client. */
bool vhost_server_pause(struct vhost_server *s, bool is_paused);
void vhost_server_park(struct vhost_server *s, struct parcel *p, json_t *entries);
void vhost_server_adopt(struct vhost_server *s, struct parcel *p, const json_t *entry,
			const struct writer_record *parked);

unsigned vhost_server_clients(const struct vhost_server *s);
/* Of any device, as vhost_device_problem. */
const char *vhost_server_problem(const struct vhost_server *s);

#endif
