/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Exports that wait for their turn. Each leaves a file beside the control sockets,
 * locked as long as it waits, with one line: why.
 */
#ifndef XBD_CMD_WAITING_H
#define XBD_CMD_WAITING_H

#include <stdbool.h>

#include "base/name.h"

/* A descriptor for the others, or -1: then nobody is told, and that is all. */
int waiting_begin(const char *run_dir, const char *volume);
/* standby: all is well, another host serves the volume. */
void waiting_tell(int fd, bool standby, const char *why);
void waiting_end(int fd, const char *run_dir, const char *volume);

struct waiting_list {
	struct waiting_export {
		char name[XBD_NAME_MAX + 1], why[1200];
		bool standby;
	} * at; /* the caller frees it */
	size_t n;
};

/* The exports that wait on this host; volume: NULL = for any. */
void waiting_list(struct waiting_list *out, const char *run_dir, const char *volume);

#endif
