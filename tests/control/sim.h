/* SPDX-License-Identifier: BSD-2-Clause */
/* The scenario of a seed: what users do and expect, and what goes wrong. See README.md. */
#ifndef CONTROL_SIM_H
#define CONTROL_SIM_H

#include <jansson.h>

#include "seam/seam.h"

/* X(name, weight): what users do. Each must succeed now and then. */
#define ACTIONS(X)                                                                                 \
	X(create, 6)                                                                               \
	X(delete, 8)                                                                               \
	X(rename, 4)                                                                               \
	X(resize, 3)                                                                               \
	X(set, 3)                                                                                  \
	X(move, 4)                                                                                 \
	X(clone, 10)                                                                               \
	X(flatten, 4)                                                                              \
	X(snapshot, 14)                                                                            \
	X(unsnapshot, 5)                                                                           \
	X(hold, 4)                                                                                 \
	X(rollback, 3)                                                                             \
	X(schedule, 4)                                                                             \
	X(stream, 5)                                                                               \
	X(drain, 2)                                                                                \
	X(rebalance, 2)                                                                            \
	X(maintenance, 1)                                                                          \
	X(pause, 2)                                                                                \
	X(export, 8)                                                                               \
	X(standby, 2)                                                                              \
	X(view, 2)                                                                                 \
	X(backup, 1)                                                                               \
	X(rebuild, 3)                                                                              \
	X(status, 1)

#define WEIGHT_MAX 14u

#define FAULTS(X)                                                                                  \
	X(kill)                                                                                    \
	X(stall)                                                                                   \
	X(crash)                                                                                   \
	X(hang) X(partition) X(loss) X(uncertain) X(full) X(skew) X(restore) X(lasting) X(reader)

enum feature {
#define X(name, weight) DO_##name,
	ACTIONS(X)
#undef X
		ACTION_COUNT,
	WITH_MANAGER = ACTION_COUNT,
	WITH_WITNESS,
	WITH_ENCRYPTION,
	WITH_CHAIN,
	WITH_FAMILY,
	WITH_DISKS,  /* several on a machine */
	WITH_MIRROR, /* only on request, as are the next two */
	WITH_SERVICE,
	WITH_BACKUPS,
#define X(name) FAULT_##name,
	FAULTS(X)
#undef X
		FEATURE_COUNT
};

#define VOLUMES_MAX	 16u
#define SNAPSHOTS_MAX	 64u
#define BLOCKS		 3u /* that clients use in each volume */
#define COMMAND_LIMIT_NS (600 * NS_S)

/* When something took effect. If its outcome is unknown, it may still do so at any time. */
struct span {
	uint64_t begin, end;
};

/* Writes a value to one block, or the content of a snapshot to all. */
struct model_write {
	struct model_write *next;
	struct span span;
	unsigned block;
	uint64_t value;
	const struct model_snapshot *source;
};

struct model_snapshot {
	const char *name;
	struct model_volume *volume;
	struct span span;
	const struct model_snapshot *sent; /* of a received one: the original */
	bool exists, may_be_deleted, is_deleted;
	uint64_t deleted_at; /* only in service/ */
};

struct model_volume {
	const char *name, *new_name; /* the latter while the outcome of a rename is unknown */
	struct xbd_uuid uuid;
	bool exists, is_deleted; /* as confirmed to a user */
	bool is_created_again;	 /* by a repeated receive, which may follow a deletion */
	unsigned size_mib;	 /* at least */
	struct model_write *writes;
	struct model_snapshot *received; /* the last attempt */
	struct {
		uint64_t version;
		bool is_scheduled;
		const char *name; /* NULL = deleted */
	} slot[SNAPSHOTS_MAX];	  /* of its book */
};

/* What a command is allowed to do to its volume. */
enum licence {
	MAY_CREATE = 1,
	MAY_DELETE = 2,
	MAY_DELETE_SNAPSHOTS = 4,
	MAY_FENCE = 8,
};

struct command {
	struct command *next; /* older */
	const char *line;
	struct process *process;
	struct span span;
	enum feature action; /* FEATURE_COUNT = none */
	unsigned licence;
	bool is_daemon, was_stopped;
	bool keeps_client; /* when its export is stopped */
	void (*on_success)(struct command *c);
	struct model_volume *volume;
	struct model_snapshot *snapshot;
	struct model_write *write;
	unsigned number; /* its numeric argument */
	unsigned record_changes;
	/* The client of an export works in rounds: it reads all blocks, and may write them. */
	unsigned rounds_wanted, rounds_done;
	bool only_reads, exits_when_done, is_connected;
	bool has_client; /* that of client.c */
	bool is_program; /* opens its volume as libxbd does */
	int client_error;
	struct port *port; /* of an export in mirror/ or script/ */
};

struct scenario {
	uint64_t features; /* bits */
	unsigned nodes, hosts, managers;
	unsigned daemons; /* the nodes, then the witness if there is one */
	struct command *commands;
	struct model_volume volumes[VOLUMES_MAX];
	struct model_snapshot snapshots[SNAPSHOTS_MAX];
	unsigned nvolumes, nsnapshots;
	unsigned first_change; /* of the metadata, after the nodes were added */
	uint64_t disturbed_until, restored_at;
	bool has_faults;
	const char *title; /* of a script; NULL = a seed decides */
};

