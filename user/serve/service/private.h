/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of the supervisor. */
#ifndef XBD_SERVICE_PRIVATE_H
#define XBD_SERVICE_PRIVATE_H

#include "control/admin/admin.h"
#include "control/query/waiting.h"
#include "serve/export/client_access.h"
#include "serve/export/messages.h"
#include "serve/frontend/nbd/greeter.h"
#include "serve/frontend/nbd/socket.h"
#include "serve/service/assignment.h"
#include "serve/service/catalog.h"
#include "serve/service/policy.h"
#include "serve/service/service.h"
#include "sys/io/cpu.h"
#include "sys/io/daemon.h"
#include "sys/io/log.h"
#include "sys/io/loop_request.h"
#include "sys/io/process.h"

#define SERVICE_WORKERS_MAX 64u
#define SERVICE_QUEUE_MAX   256u /* connections of a volume that no worker has yet */

enum socket_kind { SOCKET_NBD, SOCKET_VHOST, SOCKET_KINDS };

struct offer_socket {
	struct offer *offer;
	struct loop_request *poll; /* NULL = it does not listen */
	struct unix_file file;
	int fd;
	bool is_readable;
};

/* Its offer is listed until it is removed, or has failed. */
struct offer_pin {
	struct pin terms;
	bool is_ready, has_failed;
	bool is_optional;	   /* a failure to open is only for the command that has added it */
	bool is_replaced;	   /* as in struct worker_state */
	char why[CLUSTER_WHY_MAX]; /* it waits, or has failed */
};

/* A volume or a snapshot. In the host's service, only volumes have sockets. */
struct offer {
	struct list_node link;
	struct service *service;
	bool is_listed; /* the metadata says that this host offers it, or its pin is in force */
	struct offer_pin *pin; /* only in a command's own service */

	struct offer_socket socket[SOCKET_KINDS];
	bool listens;	     /* on all that the settings name */
	uint64_t listen_at;  /* until then it leaves the sockets to another export */
	uint64_t probe_at;   /* when that export's control socket is tried again */
	uint64_t foreign_ns; /* when that export was last seen */
	bool has_warned;
	unsigned greeters;

	struct list parcels; /* for its worker */
	uint64_t queued_ns;  /* since when it has some */
	struct assignment assignment;
	struct crash_record crashes;
	json_t *refusal; /* the reply to "open" after its last opening has failed; NULL = none */

	struct grants grants; /* for its worker, with a reference; no `clients` = never published */
	json_t *paths;	      /* as that worker has last reported them */
	json_t *lost;	      /* by client: when its last path here timed out; NULL = none has */
	uint64_t confirmed;   /* likewise: the number of the grants that it obeys */
	char uuid[XBD_UUID_TEXT];	  /* while it is published */
	char sole_user[XBD_NAME_MAX + 1]; /* the client that has it to itself, or "" */

	struct waiting waiting;
	uint64_t refused_until; /* that report stands for a client that may try again */
	char label[XBD_NAME_MAX + 1];
	char name[];
};

struct service_worker {
	struct program program; /* pid 0 = the slot is free */
	struct loop_request *poll;
	int channel;
	unsigned group;
	unsigned nvolumes;
	bool is_leaving; /* it takes no more orders */
	struct worker_load load;
	uint64_t heard_ns, used_ns;
};

enum portal_port { PORTAL_NVME, PORTAL_DISCOVERY, PORTAL_NBD, PORTAL_PORTS };

struct portal_socket {
	struct portal *portal;
	struct loop_request *poll; /* NULL = it does not listen */
	int fd;
	bool is_readable;
};

/* Where clients outside the cluster connect. It has a task of its own, for floods. */
struct portal {
	struct loop_task task;
	json_t *published; /* see publications.h */
	struct portal_socket socket[PORTAL_PORTS];
	uint64_t opens_at, check_at;
	char address[NBD_HOST_TEXT]; /* of its sockets; "" = all */
	json_t *addresses; /* at which clients reach it, as ADDRESS[/BITS]; NULL = it is off */
	char why[256];	   /* a socket is missing */

