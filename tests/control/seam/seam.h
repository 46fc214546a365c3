/* SPDX-License-Identifier: BSD-2-Clause */
/* The simulated machines: processes, time, descriptors, network, metadata server and disks. */
#ifndef CONTROL_SEAM_H
#define CONTROL_SEAM_H

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/container.h"
#include "base/minmax.h"
#include "base/time.h"
#include "base/uuid.h"
#include "sys/config/config.h"
#include "engine/core/codec.h"
#include "engine/store/store.h"
#include "tests/control/seam/replace.h"
#include "tests/sim/prng.h"

/* The variable is zeroed before each seed. */
#define PER_SEED     __attribute__((section("per_seed")))
#define PRINTF(at)   __attribute__((format(printf, at, (at) + 1)))
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define NEVER	     UINT64_MAX

/* Machines are numbered: nodes, then hosts, then the metadata server. */
#define NODES_MAX   6u
#define HOSTS_MAX   4u
#define META_SERVER (NODES_MAX + HOSTS_MAX)
#define MACHINES    (META_SERVER + 1)
#define SITES	    2u /* clusters, each with its own metadata */

/* How full a store is kept. */
enum fill {
	FILL_REPORTED,	 /* it reports `left_blocks` as free */
	FILL_BY_WRITES,	 /* it refuses writes */
	FILL_BY_REPAIRS, /* ... and repairs */
	FILLS
};

struct machine {
	char name[8];
	unsigned site;
	uint64_t boot_ns, wall_ns;    /* its clocks at time 0 */
	uint64_t cut_until[MACHINES]; /* packets to that machine are lost */
	uint64_t delay_ns;	      /* of all packets to it */
	struct file *files;
	bool runs_service; /* files can be locked, so status sees what waits there */
	bool lacks_keys;   /* its key command fails */
	const char *lacks; /* as an older release: see `without` in ../README.md; may be NULL */
	/* Of a node. */
	struct process *daemon;
	struct io_disk *disk;
	struct store *store;
	uint64_t full_until;
	enum fill fill;
	uint64_t left_blocks;
	struct ballast *ballast;
	const char *drops; /* owners' messages of this type are lost; may be NULL */
	uint32_t drops_from_epoch;
	uint32_t shards_max; /* of its next store; 0 = the default */
	bool is_closing;
	bool is_witness;
	unsigned
		server; /* its node reports the machine of the node with this number; 0 = its own */
	bool is_on_shared_disk; /* of one machine, with the others that have this flag */
	bool runs_etcd;
};

struct world {
	uint64_t now;
	struct prng prng;
	struct xbd_conf conf; /* of all machines */
	struct machine machine[MACHINES];
	unsigned loss, duplication, uncertainty; /* per mille */
	unsigned meta_latency_us;
	unsigned page_keys;  /* volumes in a reply of the metadata server; 0 = all */
	unsigned compaction; /* per mille of the pages at an earlier revision */
	void (*on_write)(const struct xbd_uuid *volume, const struct store_op *op); /* or NULL */
};

/* Always followed by a NUL, unless `bytes` is NULL. */
struct buffer {
	char *bytes;
	size_t len;
};

/* Stays allocated until the seed ends. */
struct process {
	pid_t pid;
	unsigned machine;
	struct process *parent;
	struct command *command; /* that it or its ancestor runs */
	void (*on_exit)(struct process *p);
	struct task *main, *waiter;
	struct descriptor *stdio[2];
	struct buffer output[2]; /* standard output and error */
	uint64_t paused_at, paused_until;
	unsigned fuse;	/* calls of process_step() until on_fuse(); 0 = never */
	unsigned store; /* the descriptor store of its unit, from 1; 0 = none */
	bool is_root;
	bool loses_change; /* its next change of the metadata is neither applied nor refused */
	/* As an older release: its commits need no lock; it dies after so many keys of a rename. */
	bool ignores_locks;
	unsigned tears_after;
	bool catches_stop, is_stopping, blocks_signals, outlives_parent;
	unsigned pending_signals;
	int signo;	       /* the last of them */
	unsigned busy_percent; /* of a core, as its CPU clock shows */
	uint64_t cpu_ns, cpu_read_at;
	struct loop_signals *signals;
	bool has_ended;
	int result; /* -1 = killed */
};

