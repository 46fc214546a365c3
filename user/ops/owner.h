/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The one way to reach a volume's owner: on this host, through etcd, or by opening the volume
 * without clients in a child process, which yields to any export.
 */
#ifndef XBD_OPS_OWNER_H
#define XBD_OPS_OWNER_H

#include "control/claim.h"
#include "control/query/copies.h"
#include "engine/health/status.h"
#include "ops/child.h"

/* Starts zeroed, except for the first three fields. */
struct owner {
	struct cluster *cl;
	const struct nodes *nodes;
	bool keeps_owner;	  /* -EHOSTDOWN instead of opening the volume of a silent owner */
	bool remote;		  /* it is on another host */
	const char *kind;	  /* of its control socket */
	const struct nodes *lost; /* optional: an opening declares their disks lost */
	struct child maintenance;
	bool holds;		/* between owner_hold and owner_release */
	struct xbd_uuid locked; /* CLAIM_BOOK */
	/* If this process is the owner: runs a request until it is done. */
	int (*run_here)(void *ctx, const json_t *request, json_t **reply);
	void *ctx;
};

/* Finds the owner, or opens the volume until owner_release. -EBUSY: it is out of reach. */
int owner_reach(struct owner *o, const struct meta_volume *v);
/* Waits and fails as owner_reach does before it opens the volume, but changes nothing. */
int owner_await_free(struct owner *o, const struct meta_volume *v);
/* Fails with -EBUSY if a host that does not own the volume has clients of it. */
int owner_check_other_clients(struct cluster *cl, const struct meta_volume *v);
/*
 * Checks that, and makes standbys without clients close the volume, and stay away for 20 s unless a
 * client comes. Any other owner stays, which is no error: the caller checks for one afterwards.
 */
int owner_evict_unused(struct owner *o, const struct meta_volume *v);
/* Before the caller itself opens the volume without clients: status keeps reporting such an owner.
 */
int owner_record_silent(struct owner *o, const struct meta_volume *v);
/* Does a host own it, and can the metadata relay requests? */
bool owner_is_remote(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v);
/* Its status; *out = NULL: none runs here, or with o->remote there, or it was fenced. */
int owner_query(struct owner *o, const struct meta_volume *v, struct daemon_status **out);
/* The same here or on another host; sets o->remote. It never opens the volume. */
int owner_find(struct owner *o, const struct meta_volume *v, struct daemon_status **out);
/* Sends a request to the owner that was found, and takes its reference. answer may be NULL. */
int owner_call(const struct owner *o, const struct meta_volume *v, json_t *req, json_t **answer);
/* For a request to the owner. */
json_t *owner_describe_node(const struct meta_node *n);
/* Returns err, the result of a request. If the owner has refused that, adds a remedy. */
int owner_explain_refusal(struct cluster *cl, int err);
/* Does this error of a request mean that another owner may be found? */
bool owner_has_left(int err);

/*
 * Takes the reference of `args`, an object. It gets a random "id" unless it has one. If the owner
 * changes meanwhile, the next one gets the same request. Errors of the change keep their numbers.
 * A change that destroys something obtains a permit for each owner: see control/commit/commit.h.
 * *reply is a new reference, or NULL after an error; reply may be NULL.
 */
int owner_change(struct owner *r, const struct meta_volume *v, const char *change, json_t *args,
		 json_t **reply);
/* Before a change that may give the volume a book: notes that in the metadata. */
int owner_allow_book(struct owner *r, const struct meta_volume *v);

/* Reaches the owner as for a change, and keeps it until owner_release. */
int owner_keep(struct owner *r, const struct meta_volume *v);

struct owner_request {
	struct owner *owner; /* after owner_keep */
	const struct meta_volume *v;
	json_t *args; /* borrowed; with "change" and "id" */
};

/* Up to XBD_GROUP_MAX changes in parallel, until all are done. -EAGAIN: an owner has left. */
int owner_change_all(const struct owner_request *all, unsigned n);

/* The cause and remedy for the error of a change. */
const char *owner_explain(int err);

/* Optional, around several calls for one volume: it is opened only once. */
void owner_hold(struct owner *r);
void owner_release(struct owner *o);

#endif
