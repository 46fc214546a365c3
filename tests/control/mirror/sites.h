/* SPDX-License-Identifier: BSD-2-Clause */
/* The scenario with two clusters and one mirror. See ../README.md. */
#ifndef CONTROL_MIRROR_SITES_H
#define CONTROL_MIRROR_SITES_H

#include "../sim.h"
#include "proto/mirror.h"

#define MEMBERS_MAX 3u /* volumes, named v0, v1 and v2 */
#define SITE_HOSTS  2u
#define COLD_BLOCK  200u

/* The blocks in use. The cold one is written only once; the far one exists after a resize. */
enum slot { SLOT_COLD, SLOT_FIRST, SLOT_SECOND, SLOT_FAR, SLOTS };

struct content {
	uint64_t at[MEMBERS_MAX][SLOTS];
};

/* A snapshot of all volumes. */
struct instant {
	struct instant *next;
	const char *name;
	struct xbd_uuid id;
	unsigned origin; /* site */
	struct span span;
	bool is_known, must_stay;
	struct content content; /* once it is known */
};

struct site {
	unsigned index, first_node, nodes, first_change;
	uint64_t down_until;
	struct command *manager[SITE_HOSTS];
	struct process *application, *auditor;
	bool should_stop;
	unsigned burst;		       /* writes that the application makes without a pause */
	uint64_t served_at, closed_at; /* the last request, and the last record with another role
					  than primary */
	/* The newest write of the first volume's record. The next opening may drop it. */
	struct xbd_book_mirror record;
	struct xbd_uuid first_volume;
	uint64_t record_version, copied_version;
	struct divergence {
		uint64_t version;  /* of the volume's newest record */
		unsigned stores;   /* bits: they have it */
		uint64_t known_at; /* since when a majority has had the role diverged; 0 = it has
				      not */
	} divergence[MEMBERS_MAX];
	bool is_undefined; /* its mirror was removed before the first copy */
};

struct sites {
	struct site at[SITES];
	unsigned members;
	bool are_named; /* by "xbd site add", with both hosts */
	bool is_removed;
	bool regroups; /* regroup.c runs, and no application */
	bool is_split; /* --force was used, and the operator has not recovered since */
	struct instant *instants;
};

extern struct sites sites;

#define FOR_SITES(s)   for (struct site *s = sites.at; s < sites.at + SITES; s++)
#define FOR_GROUPED(v) for (unsigned v = 0; v < sites.members; v++)

static inline struct site *other_site(const struct site *s)
{
	return &sites.at[!s->index];
}

static inline struct site *site_of(const struct process *p)
{
	return &sites.at[world.machine[p->machine].site];
}

static inline bool has_prefix(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

static inline const char *text_of(const json_t *o, const char *key)
{
	return json_string_value(json_object_get(o, key)) ?: "";
}

static inline bool is_alive(const struct process *p)
{
	return p && !p->has_ended;
}

/* sites.c */
struct command *site_start(const struct site *s, const char *line);
struct command *site_run(const struct site *s, const char *line);
/* The primary, or the site that is closest to that role. */
struct site *sites_find_primary(void);
/* "v0SUFFIX v1SUFFIX" */
const char *sites_list_members(const char *suffix);
const char *sites_describe_create(const struct site *s, unsigned v);
void sites_disturb(void);
void sites_end_faults(void);

/* regroup.c */
void regroup_run(void);

/* actions.c */
void actions_step(void);
const char *actions_describe_add(const struct site *s);
void actions_note_resync(struct command *c);

/* application.c */
void application_start(struct site *s);
void application_stop(struct site *s);
/* Checks the volumes, and writes. False = they were not served. */
bool application_run(struct site *s, unsigned writes);
/* Checks the snapshot, or its clones if they are named. False = it could not be read. */
bool application_audit(struct site *s, const char *snapshot, const char *clone_suffix);

/* catch_up.c: after the faults. False = the mirror needs an operator, or has no managers. */
bool catch_up_check(void);

/* history.c */
void history_begin(void);
/* From now on the site may have this content; after history_settle, only this. */
void history_allow(const struct site *s, const struct content *c);
void history_settle(const struct site *s, const struct content *c);
void history_check_live(const struct site *s, const struct content *c);
void history_check_instant(struct instant *i, const struct content *c);
struct instant *history_find_instant(const struct site *s, const char *name);
void history_end_split(const struct site *primary);

/* link.c */
enum sshd_state { SSHD_UP, SSHD_SLOW, SSHD_LATE, SSHD_HUNG, SSHD_DEAD };
void link_set_sshd(unsigned host, enum sshd_state state);
void link_disturb(void);

/* port.c */
struct command *port_start_export(const struct site *s, const char *name, const char *options);
/* Connects to an export of that name; NULL = none accepts clients in time. */
struct port *port_connect(struct site *s, const char *name);
void port_disconnect(struct port *p);
bool port_has_slot(const struct port *p, enum slot slot);
bool port_read(struct port *p, uint64_t values[SLOTS]);
bool port_write(struct port *p, enum slot slot, uint64_t value);
unsigned port_count_exports(const struct site *s, const char *name);
/* NULL = of all names. */
void port_stop_exports(const struct site *s, const char *name);

/* recovery.c */
void recovery_insist(struct site *s, const char *line);
void recovery_run(void);
void recovery_finish(void);

#endif
