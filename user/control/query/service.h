/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The export service of this host, by its control socket: see proto/service.md. A service that does
 * not run, or that this user may not ask, offers nothing.
 */
#ifndef XBD_CONTROL_QUERY_SERVICE_H
#define XBD_CONTROL_QUERY_SERVICE_H

#include <string.h>

#include "control/cluster.h"

#define SERVICE_KIND	      "service" /* of its control socket, and its name */
#define SERVICE_NAME	      "volumes"
#define SERVICE_UNIT	      "xbd-volumes.service"
#define SERVICE_WORKER_PREFIX "service-"
#define SERVICE_LENT_KEYS     "/run/xbd-csi/keys/" /* they take precedence over the settings */

/* A pin keeps a volume open for 3 s. The second is that of `xbd export --wait`. */
#define SERVICE_PIN_STANDBY "standby"
#define SERVICE_PIN_WAIT    "wait"
#define SERVICE_PIN_NONE    "none"

/* Waits briefly until the service knows of a new volume. Does this host offer it? */
bool service_offers(struct cluster *cl, const char *volume);
/* The same, and it then opens the volume or snapshot for some seconds, as if for a client. */
bool service_open(struct cluster *cl, const char *volume);

struct service_demand {
	const char *volume;
	int64_t since_ms; /* on the monotonic clock: earlier failures do not count */
	bool takes_over;  /* unless it has clients here, it is opened even if that fences its owner
			   */
	bool is_for_client; /* of this host */
};

/* As service_open, for a caller that polls: 1, 0, or the error of the opening, with cl->why. */
int service_demand(struct cluster *cl, const struct service_demand *d);
/* The reply, or NULL. since_ms: as in struct service_demand. */
json_t *service_pin(struct cluster *cl, const char *volume, const char *pin, int64_t since_ms);
/* Does its portal listen for the clients of this volume? */
bool service_publishes(struct cluster *cl, const char *volume);
/* It may still be reading the volume's record, and have no control socket for it. */
bool service_has_open(struct cluster *cl, const char *volume);
/* It listens, but may hang. Never waits. */
bool service_runs(const char *run_dir);
/*
 * Adds a finding about `host`, which is this one, if its service hangs, has crashed, or is awaited
 * by clients, and returns its level. Only then does this take seconds.
 */
enum health service_diagnose(struct findings *l, const struct xbd_conf *conf, const char *host);
/* The same for each standby that hangs, which no other query asks. volume: NULL = all. */
void standbys_diagnose(struct findings *l, const struct xbd_conf *conf, const char *volume);
/* With its snapshots, unless they have clients. Vacating it through the nodes takes seconds. */
void service_close(struct cluster *cl, const char *volume);
/* Makes it give up the sockets. -XBD_EINUSE, with cl->why: the volume has clients there. */
int service_yield(struct cluster *cl, const char *volume);

/* Of export.unix and export.vhost_user: it is set, and is no directory. */
static inline bool service_names_one_socket(const char *setting)
{
	return *setting && setting[strlen(setting) - 1] != '/';
}

static inline bool service_owns_worker(const char *worker)
{
	return !strncmp(worker, SERVICE_WORKER_PREFIX, strlen(SERVICE_WORKER_PREFIX));
}

#endif
