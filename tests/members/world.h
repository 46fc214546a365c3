/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The simulator of managed clusters: the real agents and "xbd cluster" operations on up to five
 * hosts, in virtual time. Each host has its files below a root of its own. etcd, systemd, the
 * network, nodes and standbys are models; certificates and data are left out.
 */
#ifndef MEMBERS_WORLD_H
#define MEMBERS_WORLD_H

#include "ops/host/content.h"
#include "ops/members/agent.h"
#include "ops/members/members.h"
#include "tests/sim/prng.h"

#define HOSTS_MAX  5u
#define NODES_MAX  (HOSTS_MAX + 3)
#define VOLUMES	   3u
#define SEATS_MAX  64u
#define DISK_BYTES (256u << 20)

struct etcd {
	struct member {
		uint64_t id;
		char peer_url[HOST_URL_MAX];
		bool is_learner, has_started;
	} member[ETCD_MEMBERS_MAX];
	unsigned n;
	uint64_t leader; /* the last one */
	char roster[8192];
	uint64_t revision;
};

/* A data directory. It counts while it exists. */
struct data_dir {
	char name[XBD_NAME_MAX + 1];
	struct etcd *etcd;
	uint64_t id;
};

enum link { LINK_UP, LINK_TCP_FILTERED, LINK_CUT };

struct sim_host {
	int root;
	char key[16], address[INET6_ADDRSTRLEN];
	char second_address[INET6_ADDRSTRLEN]; /* "" = none */
	bool is_up, wants_etcd, lacks_agent;
	enum link link;
	struct data_dir seat[SEATS_MAX], *running;
	unsigned nseats;
	char listen_url[HOST_URL_MAX]; /* of the running member */
	bool has_service;	       /* its unit is enabled */
	bool is_masked; /* that unit: the operator has enabled standby units instead */
	unsigned standbys_named, standbys_enabled, standbys_running; /* sets of VOLUME_BIT */
	struct site site;
	struct agent agent;
};

struct node {
	struct meta_node record;
	struct sim_host *host;
	const char *server;				 /* the host's key, unless that is a VM */
	char listen[XBD_ADDR_TEXT], more[XBD_MORE_TEXT]; /* of its daemon */
	unsigned starts;
};

struct world {
	struct prng prng;
	int64_t now_ms;
	struct sim_host host[HOSTS_MAX], *current;
	struct sim_host *newcomer; /* has the machine of newcomer.c; may be NULL */
	unsigned n;
	struct etcd etcd[SEATS_MAX];
	unsigned netcd;
	struct etcd *solo;
	/* A recovery keeps these records, as if the operator had rebuilt them. */
	struct node node[NODES_MAX];
	unsigned nnodes;
	struct meta_volume volume[VOLUMES];
	struct meta_shard shard[VOLUMES];
	json_t *also; /* further addresses that the next command moves; may be NULL */
	uint64_t last_id;
	unsigned fuse; /* effects until the current process is killed; 0 = never */
	bool is_dead;  /* it was: nothing that it still does has an effect */
	bool fails_solo, omits_listen, from_backup; /* of the next recovery */
	void (*meanwhile)(void); /* runs while a recovery has its own etcd; may be NULL */
	bool lacks_record;	 /* etcd has none of the cluster */
	char why[256];		 /* of the last command */
	char output[4096];	 /* of the last join */
	unsigned kills, recoveries, healthy, healthy_volumes;
};

extern struct world world;

#define FOR_MACHINES(h) for (struct sim_host *h = world.host; (h) < world.host + world.n; (h)++)
#define FOR_NODES(n)	for (struct node *n = world.node; (n) < world.node + world.nnodes; (n)++)
#define FOR_VOLUMES(v)                                                                             \
	for (struct meta_volume *v = world.volume; (v) < world.volume + VOLUMES; (v)++)
#define VOLUME_BIT(v) (1u << ((v) - world.volume))

/* main.c */
extern char scratch_directory[];
extern EVP_PKEY *any_key;
__attribute__((format(printf, 1, 2))) _Noreturn void violation(const char *fmt, ...);
__attribute__((format(printf, 1, 2))) void trace(const char *fmt, ...);

/* actors.c */
enum command { RECOVER, READDRESS };

unsigned pick(unsigned n);
/* n: of hosts; 0 = any. */
void found_cluster(uint64_t seed, unsigned n);
void end_cluster(void);
/* It is off, and in no cluster. */
struct sim_host *add_host(void);
void open_site(struct site *s);
void start_agent(struct sim_host *h);
void run_agent(struct sim_host *h, bool may_die);
void run_round(bool may_die);
void set_power(struct sim_host *h, bool is_up);
void renumber(struct sim_host *h);
void relabel(struct sim_host *h);
void return_all(void);
/* fuse: see struct world. */
int run_command(struct sim_host *h, enum command command, const struct sim_host *peer,
		unsigned fuse);
/* How the cluster differs from a settled one; NULL = it does not. */
const char *find_fault(void);

/* storage.c */
struct commit_entry;
void storage_add_volumes(json_t *roster);
void storage_found(void);
void storage_mask_service(struct sim_host *h);
void storage_boot(struct sim_host *h);
int storage_run_unit(const char *verb, const char *unit);
void storage_commit(const struct commit_entry *e);
const char *storage_find_fault(const json_t *roster);
/* Gives it random members, which may be badly spread. */
void place_anywhere(struct meta_volume *v);
struct node *find_node(const char *name);
bool node_serves(const struct node *n, const struct meta_node *at);

/* newcomer.c */
struct reports;

/* Its faults. Zeroed with its units. */
extern struct machine_faults {
	int64_t flush_ns;
	int register_error;	  /* of node_add() */
	const char *failing_verb; /* of systemctl, for the agent; may be NULL */
	bool lacks_etcd, has_old_inviter;
} faults;

/* Also gives the file DISK_BYTES. */
void disk_write(const char *path, enum content content, const struct content_label *label);
bool disk_is_in_use(const char *path);
int newcomer_run_unit(const char *verb, const char *unit);
/* Does the unit run, and start at boot? */
bool newcomer_runs(const char *unit);
/* Restarts count too. */
unsigned newcomer_count_stops(const char *unit);
/* Its daemon reports no store until the unit's start has been awaited. */
void newcomer_set_opening(const char *unit);
void newcomer_reboot(void);
void newcomer_remove_units(void);
void newcomer_fail_disk(const char *path);
void newcomer_query(struct reports *out, const char *name);
int newcomer_register(struct cluster *cl, struct meta_node *at, bool replace);

/* disks.c */
void play_disks(void);

/* joins.c */
void play_joins(void);

/* health.c */
void check_health(void);

/* scenarios.c */
void play_scenarios(void);

/* seam.c */
/* NULL = the simulator itself. Returns the one before. */
struct sim_host *enter(struct sim_host *h);
/* Call before each effect. False: the process is dead. */
bool take_step(void);
int run_systemctl(const char *const *words);
json_t *read_roster(struct sim_host *h);
bool can_connect(const struct sim_host *a, const struct sim_host *b);
/* address: with or without a port. */
struct sim_host *find_host(const char *address);

/* etcd.c */
struct etcd *etcd_found(struct sim_host *h, const char *seat, const char *peer_url);
/* Starts and stops the members, as their units and etcd would. */
void etcd_tick(void);
/* NULL = it has no majority. */
struct sim_host *etcd_leader(struct etcd *e);
const struct member *etcd_member_of(const struct sim_host *h);

#endif