	struct list visitors;
	unsigned nvisitors;
	uint32_t visits;
	json_t *refusals; /* by client or address: {"text", "until", "mistake"} */
	json_t *machines; /* for the catalog's next round */

	uint64_t grants;    /* the last number that some have got */
	uint64_t confirmed; /* the serial of the record that all workers obey */
	bool has_news;
	uint64_t report_at;
	json_t *report;
	struct lock_holder *holder;
};

struct service {
	struct daemon *daemon;
	struct loop_tasks *tasks;
	struct own_service *own; /* NULL = it is the host's */
	struct loop_task task;	 /* does all the work */
	struct loop_calls calls;
	struct xbd_conf conf;
	struct unix_access access;
	struct admin *admin;

	struct catalog *catalog;
	json_t *offered;	       /* as in the catalog */
	uint64_t offered_ms, round_ms; /* when its last round and the current one began */
	char catalog_why[META_WHY_MAX];
	bool is_ready;

	struct list offers;
	json_t *by_name;
	struct list greeters;
	struct portal portal;
	bool are_sockets_stored; /* the service manager has those of now */
	bool has_store;

	int mailbox[2]; /* it reads the first */
	struct loop_request *mailbox_poll;
	struct service_worker worker[SERVICE_WORKERS_MAX];
	unsigned last_group;
	uint64_t start_at;   /* of the next worker, after one has failed to start */
	uint64_t relieve_at; /* the next time that volumes may move */
	struct cpu_machine cpu_ticks;
	struct host_cpus cpus;
	uint64_t cpus_ns;
};

/* The service that a command runs for its pins. Its one worker is on the same loop. */
struct own_service {
	struct service service;
	const struct service_own_config *cfg;
	struct worker *worker;
	struct worker_pins pins;
	uint64_t linger_until; /* a command has yet to learn that a removal has failed */
	int result;
};

#define FOR_OFFERS(o, s) LIST_FOR_EACH (struct offer, o, &(s)->offers, link)
#define FOR_SERVICE_WORKERS(w, s)                                                                  \
	for (struct service_worker *w = (s)->worker; w < (s)->worker + SERVICE_WORKERS_MAX; w++)   \
		if (w->program.pid)

static inline uint64_t service_now(const struct service *s)
{
	return daemon_now(s->daemon);
}

static inline unsigned worker_number(const struct service *s, const struct service_worker *w)
{
	return (unsigned)(w - s->worker) + 1;
}

/* NULL = it is closed. */
static inline struct service_worker *offer_worker(const struct offer *o)
{
	return o->assignment.worker ? &o->service->worker[o->assignment.worker - 1] : NULL;
}

static inline bool offer_is_in_use(const struct offer *o)
{
	return offer_worker(o) || o->greeters || !list_is_empty(&o->parcels);
}

/* offers.c */
struct offer *offer_find(const struct service *s, const char *name);
/* Adds it if need be. NULL = out of memory, or no volume or snapshot can have this name. */
struct offer *offer_get(struct service *s, const char *name);
/* It must be unused, and must not listen. */
void offer_free(struct offer *o);
/* Takes the parcel; NULL is fine. */
void offer_enqueue(struct offer *o, struct parcel *p);
/* Without a client. */
void offer_request_opening(struct offer *o, struct cargo cargo);
void offer_set_paths(struct offer *o, json_t *paths, uint64_t confirmed);
/* The only way to change its assignment. */
void offer_handle(struct offer *o, struct assignment_event event);
/* A file that outlasts a crash of the host says that the volume is open. */
void offer_mark_open(const struct offer *o, bool is_open);
bool offer_is_marked_open(const struct offer *o);
/* While it has no worker: does another export of this host have it? */
bool offer_is_foreign(struct offer *o);
/* After a crash of its export. */
void offer_remove_dead_sockets(const struct offer *o);

