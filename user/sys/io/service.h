/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * systemd: state notifications as in sd_notify(3), and journal entries with fields in the native
 * protocol ("NAME=value" lines). Each is one datagram. Without systemd, nothing is sent.
 */
#ifndef XBD_IO_SERVICE_H
#define XBD_IO_SERVICE_H

#include <stdbool.h>
#include <stdint.h>

/* `state` is "READY=1", "WATCHDOG=1", "STATUS=text" and the like. */
void service_tell(const char *state);
/* The service manager ends a process that is silent for this long, in ns; 0 = it does not. */
uint64_t service_watchdog_ns(void);

/*
 * The service manager keeps a duplicate for the next start of this unit, in place of the last one
 * with that name. 0, or a negative errno; -ENOENT: there is no service manager.
 */
int service_store_fd(const char *name, int fd);
/* What it has kept, or -1. Once for each name. */
int service_take_fd(const char *name);
/* Closes all of them, here and in the service manager. */
void service_drop_fds(void);

/* Is standard error connected to the journal? Else log lines go to standard error itself. */
bool journal_has_stderr(void);

struct journal_entry {
	char text[2048];
	unsigned len; /* more than fits is cut */
};

/* A field; line ends in the value become spaces. An empty or missing value adds none. */
void journal_add(struct journal_entry *e, const char *name, const char *value);
void journal_add_number(struct journal_entry *e, const char *name, unsigned long long value);
/* Is it in the journal? */
bool journal_send(const struct journal_entry *e);

#endif
