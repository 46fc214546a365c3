/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The context of all queries and operations: settings, metadata and the last error.
 *
 * Nothing here prints or ends the process. A function that fails returns a negative errno or
 * XBD_E*, and then cluster.why has one line for people: what is wrong and what to do about it. What
 * they should know although all went well goes to cluster.note. All calls block; a cluster is used
 * by one thread at a time.
 */
#ifndef XBD_CONTROL_CLUSTER_H
#define XBD_CONTROL_CLUSTER_H

#include <stdlib.h>

#include "control/errors.h"
#include "control/meta/intent.h"
#include "control/text.h"
#include "engine/health/finding.h"
#include "sys/io/process.h"

#define CLUSTER_WHY_MAX	   1024
#define CLUSTER_PUT_TRIES  20 /* of a record that others change concurrently */
#define CLUSTER_SILENT_MAX 64

/* `AUTO(nodes) all = {0};` declares a struct nodes, and calls nodes_free when its block ends. */
#define AUTO(tag) __attribute__((cleanup(tag##_free))) struct tag

/* An address that did not respond a moment ago: see query/ask.h. */
struct silent_node {
	struct sockaddr_storage addr;
	const char *why;
	int64_t at_ms;
	int err;
	unsigned timeout_ms;
};

struct cluster {
	const struct xbd_conf *conf; /* borrowed: meta, etcd, key_file, run_dir, cluster are used */
	void (*note)(void *ctx, const char *text); /* one line for people; may be NULL */
	void *note_ctx;
	void (*record)(struct cluster *cl, const char *text); /* see cluster_record; may be NULL */
	struct meta *meta;				      /* from cluster_open on */
	char why[CLUSTER_WHY_MAX];			      /* of the last failure */
	char keys_why[CONF_WHY_MAX + 32];		      /* why the key file cannot be used */
	const char *command; /* "node drain": shown to those who wait for its locks */
	bool lacks_metadata; /* cluster_open has failed */
	bool uses_copy;	     /* a look-up has fallen back to this host's cached copy */
	bool has_changed;    /* set by the operations that succeed if all is as requested already */
	bool is_manager;     /* nobody has asked for what it does */
	int64_t since_ms;    /* a site that has failed since then is not tried again; 0 = now */
	struct silent_node silent[CLUSTER_SILENT_MAX];
	unsigned nsilent;
	bool awaits_once; /* nor does a query with a longer timeout wait for those */
	bool doubts_name; /* too few nodes have replied to the last revision_check_name */
	/* Replaces the sleep of a process that must stay responsive; may be NULL. */
	void (*sleep_ms)(void *ctx, unsigned ms);
	void *sleep_ctx;
	const int *stop_fd; /* as in struct meta_options */
};

/* Open the metadata, once; create: make the directory if there is none. */
int cluster_open(struct cluster *cl, bool create);
/* A cluster that was never opened is fine. */
void cluster_close(struct cluster *cl);

/* Starts zeroed, except for the first two fields. */
struct deadline {
	unsigned timeout_ms;
	unsigned pause_ms; /* at most; 0 = 200. Pauses start short, as most waits end soon. */
	int64_t first_ms, progress_ms;
};

/*
 * The one way to wait: pauses before the caller's next attempt, and keeps its locks meanwhile.
 * -ETIMEDOUT, with cl->why unchanged: timeout_ms have passed since the first call or the last
 * progress. -EINTR, with cl->why: the process is stopping.
 */
int cluster_wait(struct cluster *cl, struct deadline *d);
void deadline_note_progress(struct deadline *d);
/* Sleeps, and keeps this process's locks meanwhile. */
void cluster_sleep_ms(struct cluster *cl, unsigned ms);

/* Opens the metadata and reads a record, without a lock. meta_volume_free may follow an error. */
int cluster_get_volume(struct cluster *cl, const char *name, struct meta_volume *v);

struct meta_volumes {
	struct meta_volume *at;
	size_t n;
};

/* These fill a zeroed list, which may be freed after an error, too. */
int cluster_list_volumes(struct cluster *cl, struct meta_volumes *out);
int cluster_list_intents(struct cluster *cl, struct meta_intents *out);
/* out->version is 0 if there is none. */
int cluster_get_intent(struct cluster *cl, enum intent_kind kind, const struct xbd_uuid *uuid,
		       struct meta_intent *out);
void meta_volumes_free(struct meta_volumes *list);
void meta_intents_free(struct meta_intents *list);

/* For the files of this library: put the text into cl->why and return err. */
int cluster_fail(struct cluster *cl, int err, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
int cluster_fail_memory(struct cluster *cl);

/* An error that is kept while a clean-up runs, whose own errors would overwrite cl->why. */
struct failure {
	int err;
	char why[CLUSTER_WHY_MAX];
};

struct failure cluster_save_failure(const struct cluster *cl, int err);
/* Puts cl->why back, and returns the saved error, which may be 0. */
int cluster_restore_failure(struct cluster *cl, const struct failure *f);

int cluster_new_uuid(struct cluster *cl, struct xbd_uuid *out);
/* Returns the result of a meta_ function, with cl->why after an error. */
int cluster_result(struct cluster *cl, int err);
void cluster_note(const struct cluster *cl, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));
/* A note that "xbd events" lists, too. Keeps cl->why. */
void cluster_record(struct cluster *cl, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