/* workers.c */
/* The common worker runs also without volumes, so that no client waits for its start. */
void workers_keep_one(struct service *s);
/* Passes its parcels on, if a worker can take them. */
void workers_dispatch(struct offer *o);
/* Its parcels wait until the worker has replied. to: the worker that it moves to, or 0. */
void workers_order_leave(struct offer *o, enum order_kind kind, unsigned to);
void workers_note_load(struct service *s, struct service_worker *w, const struct news *news);
/* It parks its connections, and ends. */
void workers_dismiss(struct service_worker *w);
/* Dismisses the unused ones, and kills those that hang. */
void workers_supervise(struct service *s);
/* Its process has ended, and its news have been read. */
void workers_bury(struct service *s, struct service_worker *w);

/* reception.c. All take the descriptor or the parcel. */
void reception_accept(struct offer *o, enum socket_kind kind, int fd);
/* A worker has not adopted it. refusal: "" = it is for the next one. */
void reception_take_back(struct offer *o, struct parcel *p, const char *refusal);
void reception_run(struct service *s);
/* Turns the handshakes in progress into parcels of their offers. */
void reception_stop(struct service *s);
/* For a connection that the portal has admitted. Takes the entry, but not the descriptor. */
void reception_admit(struct offer *o, int fd, json_t *entry);

/* grants.c */
/* The catalog has news. Takes a new reference. */
void grants_apply(struct service *s, json_t *published);
/* Keeps the portal's report in the metadata, or withdraws it. */
/* A client that has timed out here, but has a path to another host, is not lost. */
void grants_forget_returned(struct service *s);
void grants_report(struct service *s, bool is_on);

/* visitors.c */
/* Takes the descriptor. */
void visitors_accept(struct service *s, enum portal_port port, int fd);
/* True: it was a connection of the portal that a worker has refused, and is freed. */
bool visitors_take_back(struct service *s, struct parcel *p, const char *refusal);
void visitors_run(struct service *s);
void visitors_close(struct service *s);

/* portal.c */
void portal_init(struct service *s);
/* It takes no more clients. Its report stays until portal_free, when the workers have ended. */
void portal_close(struct service *s);
void portal_free(struct service *s);
/* o may be NULL. */
bool portal_serves(const struct service *s, const struct offer *o);

/* sockets.c */
/* Takes over those that the service manager has kept. */
void sockets_restore(struct service *s);
void sockets_store(struct service *s);
/* 0, or an error as from unix_try_listen(). */
int sockets_listen(struct offer *o, char why[UNIX_WHY]);
/* Listens or stops listening, as the offer's state requires. */
void sockets_follow(struct offer *o);
void sockets_accept(struct offer *o);
/* keeps_files: the service manager has the sockets. */
void sockets_close(struct offer *o, bool keeps_files);
void sockets_yield(struct offer *o);

/* mailbox.c */
int mailbox_open(struct service *s);
void mailbox_read(struct service *s);
/* The next supervisor gets the parcels of all offers. */
void mailbox_post_parcels(struct service *s);

/* admin.c. An error is logged. */
int service_open_admin(struct service *s);

/* own_pin.c */
/* The volume opens later. An error leaves one line in `why`. */
int own_pin_add(struct service *s, const char *name, const struct pin *pin,
		char why[WORKER_WHY_MAX]);
/* The volume stops as if by a signal. One that has failed is forgotten. */
int own_pin_remove(struct service *s, const char *name, char why[WORKER_WHY_MAX]);
void own_pin_free(struct offer *o);
/* See struct worker_pins. */
const struct pin *own_pin_find(void *service, const char *name);
int own_pin_listen(void *service, const char *name, char why[UNIX_WHY]);
void own_pin_note_state(void *service, const char *name, const struct worker_state *state);
void own_pin_note_end(void *service, const char *name, int err, const char *why);

/* service.c, for own.c */
/* `daemon`, `tasks` and `own` are set. */
void service_init(struct service *s, const struct xbd_conf *conf, void (*run)(struct loop_task *t));
/* An error is logged; service_leave follows it, too. */
int service_start(struct service *s);
/* Leaves its connections and sockets to the next supervisor, if there is a descriptor store. */
void service_leave(struct service *s);
void service_free(struct service *s);

#endif
