/* SPDX-License-Identifier: BSD-2-Clause */
/* A third host, its disks and its commands: joins.c. */
#ifndef MEMBERS_JOINS_H
#define MEMBERS_JOINS_H

#include "ops/setup/join.h"
#include "world.h"

#define DISK_A "/disks/a"
#define DISK_B "/disks/b"
#define DISK_C "/disks/c"
/* Only this one is a device, which can be divided. The others are files. */
#define DISK_D	"/disks/d"
#define PART(n) DISK_D #n

#define NEW_FILE(name) {name, DISK_BYTES, .quick = true}

struct join_command {
	/* "node join", if it has a path. */
	struct join_request node;
	unsigned stores;
	bool is_unmanaged;
	/* "cluster join" */
	bool force, replace, is_witness;
	const char *disks[5]; /* up to NULL */
};

/* Founds a cluster of two hosts, and enters the third. */
void start_joins(const char *name);
void end_joins(void);
/* fuse: see struct world. Fills world.why and world.output. False = it was killed. */
bool run_join(const struct join_command *c, unsigned fuse);
void invite(void);

/* Their nodes are host2-0 and host2-1. */
void join_two_disks(void);
void change_address(void);

#endif
