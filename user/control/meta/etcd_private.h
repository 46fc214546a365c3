/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the etcd client: its state, and single requests. */
#ifndef XBD_META_ETCD_PRIVATE_H
#define XBD_META_ETCD_PRIVATE_H

#include "control/meta/etcd_client.h"
#include "control/meta/http.h"

#define ETCD_URLS_MAX 9u

struct etcd_urls {
	char at[ETCD_URLS_MAX][CONF_PATH_MAX];
	unsigned n;
};

struct etcd_client {
	struct conf_etcd conf;
	int stop_fd;
	struct etcd_urls urls;
	unsigned current;
	struct http *calls, *watch;
	bool watching;
	unsigned watched; /* member */
	bool logged_in;
	char *token;	/* NULL: none is needed */
	char said[256]; /* by the last member that was tried */
};

/* Sends call->request to a member, as r says; its URL and body are filled in. 0 or -ENOMEM. */
int etcd_send(struct etcd_client *c, const char *member, const struct etcd_call *call,
	      struct http_request r);
/*
 * Takes what http_wait has returned. 0, with call->answer; or else, with c->said: -ECONNRESET,
 * -ETIMEDOUT: the member may serve soon; -ECONNREFUSED: it does not serve; -EKEYEXPIRED: log in
 * again; -EACCES, -EIO: it refuses this request; -ECANCELED.
 */
int etcd_take_reply(struct etcd_client *c, struct etcd_call *call, int err,
		    const struct http_answer *a);
/* One request to one member, after a login if that is needed. Errors as above. */
int etcd_try_member(struct etcd_client *c, const char *member, struct etcd_call *call,
		    unsigned timeout_ms);
bool etcd_is_url(const char *url);

#endif
