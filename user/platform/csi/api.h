/* SPDX-License-Identifier: BSD-2-Clause */
/* Requests to Kubernetes through the socket of "kubectl proxy", which adds TLS and credentials. */
#ifndef XBD_CSI_API_H
#define XBD_CSI_API_H

#include <jansson.h>

#include "platform/csi/call.h"

/*
 * Takes the reference of `body`; that of a PATCH is a strategic merge patch. *reply is a new
 * reference. Both may be NULL. NOT_FOUND: no proxy runs on this host. ABORTED: the object has
 * changed or is gone.
 */
__attribute__((format(printf, 5, 6))) int api_request(struct call *c, const char *method,
						      json_t *body, json_t **reply,
						      const char *path_fmt, ...);
#define API_GET(c, reply, ...) api_request(c, "GET", NULL, reply, __VA_ARGS__)
/* *list is a new object with all "items", read in pages. query: "", or "&KEY=VALUE". */
int api_list(struct call *c, json_t **list, const char *collection, const char *query);

struct api_warning {
	const char *name;      /* of the event; NULL = a new one */
	const char *kind;      /* of the subject */
	const json_t *subject; /* has its "namespace", "name" and "uid" */
	const char *reason, *message;
};

/* ABORTED: an event has this name. */
int api_post_warning(struct call *c, const struct api_warning *w);

#endif
