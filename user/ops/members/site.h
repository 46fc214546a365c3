/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * This host as a member of a managed cluster: its files, its copy of the roster, and its way to
 * etcd and to the other agents. Errors as in control/cluster.h, with the reason in site.cl.why.
 */
#ifndef XBD_MEMBERS_SITE_H
#define XBD_MEMBERS_SITE_H

#include "control/cluster.h"
#include "control/meta/etcd_members.h"
#include "control/query/hosts.h"
#include "ops/members/channel.h"
#include "ops/members/request.h"
#include "sys/io/foreign.h"

#define SITE_ROSTER   CONF_CLUSTER_DIR "/roster.json"
#define SITE_HOST_PEM CONF_CLUSTER_DIR "/host.pem" /* certificate and key */
#define SITE_CA	      CONF_CLUSTER_DIR "/ca.pem"
#define SITE_CA_KEY   CONF_CLUSTER_DIR "/ca-key.pem"
#define SITE_ETCD_ENV CONF_CLUSTER_DIR "/etcd.env"
#define SITE_ETCD_DIR "/var/lib/xbd-etcd"
#define SITE_ETCD_CA  "/run/xbd-etcd/ca.pem" /* what the running etcd trusts */
#define SITE_SEAT     "seat-" /* start of the name of a seat, which is its directory */
#define SITE_PREFIX   "/xbd/"
#define SITE_BACKUPS  "/var/lib/xbd/backups"
#define SITE_BACKUP   SITE_BACKUPS "/latest"
#define SITE_REPORT   AGENT_REPORT
#define SITE_WITNESS  "witness" /* the node of xbd-witness@.service */
#define UNIT_ETCD     "xbd-etcd.service"
#define UNIT_AGENT    "xbd-agent.service"

#define SITE_FILE_MAX (1u << 20) /* of a file that the user xbd can change */
#define SITE_QUERY_MS 2000u	 /* for an agent or an etcd member to reply */

struct site {
	struct xbd_conf conf; /* with the etcd of the roster, whatever the files say */
	struct cluster cl;
	/* Runs "systemctl --quiet WORDS..."; 0 = success. */
	int (*systemctl)(const char *const *words);
	EVP_PKEY *key;
	X509 *cert;
	json_t *roster;
	json_t *self; /* in the roster; NULL = this host was removed */
	struct etcd_client *etcd;
	const char *location; /* of an etcd to use instead of the roster's; may be NULL */
};

#define site_fail(s, ...) cluster_fail(&(s)->cl, __VA_ARGS__)
#define SYSTEMCTL(s, ...) (s)->systemctl((const char *[]){__VA_ARGS__, NULL})

/* Takes the settings and `note` from cl. site_free follows. */
void site_init(struct site *s, const struct cluster *cl, int (*systemctl)(const char *const *));
void site_free(struct site *s);
/* Has "xbd cluster init" or "join" been run here? */
bool site_exists(void);
/* Reads this host's identity and its roster. */
int site_load(struct site *s);
/* The same, but fails if the host was removed, or its init or recovery is unfinished. */
int site_load_member(struct site *s);
/* Keeps the roster, in memory and on disk, unless the disk has a newer one. */
int site_adopt(struct site *s, json_t *roster);
/* For the holder of site_lock: keeps it even if the disk has a newer one. */
int site_replace_roster(struct site *s, json_t *roster);
/* Gives the host a directory for a member that founds a cluster. */
int site_name_seat(struct site *s, json_t *host);
/* The key of the roster's newest CA, or NULL with the reason. */
EVP_PKEY *site_unseal(struct site *s);

/* Opens s->cl.meta and s->etcd, again if the voters have changed. */
int site_connect(struct site *s);
void site_disconnect(struct site *s);
/* Adopts the roster in etcd. -ERR_METADATA_OUTDATED: that is missing, or older than this host's. */
int site_refresh(struct site *s);
/*
 * Changes a copy of the current roster and stores it; repeats if another host was faster. `edit`
 * returns 1 to store, 0 if there is no change, or an error.
 */
typedef int roster_edit_fn(struct site *s, json_t *roster, void *arg);
int site_edit(struct site *s, roster_edit_fn *edit, void *arg);
/* The same, unless it would not change s->roster. For the agent, which runs again after any change.
 */
int site_edit_if_needed(struct site *s, roster_edit_fn *edit, void *arg);
/* Stores a changed copy of s->roster. -XBD_ESTALE: etcd has a newer one. */
int site_publish(struct site *s, json_t *roster);
/* Only stores it in etcd, with its version as it is. `after`: the highest that etcd may have. */
[[nodiscard]] int site_store(struct site *s, const json_t *roster, json_int_t after);
int site_list_etcd(struct site *s, struct etcd_members *out);
const struct etcd_member *site_find_member(const struct etcd_members *all, const json_t *host);

/* As site_ask_agents, for any request. */
json_t *site_send_agents(struct site *s, const char *only, const struct request *r,
			 unsigned timeout_ms);
/*
 * Queries the agents of all hosts, or of the one named `only`. Returns a new object with the reply
 * of each that responds, by host name. volume: as in struct request, or NULL.
 */
json_t *site_ask_agents(struct site *s, const char *only, const char *volume);
/* The reply of the agent at this address, if it has the key of another host; else NULL. */
json_t *site_ask_address(struct site *s, const char *address);
/* Adopts the newest roster in such replies. -ERR_NOT_MANAGED: this host is not in it. */
int site_adopt_newest(struct site *s, json_t *replies);

static inline void site_release_text(char **text)
{
	free(*text);
}

#define AUTO_TEXT __attribute__((cleanup(site_release_text))) char

/* A file that only root can change; see foreign_read() for others. NULL = it cannot be read. */
char *site_read(const char *path);
enum site_access { SITE_PUBLIC, SITE_ROOT, SITE_DAEMONS };
/* Replaces the file, unless it has this text. NULL stands for a lack of memory. */
[[nodiscard]] int site_write(struct site *s, const char *path, const char *text,
			     enum site_access access);
/* Is it configured on one of this host's interfaces? */
bool site_has_address(const char *address);
/* Removes a directory of etcd with its contents. */
void site_remove_tree(const char *path);
/* Keeps other processes from changing the files; close() the result. */
int site_lock(struct site *s);

#endif
