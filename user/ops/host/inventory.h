/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What this machine has: disks, network cards, processors. Only reads. Each function adds to the
 * arrays behind `server`; `root` is "" but for tests, which make a tree of files with sys, dev and
 * proc in it.
 */
#ifndef XBD_HOST_INVENTORY_H
#define XBD_HOST_INVENTORY_H

#include <sys/socket.h>

#include "engine/placement/server.h"

struct inventory {
	char name[XBD_NAME_MAX + 1]; /* of the machine */
	struct server_disk *disk;
	struct server_card *card;
	struct server_address *address;
	struct server_cpu *cpu;
	size_t disks, cards, addresses, cpus;
};

/* The disks and partitions that hold a store, could hold one, or why they cannot. */
void inventory_read_disks(struct inventory *inv, const char *root);
/* The disk of a path in settings: a device or a link to one, or a file. -1 = there is none. */
int inventory_find_disk(const struct inventory *inv, const char *path);
/* A file with a store is a disk once settings name it. -1 = it is none. */
int inventory_add_file(struct inventory *inv, const char *path);
/* Network cards. What they can do with flow rules, only their drivers know: addresses.c asks. */
void inventory_read_cards(struct inventory *inv, const char *root);
void inventory_read_cpus(struct inventory *inv, const char *root);

/*
 * The addresses at which stores could listen in this network namespace, and what the cards below
 * them can do. `only`: an address of the settings; "" = any that other machines could reach.
 */
void inventory_read_addresses(struct inventory *inv, const char *only);
/* One that a store has: each interface has only its first one above. Nothing if it is away. */
void inventory_add_address(struct inventory *inv, const char *address);

/* Without the port. */
void inventory_address_text(const struct sockaddr *sa, char text[SERVER_ADDRESS_MAX]);

void inventory_free(struct inventory *inv);

/* One more zeroed element for an array of n. */
void *inventory_grow(void *array, size_t n, size_t size);

#endif
