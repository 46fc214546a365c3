/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Diagnosis of the hosts of a managed cluster, from their agents' reports: see proto/members.md.
 * Every host reads the same reports, and so makes the same findings. Pure.
 */
#ifndef XBD_HEALTH_HOSTS_H
#define XBD_HEALTH_HOSTS_H

#include "engine/health/diagnose.h"

#define HOST_FREE_MIN (256ll << 20) /* etcd alone allocates 64 MB at once */

enum host_state { HOST_UP, HOST_DOWN, HOST_UNKNOWN };
extern const char *const host_state_words[];

/* The texts are borrowed, and "" if unset. */
struct host_view {
	const char *name, *address, *rack, *zone, *role;
	const json_t *report; /* NULL = there is none */
	bool has_reported;    /* its agent has published a report before */
	bool is_report_invalid;
	/* From a survey of the whole cluster: */
	bool is_surveyed;
	bool responds;	       /* its etcd, a node or an export does */
	char etcd_version[32]; /* of the member that runs */
};

struct host_views {
	struct host_view *at;
	size_t n;
	json_t *sources; /* owns the texts and reports */
};

void host_views_free(struct host_views *all);
enum host_state host_state(const struct host_view *h);
/* Of the member that runs, or else of the installed program; "" = not known. */
const char *host_etcd_version(const struct host_view *h);
/* NULL = the report has no disk of this node. */
const json_t *host_find_disk(const struct host_view *h, const char *node);

/* A report lists volumes as the concatenation of their tags. key: "standbys", "exports",
 * "unserved" or "keyless". */
#define VOLUME_TAG_LEN 8u
void volume_tag(const char *volume, char tag[VOLUME_TAG_LEN + 1]);
bool host_lists_volume(const struct host_view *h, const char *key, const char *volume);
/* Its export service does, if the volume's list of standbys is empty or names the host. */
bool host_offers_volume(const struct host_view *h, const char *volume);

/* The state of a node's disk for a report. daemon, failure: NULL if there is none. */
const char *disk_state_word(const struct report *daemon, const json_t *failure);

/* The host, its agent and its etcd; and its daemons, unless the list has those findings. */
void diagnose_host(struct findings *l, struct findings *notes, const struct host_view *h);
/*
 * After diagnose_node() and diagnose_host(): names host and disk in the findings about a node, and
 * replaces the guesses why it does not respond by the cause that its host reports.
 */
void diagnose_node_of_host(struct findings *l, const struct host_view *h,
			   const struct node_view *n);
/* names: the volume's named standbys; hosts: theirs, or NULL. Returns the worst level found. */
enum health diagnose_standbys(struct findings *l, const char *volume, const char *const *names,
			      const struct host_view *const *hosts, size_t n);

/* The array "hosts" of the status. */
json_t *hosts_json(const struct host_views *all, const struct volume_views *volumes);

#endif
