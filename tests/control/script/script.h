/* SPDX-License-Identifier: BSD-2-Clause */
/* Plays the files in scenarios/. ../README.md has their language. */
#ifndef CONTROL_SCRIPT_H
#define CONTROL_SCRIPT_H

#include "../sim.h"
#include "proto/mirror.h"

#define SCRIPT_LIMIT_NS (200 * NS_S) /* for any statement */
#define SCRIPT_OK	"ok"
#define SCRIPT_FAILS	"fails" /* as an expectation: any result but SCRIPT_OK */

/* X(word): each is the function play_WORD, which returns SCRIPT_OK, SCRIPT_FAILS or an error code.
 */
/* clang-format off */
#define STATEMENTS(X) \
	X(sshd) X(took) X(each) \
	X(xbd) X(create) X(settle) X(start) X(at) X(freeze) X(resume) X(waits) \
	X(end) X(kill) X(stop) X(unconfirmed) X(shows) X(lacks) X(snapshots) X(find) \
	X(advance) X(delay) X(occupy) X(scatter) X(trim) X(within) \
	X(older) X(request) X(open) X(read) X(write) X(cluster) X(witness) X(sites) X(set) \
	X(sleep) X(down) X(up) X(hang) X(wipe) X(copy) X(name) X(cut) \
	X(drop) X(heal) X(fill) X(mark) X(restore) X(unchanged) X(keys) X(shards) \
	X(without) X(divide) X(members) X(damage) X(renames) X(roster) \
	X(format) X(garble) X(node) X(strew) X(program) \
	X(service) X(unit) X(guest) X(remote) X(tcp) X(get) X(put) X(await) X(leave) X(size) \
	X(pages) X(slay) X(detach) X(nas) X(backups) X(days)
/* clang-format on */

struct statement {
	unsigned host;
	char *rest; /* the words that were not taken yet */
};

#define X(word) const char *play_##word(struct statement *s);
STATEMENTS(X)
#undef X

/* play.c */
/* Returns the number of runs: each scenario with all guards, and without each one that it needs. */
uint64_t script_load(char **files, const char *only, const char *ablated);
/* Beyond that number, the runs repeat with further seeds. */
void script_play(uint64_t run);
/* The current statement has found something else than it expects. */
PRINTF(1) _Noreturn void script_fail(const char *fmt, ...);
const char *take_word(struct statement *s);
uint64_t take_number(struct statement *s);
/* What the script calls `name` among the things of that kind; the pointer starts as NULL. */
void **script_variable(const char *kind, const char *name);

/* commands.c */
struct command *script_start(unsigned host, const char *line);
/* Lets it run until one of its processes reaches the step. Returns that, stopped; NULL = none has.
 */
struct process *script_run_until(struct command *c, const char *step);
/* Waits for its end, and returns its result. */
const char *script_await(struct command *c);

/* clients.c: false = the export has ended, or keeps the client waiting. */
struct port;
bool script_await_port(struct port *p);

/* backups.c: the nth path on the file servers that matches, from the end if negative; or NULL. */
const char *script_find_path(const char *pattern, int n);
void script_advance_days(unsigned days);

/* cluster.c: the last mirror record that a store has written. */
const struct xbd_book_mirror *script_mirror(void);

#endif
