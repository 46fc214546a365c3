/* SPDX-License-Identifier: BSD-2-Clause */
/* Volumes for clients outside the cluster: see proto/clients.md. */
#ifndef XBD_OPS_CLIENTS_PUBLISH_H
#define XBD_OPS_CLIENTS_PUBLISH_H

#include "control/query/clients.h"

/* The texts are valid, and NULL if they are not given. */
struct client_request {
	const char *name, *nqn, *addresses;
	bool uses_nbd, uses_tls, lacks_secret;
	bool is_shared; /* for volume_publish */
	bool force;	/* a revocation does not wait for hosts that fail to confirm it */
};

/* Each returns once the portals obey it. */
int volume_publish(struct cluster *cl, const char *volume, const struct client_request *r);
int volume_unpublish(struct cluster *cl, const char *volume, const struct client_request *r);
/* The options for access replace the stored ones, if any is given. */
int client_rekey(struct cluster *cl, const struct client_request *r);
int client_remove(struct cluster *cl, const struct client_request *r);
/* Marks all secrets as known to a host that has left the cluster. A rekey clears the mark. */
int clients_expose(struct cluster *cl, const char *host);

/* Gives the volume a book, which remembers remote NBD writers. A failure is only a note, because
 * an export must start without the metadata, too. */
void volume_prepare_tcp(struct cluster *cl, const char *volume);

/* Could this host serve the volume to a remote client now? It also works without etcd. */
int volume_probe(struct cluster *cl, const char *volume);
/* Before the volume gets other content. -EBUSY: a client has a path; without force, also a lost
 * one. */
int clients_check_gone(struct cluster *cl, const struct meta_volume *v, bool force);
/* The grants stay, but no earlier connection returns, with the former content in its caches. */
int clients_detach(struct cluster *cl, const struct meta_volume *v, bool force);

#endif
