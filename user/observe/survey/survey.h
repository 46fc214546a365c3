/* SPDX-License-Identifier: BSD-2-Clause */
/* Queries daemons, metadata and nodes, and has health/ diagnose what they reply. */
#ifndef XBD_OBSERVE_SURVEY_H
#define XBD_OBSERVE_SURVEY_H

#include "control/query/host_reports.h"
#include "control/query/mirrors.h"
#include "control/query/waiting.h"
#include "ops/move/balance.h"
#include "engine/health/diagnose.h"
#include "engine/health/etcd.h"
#include "sys/io/thread.h"

/* Starts zeroed, except for `cl`. survey_free() follows. */
struct survey {
	struct cluster *cl;
	struct reports daemons; /* of this host: the caller queries them (daemons.h) */
	bool is_local;		/* survey_all() queries neither nodes nor metadata */
	struct waiting_list waiting;
	struct findings findings;
	struct findings notes; /* about the cluster; they need no attention now */
	struct nodes nodes;    /* nodes.live is set once they were queried */
	bool no_key;	       /* this host cannot read its key */
	struct volume_views volumes;
	struct mirror_views mirrors;
	json_t *clients;	     /* from clients_describe; NULL = not known */
	json_t *backups;	     /* of backup_describe; NULL = not known */
	struct cluster_hosts roster; /* of a managed cluster */
	struct host_views hosts;     /* in the same order */
	char host[XBD_NAME_MAX + 1];
	struct etcd_members etcd; /* after survey_cluster(); none for a directory */
	struct meta *server;	  /* the lister's */
	struct thread_job lister;
	bool has_upkeep; /* survey_upkeep() has set the next two */
	bool has_manager, is_manager_paused;
};

/* Fills s->daemons, like daemons_query(). */
int survey_query_daemons(struct survey *s, const char *name);
/* The diagnosis of status and metrics. name: of one daemon; NULL = this host and the cluster. */
void survey_all(struct survey *s, const char *name, const char *config);
/* Diagnoses s->daemons, after probing the nodes that are down for an export. Comes first. */
void survey_daemons(struct survey *s);
/* Opens the metadata, and queries its nodes and hosts. 0, or a negative error with cl->why. */
int survey_query_nodes(struct survey *s);
/* Valid as long as the survey. */
struct node_view survey_node(const struct survey *s, size_t i);
/* One volume, its nodes and its bases. v[0] is the volume, the others are its ancestors. */
void survey_volume(struct survey *s, const struct meta_volume *v, size_t n);
/* Diagnoses all nodes, or only those of `v`: the records of s->volumes. */
void survey_check_nodes(struct survey *s, const struct meta_volume *v, bool all);
/* All nodes and volumes. A host without metadata needs none: that is no finding. */
void survey_cluster(struct survey *s);
/* Fills s->mirrors. Before survey_books. */
void survey_mirrors(struct survey *s, const struct meta_volume *v, const struct copies *c,
		    size_t n);
void survey_books(struct survey *s, const struct copies *c, size_t count);
/* Lowers health and `complete` of s->volumes, which c begins with, from one copies_ask_all(). */
void survey_bases(struct survey *s, const struct copies *c, size_t n);
/* Of a hidden volume, which is the subject of s->findings. */
void survey_deleted(struct survey *s, const struct copies *c, const struct volume_view *view,
		    const struct meta_intents *intents);
/* The lost blocks and records of c, which is among `all` with its ancestors. Returns their impact.
 */
enum health survey_damage(struct survey *s, const struct copies *all, size_t n,
			  const struct copies *c);
/* survey_upkeep.c: what the planner, the manager and the metadata's server have to report. */
void survey_upkeep(struct survey *s, const struct cluster_view *w, const struct balance *b);
/* survey_resync.c: bytes that the node has yet to get, at least. */
long long survey_count_lacking(const struct copies *c, const char *node);
/* Has a finding such a number? The next counts again, for the rate since the survey ended. */
bool survey_has_rebuilds(const struct survey *s);
void survey_time_rebuilds(struct survey *s, int64_t since_ms);
/* Fills s->backups. */
void survey_backups(struct survey *s, const struct cluster_view *w);
/* Fills s->clients. After s->volumes. */
void survey_clients(struct survey *s, const struct cluster_view *w);
/* survey_etcd.c: begins to query etcd's members, once; waits for that; and diagnoses them. */
void survey_begin_etcd(struct survey *s);
void survey_await_etcd(struct survey *s);
void survey_etcd(struct survey *s, bool is_served);
/* survey_roster.c: the hosts, and what the loss of one would stop. Comes last. */
void survey_roster(struct survey *s, const struct cluster_view *w, const struct balance *b);
/* Its part that explains the findings about all nodes, or those of one volume. */
void survey_name_nodes(struct survey *s, const struct meta_volume *only);
/* A node's disk, from its daemon on this host or from its host's report. "" = not known. */
struct disk_view {
	const char *path, *serial;
	int64_t scrubbed; /* the end of the last pass, since 1970; 0 = none, -1 = not known */
};
struct disk_view survey_node_disk(const struct survey *s, size_t i);
/* The names of hosts; "" = not known. address: as in struct volume_view. */
const char *survey_node_host(const struct survey *s, size_t i);
const char *survey_name_owner(const struct survey *s, const char *volume, const char *address);
/* The owner is a host of the roster, and a client on another one would take the volume over. */
bool survey_is_offered_elsewhere(const struct survey *s, const struct meta_volume *v,
				 const char *owner_address);
/* NULL unless this host is in the roster. */
const struct host_view *survey_find_self(const struct survey *s);
/* survey_causes.c: puts each host that is down first, with its consequences. Comes last. */
void survey_blame_hosts(struct survey *s, const struct cluster_view *w);

/* Reports that `what` could not be checked, if err is set; with s->cl->why. Returns err. */
int survey_check(struct survey *s, int err, const char *what);
/* The same for the result of daemons_query_all(). */
void survey_check_run_dir(struct survey *s, int err);
/* Makes this host the subject of the next findings. */
struct findings *survey_about_host(struct survey *s);
enum health survey_health(const struct survey *s);
void survey_free(struct survey *s);

#endif