extern struct scenario sim;

#define FOR_COMMANDS(c) for (struct command *c = sim.commands; c; c = c->next)
#define FOR_VOLUMES(v)                                                                             \
	for (struct model_volume *v = sim.volumes; v < sim.volumes + sim.nvolumes; v++)
#define FOR_ALL_SNAPSHOTS(s)                                                                       \
	for (struct model_snapshot *s = sim.snapshots; s < sim.snapshots + sim.nsnapshots; s++)

static inline bool has(enum feature f)
{
	return sim.features >> f & 1;
}

static inline unsigned random_host(void)
{
	return NODES_MAX + random_below(sim.hosts);
}

static inline bool is_running(const struct command *c)
{
	return c->span.end == NEVER;
}

static inline bool has_succeeded(const struct command *c)
{
	return !is_running(c) && !c->process->result;
}

/* That of xbd. */
int main(int argc, char **argv);

/* main.c */
PRINTF(1) void report(const char *fmt, ...);
void count_coverage(enum feature f);
void count_event(const char *literal);

/* command.c */
struct command *command_start(unsigned host, const char *line);
void command_await(struct command *c);
/* Starts it on any host, and waits for its end. */
struct command *command_run(const char *line);
void command_stop(struct command *c, int signo);
/* What it has printed, as JSON, and on standard error. */
json_t *command_json(const struct command *c);
const char *command_errors(const struct command *c);
/* Of its error; "" = none. */
const char *command_code(const struct command *c);
/* c has ended. Follows its advice if a dead host has left the volume unclosed. */
struct command *command_force_if_unclosed(struct command *c);

/* client.c. snapshot: NULL = the volume itself. */
struct command *client_start(unsigned host, struct model_volume *v, struct model_snapshot *snapshot,
			     const char *options);
void client_add_round(struct command *c);
/* False = the export has ended, the client has failed, or the time is up. */
bool client_await(struct command *c, uint64_t ns);
/* Whether a user did something that may end or block the client's I/O. */
bool client_is_excused(const struct command *c);
/* c has succeeded. */
void client_check_unused(const struct command *c);

/* model.c */
struct model_volume *model_add_volume(const char *name, const struct model_snapshot *source);
struct model_snapshot *model_add_snapshot(struct model_volume *v, const char *name);
struct model_write *model_add_write(struct model_volume *v, const struct model_snapshot *source);
bool model_find_record(const struct model_volume *v, struct volume_record *out);
/* The name that its user would type. */
const char *model_name(const struct model_volume *v);
const char *model_snapshot_name(const struct model_snapshot *s);
/* The export has acknowledged a write. */
void model_confirm_use(const struct command *export);
bool model_must_exist(const struct model_volume *v);
bool model_must_keep(const struct model_snapshot *s);
bool model_volume_may_hold(const struct model_volume *v, unsigned block, struct span read,
			   uint64_t value);
bool model_snapshot_may_hold(const struct model_snapshot *s, unsigned block, uint64_t value);

/* workload.c */
void workload_prepare(void);
void workload_step(void);

/* restores.c */
void restores_build_chain(void);

/* family.c */
void family_run(void);

/* mirror/sites.c */
void sites_run(void);

/* backups.c */
void backups_run_seed(void);
void backups_on_fuse(void);

/* holds.c */
struct command *do_hold(void);
/* A store is about to delete the snapshot. */
void holds_check_deletion(const struct model_volume *v, const char *name);
void holds_check_reader(void);

/* faults.c */
void faults_begin(void);
void faults_step(void);
void faults_aim_at(struct command *c);
void faults_stall(struct process *p, enum feature fault);
void faults_cut(unsigned a, unsigned b, uint64_t until);
void faults_crash(unsigned node, uint64_t until);
void faults_end(void);

/* operator.c */
void operator_recover(void);
void operator_verify(void);
void operator_delete_all(void);

/* space.c: as operator_delete_all, but on full stores. */
void space_delete_all(void);

/* stores.c */
/* The fewest replicas that a shard of the volume has on running nodes. */
unsigned stores_count_replicas(const struct volume_record *r);
/* The most live blocks with data in a replica of the first shard, including the book. */
unsigned stores_count_data(const struct volume_record *r);
unsigned stores_count_shards(unsigned node);
/* Any shard on a running node; 0 = none. */
uint32_t stores_find_shard(unsigned node);
/* NULL = all stores are empty. */
const char *stores_find_leftover(void);

/* servers.c */
/* Puts some nodes on the servers of others. */
void servers_share(void);
void servers_check_record(const char *record);
/* Those that have a node besides this one. */
unsigned servers_count_without(unsigned node);

/* scenario.c */
/* Resets the world, and chooses its machines and settings. */
void scenario_prepare(uint64_t seed, uint64_t with, uint64_t without);
void scenario_configure(void);
void scenario_run(uint64_t seed, uint64_t with, uint64_t without);

#endif