extern struct world world;
extern struct process *self;
extern bool is_verbose;

static inline uint32_t random_below(uint32_t n)
{
	return prng_below(&world.prng, n);
}

static inline bool chance(uint32_t percent)
{
	return prng_percent(&world.prng, percent);
}

static inline bool can_send(unsigned from, unsigned to)
{
	return world.machine[from].cut_until[to] <= world.now;
}

static inline int fail_with(int err)
{
	errno = err;
	return -1;
}

/* What the seam reports to the scenario. */
PRINTF(1) void trace(const char *fmt, ...);
PRINTF(2) _Noreturn void violation(const char *kind, const char *fmt, ...);
void on_fuse(void);
void on_worker_exit(struct process *p);
/* A named point at which a script can stop the caller. */
void on_step(const char *verb, const char *object);
void on_volume_record(const char *name, const struct xbd_uuid *uuid, const char *text);
void on_book_write(const struct xbd_uuid *volume, const struct store_op *op);
void on_data_write(const struct store_op *op);

/* heap.c: all memory ends with the seed, so the simulator frees little. */
void heap_reset(void);
void buffer_append(struct buffer *b, const void *bytes, size_t len);
PRINTF(1) char *format(const char *fmt, ...);

/* process.c */
struct process *process_spawn(unsigned machine, int (*fn)(void *arg), void *arg);
/* Runs all processes until this one ends. */
void process_run_all(const struct process *until);
void process_kill(struct process *p, int signo);
void process_pause(struct process *p, uint64_t ns);
void process_resume(struct process *p);
/* False = it still runs after that time. */
bool process_await(struct process *p, uint64_t ns);
/* Its nth child that still runs, or NULL. */
struct process *process_find_child(const struct process *parent, unsigned n);
struct process *process_find(pid_t pid);
/* A point at which the caller can be killed or paused. */
void process_step(void);
struct task *task_current(void);
/* Returns at that time, or earlier after task_wake(). */
void task_wait(uint64_t until);
void task_sleep(uint64_t ns);
void task_wake(struct task *t, uint64_t at);

/* descriptors.c */
#define DESCRIPTORS 1024u
enum descriptor_kind { FD_FILE, FD_EVENT, FD_STREAM, FD_LISTENER, FD_DATAGRAM, FD_DUPLICATE };

struct descriptor {
	enum descriptor_kind kind;
	int fd;
	struct process *owner; /* NULL = it waits in a backlog, a parcel or the descriptor store */
	struct descriptor *original; /* DUPLICATE */
	unsigned duplicates;
	uint64_t events; /* counts what would wake a multishot poll */
	bool is_shut;	 /* no more input comes */
	bool is_probe;	 /* a Unix datagram socket, which can only find a listener */
	pid_t peer_pid;
	unsigned peer_machine;
	struct packed *parcels; /* STREAM: in its queue */
	struct task *waiter;
	struct buffer input; /* EVENT, STREAM */
	size_t position;
	struct descriptor *peer;    /* STREAM; NULL = closed */
	struct descriptor *backlog; /* LISTENER, and the link of its connections */
	struct file *file;
	struct packet *packets; /* DATAGRAM, by time of arrival */
	uint32_t address, remote;
};

struct descriptor *descriptor_new(struct process *owner, enum descriptor_kind kind);
struct descriptor *descriptor_find(int fd);
/* The same, but a duplicate is not resolved. */
struct descriptor *descriptor_entry(int fd);
/* When it can be read. The calling task is woken if that changes. */
uint64_t descriptor_ready_at(int fd);
int descriptor_accept(int fd);
int descriptor_duplicate(int fd, struct process *owner);
/* For one without an owner. */
void descriptor_take(int fd);
void descriptor_drop(int fd);
void descriptor_notify(struct descriptor *d);
/* A TCP connection to a port of that machine; -1 = refused. */
int descriptor_connect_tcp(unsigned machine, uint16_t port);
struct descriptor *descriptor_add_peer(struct descriptor *d, struct process *owner);
void descriptors_pipe(struct process *from, struct process *to);
void descriptors_close_all(const struct process *p);

