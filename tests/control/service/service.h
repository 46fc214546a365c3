/* SPDX-License-Identifier: BSD-2-Clause */
/* The export service of each host, and its clients. ../README.md has the properties. */
#ifndef CONTROL_SERVICE_H
#define CONTROL_SERVICE_H

#include "../sim.h"

#define REMOTE_MACHINE (META_SERVER - 1) /* the client outside the cluster */
#define REMOTE_NQN     "nqn.2014-08.org.example:remote"

/* systemd.c: what systemd does for xbd-volumes, whose unit has its host's number, and an export. */
#define UNITS		  (2 * MACHINES)
#define EXPORT_UNIT(host) (MACHINES + (host))

void systemd_start(unsigned host);
void systemd_start_export(unsigned host, const char *arguments);
bool systemd_is_active(unsigned unit);
/* These return at once. The descriptor store outlasts a restart, but not a stop. */
void systemd_restart(unsigned unit, uint64_t gap_ns);
void systemd_stop(unsigned unit);
/* Its main process; NULL = there is none at the moment. */
struct process *systemd_supervisor(unsigned unit);
struct process *systemd_worker(unsigned host, unsigned n);
/* When one of its units last started, or began to stop or to stall. */
uint64_t systemd_changed_at(unsigned host);
/* When it last began to stop; 0 = never. */
uint64_t systemd_stopped_at(unsigned unit);

/* link.c: a client's connection. The calls block the process that makes them. */
enum link_result { LINK_OK, LINK_ABSENT, LINK_REFUSED, LINK_FAILED, LINK_BROKEN };

struct link {
	int fd, admin_fd; /* 0 = none; the second is that of NVMe */
	uint64_t size;
	uint32_t sector_size;
	const char *refusal;
};

/* name: VOLUME or VOLUME@NAME, at the caller's host. */
enum link_result link_connect_nbd(struct link *l, const char *name);
/* The same by TCP, at an export of that host. */
enum link_result link_connect_tcp(struct link *l, unsigned host, const char *name);
/* The subsystem that a host lists; NULL = none. boots: with the name of the next machine. */
const char *link_discover(unsigned host, const struct xbd_uuid *volume, bool boots);
enum link_result link_connect_nvme(struct link *l, unsigned host, const char *subsystem);
/* Sets l->size by Identify Namespace; 0 = it has failed. */
void link_identify(struct link *l);
/* One block, all of whose words are *value. */
enum link_result link_transfer(struct link *l, bool writes, uint64_t offset, uint64_t *value);
/* is_orderly: it tells the server, as a client does that has finished. */
void link_close(struct link *l, bool is_orderly);
bool link_is_broken(const struct link *l);

/* guests.c */
struct guest {
	struct guest *next;
	struct process *process;
	unsigned host; /* whose service it uses */
	const char *name;
	const char *subsystem; /* of a remote client, which keeps it when it reconnects */
	uint64_t named_at;     /* when it got that */
	struct link link;
	struct model_volume *volume; /* that had the name when it connected */
	struct span connection;	     /* of the last handshake */
	uint64_t began_at;	     /* its first handshake */
	uint64_t served_at;	     /* the end of the first request on this connection; 0 = none */
	uint64_t wrote_at;	     /* ... and of its first write on any */
	uint64_t trusted_until;	     /* its first error, or its end */
	uint64_t slow_until;	 /* the reply to its last request that has outlasted a parking */
	uint64_t waits_since;	 /* 0 = it does not wait */
	uint64_t reported_since; /* the last wait for which the status was checked */
	bool is_remote, only_reads, is_excused, must_leave;
};

struct guest *guest_start(unsigned host, const char *name, bool is_remote);
/* Its host has lost a process, whose connections may end. */
void guests_note_crash(void);
/* The command has deleted or rolled back its volume. */
void guests_check_unused(struct command *c);
/* Now and then: a host with a guest that waits must not be healthy. */
void guests_check_status(void);
/* They finish their requests, and disconnect. */
void guests_dismiss(void);
unsigned guests_count(void);

/* operator.c */
/* The volume that has this name now, or NULL. */
struct model_volume *operator_find_volume(const char *name);
/* May a command with this action have taken effect since then? v: NULL = for any volume. */
bool operator_may_have(enum feature action, const struct model_volume *v, uint64_t since);
/* When the remote client's last grant was confirmed as revoked; NEVER = it may have one. */
uint64_t operator_revoked_at(const struct model_volume *v);
/* Whether a command that has its own service on the host is stopped for good. */
bool operator_is_ending_own(unsigned host);
/* The same, even if it has got another grant since; 0 = never. */
uint64_t operator_last_revocation(const struct model_volume *v);
void service_run_seed(void);

#endif
