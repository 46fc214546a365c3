/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Which UDP port, network queue and processor core each store of a server gets. Pure: from what the
 * server has and what its stores got before to what they get now.
 *
 * Who has something keeps it as long as that exists; so a new disk changes nothing for the others.
 * The exception is a store that was alone and had all queues. A store in the place of one that is
 * gone is a replaced disk: it gets the name and all the rest of the old one.
 */
#ifndef XBD_PLACEMENT_SERVER_H
#define XBD_PLACEMENT_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/name.h"

#define SERVER_SEATS_MAX    128u
#define SERVER_CARDS_MAX    64u
#define SERVER_LOWER_MAX    8u	/* cards below one address */
#define SERVER_QUEUES_MAX   64u /* queues with higher numbers serve no store */
#define SERVER_QUEUES_ALONE 4u	/* on more, also a lone store is steered to one */
#define SERVER_PATH_MAX	    256u
#define SERVER_ADDRESS_MAX  80u

enum server_disk_kind {
	SERVER_STORE, /* formatted by xbd */
	SERVER_BLANK, /* could become a store */
	SERVER_OTHER, /* holds something else, or is in use */
};

/* A disk or partition. numa: -1 = unknown, or the machine has only one node; so below as well. */
struct server_disk {
	enum server_disk_kind kind;
	char device[64];	     /* the kernel's name: "nvme0n1p4" */
	char path[SERVER_PATH_MAX];  /* a name that outlives a reboot */
	char place[SERVER_PATH_MAX]; /* where it is plugged in; "" = unknown */
	char why[128];		     /* SERVER_OTHER: what is on it or uses it */
	struct xbd_uuid store;
	uint64_t bytes;
	int32_t numa;
};

/* A network card's port. */
struct server_card {
	char name[16], driver[32];
	uint32_t queues; /* for receiving */
	uint32_t speed;	 /* Mb/s, 0 = unknown */
	int32_t numa;
	bool steers;   /* takes flow rules: UDP port -> queue */
	char why[128]; /* why it does not */
};

/* Where stores can listen. */
struct server_address {
	char text[SERVER_ADDRESS_MAX]; /* without a port */
	char interface[16];
	uint32_t card[SERVER_LOWER_MAX], cards; /* the ports below the interface, by index */
	bool further; /* somebody chose it for a store: no other one gets it */
};

/* A thread of a core: what the kernel calls a CPU. */
struct server_cpu {
	uint32_t id, core; /* core: the lowest id among the threads of the same core */
	int32_t numa;
};

/* X(NAME, text): what is not as one could wish for a store */
#define SERVER_NOTES(X)                                                                            \
	X(GONE, "its disk is missing")                                                             \
	X(REPLACED, "its disk was replaced")                                                       \
	X(NO_ADDRESS, "no NIC has an address to listen on")                                        \
	X(NO_RULES, "the NIC does not support flow rules: packets arrive on any queue, and most "  \
		    "go to the UDP socket")                                                        \
	X(NO_QUEUE, "no NIC queue is left: its packets go to the UDP socket")                      \
	X(NO_CORE, "no dedicated core is left: it runs unpinned")                                  \
	X(FAR_CORE, "no core near its disk is left")                                               \
	X(SHARED_CORE, "it shares a core with another store, on a sibling thread")

enum server_note {
#define X(name, text) SERVER_NOTE_##name,
	SERVER_NOTES(X)
#undef X
		SERVER_NOTE_END
};

/* What one store has. */
struct server_seat {
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid store;	     /* zero = unknown */
	char place[SERVER_PATH_MAX]; /* of its disk */
	uint16_t port;
	char address[SERVER_ADDRESS_MAX]; /* without the port; "" = none yet */
	uint64_t queues;		  /* bit i: queue i of each card below; 0 = no own ones */
	int32_t cpu;			  /* -1 = any */
	/* found by server_plan() */
	int32_t disk;	/* index, -1 = it is gone */
	uint32_t notes; /* bits by enum server_note */
};

struct server {
	const char *name; /* of the machine; the names of new stores begin with it */
	const struct server_disk *disk;
	const struct server_card *card;
	const struct server_address *address;
	const struct server_cpu *cpu;
	size_t disks, cards, addresses, cpus;
	const struct server_seat *known; /* what stores got before; port 0 = none yet */
	const uint16_t *taken;		 /* UDP ports that others use */
	size_t knowns, takens;
	bool keep;    /* who has an address keeps it, though it is away at the moment */
	bool restore; /* only what is known: no new store, queue or CPU is assigned */
};

struct server_plan {
	struct server_seat seat[SERVER_SEATS_MAX]; /* by UDP port */
	size_t seats;
	/* By card: the first so many queues are the kernel's, the rest belongs to stores; 0 = no
	 * queue of it belongs to a store. */
	uint32_t kernel_queues[SERVER_CARDS_MAX];
};

/* 0 or -E2BIG: more than SERVER_SEATS_MAX stores or SERVER_CARDS_MAX network cards. */
int server_plan(const struct server *s, struct server_plan *out);
const char *server_note_text(enum server_note note);
/* The index of an address in `s`; -1 = there is none of that text. */
int server_find_address(const struct server *s, const char *text);

#endif
