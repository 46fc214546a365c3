/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the etcd client: its state, and single requests. */
#ifndef XBD_META_ETCD_PRIVATE_H
#define XBD_META_ETCD_PRIVATE_H

#include "control/meta/etcd_client.h"
#include "control/meta/http.h"
#include "sys/io/clock.h"

#define ETCD_URLS_MAX	     9u
#define ETCD_REQUEST_URL_MAX (CONF_PATH_MAX + 32)

struct etcd_urls {
	char at[ETCD_URLS_MAX][CONF_PATH_MAX];
	unsigned n;
};

struct etcd_client {
	struct conf_etcd conf;
	int stop_fd;
	struct etcd_urls urls;
	unsigned current;
	bool is_chosen; /* the current member has served, or one before it */
	char run_dir[CONF_PATH_MAX];
	bool follows_meta;
	struct etcd_urls offered; /* by the settings, and not taken yet */
	uint32_t files;		  /* a digest of the user and of the files' times */
	int64_t reload_at;
	struct http *calls, *watch;
	bool watching;
	unsigned watched;	 /* member */
	uint64_t watch_revision; /* after which it has begun */
	size_t unconfirmed;	 /* of its ranges */
	int64_t confirm_by_ms;
	bool logged_in;
	char *token;	/* NULL: none is needed */
	char said[256]; /* by the last member that was tried */
};

/* At least 1, since 0 stands for no timeout. */
static inline unsigned etcd_time_left(int64_t end)
{
	int64_t left = end - clock_now_ms();

	return left > 0 ? (unsigned)left : 1;
}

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
/* Both steps. */
int etcd_post(struct etcd_client *c, const char *member, struct etcd_call *call,
	      unsigned timeout_ms);
/* The same after a login, if one is needed; both end by `end`. */
int etcd_try_member(struct etcd_client *c, const char *member, struct etcd_call *call,
		    unsigned timeout_ms, int64_t end);
/* Replaces c->token. Errors as above. */
int etcd_log_in(struct etcd_client *c, const char *member, unsigned timeout_ms);

bool etcd_is_url(const char *url);
int etcd_take_settings(struct etcd_client *c, const char *urls, const struct meta_options *o,
		       char *why, size_t why_size);
/* has_failed: no member serves. True if members or credentials have changed. */
bool etcd_follow_settings(struct etcd_client *c, bool has_failed);

#endif