/* files.c */
struct file {
	struct file *next;
	char *path;
	mode_t type;
	struct buffer content;
	struct descriptor *holder; /* listens on it, or has locked it */
	uint64_t changed_ns;
	bool is_stale; /* it was deleted on a file server */
};

struct file *file_find(const char *path);
struct file *file_create(const char *path, mode_t type);
void files_remove_stale_sockets(unsigned machine);
FILE *file_stream(int fd, const char *mode);

/* nas.c */
#define NAS_MOUNTS                                                                                 \
	"a /nas2 nfs rw 0 0\nb /nas nfs rw 0 0\nc /var/lib ext4 rw 0 0\nd / ext4 rw 0 0\n"

extern struct nas {
	struct file *files, *mount_point;
	uint64_t hung_until;
	unsigned read_only; /* machines (bits) */
	bool is_absent, is_full;
	bool garbles;	     /* the next large file that is written */
	const char *failing; /* a pattern of steps */
} nas;

bool nas_has(const char *path);
struct file **nas_list(const char *path);
uint64_t nas_ready_at(const char *path);
/* A step, which lasts while the server hangs. */
void nas_access(const char *verb, const char *path);
/* These return as system calls do. */
int nas_check_change(const char *path);
/* -1 with EIO if this step is set to fail. */
int nas_check_step(const char *verb, const char *path);
ssize_t nas_write(struct file *f, const void *bytes, size_t len);
int nas_rename(const char *from, const char *to);
/* Both with all that is below. */
void nas_remove(const char *path);
void nas_copy(const char *from, const char *to);
uint64_t nas_now(void);

/* passing.c */
void packed_drop_all(struct packed *first);
/* As when the caller's unit has stopped for good. */
void descriptor_store_clear(void);

/* network.c */
const char *network_address_text(unsigned machine);
int datagram_open(void);
uint32_t datagram_address(const struct sockaddr *addr);
void datagram_send(struct descriptor *d, const void *bytes, size_t len);
ssize_t datagram_receive(struct descriptor *d, void *bytes, size_t len);
uint64_t datagram_ready_at(const struct descriptor *d);

/* metadata.c: that of the caller's site. */
struct volume_record {
	const char *name;
	struct xbd_uuid uuid;
	unsigned replicas;
	const char *text;
};

/* False = there are no more. */
bool metadata_get_volume(unsigned index, struct volume_record *out);
void metadata_put(const char *key, const char *text);
unsigned metadata_count_changes(void);
/* Without events, which each successful command leaves. */
unsigned metadata_count_since(unsigned changes);
/* The next number of changes at which no transaction is in progress. */
unsigned metadata_round_up(unsigned changes);
/* Goes back to the state after so many changes. */
void metadata_restore(unsigned changes);
/* The same for the keys that match a pattern; locks stay. */
void metadata_restore_keys(unsigned changes, const char *pattern);
/* The nth key that matches; NULL = there are no more. */
const char *metadata_find_key(const char *pattern, unsigned n);

/* nodes.c */
void node_boot(unsigned machine);
void node_copy_disk(unsigned from, unsigned to);
/* Changes the pages that consist of this value. Returns their number. */
unsigned node_damage(unsigned machine, uint64_t value);
/* The same for a snapshot's block in the book. */
unsigned node_damage_record(unsigned machine, const char *snapshot);

/* ballast.c */
void ballast_update(struct machine *m);
/* Leaves so many blocks now, and does not take those that are freed later. */
void ballast_occupy(struct machine *m, uint64_t left_blocks);

/* system.c: once per worker, which afterwards can only compute and print. */
void system_isolate(void);

#endif
