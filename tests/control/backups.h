/* SPDX-License-Identifier: BSD-2-Clause */
/* Shared by the files of a seed of scheduled backups. */
#ifndef XBD_TESTS_CONTROL_BACKUPS_H
#define XBD_TESTS_CONTROL_BACKUPS_H

#include "port.h"
#include "script/script.h"

#define MEMBERS	    2u
#define USED	    10u /* blocks of each volume */
#define STATES_MAX  64u
#define BACKUPS_MAX 128u
#define DAY_S	    86400u
#define FOLDER	    "/nas/v0"

/* The volumes after one more write. */
struct state {
	uint64_t value[MEMBERS][USED];
	uint64_t since_s;
};

struct known {
	const char *name;
	uint64_t time;
	uint64_t states; /* bits: those that it may have */
	bool is_full, is_damaged, was_restored;
};

struct job {
	struct command *command; /* NULL = none */
	struct process *stopped;
	struct known *backup; /* of a restore */
	const char *prefix;
	uint64_t begun_s;
};

struct backups_seed {
	unsigned members, full_every, retain, serial;
	const char *name[MEMBERS];
	struct command *export[MEMBERS];
	struct state state[STATES_MAX];
	unsigned nstates;
	struct known known[BACKUPS_MAX];
	unsigned nknown;
	struct job jobs[3];
	bool has_lost_files, is_replacing, was_killed;
};

extern struct backups_seed m;

uint64_t now_s(void);
struct command *run_surely(const char *kind, const char *line);
struct command *open_volume(unsigned host, const char *name);
void close_volume(struct command *export);
uint64_t transfer(struct port *p, enum blk_op op, unsigned index, uint64_t value);

/* backups_replace.c: while no job runs, and all backups are known. */
void backups_replace_volumes(void);

#endif
