/* SPDX-License-Identifier: BSD-2-Clause */
/* Diagnosis: derives health and findings from typed status. Pure; observe/survey does the I/O. */
#ifndef XBD_HEALTH_DIAGNOSE_H
#define XBD_HEALTH_DIAGNOSE_H

#include "engine/health/status.h"

#define YOUNG_MS   5000 /* a daemon this young may not have reached its peers yet */
#define BLOCKED_MS 4000 /* a request that has waited this long counts as not served */

/* The replicas of one shard. */
struct replica_count {
	unsigned wanted, complete;
	unsigned votes, up;    /* replicas and the witness */
	unsigned room, needed; /* replicas that can take new data, and how many a write needs */
	bool served;
};

struct replica_count health_count_replicas(const struct shard_status *shard);
enum health health_of_replicas(const struct replica_count *n);
enum health health_of_daemon(const struct report *r);

/* Problems of the daemons of a host. */
void diagnose_daemons(struct findings *l, const struct reports *daemons);
/* Of an export: blocked requests, and disks and links that are much slower than their peers. */
void diagnose_waiting(struct findings *l, const struct daemon_status *s,
		      const struct node_tallies *nodes);
bool diagnose_has_slow_disk(const struct daemon_status *s);
/* For a daemon: adds "health" and "findings" to its reply to "status", and returns the reply. */
json_t *diagnose_self(json_t *status, bool export);
/* FINDING_NONE while enough epochs are left. */
enum finding_code diagnose_epoch(uint64_t epoch);
/* The cause as far as the export alone can tell. */
enum finding_code diagnose_silence(enum co_silence silence);
/* seconds: until the first certificate in the file expires. */
void diagnose_expiry(struct findings *l, const char *path, long long seconds);

bool diagnose_is_resyncing(const struct reports *daemons);
/* Sets resync_rate in the findings of `now`. */
void diagnose_resync_rates(struct findings *l, const struct reports *before,
			   const struct reports *now);

/* The generic code of the mode if the daemon reports none. */
enum finding_code diagnose_rung(const struct rung_status *rung);
/* FINDING_NONE if the host's firewall sees all packets of the daemon. */
enum finding_code diagnose_firewall(const struct net_status *net);
/* Notes on a daemon that replied: why its datapath is not the best one, in brief. */
void diagnose_datapath(struct findings *l, const struct report *r);
/* An unusable address of a node is lost redundancy. */
enum health health_of_paths(const struct daemon_status *s);
/* Its broken paths to nodes. diagnose_daemons() includes them. */
void diagnose_paths(struct findings *l, const struct report *r);
/* Those, and notes on everything else in its network. */
void diagnose_network(struct findings *l, const struct report *r);

/* A node of the metadata, as this host sees it. */
enum node_state {
	NODE_RUNNING,
	NODE_UNKNOWN,
	NODE_NO_ANSWER,
	NODE_FAILED,
	NODE_OTHER_STORE,
	NODE_NO_SPACE,
	NODE_OPENING
};
extern const char *const node_state_words[];

/* Of a node that replied. store: the one that the metadata names. */
enum node_state node_state_of(const struct xbd_info *info, const struct xbd_uuid *store);
enum finding_code node_state_code(enum node_state state);

struct node_view {
	const char *name, *address;
	enum node_state state;
	const char *why;	      /* NODE_UNKNOWN and NODE_NO_ANSWER */
	bool rejects_key, is_too_old; /* NODE_UNKNOWN; otherwise this host cannot read its key */
	bool witness, hung;
	bool renamed;	      /* NODE_OTHER_STORE: the same store, after a loss of metadata */
	unsigned opened;      /* NODE_OPENING: percent */
	bool reopens;	      /* NODE_OPENING: after an error */
	const char *clone_at; /* address of a second store with its identity, or "" */
	const char *store_of; /* the other node whose store responds at its address, or NULL */
};

/* A volume of the metadata. */
enum volume_state {
	VOLUME_HERE,
	VOLUME_ELSEWHERE,
	VOLUME_CLOSED,
	VOLUME_UNREACHABLE,
	VOLUME_UNKNOWN
};
extern const char *const volume_state_words[];
/* For people. Programs compare the words, but the service offers a closed volume too. */
const char *volume_state_text(enum volume_state state);

struct volume_view {
	char name[XBD_NAME_MAX + 1];
	uint64_t size;
	enum volume_state state;
	enum health health;
	int64_t used;			   /* bytes with data in one replica; -1 = not known */
	unsigned replicas, complete;	   /* in the worst shard */
	char owner_host[XBD_NAME_MAX + 1]; /* in a managed cluster; "" = none, or not known */
	char label[320];
	bool is_reachable; /* by the nodes, which an idle export does not notice losing */
	/* From the nodes, unless VOLUME_HERE: */
	unsigned remaining; /* replicas after disks were declared lost; 0 = none were */
	uint32_t epoch;	    /* the highest */
	bool owned, superseded;
	char awaited[XBD_NAME_MAX + 1]; /* the node of VOLUME_AWAITS_NODE; "" = none */
	bool lacks_data;		/* a shard has its majority, but no complete replica */
	bool damaged;			/* VOLUME_DAMAGED is reported */
	char owner[46];			/* its IP address; "" = none, or not known */
};

struct volume_views {
	struct volume_view *at;
	size_t n;
};

/* Sets state, health and complete from an export of this host. */
void diagnose_view_export(struct volume_view *v, const struct report *export);
/* A stale control socket stops no I/O if its volume is served elsewhere or was deleted. */
void diagnose_exited_exports(struct findings *l, const struct volume_views *all);
/* In a cluster, a failed node of this host stops no I/O by itself. Before diagnose_node(). */
void diagnose_failed_nodes(struct findings *l);
/* True if it has reported a clone or a misplaced store. */
bool diagnose_identity(struct findings *l, const struct node_view *n);
/* Call it after diagnose_daemons(). impact: the worst health of the volumes on the node. */
void diagnose_node(struct findings *l, const struct node_view *n, enum health impact);
void diagnose_volume(struct findings *l, const struct volume_view *v);
/* The replicas of v that a node lacks wholly or in part. */
void diagnose_replicas(struct findings *l, const struct volume_view *v, const char *node,
		       unsigned missing, unsigned behind, long long lacking);

#endif
