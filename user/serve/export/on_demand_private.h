/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the export service's worker. */
#ifndef XBD_EXPORT_ON_DEMAND_PRIVATE_H
#define XBD_EXPORT_ON_DEMAND_PRIVATE_H

#include "serve/export/messages.h"
#include "serve/export/private.h"
#include "serve/export/worker_private.h"

struct link {
	struct worker *worker;
	int orders, mailbox;
	struct loop_request *poll;
	struct loop_task task;
	bool is_shut;
	uint64_t ticked_ns, cpu_ns;
	uint64_t recovers_until_ns; /* after a stall, the age of waiting clients is unknown */
};

/* on_demand_volume.c */
/* Frees the parcel, which may be NULL. */
void on_demand_post(struct link *l, enum news_kind kind, struct news news, struct parcel *p);
/* Takes the parcel. */
void on_demand_open(struct link *l, const struct order *order, struct parcel *p);
void on_demand_handle(struct worker_volume *v, enum demand_event event);
/* Once a second. Returns whether it has had many requests. */
bool on_demand_tick(struct worker_volume *v);
/* A client waits for its admission, or for the volume. */
bool on_demand_has_waiters(struct worker_volume *v);
/* It must be open. */
bool on_demand_has_device(const struct worker_volume *v);
bool on_demand_survives_restart(const struct worker_volume *v);
/* See struct worker_demand. */
void on_demand_end(void *link, struct worker_volume *v, int err);

#endif
