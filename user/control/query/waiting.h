/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Exports that wait for their turn. Each leaves a file beside the control sockets,
 * locked as long as it waits, with one line: why.
 */
#ifndef XBD_CONTROL_QUERY_WAITING_H
#define XBD_CONTROL_QUERY_WAITING_H

#include <stdbool.h>

#include "base/name.h"

/* Starts zeroed, except for the first two fields. */
struct waiting {
	const char *run_dir, *volume;
	bool is_reported;
	bool is_second; /* it has another file, because a process that waits has the usual one */
	int fd;
};

/* standby: waiting is normal. why = NULL: the wait has ended. */
void waiting_report(struct waiting *w, bool standby, const char *why);

struct waiting_list {
	struct waiting_export {
		char name[XBD_NAME_MAX + 1], why[1200];
		bool standby;
	} *at; /* the caller frees it */
	size_t n;
};

/* The exports that wait on this host; volume: NULL = for any. */
void waiting_list(struct waiting_list *out, const char *run_dir, const char *volume);

#endif
